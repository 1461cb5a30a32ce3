package mqtt

import (
	"sync/atomic"

	"github.com/holdfast-mqtt/holdfast/broker"
	"github.com/holdfast-mqtt/holdfast/broker/mqtt/packet"
	"github.com/holdfast-mqtt/holdfast/broker/netloop"
	"github.com/holdfast-mqtt/holdfast/broker/refusal"
)

// committing finds out whether a Store calls its Commit before the write call has returned, as one
// without a disk does. Then the client is answered at once.
type committing struct{ state atomic.Uint32 }

const (
	committingCalled = iota
	committingReturned
	committingTold
)

// late is called by the Commit. It reports whether the write call has returned already.
func (c *committing) late() bool { return c.state.Swap(committingTold) == committingReturned }

// early is called after the write call. It reports whether the Commit has been called already.
func (c *committing) early() bool {
	return !c.state.CompareAndSwap(committingCalled, committingReturned)
}

// subscribing is a SUBSCRIBE or UNSUBSCRIBE that is answered once it is on disk. It is both the
// Store's Commit and the task that brings the result to the connection's loop.
type subscribing struct {
	committing
	c       *conn
	answer  packet.SubAck
	filters []string // of a SUBSCRIBE
	ready   bool     // owned by the loop: the answer may be sent
	err     error
}

// Committed implements broker.Commit.
func (s *subscribing) Committed(err error) {
	if s.err = err; s.late() {
		s.c.nc.Loop().Post(s)
	}
}

// AwaitsRetained implements broker.RetainedCommit.
func (*subscribing) AwaitsRetained() {}

// Run implements netloop.Task.
func (s *subscribing) Run(*netloop.Loop) {
	c := s.c
	if c.state != connected {
		return
	}
	if s.ready = true; c.ls.sharded && s.filters != nil {
		c.putSubAcks()
	} else if err := s.give(); err != nil {
		c.fail(err)
	}
}

// give sends the answer. Subscriptions that could not be stored are removed again, because the
// client would rely on them after a restart.
func (s *subscribing) give() error {
	c := s.c
	if s.filters == nil {
		if s.err != nil {
			c.storeFailed(s.err) // the client will unsubscribe again when it reconnects
			return nil
		}
		return c.putAnswer(packet.AppendUnsubAck(c.controlBuf(), c.version, &s.answer, c.maxPacket))
	}
	if s.err != nil {
		for i := range s.answer.Reasons {
			if s.answer.Reasons[i].Failed() {
				continue
			}
			s.answer.Reasons[i] = c.subscribeCode(broker.ErrQuotaExceeded)
		}
		for _, filter := range s.filters {
			c.tell(refusal.Store, filter, whyUnsubscribed)
		}
		_, _, _ = c.session.Unsubscribe(c.ls.scratch, c.epoch, s.filters, nil)
	}
	if err := c.putAnswer(packet.AppendSubAck(c.controlBuf(), c.version, &s.answer, c.maxPacket)); err != nil {
		return err
	}
	c.session.Retained(c.ls.scratch, c.epoch)
	return nil
}
