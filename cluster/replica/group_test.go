package replica

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/holdfast-mqtt/holdfast/broker"
	"github.com/holdfast-mqtt/holdfast/storage/badger"
)

// withLeader runs f in a bubble, with three nodes that have committed "before".
func withLeader(t *testing.T, f func(t *testing.T, c *testCluster, first served)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 0).form(3, 1)
		first := c.leader()
		must(t, set(first.Store, "before", "1"))
		f(t, c, first)
	})
}

func TestLeaderDies(t *testing.T) {
	withLeader(t, func(t *testing.T, c *testCluster, s served) {
		for i := range 4 {
			value := strings.Repeat(fmt.Sprint(i), 1+i*partBytes/2)
			must(t, set(s.Store, "k", value))
			dead, died := s.node, time.Now()
			dead.kill()
			s = c.next(s)
			if took := time.Since(died); took > DefaultTimeout*3/2 {
				t.Errorf("got a leader after %v of fake time, want about %v", took, DefaultTimeout)
			}
			wantValue(t, s, "k", value)
			dead.start()
		}
		for _, n := range c.nodes {
			n.kill()
		}
		for _, n := range c.others(s.node) {
			n.start()
		}
		wantValue(t, c.next(s), "before", "1")
	})
}

// holdsAtError is a Commit that looks at the Tenure when it is called.
type holdsAtError struct {
	s    served
	fine chan bool
}

func (h holdsAtError) Committed(err error) { h.fine <- err != nil && !h.s.Holds() }

func TestWriteThatIsNotCommitted(t *testing.T) {
	withLeader(t, func(t *testing.T, c *testCluster, first served) {
		first.node.cut.Store(true)
		commit := holdsAtError{first, make(chan bool, 1)}
		first.Store.SetValue("app", "before", []byte("lost"), time.Time{}, commit)
		if got, err := get(first.Store, "before"); err == nil {
			t.Errorf("read behind the write: got %q, want an error", got)
		}
		if !<-commit.fine {
			t.Error("got success or a Tenure that holds, want neither")
		}
		c.next(first)
		first.node.cut.Store(false)
		wantValue(t, c.moveTo(first.node), "before", "1")
		if got := first.node.groups[0].Status().Refused; got != 1 {
			t.Errorf("got %d refused, want 1", got)
		}
	})
}

func TestLongReadEndsWithTenure(t *testing.T) {
	withLeader(t, func(t *testing.T, _ *testCluster, first served) {
		for _, id := range []string{"a", "b"} {
			first.Store.SaveSession(broker.SessionKey{ClientID: id}, &broker.SessionRecord{Next: 1}, nil)
		}
		read := 0
		err := first.Store.Sessions(func(broker.SessionKey, *broker.SessionRecord) {
			read++
			first.node.cut.Store(true)
			<-first.ctx.Done()
		})
		if err == nil || read != 1 {
			t.Errorf("got %d Sessions and %v, want one and an error", read, err)
		}
	})
}

func TestWriteThatIsCommittedAfterAll(t *testing.T) {
	withLeader(t, func(t *testing.T, c *testCluster, first served) {
		time.Sleep(DefaultTimeout)
		first.node.deaf.Store(true)
		if set(first.Store, "k", "arrived") == nil {
			t.Error("got success without an answer, want an error")
		}
		wantValue(t, c.next(first), "k", "arrived")
		first.node.deaf.Store(false)
		wantValue(t, c.moveTo(first.node), "k", "arrived")
	})
}

// campaign starts an election, as a leader does that hands over.
func (n *testNode) campaign() *member {
	m := n.groups[0].member.Load()
	_, err := m.pass(&raft.TimeoutNowRequest{RPCHeader: raft.RPCHeader{ProtocolVersion: raftProtocol}}, nil)
	must(n.c.t, err)
	return m
}

