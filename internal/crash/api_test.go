//go:build system

package crash

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"
)

// apiRun is a server with its HTTP API, which a test uses as a product does.
type apiRun struct {
	*run
	t     *testing.T
	ctx   context.Context // ends with the run
	kills int             // how many the test should make
}

// newAPIRun starts a server with further variables in its environment.
func newAPIRun(t *testing.T, env ...string) *apiRun {
	t.Helper()
	s := &apiRun{run: start(t, dataDir(t), nil), t: t, kills: int(max(2, setting(t, "CRASH_ROUNDS", 8)/3))}
	free, err := newServer("", "", s.rng.IntN)
	if err != nil {
		t.Fatal(err)
	}
	s.server.api, s.server.env = free.address(), env
	s.ctx, s.stop = context.WithCancel(t.Context())
	s.started(s.server.start())
	return s
}

func (s *apiRun) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

// started waits until the server is ready.
func (s *apiRun) started(ready <-chan error, err error) {
	s.t.Helper()
	s.must(err)
	s.must(awaitReady(ready))
}

// until waits until holds returns true.
func (s *apiRun) until(what string, holds func() bool) {
	s.t.Helper()
	for end := time.Now().Add(2 * patience); !holds(); pause(s.ctx, 2*ms, nil) {
		if time.Now().After(end) {
			s.t.Fatalf("%s: not within %v", what, 2*patience)
		}
	}
}

// reply has the fields that the tests need of all answers of the API.
type reply struct {
	ID, Status    string
	Done, Devices int
	Recipients    []struct{ Status string }
}

// try calls the API, on a connection of its own, since a kill leaves older ones dead.
func (s *apiRun) try(method, path, body string) (r reply, err error) {
	ctx, cancel := context.WithTimeout(s.ctx, patience)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, method, "http://"+s.server.api+path, strings.NewReader(body))
	if err != nil {
		return r, err
	}
	request.Close = true
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return r, err
	}
	defer response.Body.Close()
	text, _ := io.ReadAll(response.Body) // a part is no JSON
	if response.StatusCode != http.StatusOK {
		return r, fmt.Errorf("%s %s: %s", method, path, text)
	}
	err = json.Unmarshal(text, &r)
	return r, err
}

func (s *apiRun) call(method, path, body string) reply {
	s.t.Helper()
	r, err := s.try(method, path, body)
	s.must(err)
	return r
}
