package miop

import (
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/holdfast-mqtt/holdfast/bridge/miop/packet"
	"github.com/holdfast-mqtt/holdfast/broker"
	"github.com/holdfast-mqtt/holdfast/broker/login"
	mqtt "github.com/holdfast-mqtt/holdfast/broker/mqtt/packet"
	"github.com/holdfast-mqtt/holdfast/broker/netloop"
	"github.com/holdfast-mqtt/holdfast/broker/refusal"
)

// uploadTopic is the topic to which uploads are published.
const uploadTopic = "up/data"

// maxAckText is the length in bytes of the longest ack that fits into an answer.
const maxAckText = packet.MaxProps - len("ack:\nr:0")

// upload is an UploadData that has not been answered yet.
type upload struct {
	c       *conn
	version packet.Version
	ack     string // exactly as the client wrote it
	hasAck  bool
	size    int

	// owned by the loop
	left  int // number of bodies without a result
	worst broker.Result
}

// part is a body without a result yet. It is both the broker's Completion and the task that brings
// the result to the connection's loop.
type part struct {
	up     *upload
	result broker.Result
}

// onUpload publishes the bodies that the client has sent.
func (c *conn) onUpload(f *packet.Frame) error {
	n, err := packet.CheckUploads(f.Data)
	switch {
	case err != nil:
		return err
	case len(c.binds) == 0:
		return faultOrder
	}
	ack, hasAck := f.Props.Get("ack")
	if len(ack) > maxAckText { // without an answer the client would send the upload again, so it must not be published
		return faultAck
	}
	c.wonder(uncertainUpload)
	c.full = true
	up := upload{c: c, version: f.Version, size: len(f.Data), ack: string(ack), hasAck: hasAck}
	b := c.uploader(f.Props)
	switch {
	case b != nil && b.proxy != nil:
		b.proxy.uploads++
		b.proxy.send(f)
		return nil
	case b == nil:
		c.ls.front.Tell(c, refusal.Publish, uploadTopic, whyUploader)
		up.worst = broker.QuotaExceeded
	case n > maxUploadBodies, !c.uploads.HasSpace(len(f.Data), login.MaxWaiting):
		c.ls.front.Tell(b, refusal.Rate, uploadTopic, whyUploads)
		up.worst = broker.QuotaExceeded
	case !c.ls.front.Authorize(b, b.rights, c.nc.Now(), broker.ActionPublish, uploadTopic, 1, false):
		up.worst = broker.Rejected
	default:
		c.publish(b, &up, f.Data)
		if up.left == 0 {
			c.ls.front.TellResult(b, up.worst, uploadTopic)
		}
	}
	if b != nil {
		c.measure(b, f.Data)
	}
	if up.left == 0 {
		up.answer()
	}
	return nil
}

// uploader returns the bind to which an upload belongs, or nil if that is unknown.
func (c *conn) uploader(p packet.Props) *bind {
	u, named := p.Get("u")
	if !named {
		c.wonder(uncertainUploadUser)
		if len(c.binds) == 1 {
			return c.binds[0]
		}
		return nil
	}
	user, appID, err := packet.ParseUser(u)
	if b := c.find(appID); err == nil && b != nil && b.user == string(user) {
		return b
	}
	return nil
}

// publish publishes the bodies in data one after the other. It copies up if a result is deferred.
func (c *conn) publish(b *bind, up *upload, data []byte) {
	ls := c.ls
	ls.up = nil
	d := uploading{ls, up}
	ls.props = b.properties(ls.props[:0], up)
	for len(data) > 0 {
		var body []byte
		body, data, _ = packet.NextUpload(data) // cannot fail, because onUpload has checked them
		ls.msg = broker.Message{TopicName: uploadTopic, Payload: body, QoS: 1, Properties: ls.props}
		ls.msg.Borrow()
		ls.pub = broker.Publish{App: b.session.App(), Message: &ls.msg, Session: b.session, Epoch: b.epoch, Deferrer: d}
		if r := ls.srv.broker.Publish(ls.scratch, &ls.pub); r != broker.Pending {
			up.worst = max(up.worst, r)
		}
	}
	if late := ls.up; late != nil {
		late.worst = max(late.worst, up.worst)
		up.left = late.left
		c.uploads.Begin(up.size)
	}
	ls.up = nil
}

// measure counts the bodies that a client has sent, accepted or not. If they come too fast, nothing
// is read from it until enough time has passed.
func (c *conn) measure(b *bind, data []byte) {
	if !b.paced {
		b.paced, b.pace = true, login.NewPace(b.session)
	}
	if b.pace == nil {
		return
	}
	now := c.nc.Now()
	for len(data) > 0 {
		var body []byte
		body, data, _ = packet.NextUpload(data)
		if c.ls.front.TooFast(b, b.pace, now, len(body)) {
			c.slowed = b.pace
		}
	}
	if c.slowed != nil {
		c.nc.PauseRead()
		c.armTimer()
	}
}

// properties returns the User Properties for the client's uploads.
func (b *bind) properties(dst []byte, up *upload) []byte {
	users := []mqtt.UserProperty{{Key: "from", Value: b.u()}}
	if up.hasAck && utf8.ValidString(up.ack) && !strings.Contains(up.ack, "\x00") { // otherwise MQTT does not allow the text
		users = append(users, mqtt.UserProperty{Key: "sn", Value: up.ack})
	}
	return (&mqtt.MessageProperties{User: users}).Append(dst)
}

// uploading creates the Completions for an upload that is being published.
type uploading struct {
	ls *loopState
	up *upload
}

// Defer implements broker.Deferrer.
func (d uploading) Defer() broker.Completion {
	if d.ls.up == nil {
		late := *d.up
		d.ls.up = &late
	}
	d.ls.up.left++
	return &part{up: d.ls.up}
}

// Published implements broker.Completion.
func (p *part) Published(r broker.Result) {
	p.result = r
	p.up.c.nc.Loop().Post(p)
}

// Run implements netloop.Task.
func (p *part) Run(*netloop.Loop) {
	up := p.up
	up.worst = max(up.worst, p.result)
	if up.left--; up.left > 0 {
		return
	}
	c := up.c
	c.uploads.End(up.size)
	if c.state != closed {
		c.ls.front.TellResult(c, up.worst, uploadTopic)
		up.answer()
		c.uploaded()
	}
}

// uploading reports whether uploads wait for their answer in a cluster. There all of them do for a moment, and an
// Unbind that overtook them might close the connection first.
func (c *conn) uploading() bool {
	return c.ls.srv.cfg.Peers != nil &&
		(c.uploads != login.Waiting{} || slices.ContainsFunc(c.proxies.each(), func(p *proxy) bool { return p.uploads > 0 }))
}

// uploaded follows the answer to an upload that has waited.
func (c *conn) uploaded() {
	if c.leaving {
		c.readOn()
	}
}

// answer sends the result of its upload to the client.
func (up *upload) answer() {
	c, r := up.c, uint64(packet.AnswerOK)
	if !up.worst.OK() {
		r = packet.AnswerRefused
		count(&c.ls.srv.stats.uploadsRefused)
	} else {
		count(&c.ls.srv.stats.uploads)
	}
	if up.worst == broker.Stale {
		return // taken over; the connection is about to end
	}
	var p packet.Props
	if up.hasAck {
		p = p.With("ack", up.ack)
	}
	c.put(up.version, packet.UploadDataAck, p.WithUint("r", r))
}
