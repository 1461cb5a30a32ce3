package broker_test

import (
	"fmt"
	"math/bits"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/holdfast-mqtt/holdfast/broker"
	"github.com/holdfast-mqtt/holdfast/storage/memory"
	"github.com/holdfast-mqtt/holdfast/storage/storetest"
)

// sleepers returns a Store with n sleeping Sessions that are subscribed to t at QoS 2.
func sleepers(t *testing.T, n int) *memory.Store {
	t.Helper()
	disk := memory.New()
	r := newTestBroker(t, broker.Config{Store: disk})
	for i := range n {
		c := r.connect(t, fmt.Sprint("r", i), expiry(never))
		c.subscribe("t", 2)
		c.detach()
	}
	r.Close()
	return disk
}

// restarted returns a node started with what is in a Store.
func restarted(t *testing.T, st broker.Store) *testBroker {
	t.Helper()
	r := newTestBroker(t, broker.Config{Store: st, FlashTimeout: -1})
	if err := r.Restore(nil); err != nil {
		t.Fatalf("Restore: got %v, want nil", err)
	}
	return r
}

// TestManyParked makes a QoS 2 publish wait for very many Sessions that have been asleep since the
// node started. The list of Sessions that have the message must not be written again for each of
// them.
func TestManyParked(t *testing.T) {
	for _, n := range []int{1, 2, 100, 2000} {
		synctest.Test(t, func(t *testing.T) {
			st := &partials{Store: sleepers(t, n)}
			r := restarted(t, st)
			p := r.connect(t, "p", expiry(never))
			sent := p.publishID(7)
			synctest.Wait()
			wantOutcome(t, "publish", []*publication{sent}, broker.Accepted)
			written, named := 0, make(map[broker.Mailbox]bool)
			for _, part := range st.got {
				written += len(part.Given)
				for _, mb := range part.Given {
					named[mb] = true
				}
			}
			if len(st.got) != n || len(named) != n {
				t.Errorf("%d Sessions: got %d notes that name %d mailboxes, want %d of either", n, len(st.got), len(named), n)
			}
			if most := 1 + bits.Len(uint(n)); st.parts > most {
				t.Errorf("%d Sessions: got %d parts, want at most %d", n, st.parts, most)
			}
			if most := n * (1 + bits.Len(uint(n))); written > most {
				t.Errorf("%d Sessions: got %d mailboxes written in notes of who has it, want at most %d", n, written, most)
			}
		})
	}
}

// mortal is a Store that dies after a given number of writes. Later writes are lost, and nobody
// gets an answer.
type mortal struct {
	*memory.Store
	mu    sync.Mutex
	left  int // how many writes it still does; a bracket counts as one, and only one may be open
	open  bool
	dead  bool
	parts int // the largest number of parts that a receipt had
}

func (st *mortal) dieAfter(n int) {
	st.mu.Lock()
	defer st.mu.Unlock()
	st.left = n
}

// lives reports whether a write takes effect.
func (st *mortal) lives() bool {
	st.mu.Lock()
	defer st.mu.Unlock()
	if !st.open {
		st.dead = st.left == 0
		st.left -= min(1, st.left)
	}
	return !st.dead
}

// Begin implements broker.Store.
func (st *mortal) Begin() broker.Tx {
	st.lives()
	st.mu.Lock()
	defer st.mu.Unlock()
	st.open = true
	return 0
}

// End implements broker.Store.
func (st *mortal) End(broker.Tx) {
	st.mu.Lock()
	defer st.mu.Unlock()
	st.open = false
}

// SaveSession implements broker.Store.
func (st *mortal) SaveSession(key broker.SessionKey, r *broker.SessionRecord, c broker.Commit) {
	if st.lives() {
		st.Store.SaveSession(key, r, c)
	}
}

// Append implements broker.Store.
func (st *mortal) Append(mb broker.Mailbox, e *broker.Entry, c broker.Commit) {
	if st.lives() {
		st.Store.Append(mb, e, c)
	}
}

// AddReceipt implements broker.Store.
func (st *mortal) AddReceipt(mb broker.Mailbox, id broker.PacketID, c broker.Commit) {
	if st.lives() {
		st.Store.AddReceipt(mb, id, c)
	}
}

// AddPartialReceipt implements broker.Store.
func (st *mortal) AddPartialReceipt(mb broker.Mailbox, id broker.PacketID, part int, p broker.PartialReceipt, c broker.Commit) {
	if st.lives() {
		st.parts = max(st.parts, part+1)
		st.Store.AddPartialReceipt(mb, id, part, p, c)
	}
}

