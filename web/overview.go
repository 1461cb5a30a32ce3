package web

import (
	"bufio"
	"bytes"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"time"
)

// figures are the sums of metrics by name and, for those that have it, by the label direction, as in
// "holdfast_messages_total received".
type figures map[string]float64

// readFigures reads metrics in Prometheus' text format.
func readFigures(text []byte) figures {
	f := make(figures)
	for lines := bufio.NewScanner(bytes.NewReader(text)); lines.Scan(); {
		name, value, ok := cutLast(lines.Text(), " ")
		v, err := strconv.ParseFloat(value, 64)
		if !ok || err != nil || strings.HasPrefix(name, "#") {
			continue
		}
		name, labels, _ := strings.Cut(name, "{")
		f[name] += v
		if _, after, ok := strings.Cut(labels, `direction="`); ok {
			direction, _, _ := strings.Cut(after, `"`)
			f[name+" "+direction] += v
		}
	}
	return f
}

func cutLast(s, sep string) (before, after string, ok bool) {
	i := strings.LastIndex(s, sep)
	if i < 0 {
		return s, "", false
	}
	return s[:i], s[i+len(sep):], true
}

// sampler turns counters into rates. It compares with what an earlier visitor saw.
type sampler struct {
	mu           sync.Mutex
	older, newer sample
}

type sample struct {
	at time.Time
	of figures
}

// The time between two samples. With less, the rates would jump about; with more, they would be old.
const (
	leastSpan = 2 * time.Second
	mostSpan  = 30 * time.Second
)

// rates returns how fast f has grown a second since an earlier sample, or nil if there is no recent one.
func (s *sampler) rates(now time.Time, f figures) figures {
	s.mu.Lock()
	defer s.mu.Unlock()
	if now.Sub(s.newer.at) >= leastSpan {
		s.older, s.newer = s.newer, sample{now, f}
	}
	span := now.Sub(s.older.at)
	if span < leastSpan || span > mostSpan {
		return nil
	}
	r := make(figures, len(f))
	for name, v := range f {
		r[name] = max(v-s.older.of[name], 0) / span.Seconds()
	}
	return r
}

// levels names the levels of overload.
var levels = []string{"normal", "elevated", "high", "critical"}

// overview shows the node.
func (c *console) overview(w http.ResponseWriter, r *http.Request) {
	text, err := c.send(r, http.MethodGet, "/metrics", nil)
	if err != nil {
		c.fail(w, r, err)
		return
	}
	var ready struct{ Status, Warning string }
	if err := c.ask(r, http.MethodGet, "/readyz", nil, nil, &ready); err != nil {
		ready.Status, ready.Warning = "not ready", err.Error()
	}
	f := readFigures(text)
	level := min(int(f["holdfast_overload_level"]), len(levels)-1)
	p := page{Title: "Overview", Refresh: 5, Data: map[string]any{
		"Status": ready.Status, "Warning": ready.Warning, "Level": levels[level],
		"Now": f, "Rates": c.rates.rates(time.Now(), f),
	}}
	c.show(w, r, http.StatusOK, "overview", p)
}
