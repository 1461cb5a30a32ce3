package badger

import (
	"errors"
	"fmt"
	"syscall"
	"time"

	bdb "github.com/dgraph-io/badger/v4"

	"github.com/holdfast-mqtt/holdfast/broker"
)

// timeEvery is how often the time is stored while there are writes, in milliseconds.
const timeEvery = 10_000

// writer turns a batch into changes of keys and makes them safe.
type writer struct {
	s   *Store
	b   *batch
	now int64 // from badgerNow

	changes []change
	older   int      // number of keys in recent before the batch
	view    *bdb.Txn // for look-ups in the database; nil until the first one
	deleted uint64   // deletions among the changes
	bytes   uint64
	buf     []byte                // memory for values
	bodies  map[*bodyState]uint64 // bodies written in this batch, and until when they are kept
	lease   uint64                // new lease in this batch; 0 if there is none
	saved   int64                 // new time in this batch; 0 if there is none
}

// write writes the batch, and records errors in it.
func (w *writer) write() {
	direct := w.s.readsBehind(w.b)
	if len(w.b.ops) == 0 && len(w.b.unneeded) == 0 && w.s.recent.empty() {
		return
	}
	if err := w.s.mayWrite(); err != nil {
		w.refuse(err)
		if direct {
			w.s.letRead()
		}
		return
	}
	w.now = w.s.clock.badgerNow()
	w.buf, w.changes = w.s.buffer, w.s.changes[:0]
	if w.buf == nil {
		w.buf = make([]byte, 0, w.b.bytes)
	}
	w.older = w.s.recent.len()
	w.meta()
	for i := range w.b.ops {
		if err := w.op(i, &w.b.ops[i]); err != nil {
			w.b.fail(i, i+1, err)
		}
	}
	for _, id := range w.b.unneeded {
		if w.s.bodies.unneeded(id) {
			w.delete(len(w.b.ops), string(bodyKey(id)))
		}
	}
	if w.view != nil {
		w.view.Discard()
	}
	w.commit(direct || len(w.b.ops) == 0)
	w.s.buffer = nil
	if w.s.recent.empty() && cap(w.buf) <= maxBuffer { // otherwise recent still uses the memory
		w.s.buffer = w.buf[:0]
	}
	clear(w.changes)
	if w.s.changes = w.changes[:0]; cap(w.changes) > largeQueue {
		w.s.changes = nil
	}
}

// maxBuffer is how much memory the committer keeps for its next batch.
const maxBuffer = 4 << 20

// mayWrite returns the reason why nothing may be written, or nil.
func (s *Store) mayWrite() error {
	if s.leads != nil {
		return s.deposed()
	}
	if s.space.left() == reserve {
		return errReserveUsed
	}
	if broken := s.broken.Load(); broken != nil {
		return *broken
	}
	return nil
}

// refuse fails all operations of the batch.
func (w *writer) refuse(err error) {
	w.b.fail(0, len(w.b.ops), err)
	for i := range w.b.ops {
		if o := &w.b.ops[i]; o.body != nil {
			w.s.drop(o.body.id)
		}
	}
	w.s.q.forsake(w.b.unneeded...)
}

// op adds the changes of operation i.
func (w *writer) op(i int, o *op) error {
	if o.mb != 0 && o.kind != opPurge && w.s.purging[o.mb] != nil {
		if o.body != nil {
			w.s.drop(o.body.id)
		}
		return nil // too late: the mailbox is being deleted
	}
	switch o.kind {
	case opAppend:
		return w.append(i, o)
	case opRemove:
		return w.remove(i, o)
	case opReleased:
		return w.released(i, o)
	case opPut:
		return w.put(i, o.x.key, o.x.value, o.x.until)
	case opDelete:
		w.delete(i, string(o.x.key))
	case opReceipt:
		return w.receipt(i, o)
	case opNoReceipt:
		return w.noReceipt(i, o)
	case opDrop:
		if o.mb != 0 {
			w.s.parted.Delete(o.mb)
			if err := w.put(i, tombstoneKey(o.mb), nil, 0); err != nil {
				return err
			}
		}
		if len(o.x.key) > 0 {
			w.delete(i, string(o.x.key))
		}
	case opLog:
		return w.log(i, o)
	case opPurge:
		w.purge(i, o)
	}
	return nil
}