// TestCrashWhileParked crashes the node after each of the writes of a QoS 2 publish that waits for
// many Sessions, and once more while the publish is repeated. The client repeats it until it is
// accepted, and every Session gets it once.
func TestCrashWhileParked(t *testing.T) {
	const n = 20
	most := 0
	for cut, ended := 0, false; !ended; cut++ {
		synctest.Test(t, func(t *testing.T) {
			disk := sleepers(t, n)
			var last broker.Result
			for try := range 3 {
				st := &mortal{Store: disk, left: 1000}
				r := restarted(t, storetest.NewFaulty(t, st, uint64(cut)))
				p := r.connect(t, "p", expiry(never))
				synctest.Wait()
				st.dieAfter([]int{cut, 7, 1000}[try])
				sent := &publication{id: 7, dup: try > 0}
				p.publishAs(sent, "t", "m", 2)
				synctest.Wait()
				last = sent.outcome()
				most = max(most, st.parts)
				ended = ended || try == 0 && last == broker.Accepted
				st.dieAfter(0)
				r.Close()
			}
			if last != broker.Accepted && last != broker.Repeated {
				t.Errorf("crash after %d writes: got result %d, want it accepted at last", cut, last)
			}
			r := restarted(t, disk)
			for i := range n {
				c := r.connect(t, fmt.Sprint("r", i), expiry(never))
				synctest.Wait()
				if got := c.link.take(); len(got) != 1 || got[0].payload != "m" {
					t.Errorf("crash after %d writes: reader %d got %v, want the message once", cut, i, got)
				}
			}
		})
		if cut > 10*n {
			t.Fatalf("no end after %d writes", cut)
		}
	}
	if most < 4 {
		t.Errorf("parts of a receipt: got %d, want 4 or more", most)
	}
}

// refusing is a Store that refuses an Append to one mailbox, as if it had no space.
type refusing struct {
	broker.Store
	box broker.Mailbox
}

// Append implements broker.Store.
func (st *refusing) Append(mb broker.Mailbox, e *broker.Entry, c broker.Commit) {
	if mb == st.box {
		go c.Committed(broker.ErrStoreFull)
		return
	}
	st.Store.Append(mb, e, c)
}

// TestRefusedWhileParked makes the Store refuse a QoS 2 message for one of two mailboxes. While the
// publish waits for the other one, no receipt may say that the first one has it: if the node
// crashed, a repetition would not be delivered there.
func TestRefusedWhileParked(t *testing.T) {
	for _, asleep := range []bool{false, true} {
		t.Run(fmt.Sprint("asleep ", asleep), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				disk := sleepers(t, 1)
				st := &refusing{Store: disk}
				disk.LoadSession(broker.SessionKey{App: broker.DefaultApp, ClientID: "r0"}, func(r *broker.SessionRecord, _ error) { st.box = r.Mailbox })
				r := newTestBroker(t, broker.Config{Store: st, MaxQueuedMessages: 1})
				if err := r.Restore(nil); err != nil {
					t.Fatalf("Restore: got %v, want nil", err)
				}
				if !asleep {
					r.connect(t, "r0", expiry(never))
				}
				full, p := r.connect(t, "full", expiry(never), receiveMaximum(1)), r.connect(t, "p", expiry(never))
				full.subscribe("full", 1)
				p.publish("full", "1", 1)
				full.subscribe("t", 1)
				last := p.publishID(7)
				synctest.Wait()
				wantOutcome(t, "while one is full", []*publication{last}, broker.Pending)
				disk.LoadSession(broker.SessionKey{App: broker.DefaultApp, ClientID: "p"}, func(r *broker.SessionRecord, err error) {
					if err != nil || len(r.Partial) != 0 || len(r.Received) != 0 {
						t.Errorf("receipts: got %v, %v, error %v, want none", r.Partial, r.Received, err)
					}
				})
				full.ack(ids(full.link.take())...)
				synctest.Wait()
				wantOutcome(t, "in the end", []*publication{last}, broker.QuotaExceeded)
			})
		})
	}
}

// noReceipts is the Store of a node that dies before a receipt is complete.
type noReceipts struct{ *memory.Store }

func (noReceipts) AddReceipt(broker.Mailbox, broker.PacketID, broker.Commit) {}

