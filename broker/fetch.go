package broker

import "github.com/holdfast-mqtt/holdfast/internal/doorbell"

// Fetcher is a Tracker that keeps bodies of messages, which clients ask for by publishing to
// "$pull/{Key}". Such a request reaches no subscriber, because the key is a secret. A key is 52 capital
// letters and digits; all other names below "$pull/" are ordinary topics.
type Fetcher interface {
	// Fetch answers the request of a client with Broker.Reply, and then gives done the result of that.
	// request must not be changed. Fetch may be called from any goroutine, and must not block.
	Fetch(a *App, clientID, key string, request *Message, done Completion)
}

// FetchPrefix begins the Topic Names of requests to a Fetcher.
const FetchPrefix = doorbell.Prefix

// fetches reports whether the message is a request for the Fetcher.
func (p *publishing) fetches() bool {
	if !doorbell.IsRequest(p.Message.TopicName) || p.Session == nil {
		return false
	}
	_, ok := p.App.broker.cfg.Tracker.(Fetcher)
	return ok
}

// fetch passes such a request on.
func (p *publishing) fetch() Result {
	op, m := p.waits(), p.Message.Keep()
	p.relayed = true
	p.App.broker.cfg.Tracker.(Fetcher).Fetch(p.App, p.Session.clientID, m.TopicName[len(FetchPrefix):], m, op)
	return Accepted
}

// Reply gives m to one client as if it had subscribed to the Topic Name, and to nobody else. It does not
// block. done gets the result, maybe before Reply returns: NoSubscribers if the client has gone.
func (b *Broker) Reply(a *App, clientID string, m *Message, done Completion) {
	s := a.find(clientID)
	if s == nil {
		done.Published(NoSubscribers)
		return
	}
	b.withScratch(func(sc *Scratch) {
		op := &publishOp{done: done}
		op.left.Store(1)
		p := publishing{sc: sc, Publish: Publish{App: a, Message: m}, op: op}
		op.finish(s.offer(&p, &item{msg: m, qos: m.QoS}))
	})
}
