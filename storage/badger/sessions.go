package badger

import (
	bdb "github.com/dgraph-io/badger/v4"

	"github.com/holdfast-mqtt/holdfast/broker"
)

// Sessions implements broker.Store. It leaves out expired Sessions and corrupt records. f may keep
// its arguments.
func (s *Store) Sessions(f func(key broker.SessionKey, r *broker.SessionRecord)) error {
	return s.LendSessions(func(key broker.SessionKey, r *broker.SessionRecord) { f(key, new(*r)) })
}

// LendSessions implements broker.SessionLender.
func (s *Store) LendSessions(f func(key broker.SessionKey, r *broker.SessionRecord)) error {
	return s.whole("sessions", func(txn *bdb.Txn) error {
		var k broker.SessionKey
		r := new(broker.SessionRecord)
		now := s.clock.now()
		for _, kind := range []byte{kindSession, kindLongSession} {
			err := s.each(txn, []byte{kind}, func(key, value []byte, _ *bdb.Item) error {
				if s.deposed() != nil {
					return errStopped
				}
				if value[min(1, len(value)-1)]&recordWill != 0 {
					value = append([]byte(nil), value...) // the Will points into the value
				}
				err := s.clock.recordInto(&k, r, key, value)
				if err == nil && !endedBy(r, now) {
					f(k, r)
				}
				return err
			})
			if err != nil {
				return err
			}
		}
		return nil
	})
}

// RetainedMessages implements broker.Store. It leaves out corrupt messages.
func (s *Store) RetainedMessages(f func(app string, m *broker.Message)) error {
	return s.whole("retained messages", func(txn *bdb.Txn) error {
		for _, kind := range []byte{kindRetained, kindLongRetained} {
			err := s.each(txn, []byte{kind}, func(key, value []byte, _ *bdb.Item) error {
				if s.deposed() != nil {
					return errStopped
				}
				app, m, err := s.retained(key, append([]byte(nil), value...))
				if err == nil {
					f(app, m)
				}
				return err
			})
			if err != nil {
				return err
			}
		}
		return nil
	})
}

// whole runs a walk over a large part of the database. The walk sees all writes handed over before.
func (s *Store) whole(what string, walk func(*bdb.Txn) error) error {
	result := make(chan error, 1)
	s.readAtOnce(op{}, what, func(snap *snapshot) error { return walk(snap.txn) }, func(err error) { result <- err })
	return <-result
}
