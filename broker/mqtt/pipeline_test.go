package mqtt

import (
	"cmp"
	"errors"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/holdfast-mqtt/holdfast/broker"
	"github.com/holdfast-mqtt/holdfast/broker/netloop"
	"github.com/holdfast-mqtt/holdfast/storage/memory"
)

// lateStore keeps back the answers to Append until release is called.
type lateStore struct {
	*memory.Store
	mu       sync.Mutex
	released bool
	commits  []broker.Commit
}

func (s *lateStore) Append(mb broker.Mailbox, e *broker.Entry, c broker.Commit) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.released {
		s.Store.Append(mb, e, c)
		return
	}
	s.commits = append(s.commits, c)
}

// release fails the writes so far, and lets later ones work.
func (s *lateStore) release(err error) {
	synctest.Wait()
	s.mu.Lock()
	s.released = true
	s.mu.Unlock()
	for _, c := range s.commits {
		c.Committed(err)
	}
}

func TestParkedPublishesAreRefusedWithAnEarlierOne(t *testing.T) {
	for _, tt := range []struct {
		err             error
		code, otherName string
	}{
		{broker.ErrStoreFull, " 97", ""},
		{errors.New("bad sector"), " 80", " 80"},
	} {
		synctest.Test(t, func(t *testing.T) {
			st := &lateStore{Store: memory.New()}
			s := newServer(t, setup{loop: netloop.Config{Portable: true}, broker: broker.Config{Store: st}})
			away := dialAs(s, "v5 id=away expiry=100")
			away.do("sub id=1 +,1", "SUBACK 1 01")
			away.do("disconnect", "EOF")
			p := dialAs(s, "v5 id=p clean")
			for id := 1; id <= maxDeferred+1; id++ {
				p.do(fmt.Sprintf("pub t %d q=1 id=%[1]d", id))
			}
			p.do("pub u x q=1 id=100")
			st.release(tt.err)
			for id := 1; id <= maxDeferred+1; id++ {
				p.expect(fmt.Sprint("PUBACK ", id, tt.code))
			}
			p.expect("PUBACK 100" + tt.otherName)
			p.do("pub t 1 q=1 id=1", "PUBACK 1")
			s.shutdown()
		})
	}
}

// heldRouter keeps all messages until the test answers them.
type heldRouter struct {
	broker.Router
	forwards chan *broker.Forward
}

func (heldRouter) IsHome(string) bool { return true }

func (r heldRouter) Forward(f *broker.Forward) {
	if !f.FromClient {
		f.Done(broker.Accepted, 0)
		return
	}
	r.forwards <- f
}

func TestRouterKnowsWhatAPublishIsBehind(t *testing.T) {
	for version, stops := range map[string]bool{"v3": true, "v4": true, "v5": false} {
		synctest.Test(t, func(t *testing.T) {
			router := heldRouter{forwards: make(chan *broker.Forward, 1)}
			s := newServer(t, setup{loop: netloop.Config{Portable: true}, broker: broker.Config{Router: router}})
			p := dialAs(s, version+" id=p clean")
			var id uint64
			publish := func(command string, number, oldest uint64) *broker.Forward {
				p.do(command)
				f := <-router.forwards
				id = cmp.Or(id, f.Pipeline.ID)
				if want := (broker.Pipeline{ID: id, Number: number, Oldest: oldest, Stops: stops}); f.Pipeline != want || id == 0 {
					t.Errorf("%s, %s: got %+v, want %+v", version, command, f.Pipeline, want)
				}
				return f
			}
			first, second := publish("pub t x q=1 id=1", 0, 0), publish("pub t x q=1 id=2", 1, 0)
			publish("pub t x", 2, 0).Done(broker.Accepted, 0)
			first.Done(broker.Accepted, 0)
			p.expect("PUBACK 1")
			publish("pub t x q=1 id=3", 2, 1).Done(broker.Accepted, 0)
			second.Done(broker.Accepted, 0)
			p.expect("PUBACK 2", "PUBACK 3")
			s.shutdown()
		})
	}
}
