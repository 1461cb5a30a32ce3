package broker_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-mqtt/holdfast/broker"
	"github.com/holdfast-mqtt/holdfast/internal/randtest"
)

func urgently(m *broker.Message) { m.Urgent = true }

// TestUrgent lets two messages pass those that wait, in RAM and in the Store, whatever happens to the
// Session in between.
func TestUrgent(t *testing.T) {
	for _, tc := range []struct {
		name    string
		waiting int
		away    time.Duration // 0: the client stays
		again   func(*broker.Connect)
		want    string // what comes after the first message, which is in flight
	}{
		{"in RAM", 5, 0, nil, "a b 2"},
		{"in the Store", 600, 0, nil, "a b 2"},
		{"lingering", 600, time.Millisecond, expiry(never), "1 a b 2"},
		{"asleep", 600, time.Hour, expiry(never), "a b 1 2"},
		{"clean start", 5, time.Millisecond, clean, "a b 1 2"},
		{"a client that fetches", 3, time.Hour, func(c *broker.Connect) { c.Pulls, c.Expiry = true, never }, "1 2 3 a b"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b := newTestBroker(t, broker.Config{MaxInflight: 1})
				from, c := b.connect(t, "from"), b.connect(t, "c", expiry(never))
				from.publishAll("inbox/c", 1, 1, tc.waiting, broker.Accepted)
				from.publish("inbox/c", "a", 1, urgently)
				from.publish("inbox/c", "b", 1, urgently)
				want := tc.waiting + 2
				if first := c.link.take(); tc.away == 0 {
					c.ack(ids(first)...)
					want--
				} else {
					c.detach()
					advance(tc.away)
					c = b.connect(t, "c", tc.again)
				}
				var got []string
				for next := c.link.take(); len(next) == 1; next = c.link.take() {
					got = append(got, next[0].payload)
					c.ack(next[0].id)
				}
				if all := strings.Join(got, " "); len(got) != want || !strings.HasPrefix(all, tc.want) {
					t.Errorf("got %d messages, %.20s, want %d, %s", len(got), all, want, tc.want)
				}
			})
		})
	}
}

// TestUrgentAtRandom mixes urgent and other messages with acknowledgements in any order, lost
// connections and a Store that answers late.
func TestUrgentAtRandom(t *testing.T) {
	for range 10 {
		synctest.Test(t, func(t *testing.T) {
			r := randtest.New(t)
			st, limit := newLateStore(t, r.Uint64()), 1+r.IntN(6)
			b := newTestBroker(t, broker.Config{Store: st, MaxInflight: limit})
			from, c := b.connect(t, "from"), b.connect(t, "c", expiry(never))
			var open []delivery
			owed := make(map[string]broker.PacketID) // 0 until it is sent
			look := func() {
				synctest.Wait()
				for _, d := range c.link.take() {
					id, ok := owed[d.payload]
					if !ok || id != 0 && (id != d.id || !d.dup) || slices.Contains(ids(open), d.id) || len(open) == limit {
						t.Fatalf("got %+v (owed: %t, sent as %d) beside %+v, of which %d are allowed", d, ok, id, open, limit)
					}
					owed[d.payload], open = d.id, append(open, d)
				}
			}
			ack := func(i int) {
				c.ack(open[i].id)
				delete(owed, open[i].payload)
				open = slices.Delete(open, i, i+1)
			}
			for i := range 1000 {
				switch n := r.IntN(100); {
				case n < 2:
					st.Hold(false)
					look()
					c.detach()
					advance(time.Duration(n) * time.Hour)
					c, open = b.connect(t, "c", expiry(never)), nil
				case n < 15:
					st.Hold(n < 8)
				case n < 55:
					owed[fmt.Sprint(i)] = 0
					from.publish("inbox/c", fmt.Sprint(i), 1, func(m *broker.Message) { m.Urgent = n < 30 })
				case len(open) > 0:
					ack(r.IntN(len(open)))
				default:
					advance(time.Minute) // deliveries may be put off: see reconnects.go
				}
				look()
			}
			st.Hold(false)
			advance(time.Minute)
			for look(); len(open) > 0; look() {
				ack(0)
			}
			if s := b.Stats(); len(owed) > 0 || len(st.mailbox("c")) > 0 || s.Queued != 0 || s.Inflight != 0 {
				t.Errorf("got %v undelivered, %d stored, %d queued, %d in flight, want none", owed, len(st.mailbox("c")), s.Queued, s.Inflight)
			}
		})
	}
}

// TestUrgentLeavesOthersUnsent loses the connection while an urgent message is in flight. Those that it has
// passed were never sent: they come without DUP, and can still expire.
func TestUrgentLeavesOthersUnsent(t *testing.T) {
	for _, away := range []time.Duration{time.Millisecond, time.Hour} {
		synctest.Test(t, func(t *testing.T) {
			b := newTestBroker(t, broker.Config{MaxInflight: 1})
			from := b.connect(t, "from")
			b.connect(t, "c", expiry(never)).detach()
			from.publish("inbox/c", "plain", 1)
			from.publish("inbox/c", "stale", 1, func(m *broker.Message) { m.Expires = time.Now().Add(away + 90*time.Second) })
			from.publish("inbox/c", "a", 1, urgently)
			b.connect(t, "c", expiry(never)).detach()
			advance(away)
			from.publish("inbox/c", "b", 1, urgently)
			c := b.connect(t, "c", expiry(never))
			var got []string
			for next := c.link.take(); len(next) == 1; next = c.link.take() {
				got = append(got, fmt.Sprint(next[0].payload, ":", next[0].dup))
				advance(40 * time.Second)
				c.ack(next[0].id)
			}
			if want := []string{"a:true", "b:false", "plain:false"}; !slices.Equal(got, want) {
				t.Errorf("payloads and DUP after %v: got %q, want %q", away, got, want)
			}
		})
	}
}
