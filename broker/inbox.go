package broker

import (
	"strings"
	"time"
)

// inboxPrefix begins the Topic Names of inboxes: "inbox/{ClientID}".
const inboxPrefix = "inbox/"

// inboxOwner returns the Client Identifier of the inbox that a Topic Name addresses.
func inboxOwner(name string) (clientID string, ok bool) {
	if len(name) <= len(inboxPrefix) || name[0] != 'i' || name[:len(inboxPrefix)] != inboxPrefix {
		return "", false
	}
	return name[len(inboxPrefix):], true
}

// offerMail offers a message to the device with that Client Identifier, whether or not it has
// subscribed to anything, is connected, or ever was. The message is kept until the device
// acknowledges it, even across Clean Start and the end of its Session. Such a message is never
// retained.
func (p *publishing) offerMail(it item, clientID string) Result {
	sc, a, m := p.sc, p.App, it.msg
	if m.QoS == 0 {
		if s := a.find(clientID); s != nil {
			return s.offer(p, &it)
		}
		sc.drop(a, ConnectionID{App: a.name, ClientID: clientID}, m, DropOffline)
		return NoSubscribers
	}
	s := a.obtain(sc, clientID)
	r := s.offerLocked(p, &it)
	s.unlock(sc)
	return r
}

// handMail offers a message addressed to a device again, after its Session has ended while the
// publisher waited.
func (a *App) handMail(sc *Scratch, clientID string, it item) {
	op := it.op
	if op != nil && it.tracksMail() {
		defer a.broker.endTracked(a.broker.beginTracked(op), op)
	}
	p := publishing{sc: sc, Publish: Publish{App: a, Message: it.msg}, op: op, attended: op != nil}
	r := p.offerMail(item{msg: it.msg, qos: it.msg.QoS, addressed: true, owed: op == nil}, clientID)
	if op != nil {
		op.finish(r)
	}
}

// mailRecorded reports whether the record on disk says that the mailbox may hold mail. Until it
// does, each mail saves the record, too.
func (s *Session) mailRecorded() bool {
	return s.facts.has(hasMail) && !s.facts.has(mailUnrecorded) && (s.asleep() || s.extra == nil || s.extra.safe())
}

// recordMail saves the record of a Session that gets mail. If op is not nil, it waits for that.
func (s *Session) recordMail(op *publishOp) {
	if !s.facts.has(hasMail) || s.facts.has(mailUnrecorded) { // else a record that says so is on its way, and will do for later mail
		s.more().changes++
	}
	s.facts = s.facts&^mailUnrecorded | hasMail
	if op == nil {
		s.saveRecord(nil)
		return
	}
	op.left.Add(1)
	s.saveRecord(op)
}

// inboxExpiry returns in seconds how long the mailbox of a device without a Session is kept.
func (c *Config) inboxExpiry() uint32 { return uint32(min(c.InboxExpiry/time.Second, NeverExpires-1)) }

// foreignInbox reports whether a Topic Filter names the client's own inbox, and whether it covers
// the inbox of another client.
func foreignInbox(filter, clientID string) (own, foreign bool) {
	if rest, ok := strings.CutPrefix(filter, "$share/"); ok {
		if _, f, ok := strings.Cut(rest, "/"); ok {
			filter = f
		}
		owner, is := inboxOwner(filter)
		return false, is && owner != ""
	}
	owner, is := inboxOwner(filter)
	return is && owner == clientID, is && owner != clientID
}