func (w *writer) append(i int, o *op) error {
	until := w.s.clock.until(w.now, o.msg)
	if o.flags&entryQoS == 2 { // the exchange may have begun when the message expires, and must be finished
		until = w.s.clock.untilAge(w.now)
	}
	if o.body != nil {
		if err := w.body(i, o, until); err != nil {
			return err
		}
	}
	var x *entryExtra
	if o.x != nil {
		x = o.x.entry
	}
	at := len(w.buf)
	w.buf = appendEntryHead(w.buf, o.flags, x)
	if o.body != nil {
		w.buf = appendReference(w.buf, o.body.id, o.msg.Size())
	} else {
		w.buf = w.s.clock.appendMessage(w.buf, o.msg)
	}
	value := w.buf[at:len(w.buf):len(w.buf)]
	return w.change(change{op: i, key: entryName(o.mb, o.seq), write: write{value: value, until: until, fresh: true}})
}

// remove deletes an entry. It releases the reference to the body only if the entry exists, because
// its Append may have been refused.
func (w *writer) remove(i int, o *op) error {
	key := entryName(o.mb, o.seq)
	if o.x == nil {
		w.delete(i, key)
		return nil
	}
	there, err := w.has(key)
	if err == nil && !there {
		return nil
	}
	w.delete(i, key)
	if err == nil {
		w.release(i, o.x.id)
	}
	return err
}

// body writes the message of o as a body, unless the stored body lives long enough for o.
func (w *writer) body(i int, o *op, until uint64) error {
	if !w.s.bodies.missing(o.body, until) {
		return nil
	}
	if w.bodies[o.body] >= until {
		return nil
	}
	until += uint64(bodySlack / time.Second)
	at := len(w.buf)
	w.buf = w.s.clock.appendMessage(w.buf, o.msg)
	c := change{op: i, key: string(bodyKey(o.body.id)), write: write{value: w.buf[at:len(w.buf):len(w.buf)], until: until}}
	c.fresh = w.s.bodies.isNew(o.body)
	if err := w.change(c); err != nil {
		return err
	}
	if w.bodies == nil {
		w.bodies = make(map[*bodyState]uint64)
	}
	w.bodies[o.body] = until
	return nil
}

// release removes a reference to a body. It deletes the body with the last one.
func (w *writer) release(i int, id uint64) {
	if id != 0 && w.s.bodies.release(id) {
		w.delete(i, string(bodyKey(id)))
	}
}

// released sets the flag Released in an entry, which may be stored or in the same batch.
func (w *writer) released(i int, o *op) error {
	key := entryKey(o.mb, o.seq)
	value, until, err := w.get(key)
	if err != nil {
		return fmt.Errorf("read entry: %w", err)
	}
	if value == nil {
		return nil
	}
	if len(value) == 0 {
		return fmt.Errorf("read entry: %w", errCorrupt)
	}
	value[0] |= entryReleased
	return w.put(i, key, value, until)
}

func (w *writer) log(i int, o *op) error {
	app := o.x.names[0]
	until := w.s.clock.until(w.now, o.msg)
	if err := w.body(i, o, until); err != nil {
		return err
	}
	if err := w.put(i, logKey(app, o.seq), appendReference(nil, o.body.id, o.msg.Size()), until); err != nil {
		return err
	}
	if err := w.put(i, metaKey(metaLogEnd, app), appendNumber(nil, o.seq), 0); err != nil {
		return err
	}
	for _, old := range o.x.evicted {
		w.delete(i, string(logKey(app, old.place)))
		w.release(i, old.body)
	}
	return nil
}

// walOverhead is what Badger's log needs for an entry besides key and value: kinds, two lengths,
// the version and a checksum, but not the time to live. It assumes the common lengths below 128.
const walOverhead = 2 + 1 + 1 + 8 + 4

func (w *writer) put(i int, key, value []byte, until uint64) error {
	return w.change(change{op: i, key: string(key), write: write{value: value, until: until}})
}

func (w *writer) delete(i int, key string) {
	w.bytes += uint64(walOverhead + len(key) + 1)
	w.deleted++
	w.changes = append(w.changes, change{op: i, key: key, write: write{deleted: true}})
	w.s.recent.apply(&w.changes[len(w.changes)-1])
}

