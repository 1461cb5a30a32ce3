package webhook

import (
	"net/http"
	"net/http/httptrace"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// TestSlowProduct checks that requests stay as small as a product needs them, and grow when it is fast
// again.
func TestSlowProduct(t *testing.T) {
	for name, gateway := range map[string]time.Duration{"no answer": time.Hour, "its gateway gives up": 5 * time.Second} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				h := start(t, rule("up"))
				var each, late atomic.Int64
				each.Store(int64(700 * time.Millisecond))
				h.product.set(func(r *http.Request, texts []string) (*http.Response, error) {
					httptrace.ContextClientTrace(r.Context()).GotConn(httptrace.GotConnInfo{})
					select {
					case <-time.After(time.Duration(each.Load() * int64(len(texts)))):
						return respond(200)
					case <-time.After(gateway):
						late.Add(1)
						return respond(504)
					case <-r.Context().Done():
						late.Add(1)
						return nil, r.Context().Err()
					}
				})
				h.publish("up", 1, numbers(1, 500)...)
				time.Sleep(time.Hour)
				if got := h.product.taken(); got != strings.Join(numbers(1, 500), " ") || late.Load() > 4 {
					t.Errorf("got %d time-outs and %q, want 4 at most, and 1 to 500", late.Load(), got)
				}
				each.Store(int64(time.Millisecond))
				before := h.product.asked()
				h.publish("up", 1, numbers(1, 500)...)
				time.Sleep(time.Hour)
				if n := h.product.asked() - before; n > 10 {
					t.Errorf("fast again: got %d requests for 500 messages, want 10 at most", n)
				}
			})
		})
	}
}
