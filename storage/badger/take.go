package badger

// batch holds the operations that the committer writes at once.
type batch struct {
	ops      []op // some may be cancelled
	bytes    int64
	unneeded []uint64
	errs     []error // results, one for each operation; nil if all succeeded
}

func (b *batch) reset() {
	clear(b.ops)
	b.ops, b.unneeded = b.ops[:0], b.unneeded[:0]
	if cap(b.ops) > largeQueue {
		b.ops = nil
	}
	b.bytes, b.errs = 0, nil
}

// bounds limit the size of a batch. The soft limits are the usual size; the hard ones are the most
// that Badger accepts.
type bounds struct {
	soft, hard           int   // number of operations
	softBytes, hardBytes int64 // sum of their costs
}

// takeLocked moves the next batch from the queue into b. It takes only operations before end.
func (q *queue) takeLocked(b *batch, lim bounds, end uint64) {
	cut := q.cutLocked(lim, end)
	for p := q.head; p != cut; p++ {
		o := q.at(p)
		switch o.kind {
		case opNone:
			continue
		case opAppend:
			delete(q.pending, entryID{o.mb, o.seq})
		case opRead:
			q.urgent--
		case opGet:
			q.gets--
		}
		b.ops = append(b.ops, *o)
		b.bytes += int64(o.cost)
		*o = op{}
		q.live--
	}
	q.head = cut
	q.brackets.taken(cut)
	q.shrinkLocked()
	b.unneeded, q.unneeded = append(b.unneeded, q.unneeded...), q.unneeded[:0]
}

// cutLocked returns where the next batch ends. It avoids an end within a bracket if possible. The
// batch always ends before a write that an earlier read in it must not see.
func (q *queue) cutLocked(lim bounds, end uint64) uint64 {
	limit := q.limitLocked(end)
	spans := q.brackets.spans
	safe := q.head // last position at which the batch may end
	n, bytes := 0, int64(0)
	var barriers map[subject]struct{}
	for p := q.head; p < limit; p++ {
		for len(spans) > 0 && spans[0].end <= p {
			spans = spans[1:]
		}
		if len(spans) == 0 || p <= spans[0].start {
			safe = p
			if n >= lim.soft || bytes >= lim.softBytes {
				return p
			}
		}
		o := q.at(p)
		if o.kind == opNone {
			continue
		}
		if n > 0 && (n >= lim.hard || bytes+int64(o.cost) > lim.hardBytes) {
			if safe > q.head {
				return safe
			}
			return p // this bracket alone exceeds the hard limits
		}
		if safe > q.head && len(barriers) > 0 && behind(o, barriers) {
			return safe
		}
		if o.barrier() {
			if barriers == nil {
				barriers = make(map[subject]struct{})
			}
			if o.kind == opDrop { // the record is deleted in this batch
				barriers[subject{what: kindMailbox, mb: o.mb}] = struct{}{}
			} else {
				o.subjects(func(s subject) { barriers[s] = struct{}{} })
			}
		}
		n++
		bytes += int64(o.cost)
	}
	return limit
}

// behind reports whether o is a write that one of the barriers must not see.
func behind(o *op, barriers map[subject]struct{}) (found bool) {
	if o.kind == opRead || o.kind == opOldest || o.kind == opGet {
		return false
	}
	o.subjects(func(s subject) {
		if _, ok := barriers[s]; ok {
			found = true
		}
	})
	return found
}