// A member that wakes without its client leaves the message to its group, and gets it back. The partial
// receipt must name its mailbox all the same.
func TestHandedOnIsInThePartialReceipt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := memory.New()
		r := restarted(t, disk)
		member := r.connect(t, "member", expiry(never))
		member.subscribe("$share/g/t", 2)
		member.detach()
		r.Close()

		r = restarted(t, noReceipts{disk})
		r.connect(t, "p", expiry(never)).publishID(7)
		synctest.Wait()

		r = restarted(t, disk)
		again := r.connect(t, "p", expiry(never)).repeatID(7)
		synctest.Wait()
		wantOutcome(t, "repetition", []*publication{again}, broker.Accepted)
		if got := r.connect(t, "member", expiry(never)).receive(); len(got) != 1 {
			t.Errorf("got the message %d times, want once", len(got))
		}
	})
}

// crowded returns a client that has no space for another message on a node with MaxQueuedMessages 2, so that
// publishers wait for it.
func (n *node) crowded(t *testing.T, filter string) *client {
	c := n.connect(t, "crowded", expiry(never), receiveMaximum(1))
	c.subscribe("fill", 1)
	c.subscribe(filter, 2)
	n.connect(t, "filler").publishAllWait("fill", 1, 1, 2)
	return c
}

// One member has the message for another subscription, while the group's copy waits for a second member.
func TestGroupGetsTheRepetitionOfWhatAMemberHasForItself(t *testing.T) {
	for _, other := range []string{"t", "$share/other/t"} {
		synctest.Test(t, func(t *testing.T) {
			n := newNode(t, broker.Config{MaxQueuedMessages: 2})
			both := n.connect(t, "both", expiry(never))
			both.subscribe(other, 2)
			both.subscribe("$share/g/t", 2)
			both.detach()
			n.crowded(t, "$share/g/t")
			sent := n.connect(t, "p", expiry(never)).publishID(7)
			synctest.Wait()
			wantOutcome(t, "publish", []*publication{sent}, broker.Pending)

			n = n.crash(t)
			both = n.connect(t, "both", expiry(never))
			again := n.connect(t, "p", expiry(never)).repeatID(7)
			if got := both.receive(); len(got) != 2 {
				t.Errorf("got %d copies, want one for %s and one for the group", len(got), other)
			}
			wantOutcome(t, "repetition", []*publication{again}, broker.Accepted)
		})
	}
}

func TestRepetitionSparesAGroupWhoseMemberLeftWithTheMessage(t *testing.T) {
	for _, waits := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			n := newNode(t, broker.Config{MaxQueuedMessages: 2})
			first := n.connect(t, "first", expiry(never))
			first.subscribe("$share/g/t", 2)
			first.detach()
			if synctest.Wait(); waits { // after a restart, a message waits until the member's record is read
				n = n.crash(t)
			}
			n.crowded(t, "t")
			sent := n.connect(t, "p", expiry(never)).publishID(7)
			synctest.Wait()
			wantOutcome(t, "publish", []*publication{sent}, broker.Pending)
			first = n.connect(t, "first", expiry(never))
			if got := first.receive(); len(got) != 1 {
				t.Fatalf("the first member: got %d copies, want 1", len(got))
			}
			n.connect(t, "second", expiry(never)).subscribe("$share/g/t", 2)
			first.quitGroup(t)
			synctest.Wait()

			n = n.crash(t)
			second := n.connect(t, "second", expiry(never))
			again := n.connect(t, "p", expiry(never)).repeatID(7)
			if got := second.receive(); len(got) != 0 {
				t.Errorf("waits %t, the second member: got %d copies, want none", waits, len(got))
			}
			wantOutcome(t, "repetition", []*publication{again}, broker.Accepted)
		})
	}
}

func TestRepetitionSparesAGroupWhoseMemberTookTheMessageLate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(t, broker.Config{MaxQueuedMessages: 2})
		slow := n.connect(t, "slow", expiry(never), receiveMaximum(1))
		slow.subscribe("fill", 1)
		slow.subscribe("t", 2)
		first := n.crowded(t, "$share/g/t")
		sent := n.connect(t, "p", expiry(never)).publishID(7)
		if got := first.receive(); len(got) != 3 {
			t.Fatalf("the first member: got %d messages after it has made space, want 3", len(got))
		}
		wantOutcome(t, "publish", []*publication{sent}, broker.Pending)
		n.connect(t, "second", expiry(never)).subscribe("$share/g/t", 2)
		first.quitGroup(t)
		synctest.Wait()

		n = n.crash(t)
		second := n.connect(t, "second", expiry(never))
		again := n.connect(t, "p", expiry(never)).repeatID(7)
		if got := second.receive(); len(got) != 0 {
			t.Errorf("the second member: got %d copies, want none", len(got))
		}
		wantOutcome(t, "repetition", []*publication{again}, broker.Accepted)
	})
}
