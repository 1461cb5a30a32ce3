package broker_test

import (
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-mqtt/holdfast/broker"
	"github.com/holdfast-mqtt/holdfast/storage/memory"
	"github.com/holdfast-mqtt/holdfast/storage/storetest"
)

// TestRefusedThenRepeated makes the Store fail to keep a message that other Sessions have already
// got. When the publisher repeats it, on the same connection or on the next one, each Session ends
// up with the message exactly once, even a Session that has subscribed in between. The exception is
// in TestSentButNotStored.
func TestRefusedThenRepeated(t *testing.T) {
	for _, qos := range []broker.QoS{1, 2} {
		for _, back := range []bool{false, true} {
			synctest.Test(t, func(t *testing.T) {
				n := newNode(t, broker.Config{})
				all := map[string]*client{}
				for _, id := range []string{"there", "there, lasting", "grouped", "QoS 0"} {
					life := uint32(0)
					if id == "there, lasting" {
						life = never
					}
					all[id] = n.connect(t, id, expiry(life))
				}
				all["there"].subscribe("t", 1)
				all["there, lasting"].subscribe("t", 2)
				all["grouped"].subscribe("$share/g/t", 2)
				all["QoS 0"].subscribe("#", 0)
				away, p := n.connect(t, "away", expiry(never)), n.connect(t, "p", expiry(never))
				away.subscribe("t", 2)
				away.detach()
				synctest.Wait()
				n.st.Fail(storetest.FailOn(errors.New("bad sector"), storetest.OpAppend))
				p.publishWait("t", "1", qos, broker.StoreFailed)
				n.st.Fail(nil)
				all["new"] = n.connect(t, "new")
				all["new"].subscribe("t", 1)
				all["new group"] = n.connect(t, "new group")
				all["new group"].subscribe("$share/new/t", 1)
				if back {
					p.detach()
					p = n.connect(t, "p", expiry(never))
				}
				again := &publication{dup: true}
				p.publishAs(again, "t", "1", qos)
				synctest.Wait()
				wantOutcome(t, "repeated", []*publication{again}, broker.Accepted)
				p.publishWait("t", "2", qos, broker.Accepted)
				all["away"] = n.connect(t, "away", expiry(never))
				for id, c := range all {
					want := []string{"1", "2"}
					if qos == 1 && id == "there, lasting" {
						want = []string{"1", "1", "2"}
					}
					if got := payloads(c.receive()); !slices.Equal(got, want) {
						t.Errorf("QoS %d, %s: got %q, want %q", qos, id, got, want)
					}
				}
			})
		}
	}
}

// TestNotRepeated refuses a publish that others have got, and the publisher does not repeat it. An
// equal message that comes later is a new message.
func TestNotRepeated(t *testing.T) {
	for _, between := range []int{-1, 0, 1} { // QoS of another message, if any
		for _, late := range []bool{false, true} {
			synctest.Test(t, func(t *testing.T) {
				n := newNode(t, broker.Config{MaxQueuedMessages: 1, MaxWaitingMessages: 1, RejectNew: true})
				a, full, p := n.connect(t, "a"), n.connect(t, "full"), n.connect(t, "p")
				a.subscribe("light", 1)
				full.subscribe("#", 1)
				if late {
					full = n.connect(t, "full", expiry(never))
					full.subscribe("#", 1)
					n.st.Fail(storetest.FailOn(errors.New("bad sector"), storetest.OpAppend))
					full.link.setVerdict(broker.Full)
					p.publishWait("light", "on", 1, broker.StoreFailed)
				} else {
					full.link.setVerdict(broker.Full)
					p.publish("other", "", 1)
					p.publish("other", "", 1)
					p.publishWait("light", "on", 1, broker.QuotaExceeded)
				}
				n.st.Fail(nil)
				full.link.setVerdict(broker.Sent)
				full.resume()
				full.receive()
				want := []string{"on"}
				if between >= 0 {
					p.publishWait("light", "off", broker.QoS(between), broker.Accepted)
					full.receive()
					want = append(want, "off", "on")
				} else if late { // it may have published again before it got the answer
					want = append(want, "on")
				}
				p.publishWait("light", "on", 1, broker.Accepted)
				if got := payloads(a.receive()); !slices.Equal(got, want) {
					t.Errorf("between %d, late %t: got %q, want %q", between, late, got, want)
				}
				if got := payloads(full.receive()); len(got) == 0 || got[len(got)-1] != "on" {
					t.Errorf("between %d, late %t, the one that was full: got %q, want the last one", between, late, got)
				}
			})
		}
	}
}

// refuser is a Store that says in advance what it will refuse.
type refuser struct {
	*memory.Store
	err error
}

// Refuses implements broker.Refuser.
func (r *refuser) Refuses() error { return r.err }