// change adds a write to the batch.
func (w *writer) change(c change) error {
	if int64(len(c.value)) > w.s.opts.hooks.vlogFile {
		return errValueTooLarge
	}
	w.bytes += uint64(walOverhead + len(c.key) + len(c.value) + uvarintLen(c.until))
	w.changes = append(w.changes, c)
	w.s.recent.apply(&w.changes[len(w.changes)-1])
	return nil
}

// get returns a copy of a value and its time to live, including all changes made so far. value is
// nil if the key does not exist.
func (w *writer) get(key []byte) (value []byte, until uint64, err error) {
	if r, ok := w.s.recent.keys[string(key)]; ok {
		if r.gone(w.now) {
			return nil, 0, nil
		}
		return append([]byte{}, r.value...), r.until, nil
	}
	item, err := w.look(key)
	if item == nil || err != nil {
		return nil, 0, err
	}
	value, err = item.ValueCopy([]byte{})
	return value, item.ExpiresAt(), err
}

// has reports whether a key exists, without reading its value.
func (w *writer) has(key string) (bool, error) {
	if r, ok := w.s.recent.keys[key]; ok {
		return !r.gone(w.now), nil
	}
	item, err := w.look([]byte(key))
	return item != nil, err
}

// look returns a key's item in the database, or nil if there is none.
func (w *writer) look(key []byte) (*bdb.Item, error) {
	if w.view == nil {
		w.view = w.s.db.NewTransaction(false)
	}
	item, err := w.view.Get(key)
	if errors.Is(err, bdb.ErrKeyNotFound) {
		return nil, nil
	}
	return item, err
}

// commit makes the changes safe. If direct is set, they go to the database at once, together with
// everything in recent.
func (w *writer) commit(direct bool) {
	if len(w.changes) == 0 && (!direct || w.s.recent.empty()) {
		return
	}
	start := time.Now()
	safe, err := w.s.save(w.changes, w.older, direct)
	if err != nil {
		if errors.Is(err, syscall.ENOSPC) {
			err = fmt.Errorf("%w: %w", broker.ErrStoreFull, err)
		}
		err = fmt.Errorf("commit: %w", err)
		if w.s.leads == nil { // in a cluster the disk is not to blame
			w.s.failed("commit", err)
		}
		from := 0
		if safe > 0 {
			from = w.changes[safe].op
		}
		w.b.fail(from, len(w.b.ops), err)
		if direct {
			w.s.letRead()
		}
		return
	}
	c := &w.s.counters
	c.committed(time.Since(start))
	c.entries.Add(uint64(len(w.changes)))
	c.deleted.Add(w.deleted)
	c.walBytes.Add(w.bytes)
	for st, until := range w.bodies {
		w.s.bodies.stored(st, until)
	}
	if w.lease != 0 {
		w.s.lease = w.lease
	}
	if w.saved != 0 {
		w.s.timeSaved = w.saved
	}
}

// meta adds the Store's own keys to the batch: the lease, if numbers beyond it were assigned or
// soon will be; the time, every timeEvery; and any of these keys that the disk has damaged. All
// numbers in the batch were assigned before.
func (w *writer) meta() {
	lost := w.s.scrub.lostMeta.Swap(false)
	if lost {
		_ = w.put(0, metaKey(metaLayout, ""), appendNumber(nil, layoutVersion), 0)
	}
	if n := w.s.number.Load(); n+leaseSize/2 > w.s.lease || lost {
		w.lease = n + leaseSize
		_ = w.put(0, metaKey(metaLease, ""), appendNumber(nil, w.lease), 0)
	}
	if now := w.s.clock.now(); now >= w.s.timeSaved+timeEvery && w.s.leads == nil {
		w.saved = now
		_ = w.put(0, metaKey(metaTime, ""), appendNumber(nil, uint64(now)), 0)
	}
}

// purge deletes a group of keys of an ended mailbox. It skips keys that were removed since the
// search.
func (w *writer) purge(i int, o *op) {
	p := o.x.purge
	for _, k := range p.keys {
		if k.body != 0 { // deleting an entry without a body twice does no harm
			if there, err := w.has(k.key); err == nil && !there {
				continue
			}
		}
		w.delete(i, k.key)
		w.release(i, k.body)
	}
	if p.last {
		w.delete(i, string(tombstoneKey(o.mb)))
	}
}
