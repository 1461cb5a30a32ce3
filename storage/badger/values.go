package badger

import (
	"errors"
	"strings"
	"time"

	"github.com/holdfast-mqtt/holdfast/broker"
)

// errLongKey means that the key of a value is too long.
var errLongKey = errors.New("the key of a value is too long: with its App it may have 8,192 bytes")

// valueKey returns the key of a value, or of all values with a prefix.
func valueKey(app, key string) []byte { return append(appendBytes([]byte{kindValue}, app), key...) }

// SetValue implements broker.ValueStore.
func (s *Store) SetValue(app, key string, value []byte, until time.Time, c broker.Commit) {
	if isLong(app, key) {
		s.q.reject(c, errLongKey)
		return
	}
	o := op{kind: opDelete, cost: opCost, c: c, x: &opExtra{key: valueKey(app, key)}}
	if value == nil {
		s.q.push(&o, false)
		return
	}
	o.kind, o.cost, o.x.value = opPut, costOf(len(value)+len(key)), value
	if !until.IsZero() {
		o.x.until = s.clock.encode(until)/1000 + 1
	}
	s.q.push(&o, !s.handsOver() || !isLeftover(app, key, until))
}

// handsOver reports whether the Store leads a shard that is about to move, because only this disk is full.
func (s *Store) handsOver() bool {
	return s.leads != nil && s.space.left() != plenty && !s.leads.log.Full()
}

// isLeftover reports whether a value is one that the broker writes in place of the record or the entries of an
// ended Session. If only their deletion were taken, the next leader would lack acknowledged messages.
func isLeftover(app, key string, until time.Time) bool {
	return app == "" && until.IsZero() && (strings.HasPrefix(key, "scan:") || strings.HasPrefix(key, "send:"))
}

// LoadValue implements broker.ValueStore. If the value is in the journal only, it is read from there,
// and nothing has to go to the database.
func (s *Store) LoadValue(app, key string, done func([]byte, error)) {
	if isLong(app, key) {
		done(nil, nil)
		return
	}
	g := &getting{done: done}
	s.q.push(&op{kind: opGet, cost: opCost, c: g, x: &opExtra{key: valueKey(app, key), getting: g}}, false)
}

// getting is the reading of one key. It is the operation's Commit, too.
type getting struct {
	value []byte
	done  func([]byte, error)
}

// Committed implements broker.Commit.
func (g *getting) Committed(err error) {
	if err != nil {
		g.value = nil
	}
	g.done(g.value, err)
}

// fromRecent looks for the key in recent. It returns false if only the database can tell. Called by
// the committer.
func (g *getting) fromRecent(s *Store, key []byte) bool {
	w, ok := s.recent.keys[string(key)]
	if ok && !w.gone(s.clock.badgerNow()) {
		g.value = append([]byte{}, w.value...)
	}
	return ok
}

// fromDatabase returns a function that looks for the key in the database.
func (g *getting) fromDatabase(s *Store, key []byte) func(*snapshot) {
	return s.reading("load value", func(snap *snapshot) (err error) {
		g.value, err = get(snap.txn, key)
		return err
	}, g.Committed)
}

// LoadValues implements broker.ValueStore.
func (s *Store) LoadValues(app, prefix, after string, limit int, done func([]broker.Value, bool, error)) {
	var found []broker.Value
	more := false
	s.read(op{}, "load values", func(snap *snapshot) error {
		skip := len(valueKey(app, ""))
		it := iterate(snap.txn, valueKey(app, prefix))
		defer it.Close()
		for it.Seek(valueKey(app, max(prefix, after))); it.Valid(); it.Next() {
			key := string(it.Item().Key()[skip:])
			if key <= after && after != "" {
				continue
			}
			if more = len(found) == limit; more {
				return nil
			}
			value, err := it.Item().ValueCopy([]byte{})
			if err != nil {
				return err
			}
			found = append(found, broker.Value{Key: key, Value: value})
		}
		return nil
	}, func(err error) {
		if err != nil {
			found, more = nil, false
		}
		done(found, more, err)
	})
}
