package broker

import (
	"encoding/binary"
	"errors"
	"strconv"
)

// detour is the way of a QoS 2 message that has come for a Shared Subscription, and that this shard hands on
// because its members have left. It is stored before the message leaves, and stays if the message is refused.
// So a repetition goes to the same shard with the same ticket, and is recognised there.
//
// It is a value beside the parts of its Note, at "once:KEY/to:MARK", where MARK is the groupMark in base 36:
// the Note's ticket, the slot and the Router's numbers, 8 bytes each and big endian.
type detour struct {
	slot     uint64   // as in Forward
	recorded []uint64 // likewise
}

func (n *Note) detourPrefix() string { return n.prefix() + "to:" }

func (n *Note) detourKey(filter string) string {
	return n.detourPrefix() + strconv.FormatUint(uint64(groupMark(filter)), 36)
}

// readDetour keeps a stored detour, unless it is that of an earlier message under the same Key, or
// names no shard: then nothing has left.
func (n *Note) readDetour(stored Value) {
	var numbers []uint64
	for v := stored.Value; len(v) >= 8; v = v[8:] {
		numbers = append(numbers, binary.BigEndian.Uint64(v))
	}
	if len(numbers) < 4 || numbers[0] != n.Ticket {
		return
	}
	if n.detours == nil {
		n.detours = make(map[string]detour)
	}
	n.detours[stored.Key] = detour{slot: numbers[1], recorded: numbers[2:]}
}

// detourOf returns the way on which an earlier attempt has handed the message on. n may be nil.
func (n *Note) detourOf(filter string) (d detour, ok bool) {
	if n != nil && n.detours != nil {
		d, ok = n.detours[n.detourKey(filter)]
	}
	return d, ok
}

// divert makes the Router record the way of f, or take the one that it has recorded.
func (n *Note) divert(f *Forward) {
	d, ok := n.detourOf(f.Group)
	if !ok {
		f.Slot = uint64(n.broker.store.NewMailbox()) << 16 // as for a consignment
		return
	}
	f.Slot, f.Recorded = d.slot, d.recorded
	f.Hops = 1 // otherwise a message that has run out of hops would do so at each repetition
}

// recordDetour is Forward.Record for a message that is handed on. A full disk does not hold back a Will,
// since nobody would send it again.
func (n *Note) recordDetour(f *Forward, numbers []uint64, c Commit) {
	var v []byte
	for _, number := range append([]uint64{n.Ticket, f.Slot}, numbers...) {
		v = binary.BigEndian.AppendUint64(v, number)
	}
	b, will := n.broker, f.op.attempt > 0
	b.store.(ValueStore).SetValue("", n.detourKey(f.Group), v, b.cfg.Clock.Now().Add(n.Keep), commitFunc(func(err error) {
		if will && errors.Is(err, ErrStoreFull) {
			err = nil
		}
		c.Committed(err)
	}))
}