// A late TimeoutNow starts an election while the leader's lease runs. The harness checks the Tenures.
func TestElectionWithinLease(t *testing.T) {
	for _, restart := range []bool{false, true} {
		t.Run(fmt.Sprint("voter restarts ", restart), func(t *testing.T) {
			withLeader(t, func(t *testing.T, c *testCluster, first served) {
				candidate, voter := c.others(first.node)[0], c.others(first.node)[1]
				time.Sleep(DefaultTimeout)
				candidate.cut.Store(true) // only the voter knows how long the lease is
				time.Sleep(DefaultTimeout * 7 / 10)
				first.node.cut.Store(true)
				candidate.cut.Store(false)
				if restart {
					voter.kill()
					voter.start()
				}
				m := candidate.campaign()
				synctest.Wait()
				if m.State() != raft.Leader || !first.Holds() {
					t.Errorf("got a %v and a lease %v, want a second leader within the lease", m.State(), first.Holds())
				}
				c.next(first)
			})
		})
	}
}

func TestLeaseEndsWithSuspend(t *testing.T) {
	withLeader(t, func(t *testing.T, c *testCluster, first served) {
		lease := first.node.groups[0].member.Load().serving.Load()
		for _, slept := range []time.Duration{0, time.Hour} {
			lease.mu.Lock()
			lease.wall.Add(-int64(time.Hour))
			lease.slept -= slept
			lease.mu.Unlock()
			if got := first.Holds(); got != (slept == 0) {
				t.Errorf("an hour later by the wall clock, of which %v in suspend: got Holds %v", slept, got)
			}
		}
		wantValue(t, c.next(first), "before", "1")
	})
}

func TestHandOver(t *testing.T) {
	withLeader(t, func(t *testing.T, c *testCluster, first served) {
		away := c.others(first.node)[0]
		away.kill()
		time.Sleep(time.Minute)
		if err := first.node.groups[0].HandOver(t.Context(), away.id); !errors.Is(err, ErrBehind) || !first.Holds() {
			t.Errorf("to a dead node: got %v, holding %v, want ErrBehind and the same Tenure", err, first.Holds())
		}
		if err := away.start().groups[0].HandOver(t.Context(), ""); !errors.Is(err, ErrNotLeader) {
			t.Errorf("from a follower: got %v, want ErrNotLeader", err)
		}
		time.Sleep(2 * DefaultTimeout)
		began := time.Now()
		must(t, first.node.groups[0].HandOver(t.Context(), away.id))
		second := c.next(first)
		second.Store.SetValue("app", "last", []byte("words"), time.Time{}, nil)
		must(t, away.groups[0].Close(t.Context()))
		wantValue(t, c.next(second), "last", "words")
		if took := time.Since(began); took > DefaultTimeout/2 || second.node != away {
			t.Errorf("got %s, and %v of fake time, want %s and no wait for a lease", second.node.name, took, away.name)
		}
	})
}

// stall makes the node's log hang until the returned function is called.
func (n *testNode) stall() (resume func()) {
	resumed := make(chan struct{})
	n.disk.Store(new(func() error { <-resumed; return nil }))
	return func() { close(resumed) }
}

func TestDiskStalls(t *testing.T) {
	withLeader(t, func(t *testing.T, c *testCluster, first served) {
		resume := first.node.stall()
		if set(first.Store, "k", "0") == nil {
			t.Error("leader stalls: got success, want an error")
		}
		second := c.next(first)
		must(t, set(second.Store, "k", "1"))
		if s := first.node.groups[0].member.Load().Status(); s.Serving || s.Leader != "" || !s.Stopped {
			t.Errorf("got %+v, want a member that knows no leader", s)
		}
		resume()
		wantValue(t, c.moveTo(first.node), "k", "1")

		third, followers := c.leader(), c.others(first.node)
		resume = followers[0].stall()
		must(t, set(third.Store, "k", "2"))
		resumeOther := followers[1].stall()
		if set(third.Store, "other", "3") == nil {
			t.Error("both followers stall: got success, want an error")
		}
		resume()
		resumeOther()
		wantValue(t, c.moveTo(followers[0]), "k", "2")
	})
}

