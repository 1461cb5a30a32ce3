package usage

import (
	"io"
	"slices"
)

// peer is what another node has reported on one connection. It is guarded by the Table's mu.
type peer struct {
	name    string
	conn    io.Closer
	levels  [Uptime + 1]map[Key]int64 // by Kind
	counted bool                      // they are part of the totals
}

// addPeer replaces what a node has reported on an earlier connection, and closes that.
func (t *Table) addPeer(name string, conn io.Closer) *peer {
	p := &peer{name: name, conn: conn, counted: true}
	for kind := range p.levels {
		p.levels[kind] = make(map[Key]int64)
	}
	t.mu.Lock()
	old := t.peers[name]
	if t.peers[name] = p; old != nil {
		t.setCountedLocked(old, false)
	}
	t.mu.Unlock()
	if old != nil {
		_ = old.conn.Close()
	}
	return p
}

func (t *Table) removePeer(p *peer) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.peers[p.name] == p {
		delete(t.peers, p.name)
		t.setCountedLocked(p, false)
		t.chooseCountedLocked()
	}
}

// apply takes in a report.
func (t *Table) apply(p *peer, entries []entry) {
	t.applyLevels(p, entries)
	for _, e := range entries {
		if !e.Kind.isEvent() {
			continue
		}
		t.mu.Lock()
		f := t.handlers[e.Kind]
		t.mu.Unlock()
		if f != nil {
			f(e.Key, e.value)
		}
	}
}

func (t *Table) applyLevels(p *peer, entries []entry) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.peers[p.name] != p {
		return
	}
	if slices.ContainsFunc(entries, func(e entry) bool { return e.Kind == Term }) {
		t.setCountedLocked(p, false) // meanwhile, so that no reader sees a shard twice
		defer t.chooseCountedLocked()
	}
	for _, e := range entries {
		if e.Kind.isLevel() {
			t.setLevelLocked(p, e)
		}
	}
}

func (t *Table) setLevelLocked(p *peer, e entry) {
	levels := p.levels[e.Kind]
	old, known := levels[e.Key]
	switch {
	case e.value == 0:
		delete(levels, e.Key)
	case !known && len(levels) >= maxLevels:
		t.dropped.Add(1)
		return
	default:
		levels[e.Key] = e.value
	}
	if p.counted {
		t.addRemoteLocked(e.Key, e.value-old)
	}
}

func (t *Table) addRemoteLocked(k Key, n int64) {
	c := t.countLocked(k)
	c.remote.Add(n)
	c.forgetIfUnusedLocked()
}

// chooseCountedLocked leaves out each node that reports a shard which this node serves, or another one in a later
// term. Its report is out of date. Counting it would count the shard twice, and refuse clients below the limit.
func (t *Table) chooseCountedLocked() {
	for _, counted := range []bool{false, true} { // in this order, so that no total is too high in between
		for _, p := range t.peers {
			if t.outdatedLocked(p) != counted {
				t.setCountedLocked(p, counted)
			}
		}
	}
}

func (t *Table) outdatedLocked(p *peer) bool {
	for shard, term := range p.levels[Term] {
		if c := t.counts[Term][shard]; c != nil && c.Own() != 0 {
			return true
		}
		for _, other := range t.peers {
			if other.levels[Term][shard] > term {
				return true
			}
		}
	}
	return false
}

func (t *Table) setCountedLocked(p *peer, counted bool) {
	if p.counted == counted {
		return
	}
	p.counted = counted
	for _, levels := range p.levels {
		for k, n := range levels {
			if !counted {
				n = -n
			}
			t.addRemoteLocked(k, n)
		}
	}
}
