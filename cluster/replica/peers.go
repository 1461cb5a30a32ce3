package replica

import (
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// trouble is a set of reasons why a copy should not lead. The values are sent to other nodes.
type trouble uint64

const (
	diskFull trouble = 1 << iota
	diskDamaged
	wrongClock
	leaving
	diskStalled
	noSpace

	// disabling troubles keep a copy from storing entries, too.
	disabling = diskStalled | noSpace
)

func (t trouble) String() string {
	var all []string
	for i, text := range []string{"disk is full", "data is damaged", "clock differs", "stopping", "disk has stalled", "no space at all"} {
		if t&(1<<i) != 0 {
			all = append(all, text)
		}
	}
	return strings.Join(all, ", ")
}

// peer is what a leader knows about another member. Times are uptimes.
type peer struct {
	term    uint64        // in which the rest was learnt
	asked   time.Duration // when the last request was sent that it has accepted
	level   time.Duration // when it last had all that was committed
	match   uint64        // it has the entries up to here
	copying uint64        // index of the snapshot that it is getting; 0 if there is none
	trouble trouble
}

// peers holds what a Raft learns from the messages that pass, and keeps its promises.
//
// A member that accepts a leader's request promises that no other Tenure begins for Timeout. It may
// still vote, but its vote says how much of that time is left, and the winner waits for it. Any two
// majorities have a member in common. So the promises of a majority are a lease, whatever starts the
// election.
type peers struct {
	mu       sync.Mutex
	byID     map[raft.ServerID]peer
	promised time.Duration // until then, a Tenure of another node may hold
	claimed  time.Duration // until then, a Tenure of this node may hold
	backed   raft.ServerID // whose pre-vote this node supports,
	backedTo time.Duration // and until when
}

// get returns what is known about a member in a term.
func (ps *peers) get(id raft.ServerID, term uint64) peer {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	if p := ps.byID[id]; p.term == term {
		return p
	}
	return peer{}
}

func (ps *peers) update(id raft.ServerID, term uint64, change func(*peer)) {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	p := ps.byID[id]
	if p.term < term {
		p = peer{term: term}
	}
	if p.term == term {
		change(&p)
		ps.byID[id] = p
	}
}

// maxPromise limits what a peer can ask for, in ms.
const maxPromise = 60_000

// promise records that another node's Tenure may hold for so many ms from now.
func (ps *peers) promise(ms uint64) {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	ps.promised = max(ps.promised, uptime()+time.Duration(min(ms, maxPromise))*time.Millisecond)
}

// left returns for how long another node's Tenure may still hold, and the same for any node's.
func (ps *peers) left() (others, all time.Duration) {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	now := uptime()
	return max(ps.promised-now, 0), max(ps.promised-now, ps.claimed-now, 0)
}

// claim returns the uptime until which a majority has promised the leadership of term to self.
func (ps *peers) claim(self raft.ServerID, voters []raft.ServerID, term uint64, lease time.Duration) time.Duration {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	var asked []time.Duration
	for _, id := range voters {
		if id == self {
			asked = append(asked, uptime())
		} else if p := ps.byID[id]; p.term == term && p.asked > 0 {
			asked = append(asked, p.asked)
		}
	}
	majority := len(voters)/2 + 1
	if len(asked) < majority {
		return 0
	}
	slices.Sort(asked)
	since := asked[len(asked)-majority]
	ps.claimed = max(ps.claimed, since+lease+lease/16) // the next leader's clock may run faster
	return since + lease
}

// back reports whether this node supports the pre-vote of id, which may be its own. If so, it supports
// no other for d: two candidates would split the vote, and that costs another Timeout. yields is a node
// that supports id itself, or "". Of two that support each other, the one with the lower ID goes ahead.
func (ps *peers) back(id, yields raft.ServerID, d time.Duration) bool {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	now := uptime()
	if now >= ps.backedTo || ps.backed == yields && id < yields {
		ps.backed, ps.backedTo = id, now+d
	}
	return ps.backed == id
}

// recent reports whether the uptime t was less than d ago. 0 means never.
func recent(t, d time.Duration) bool { return t > 0 && uptime()-t < d }