// TestRefusedReachesNobody publishes to several subscribers, one of which needs something that is
// full. The publish is refused before any of them gets the message.
func TestRefusedReachesNobody(t *testing.T) {
	st := &refuser{Store: memory.New()}
	for _, tt := range []struct {
		name string
		cfg  broker.Config
		full error
		want broker.Result
	}{
		{"disk", broker.Config{Store: st}, broker.ErrStoreFull, broker.QuotaExceeded},
		{"disk that is broken", broker.Config{Store: st}, errors.New("bad sector"), broker.StoreFailed},
		{"quota of the App", broker.Config{RejectNew: true, AppLimits: func(string) broker.AppLimits { return broker.AppLimits{MaxQueuedMessages: 3} }}, nil, broker.QuotaExceeded},
		{"mailbox", broker.Config{MaxQueuedMessages: 3, RejectNew: true}, nil, broker.QuotaExceeded},
	} {
		for _, asleep := range []bool{false, true} {
			t.Run(tt.name, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					st.err = nil
					r := newTestBroker(t, tt.cfg)
					defer r.Close()
					a, b, away, p := r.connect(t, "a"), r.connect(t, "b"), r.connect(t, "away", expiry(never)), r.connect(t, "p")
					a.subscribe("t", 1)
					b.subscribe("$share/g/#", 1)
					away.subscribe("+", 1)
					away.detach()
					if asleep {
						advance(time.Minute)
					}
					p.publishAll("t", 1, 1, 3, broker.Accepted)
					a.drain()
					b.drain()
					st.err = tt.full
					for _, retain := range []bool{false, true} {
						p.publishWait("t", "4", 1, tt.want, func(m *broker.Message) { m.Retain = retain })
					}
					if got := append(a.link.take(), b.link.take()...); len(got) != 0 {
						t.Errorf("others: got %q, want nothing", payloads(got))
					}
					p.publishWait("u", "5", 0, broker.Accepted)
					if got := r.Stats().Retained; tt.full != nil && got != 0 {
						t.Errorf("retained messages: got %d, want none", got)
					}
					st.err = nil
					away = r.connect(t, "away", expiry(never))
					wantPayloads(t, "the one that was away", away.drain(), 1, 3)
				})
			})
		}
	}
}

// TestGroupGetsTheRepetitionOfWhatWaitedInVain makes a message wait for a full member, which then goes away. If its
// Session lasts, it refuses the message. If it ends, the other member does.
func TestGroupGetsTheRepetitionOfWhatWaitedInVain(t *testing.T) {
	for name, life := range map[string]uint32{"the member refuses": never, "the next member refuses": 0} {
		for qos := broker.QoS(1); qos <= 2; qos++ {
			t.Run(name, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					n := newNode(t, broker.Config{MaxQueuedMessages: 1, RejectNew: true})
					s, p := n.connect(t, "s"), n.connect(t, "p", expiry(never))
					s.subscribe("t", 2)
					first, next := n.connect(t, "first", expiry(never), receiveMaximum(1)), n.connect(t, "next", expiry(never))
					for _, c := range []*client{first, next} {
						c.subscribe("fill", 1)
						c.subscribe("$share/g/t", 2)
					}
					next.detach()
					p.publishWait("fill", "0", 1, broker.Accepted)

					sent := p.publish("t", "1", qos)
					synctest.Wait()
					wantOutcome(t, "while the member is full", []*publication{sent}, broker.Pending)
					first.leave(broker.Leave{Expiry: &life})
					synctest.Wait()
					wantOutcome(t, "after it has gone", []*publication{sent}, broker.QuotaExceeded)

					next = n.connect(t, "next", expiry(never))
					wantPayloads(t, "before the repetition", next.receive(), 0, 0)
					again := &publication{dup: true}
					p.publishAs(again, "t", "1", qos)
					wantPayloads(t, "the group", next.receive(), 1, 1)
					wantOutcome(t, "repeated", []*publication{again}, broker.Accepted)
					wantPayloads(t, "the subscriber", s.receive(), 1, 1)
				})
			})
		}
	}
}

// lateFailure is a Store that does not keep the next entry, and leaves it to the test to say so.
type lateFailure struct {
	*memory.Store
	commit broker.Commit
}

// Append implements broker.Store.
func (st *lateFailure) Append(mb broker.Mailbox, e *broker.Entry, c broker.Commit) {
	if st.commit == nil {
		st.commit = c
		return
	}
	st.Store.Append(mb, e, c)
}

// TestMemberEndsBeforeTheStoreFails ends a member while its entry is being written. If the member had the message
// in RAM, it has handed it on. Otherwise the group needs the repetition.
func TestMemberEndsBeforeTheStoreFails(t *testing.T) {
	for _, away := range []time.Duration{-1, 0, time.Minute} { // connected, just gone, asleep
		synctest.Test(t, func(t *testing.T) {
			st := &lateFailure{Store: memory.New()}
			r := newTestBroker(t, broker.Config{Store: st})
			s, p := r.connect(t, "s"), r.connect(t, "p")
			s.subscribe("t", 2)
			first, next := r.connect(t, "first", expiry(never)), r.connect(t, "next", expiry(never))
			first.subscribe("$share/g/t", 2)
			next.subscribe("$share/g/t", 2)
			next.detach()
			if away >= 0 {
				first.detach()
				advance(away)
			}
			sent := p.publish("t", "1", 2)
			r.connect(t, "first", clean)
			st.commit.Committed(broker.ErrStoreFull)
			synctest.Wait()
			wantOutcome(t, "publish", []*publication{sent}, broker.QuotaExceeded)

			again := &publication{dup: true}
			p.publishAs(again, "t", "1", 2)
			wantPayloads(t, "the group, away for "+away.String(), r.connect(t, "next", expiry(never)).receive(), 1, 1)
			wantOutcome(t, "repeated", []*publication{again}, broker.Accepted)
			wantPayloads(t, "the subscriber", s.receive(), 1, 1)
		})
	}
}

