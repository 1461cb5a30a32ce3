package memory

import (
	"hash/maphash"
	"sync"

	"github.com/holdfast-mqtt/holdfast/broker"
)

// recordShard is a part of the Sessions' records. A record is never changed: SaveSession replaces
// it.
type recordShard struct {
	mu      sync.Mutex
	records map[broker.SessionKey]*record
	sweep   sweep
}

// sweep decides when to search a map for expired items, which nobody asks for any more. A search is
// due when the map has grown to twice its size after the last one. So the map holds at most twice
// as many items as necessary, and adding one stays cheap.
type sweep struct{ at int }

// smallMap is the size up to which a map is never searched.
const smallMap = 64

// due reports whether a map of size n must be searched.
func (s *sweep) due(n int) bool { return n > max(s.at, smallMap) }

// done records that n items are left after a search.
func (s *sweep) done(n int) { s.at = 2 * n }

func (st *Store) record(key broker.SessionKey) *recordShard {
	return &st.records[maphash.Comparable(st.seed, key)%shards]
}

// LoadSession implements broker.Store.
func (st *Store) LoadSession(key broker.SessionKey, done func(*broker.SessionRecord, error)) {
	sh := st.record(key)
	sh.mu.Lock()
	stored := sh.records[key]
	ended := stored != nil && st.expired(stored)
	if ended {
		delete(sh.records, key)
	}
	sh.mu.Unlock()
	switch {
	case stored == nil:
		done(nil, nil)
	case ended:
		st.dropMailbox(stored.mailbox)
		done(nil, nil)
	default:
		r := stored.unpack()
		st.describe(r)
		done(r, nil)
	}
}

// expired reports whether the record is no longer needed.
func (st *Store) expired(r *record) bool {
	return r.endsAt != 0 && st.now().UnixMilli() >= r.endsAt
}

// SaveSession implements broker.Store.
func (st *Store) SaveSession(key broker.SessionKey, r *broker.SessionRecord, c broker.Commit) {
	stored := pack(r)
	sh := st.record(key)
	sh.mu.Lock()
	sh.records[key] = stored
	ended := st.sweepRecords(sh)
	sh.mu.Unlock()
	for _, mb := range ended {
		st.dropMailbox(mb)
	}
	committed(c)
}

// sweepRecords removes the records of expired Sessions if a sweep is due. It returns their
// mailboxes. sh.mu must be held.
func (st *Store) sweepRecords(sh *recordShard) (ended []broker.Mailbox) {
	if !sh.sweep.due(len(sh.records)) {
		return nil
	}
	for key, r := range sh.records {
		if st.expired(r) {
			delete(sh.records, key)
			ended = append(ended, r.mailbox)
		}
	}
	sh.sweep.done(len(sh.records))
	return ended
}

// DeleteSession implements broker.Store.
func (st *Store) DeleteSession(key broker.SessionKey, mb broker.Mailbox, c broker.Commit) {
	sh := st.record(key)
	sh.mu.Lock()
	delete(sh.records, key)
	sh.mu.Unlock()
	st.dropMailbox(mb)
	committed(c)
}

// Sessions implements broker.Store. It may be called at any time.
func (st *Store) Sessions(f func(key broker.SessionKey, r *broker.SessionRecord)) error {
	type session struct {
		key broker.SessionKey
		r   *record
	}
	for i := range st.records {
		sh := &st.records[i]
		sh.mu.Lock()
		all := make([]session, 0, len(sh.records)) // f may call the Store
		for key, r := range sh.records {
			all = append(all, session{key, r})
		}
		sh.mu.Unlock()
		for _, s := range all {
			if !st.expired(s.r) {
				f(s.key, s.r.unpack())
			}
		}
	}
	return nil
}
