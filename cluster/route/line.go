package route

import (
	"github.com/holdfast-mqtt/holdfast/broker"
	"github.com/holdfast-mqtt/holdfast/broker/fifo"
	"github.com/holdfast-mqtt/holdfast/cluster/shard"
)

// line holds the messages of one sender.
type line struct {
	errands fifo.Queue[*errand]
	begun   int // so many of the first are being retained or recorded, or are past that
	// aside has, by Topic Name, the messages that wait for a shard that is down to retain them, and those behind
	// them. All have begun. The sender's other messages pass them.
	aside map[string]*fifo.Queue[*errand]
}

// each yields all messages of the line.
func (l *line) each(yield func(*errand) bool) {
	all := func(q *fifo.Queue[*errand]) bool {
		for i := range q.Len() {
			if !yield(*q.At(i)) {
				return false
			}
		}
		return true
	}
	for _, q := range l.aside {
		if !all(q) {
			return
		}
	}
	all(&l.errands)
}

// advance takes the held messages of a sender as far as they can go. Of those that are set aside it looks only
// at one Topic Name, or with "" at all.
func (d *dispatcher) advance(sender, name string) {
	l := d.held[sender]
	if l == nil {
		return
	}
	if name != "" {
		d.advanceAside(l, name)
	} else {
		for name := range l.aside {
			d.advanceAside(l, name)
		}
	}
	for ; l.begun < l.errands.Len() && !d.awaitsTable(*l.errands.At(l.begun)); l.begun++ {
		if e := *l.errands.At(l.begun); e.refusal.OK() {
			d.begin(e)
		}
	}
	for ; l.begun > 0 && (d.setAside(l, *l.errands.At(0)) || d.leave(*l.errands.At(0))); l.begun-- {
		l.errands.Pop()
	}
	if l.errands.Len()+len(l.aside) == 0 {
		delete(d.held, sender)
	}
}

func (d *dispatcher) advanceAside(l *line, name string) {
	q := l.aside[name]
	if q == nil {
		return
	}
	for q.Len() > 0 && d.leave(*q.At(0)) {
		q.Pop()
	}
	if q.Len() == 0 {
		delete(l.aside, name)
	}
}

// leave sends or refuses e, which is the first of its queue. It returns false if e must wait.
func (d *dispatcher) leave(e *errand) bool {
	if e.blocks > 0 || d.awaitsTable(e) {
		return false
	}
	d.heldBytes -= e.size()
	if !e.refusal.OK() {
		d.refuse(&e.parcel, e.refusal)
		return true
	}
	d.address(e) // again: who has subscribed meanwhile may have read the retained message before this one
	d.release(e)
	return true
}

// setAside adds e, the first of l, to l.aside if it belongs there, and reports whether it has. If e may be repeated,
// its shard must have been down when it came. Otherwise messages have waited behind it, and must share its result.
func (d *dispatcher) setAside(l *line, e *errand) bool {
	f := e.forward
	q := l.aside[f.Message.TopicName]
	if q == nil {
		if e.blocks == 0 || !f.Retain {
			return false
		}
		way := &d.lanes[shard.OfTopic(f.Message.TopicName, len(d.lanes))]
		if way.via != nil {
			return false
		}
		at := d.now
		if f.Attended {
			at = e.deadline - patience
		}
		if at-max(way.reached, d.began) < patience { // it may be an election
			d.stalled = true
			return false
		}
		if q = new(fifo.Queue[*errand]); l.aside == nil {
			l.aside = make(map[string]*fifo.Queue[*errand])
		}
		l.aside[f.Message.TopicName] = q
	}
	q.Push(e)
	return true
}

// giveUp marks the held messages of a client as refused, because one of its messages has waited too long.
func (d *dispatcher) giveUp(who publisher) {
	l := d.held[who.id]
	if l == nil {
		return
	}
	for e := range l.each {
		if publisherOf(&e.parcel) == who && e.refusal.OK() {
			d.counts.unreachable.Add(1)
			d.fail(&e.parcel, broker.StoreFailed)
		}
	}
}