// TestSentButNotStored fails the write of a message that is on its way to a client, which never gets it. The
// repetition is acknowledged, so it must be in the mailbox.
func TestSentButNotStored(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		st := &lateFailure{Store: memory.New()}
		r := newTestBroker(t, broker.Config{Store: st})
		other, p, c := r.connect(t, "other"), r.connect(t, "p"), r.connect(t, "c", expiry(never))
		other.subscribe("t", 1)
		c.subscribe("t", 1)
		sent := p.publish("t", "1", 1)
		st.commit.Committed(broker.ErrStoreFull)
		synctest.Wait()
		wantOutcome(t, "publish", []*publication{sent}, broker.QuotaExceeded)
		again := &publication{dup: true}
		p.publishAs(again, "t", "1", 1)
		synctest.Wait()
		wantOutcome(t, "repeated", []*publication{again}, broker.Accepted)
		c.link.take()
		c.detach()
		advance(time.Minute)
		wantPayloads(t, "back", r.connect(t, "c", expiry(never)).receive(), 1, 1)
		wantPayloads(t, "other", other.receive(), 1, 1)
	})
}

// TestWakesBeforeTheStoreFails reads a mailbox while the write of its entry has failed, but nobody knows yet.
func TestWakesBeforeTheStoreFails(t *testing.T) {
	for _, qos := range []broker.QoS{1, 2} {
		synctest.Test(t, func(t *testing.T) {
			st := &lateFailure{Store: memory.New()}
			r := newTestBroker(t, broker.Config{Store: st})
			other, p, c := r.connect(t, "other"), r.connect(t, "p"), r.connect(t, "c", expiry(never))
			other.subscribe("t", 2)
			c.subscribe("t", 2)
			c.detach()
			advance(time.Minute)
			sent := p.publish("t", "1", qos)
			c = r.connect(t, "c", expiry(never))
			synctest.Wait()
			st.commit.Committed(broker.ErrStoreFull)
			synctest.Wait()
			wantOutcome(t, "publish", []*publication{sent}, broker.QuotaExceeded)
			again := &publication{dup: true}
			p.publishAs(again, "t", "1", qos)
			synctest.Wait()
			wantOutcome(t, "repeated", []*publication{again}, broker.Accepted)
			wantPayloads(t, "woken", c.receive(), 1, 1)
		})
	}
}

// TestHandOnFailsToo ends a connected member while its entry is being written. The Store fails for the next member
// as well.
func TestHandOnFailsToo(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		st := &lateFailure{Store: memory.New()}
		r := newTestBroker(t, broker.Config{Store: st})
		s, p := r.connect(t, "s"), r.connect(t, "p")
		s.subscribe("t", 1)
		first, next := r.connect(t, "first", expiry(never)), r.connect(t, "next", expiry(never))
		first.subscribe("$share/g/t", 1)
		next.subscribe("$share/g/t", 1)
		next.detach()
		sent := p.publish("t", "1", 1)
		write := st.commit
		st.commit = nil
		r.connect(t, "first", clean)
		synctest.Wait()
		write.Committed(broker.ErrStoreFull)
		st.commit.Committed(broker.ErrStoreFull)
		synctest.Wait()
		wantOutcome(t, "publish", []*publication{sent}, broker.QuotaExceeded)

		again := &publication{dup: true}
		p.publishAs(again, "t", "1", 1)
		wantPayloads(t, "the group", r.connect(t, "next", expiry(never)).receive(), 1, 1)
		wantOutcome(t, "repeated", []*publication{again}, broker.Accepted)
	})
}

// TestWakesBeforeAWillFails is TestWakesBeforeTheStoreFails for a Will, which the broker repeats by itself.
func TestWakesBeforeAWillFails(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		st := &lateFailure{Store: memory.New()}
		r := newTestBroker(t, broker.Config{Store: st})
		c := r.connect(t, "c", expiry(never))
		c.subscribe("t", 1)
		c.detach()
		advance(time.Minute)
		r.connect(t, "dying", will(broker.Will{Message: &broker.Message{TopicName: "t", Payload: []byte("1"), QoS: 1}})).detach()
		synctest.Wait()
		c = r.connect(t, "c", expiry(never))
		synctest.Wait()
		st.commit.Committed(broker.ErrStoreFull)
		advance(time.Minute)
		wantPayloads(t, "woken", c.receive(), 1, 1)
	})
}
