package call

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"

	"github.com/holdfast-mqtt/holdfast/cluster/link"
	"github.com/holdfast-mqtt/holdfast/cluster/shard"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

const probe Method[int, Attempt] = "probe"

func openNode(t *testing.T, name string, leader *atomic.Pointer[shard.Leader]) (*Exchange, shard.Node) {
	n, err := link.Open(link.Config{Node: name, Listen: "127.0.0.1:0"})
	if err != nil {
		t.Fatal(err)
	}
	x := Open(Config{Shards: 1, Network: n, Leader: func(int) shard.Leader { return *leader.Load() }, Log: slog.New(slog.DiscardHandler)})
	t.Cleanup(func() {
		x.Close()
		n.Close()
	})
	return x, shard.Node{Name: name, Address: n.Address()}
}

func host(x *Exchange, work func(context.Context)) *Host {
	ms := make(Methods)
	probe.Serve(ms, func(ctx context.Context, _ int) Attempt {
		work(ctx)
		return AttemptOf(ctx)
	})
	return x.Host(shard.Tenure{Holds: func() bool { return true }}, ms)
}

func alone() *Exchange {
	return &Exchange{cfg: Config{Shards: 2, Leader: func(int) shard.Leader { return shard.Leader{} }}, hosts: make(map[int]*Host)}
}

func TestCallLeavesASilentLeader(t *testing.T) {
	var leader atomic.Pointer[shard.Leader]
	caller, _ := openNode(t, "caller", &leader)
	silent, first := openNode(t, "silent", &leader)
	next, second := openNode(t, "next", &leader)
	leader.Store(&shard.Leader{Node: first, Term: 1})
	host(silent, func(ctx context.Context) {
		leader.Store(&shard.Leader{Node: second, Term: 2})
		<-ctx.Done()
	})
	host(next, func(context.Context) {})
	for _, repeated := range []bool{true, false} {
		if got, err := probe.Call(t.Context(), caller, 0, 0); err != nil || got.Repeated != repeated {
			t.Errorf("got %+v, %v, want Repeated %t", got, err, repeated)
		}
	}
}

func TestCallWaitsForALeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x, start := alone(), time.Now()
		if _, err := probe.Call(t.Context(), x, 0, 0); !errors.Is(err, ErrUnavailable) || time.Since(start) != Patience {
			t.Errorf("without a leader: got %v after %v, want ErrUnavailable after %v", err, time.Since(start), Patience)
		}
		old := host(x, func(ctx context.Context) { <-ctx.Done() })
		time.AfterFunc(time.Minute, old.Stop)
		time.AfterFunc(time.Minute+Patience/2, func() { host(x, func(context.Context) {}) })
		if got, err := probe.Call(t.Context(), x, 0, 0); err != nil || !got.Repeated || got.Elapsed < time.Minute+Patience/2 {
			t.Errorf("a long call: got %+v, %v, want the answer of the second leader", got, err)
		}
		old.Wait()
		if got, err := probe.All(t.Context(), x, 0, func(Attempt) bool { return true }); err != nil || len(got) != 1 {
			t.Errorf("if one answer is enough: got %v, %v, want it", got, err)
		}
		if _, err := probe.All(t.Context(), x, 0, nil); !errors.Is(err, ErrUnavailable) {
			t.Errorf("if all are needed: got %v, want ErrUnavailable", err)
		}
	})
}

func TestWrongCalls(t *testing.T) {
	x, _ := openNode(t, "n", nil)
	host(x, func(context.Context) {})
	for request, want := range map[string]int{"/0/probe 1": 200, "/0/probe {": 400, "/0/later 1": 400, "/x/probe 1": 400, "/-1/probe 1": notHere, "/99/probe 1": notHere} {
		path, body, _ := strings.Cut(request, " ")
		w, r := httptest.NewRecorder(), httptest.NewRequestWithContext(t.Context(), http.MethodPost, path, strings.NewReader(body))
		r.Header.Set("Elapsed", "0")
		if x.server.Handler.ServeHTTP(w, r); w.Code != want {
			t.Errorf("%s: got %d, want %d", request, w.Code, want)
		}
	}
}