func TestDiskIsFull(t *testing.T) {
	withLeader(t, func(t *testing.T, c *testCluster, first served) {
		first.node.health.Store(&badger.CopyHealth{Full: true, NoSpace: true})
		second := c.next(first)
		must(t, set(second.Store, "k", "1"))
		second.node.health.Store(&badger.CopyHealth{Full: true})
		third := c.next(second)
		eventually(t, "a refusal", func() bool { return errors.Is(set(third.Store, "k", "1"), broker.ErrStoreFull) })
		deleted := make(result, 1)
		third.Store.SetValue("app", "before", nil, time.Time{}, deleted)
		must(t, <-deleted)
		first.node.health.Store(nil)
		eventually(t, "a write", func() bool { return set(third.Store, "k", "2") == nil })
		wantValue(t, c.moveTo(first.node), "before", "")
	})
}

func TestCopyStaysOpenWithoutSpace(t *testing.T) {
	withLeader(t, func(t *testing.T, c *testCluster, first served) {
		n := first.node
		m := n.groups[0].member.Load()
		n.health.Store(&badger.CopyHealth{Full: true, NoSpace: true})
		m.fail(syscall.ENOSPC)
		time.Sleep(5 * DefaultTimeout)
		_, err := m.data.Usage(t.Context())
		must(t, err)
		n.health.Store(nil)
		wantValue(t, c.moveTo(n), "before", "1")
	})
}

func TestDiskFails(t *testing.T) {
	withLeader(t, func(t *testing.T, c *testCluster, s served) {
		for errno, role := range []string{syscall.EIO: "stopped", syscall.ENOSPC: "follower"} {
			if role == "" {
				continue
			}
			n := s.node
			n.disk.Store(new(func() error { return syscall.Errno(errno) }))
			if set(s.Store, "before", "lost") == nil {
				t.Error("got success, want an error")
			}
			s = c.next(s)
			time.Sleep(5 * DefaultTimeout) // it can't store the new term either
			n.disk.Store(nil)
			time.Sleep(5 * DefaultTimeout)
			if got := n.groups[0].Status().Role; got != role {
				t.Errorf("after %v: got a %s, want %s", syscall.Errno(errno), got, role)
			}
			n.kill()
			s = c.moveTo(n.start())
			wantValue(t, s, "before", "1")
		}
	})
}

func TestClockJumps(t *testing.T) {
	withLeader(t, func(t *testing.T, c *testCluster, s served) {
		for _, jump := range []time.Duration{30 * 24 * time.Hour, -time.Minute} {
			wrong := s.node
			wrong.skew.Store(int64(jump))
			s = c.next(s)
			time.Sleep(2 * DefaultTimeout)
			if err := s.node.groups[0].HandOver(t.Context(), wrong.id); !errors.Is(err, ErrBehind) || !s.Holds() {
				t.Errorf("hand-over to a clock that is %v off: got %v, want ErrBehind", jump, err)
			}
			if got := wrong.groups[0].Status().Trouble; got != "clock differs" {
				t.Errorf("got trouble %q, want the clock", got)
			}
			wrong.skew.Store(0)
		}
	})
}

// Two nodes are left, and disagree about the time. With the wrong one, all that is stored would expire.
func TestWrongClockWinsElection(t *testing.T) {
	withLeader(t, func(t *testing.T, c *testCluster, first served) {
		wrong := c.others(first.node)[0]
		wrong.skew.Store(int64(30 * 24 * time.Hour))
		time.Sleep(DefaultTimeout)
		first.node.kill()
		wrong.campaign()
		next := c.next(first)
		if time.Sleep(5 * DefaultTimeout); wrong.groups[0].tenures.Load() > 0 || !next.Holds() {
			t.Errorf("got a Tenure on %s, holding %v, want none on %s", next.node.name, next.Holds(), wrong.name)
		}
	})
}

