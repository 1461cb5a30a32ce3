package broker

// In a cluster, a publish takes effect after Publish has returned. A front that must keep it in order with
// the client's other requests calls Flush in between.

// flushTopic is the Topic Name of the message that Flush sends. Clients cannot publish to it.
const flushTopic = "$SYS/flush"

// Sharded reports whether b is a shard of a cluster.
func (b *Broker) Sharded() bool { return b.cfg.Router != nil }

// Flush calls done when all that has been published under the Session's Client Identifier, by earlier
// connections and as their Wills too, is retained and has been offered to the Sessions of this shard, or has been
// refused. Subscribers need not have taken it. done is called as a Completion is, maybe before Flush returns.
func (s *Session) Flush(done func()) {
	r := s.app.broker.cfg.Router
	if r == nil {
		done()
		return
	}
	op := &publishOp{done: flushed(done)}
	op.left.Store(1)
	r.Forward(&Forward{
		App: s.app.name, Message: &Message{TopicName: flushTopic, QoS: 1}, Sender: s.clientID, Inbox: s.clientID, Attended: true,
		app: s.app, op: op,
	})
}

type flushed func()

func (f flushed) Published(Result) { f() }
