package broker

import "time"

// ValueStore is a Store that also keeps small values for an App, each under a key: what has become
// of a push, who belongs to a group. Its methods keep the rules of Store: they return without
// waiting, keep the order of the calls, and may be part of a transaction.
type ValueStore interface {
	Store

	// SetValue stores value under key, in place of an older one. It deletes the key if value is
	// nil. The value expires at until, or never if that is zero. The Store may keep value, which
	// must not change. App and key may have 8,192 bytes together.
	SetValue(app, key string, value []byte, until time.Time, c Commit)
	// LoadValue reads the value of a key. done gets nil if there is none.
	LoadValue(app, key string, done func(value []byte, err error))
	// LoadValues reads at most limit values whose keys begin with prefix and are larger than after,
	// in the order of their bytes. more means that further ones follow.
	LoadValues(app, prefix, after string, limit int, done func(vs []Value, more bool, err error))
}

// Value is a value of a ValueStore. Its bytes must not be changed.
type Value struct {
	Key   string
	Value []byte
}

// eachValue calls f for the Broker's own values whose keys begin with prefix, in order. It reads page of them
// at a time, and blocks. A Store that is no ValueStore has none.
func (b *Broker) eachValue(prefix string, page int, f func(Value)) error {
	st, more := b.store.(ValueStore)
	for after := ""; more; {
		var found []Value
		w := newWaiter()
		st.LoadValues("", prefix, after, page, func(vs []Value, further bool, err error) {
			found, more = vs, further
			w.Committed(err)
		})
		if err := w.wait(); err != nil {
			return err
		}
		for _, v := range found {
			after = v.Key
			f(v)
		}
	}
	return nil
}