func TestSnapshots(t *testing.T) {
	withLeader(t, func(t *testing.T, c *testCluster, first served) {
		g, away := first.node.groups[0], c.others(first.node)[0]
		away.kill()
		const keys = 40
		value := strings.Repeat("v", testSegment)
		for i := range keys {
			must(t, set(first.Store, fmt.Sprint(i), value))
			time.Sleep(DefaultTimeout / 4)
		}
		if files, _ := filepath.Glob(filepath.Join(g.dir, "log", "*.wal")); len(files) > keepAlways+checkpointAfter+2 {
			t.Errorf("got %d files of the log, want about %d", len(files), keepAlways)
		}
		began, added := time.Now(), c.add(1).start()
		away.start()
		must(t, g.AddLearner(t.Context(), added.id))
		if err := g.Promote(t.Context(), added.id); !errors.Is(err, ErrBehind) {
			t.Errorf("Promote at once: got %v, want ErrBehind", err)
		}
		eventually(t, "both snapshots", func() bool {
			must(t, set(first.Store, "meanwhile", value))
			time.Sleep(DefaultTimeout / 10)
			return away.groups[0].snapshots.Load() > 0 && g.Promote(t.Context(), added.id) == nil
		})
		if took, least := time.Since(began), 2*keys*testSegment*time.Second/testRate; took < least {
			t.Errorf("got the snapshots in %v of fake time, want %v at least", took, least)
		}
		for _, n := range []*testNode{away, added} {
			s := c.moveTo(n)
			for i := range keys {
				wantValue(t, s, fmt.Sprint(i), value)
			}
			if got := n.groups[0].snapshots.Load(); got != 1 {
				t.Errorf("%s: got %d snapshots, want 1", n.name, got)
			}
		}
		must(t, added.groups[0].Remove(t.Context(), first.node.id))
	})
}

func TestEmptyDiskDoesNotVote(t *testing.T) {
	withLeader(t, func(t *testing.T, c *testCluster, first served) {
		behind, wiped := c.others(first.node)[0], c.others(first.node)[1]
		behind.kill()
		must(t, set(first.Store, "k", "1"))
		first.node.kill()
		wiped.kill()
		must(t, os.RemoveAll(ShardDir(wiped.dir, 0)))
		wiped.id = wiped.name + "/2"
		wiped.start()
		behind.start()
		time.Sleep(10 * DefaultTimeout)
		first.node.start()
		wantValue(t, c.next(first), "k", "1")
	})
}

func TestStatusTellsOfLoading(t *testing.T) {
	withLeader(t, func(t *testing.T, c *testCluster, first served) {
		g := first.node.groups[0]
		time.Sleep(time.Minute)
		if s := g.Status(); !s.Loading || s.LoadTime != 0 {
			t.Errorf("before Loaded: got %+v, want Loading and no LoadTime", s)
		}
		first.Loaded()
		time.Sleep(time.Minute)
		if s := g.Status(); s.Loading || s.LoadTime.Truncate(time.Minute) != time.Minute {
			t.Errorf("after Loaded: got %+v, want a LoadTime of a minute", s)
		}
		if s := c.others(first.node)[0].groups[0].Status(); s.Loading || s.LoadTime != 0 {
			t.Errorf("follower: got %+v, want neither Loading nor a LoadTime", s)
		}
	})
}

// A Broker keeps the time of day with which it began. Were it to store when its clients left, the next leader
// would find their Sessions expired.
func TestMostClocksAreSetForward(t *testing.T) {
	for _, name := range []string{"followers", "all", "all, and the leader knows"} {
		t.Run(name, func(t *testing.T) {
			withLeader(t, func(t *testing.T, c *testCluster, first served) {
				for _, n := range c.others(first.node) {
					n.skew.Store(int64(time.Hour))
				}
				if name != "followers" {
					first.node.skew.Store(int64(time.Hour))
				}
				if name == "all, and the leader knows" {
					for _, n := range c.others(first.node) {
						first.node.groups[0].member.Load().clocks.note(raft.ServerID(n.id), uint64(time.Now().Add(time.Hour).UnixMilli()))
					}
				}
				next := c.next(first)
				if why := context.Cause(first.ctx); !errors.Is(why, errClocksSet) {
					t.Errorf("the Tenure has ended with %q, want it lost, so that it writes nothing more", why)
				}
				if time.Sleep(5 * DefaultTimeout); !next.Holds() || next.node.skew.Load() == 0 {
					t.Errorf("got a Tenure on %s, holding %v, want one that lasts, with the new time", next.node.name, next.Holds())
				}
				wantValue(t, next, "before", "1")
			})
		})
	}
}
