package broker

import (
	"hash/maphash"
	"runtime"
	"strings"
	"sync"
)

// sessionShards is the number of locks over which the look-up of Sessions is spread.
const sessionShards = 64

type sessionShard struct {
	mu sync.Mutex
	m  map[string]*Session
}

var shardSeed = maphash.MakeSeed()

func (a *App) shard(clientID string) *sessionShard {
	return &a.shards[maphash.String(shardSeed, clientID)%sessionShards]
}

// obtain returns the Session of a Client Identifier with its mu locked. If there is none in RAM, it
// creates one, whose record unlock will load from the Store. It does not return a Session that has
// ended or expired.
func (a *App) obtain(sc *Scratch, clientID string) *Session {
	for {
		s := a.findOrLoad(clientID)
		s.mu.Lock()
		switch {
		case s.in(ended): // it is just being removed or replaced; look again
			s.mu.Unlock()
			runtime.Gosched()
		case s.outlived():
			s.finish(sc)
		default:
			return s
		}
	}
}

func (a *App) findOrLoad(clientID string) *Session {
	sh := a.shard(clientID)
	sh.mu.Lock()
	defer sh.mu.Unlock()
	s := sh.m[clientID]
	if s == nil {
		s = newSession(a, strings.Clone(clientID), loading)
		s.order(loadRecord)
		sh.m[s.clientID] = s
		a.usage.sessions.Add(1)
	}
	return s
}

// register adds s to the registry, which must have no Session with the same Client Identifier.
func (a *App) register(s *Session) {
	sh := a.shard(s.clientID)
	sh.mu.Lock()
	defer sh.mu.Unlock()
	sh.m[s.clientID] = s
}

// registerAll is register for many. An empty registry gets its final size at once.
func (a *App) registerAll(all []*Session) {
	for i := range a.shards {
		sh := &a.shards[i]
		sh.mu.Lock()
		if len(sh.m) == 0 {
			sh.m = make(map[string]*Session, len(all)/sessionShards)
		}
		sh.mu.Unlock()
	}
	for _, s := range all {
		a.register(s)
	}
}

// find returns the Session of a Client Identifier if it is in RAM, else nil.
func (a *App) find(clientID string) *Session {
	sh := a.shard(clientID)
	sh.mu.Lock()
	defer sh.mu.Unlock()
	return sh.m[clientID]
}

// lock is find that also locks the Session's mu. It does not return a Session that has ended, since
// another may be about to replace it.
func (a *App) lock(clientID string) *Session {
	for {
		s := a.find(clientID)
		if s == nil {
			return nil
		}
		s.mu.Lock()
		if !s.in(ended) {
			return s
		}
		s.mu.Unlock() // it is just being removed or replaced; look again
		runtime.Gosched()
	}
}

// replace puts s in the place of old. old ends, and everything stored of it is deleted, except for
// messages addressed to the device. All this happens under the shard's lock, so the deletion
// reaches the Store before anything that s stores. replace does nothing and returns false if old
// has ended or gone to sleep since it was found: then it is unknown what the Store has of it.
func (a *App) replace(sc *Scratch, old, s *Session) (left leftovers, ok bool) {
	sh := a.shard(s.clientID)
	sh.mu.Lock()
	defer sh.mu.Unlock()
	old.mu.Lock()
	defer old.mu.Unlock()
	if !old.in(online | lingering) {
		return leftovers{}, false
	}
	heir := old.bequeath(s)
	left = old.retire(sc)
	if w := left.will; w != nil && w.LostOnly {
		left.will = nil
	}
	if heir {
		left.box = s.box.id
		s.app.hold(int(s.box.count), int(s.box.bytes))
		if left.scan.box != 0 { // s must not read its mailbox before that has finished
			left.scan.ended = s.scanned
			s.extra.scans++
		}
	} else {
		left.erase()
	}
	sh.m[s.clientID] = s
	return left, true
}

// bequeath gives the mailbox to another Session if it holds messages addressed to the device, which
// are still owed. Unfinished QoS 2 publishes of the client are forgotten. It reports whether the
// other Session got the mailbox.
func (s *Session) bequeath(to *Session) bool {
	if !s.leavesMail() {
		return false
	}
	s.extra.receipts.unstore(s.app.broker.store, s.box.id)
	to.box, to.facts = s.box, to.facts|hasMail
	if !s.mailRecorded() {
		to.facts |= mailUnrecorded
	}
	to.more().reader = reader{
		loaded: s.head() - 1, behind: true, sent: s.box.next - 1, dropBefore: s.box.next,
		mail: s.extra.reader.mail, mailBytes: s.extra.reader.mailBytes,
	}
	to.extra.urgent = newLane(s.lane().owed(), 0)
	to.extra.log = logReader{taken: s.extra.log.taken}
	if s.extra.scans > 0 {
		to.extra.scans, s.extra.heir = s.extra.scans, to
	}
	return true
}

// recorded reports whether the Session has a record in the Store.
func (l *live) recorded() bool { return !l.asleep() && l.extra != nil && l.extra.record.saved }

// forget removes s from the registry. It returns false if another Session has taken its place.
func (a *App) forget(s *Session) bool {
	sh := a.shard(s.clientID)
	sh.mu.Lock()
	defer sh.mu.Unlock()
	if sh.m[s.clientID] != s {
		return false
	}
	delete(sh.m, s.clientID)
	return true
}

// forgetGone removes Sessions that have left RAM from the registry. No lock may be held.
func (sc *Scratch) forgetGone() {
	for len(sc.gone) > 0 {
		n := len(sc.gone) - 1
		s := sc.gone[n]
		sc.gone[n], sc.gone = nil, sc.gone[:n]
		s.app.forget(s)
	}
}

// Connected reports whether the client with that Client Identifier has a connection now. It does
// not block.
func (a *App) Connected(clientID string) bool {
	s := a.lock(clientID)
	if s == nil {
		return false
	}
	defer s.mu.Unlock()
	return s.in(connected)
}
