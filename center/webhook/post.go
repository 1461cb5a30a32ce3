package webhook

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptrace"
	"net/url"
	"strconv"
	"sync/atomic"
	"time"
)

const (
	// answerTimeout is how long a product may take for a request, until the end of its answer.
	answerTimeout = 20 * time.Second
	// maxAnswer is how much of an answer is read, in bytes.
	maxAnswer = 1 << 20
)

// newTransport returns what makes the requests.
func newTransport() *http.Transport {
	return &http.Transport{
		MaxIdleConnsPerHost: 16, IdleConnTimeout: 90 * time.Second,
		TLSHandshakeTimeout: answerTimeout / 2, MaxResponseHeaderBytes: 64 << 10, ForceAttemptHTTP2: true,
	}
}

// answer is what has become of a request.
type answer struct {
	verdict verdict
	err     error         // nil if the messages were taken; it contains no URL
	after   time.Duration // how long the product wants to be left alone; 0 if it does not say
	took    time.Duration // from the request to its end
	late    bool          // the product needed more time than it had
	body    []byte        // only if the messages were taken
	lost    string        // why there is no body although the messages were taken
}

// post posts a signed body. It blocks for at most answerTimeout.
func (s *Service) post(ctx context.Context, r *Rule, id string, body []byte) answer {
	ctx, cancel := context.WithTimeout(ctx, answerTimeout)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, r.URL, bytes.NewReader(body))
	if err != nil {
		return answer{verdict: away, err: errors.New("the URL is not valid")}
	}
	now := time.Now()
	for name, value := range map[string]string{
		"Content-Type": "application/json", "Accept": "application/json", "User-Agent": "holdfast",
		"Webhook-Id": id, "Webhook-Timestamp": strconv.FormatInt(now.Unix(), 10), "Webhook-Signature": sign(r.Secrets(), id, now, body),
	} {
		request.Header.Set(name, value)
	}
	var reached atomic.Bool // the product has an open connection, so it may have seen the request
	request = request.WithContext(httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{
		GotConn: func(httptrace.GotConnInfo) { reached.Store(true) },
	}))
	response, err := s.client.Do(request)
	if err != nil {
		return unanswered(err, reached.Load())
	}
	defer response.Body.Close() // a rest that was not read closes the connection
	a := answer{verdict: judge(response.StatusCode), late: response.StatusCode == http.StatusGatewayTimeout}
	if a.verdict != taken {
		a.err = fmt.Errorf("the product answers %d", response.StatusCode)
		seconds, err := strconv.Atoi(response.Header.Get("Retry-After"))
		if err == nil && seconds > 0 {
			a.after = min(time.Duration(min(seconds, 1e6))*time.Second, maxPause)
		}
		return a
	}
	data, err := io.ReadAll(io.LimitReader(response.Body, maxAnswer+1))
	switch {
	case err != nil:
		a.lost = "it breaks off"
	case len(data) > maxAnswer:
		a.lost = "it has more than 1 MiB"
	default:
		a.body = data
	}
	return a
}

// unanswered returns the answer for a request that got none. reached reports whether there was a
// connection: without one, the messages can wait as long as it takes.
func unanswered(err error, reached bool) answer {
	if u, ok := errors.AsType[*url.Error](err); ok {
		err = u.Err // the URL may contain a secret
	}
	a := answer{verdict: failed, err: fmt.Errorf("the product has not answered: %w", err)}
	a.late = reached && errors.Is(err, context.DeadlineExceeded)
	if !reached {
		a.verdict = away
	}
	return a
}

// judge returns what a status means for the messages.
func judge(status int) verdict {
	switch status {
	case http.StatusBadRequest, http.StatusConflict, http.StatusRequestEntityTooLarge, http.StatusUnsupportedMediaType, http.StatusUnprocessableEntity:
		return refused
	case http.StatusBadGateway, http.StatusServiceUnavailable, http.StatusGatewayTimeout:
		return away
	}
	switch status / 100 {
	case 2:
		return taken
	case 5:
		return failed
	}
	return away // redirects are not followed: they could lead anywhere, and the rule is wrong
}
