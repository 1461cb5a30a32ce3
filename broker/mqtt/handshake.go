package mqtt

import (
	"crypto/rand"
	"strings"
	"time"

	"github.com/holdfast-mqtt/holdfast/broker"
	"github.com/holdfast-mqtt/holdfast/broker/login"
	"github.com/holdfast-mqtt/holdfast/broker/mqtt/packet"
	"github.com/holdfast-mqtt/holdfast/broker/refusal"
	"github.com/holdfast-mqtt/holdfast/broker/topic"
	"github.com/holdfast-mqtt/holdfast/internal/seat"
)

// onConnect processes CONNECT. onConnected sends the answer later.
func (c *conn) onConnect(f packet.Frame) error {
	p, err := packet.DecodeConnect(f)
	if err != nil {
		return err
	}
	c.version, c.bridge = p.Version, p.Bridge
	c.maxPacket = p.MaximumPacketSize
	c.problemInfo = !p.NoProblemInfo
	l := c.beginLogin(p)
	if c.ls.front.TurnsAway(c) {
		c.refuse(packet.ServerBusy)
		c.close(login.ErrOverloaded, 0)
		return nil
	}
	if seat.Of(c.nc).Lobby() {
		c.moveHome(p.ClientID)
		return nil
	}
	return c.authenticate(l)
}

// enter connects a client that has been authenticated. onConnected sends the answer later.
func (c *conn) enter(l *pendingLogin, identity *broker.Identity) error {
	cfg, p, answer, who := &c.ls.srv.cfg, l.connect, l.answer, l.Who(identity)
	if who.ClientID == "" {
		who.ClientID = seat.Invent(seat.Of(c.nc), assignClientID)
	}
	if !c.stays(l, who.ClientID) {
		return nil
	}
	if who.ClientID != p.ClientID {
		answer.AssignedClientID = who.ClientID // v5 [MQTT-3.1.3-7]
	}
	c.setRights(c.ls.front.Grant(who, identity, c.nc.Now()))
	if err := c.checkWill(p); err != nil {
		return err
	}
	c.setKeepAlive(p, answer)
	answer.MaximumPacketSize = uint32(cfg.MaxPacketSize)
	answer.TopicAliasMaximum = uint16(cfg.TopicAliasMaximum)
	if id := who.ClientID; p.RequestResponseInfo && !strings.ContainsAny(id, "+#") && printable(id) { // it will begin Topic Names
		answer.ResponseInformation = "response/" + id + "/"
	}
	c.state = connecting
	c.aliasesOut = newAliasesOut(min(int(p.TopicAliasMaximum), cfg.TopicAliasMaximum))
	req := l.Connect(c.ls.srv.appOf(who.App), who)
	req.CleanStart, req.Expiry, req.Bridge = p.CleanStart, expiryOf(p), p.Bridge
	req.ReceiveMaximum, req.Will, req.Link = p.ReceiveMaximum, willOf(p.Will), c
	l.connect, l.answer, l.Request.Password = nil, nil, nil
	asked := req.Expiry
	c.ls.front.Connect(c.nc, c.ls.scratch, &l.Pending, req, func(r broker.Connected) {
		if r.Err == nil && r.Expiry != asked && p.Version == packet.V5 {
			answer.HasSessionExpiry, answer.SessionExpiry = true, r.Expiry
		}
		c.onConnected(r, answer)
	})
	return nil
}

// checkWill refuses a CONNECT whose Will the client could not publish itself: v5 [MQTT-3.1.4-2].
func (c *conn) checkWill(p *packet.Connect) error {
	w := p.Will
	if w == nil {
		return nil
	}
	code, err := packet.NotAuthorized, error(nil)
	switch {
	case topic.Levels(w.Topic) > c.ls.srv.cfg.MaxTopicLevels:
		code, err = packet.TopicNameInvalid, errTooManyLevels
	case isSystemTopic(w.Topic):
		err = errSystemTopic
		c.tell(refusal.Publish, w.Topic, whySystem)
	case !c.allows(broker.ActionPublish, w.Topic, w.QoS, w.Retain):
		err = errNotAuthorized
		c.tell(refusal.Publish, w.Topic, whyWill)
	default:
		return nil
	}
	return &packet.Error{Code: code, Version: p.Version, ClientID: p.ClientID, Op: "read CONNECT", Err: err}
}

// onConnected answers CONNECT and lets messages flow.
func (c *conn) onConnected(r broker.Connected, answer *packet.ConnAck) {
	if r.Err != nil {
		c.refuse(connectCode(r.Err))
		c.close(r.Err, 0)
		return
	}
	if c.login().exchange == nil {
		c.setLogin(nil) // no longer needed
	}
	c.session, c.epoch, c.expiry = r.Session, r.Epoch, r.Expiry
	c.hadExpiry = r.Expiry > 0
	answer.SessionPresent = r.Present
	connAck := packet.AppendConnAck(c.controlBuf(), c.version, answer, c.maxPacket)
	if len(connAck) == 0 { // v5 [MQTT-3.1.2-24]: it must not be sent, and the connection cannot begin without it
		c.tell(refusal.Size, "", errConnAckTooLarge.Error())
		c.close(errConnAckTooLarge, 0)
		return
	}
	c.put(connAck)
	count(&c.ls.srv.stats.connects)
	c.state, c.unflushed = connected, c.ls.sharded // for an earlier connection
	if p := login.NewPace(c.session); p != nil {
		c.setPace(p)
	}
	c.heard = c.nc.Now()
	c.armTimer()
	c.session.Start(c.ls.scratch, c.epoch)
	c.nc.ResumeRead()
	c.nc.Again()
}

// connectCode returns the Reason Code for a CONNECT that the broker has refused.
func connectCode(err error) packet.ReasonCode {
	switch login.OutcomeOf(err) {
	case login.Full:
		return packet.QuotaExceeded
	case login.Banned:
		return packet.Banned
	case login.Denied:
		return packet.NotAuthorized
	}
	return packet.ServerUnavailable
}

// refuse answers CONNECT with a Reason Code. The caller must close the connection.
func (c *conn) refuse(code packet.ReasonCode) {
	count(&c.ls.srv.stats.refused)
	c.put(packet.AppendConnAck(c.controlBuf(), c.version, &packet.ConnAck{Reason: code}, c.maxPacket))
}

// put sends a control packet.
func (c *conn) put(b []byte) { c.nc.Write(c.ls.loop, b) }

func (c *conn) controlBuf() []byte { return make([]byte, 0, 64) }

// setKeepAlive sets the Keep Alive to the client's value, or to the server's own if that is
// shorter. Only MQTT 5 clients can be told of the latter: v5 [MQTT-3.2.2-21].
func (c *conn) setKeepAlive(p *packet.Connect, answer *packet.ConnAck) {
	seconds := p.KeepAlive
	if most := c.ls.srv.cfg.MaxKeepAlive; most > 0 && p.Version == packet.V5 {
		limit := uint16(min(most/time.Second, 65535))
		if seconds == 0 || seconds > limit {
			seconds = limit
			answer.HasServerKeepAlive, answer.ServerKeepAlive = true, limit
		}
	}
	c.keepAlive = keepAliveLimit(seconds)
}

// expiryOf returns the Session Expiry Interval. In MQTT 3 a Session either ends with the connection
// or never expires.
func expiryOf(p *packet.Connect) uint32 {
	switch {
	case p.Version == packet.V5:
		return p.SessionExpiry
	case p.CleanStart:
		return 0
	}
	return broker.NeverExpires
}

func willOf(w *packet.Will) *broker.Will {
	if w == nil {
		return nil
	}
	out := &broker.Will{
		Message: &broker.Message{
			TopicName:  w.Topic,
			Payload:    w.Payload,
			QoS:        broker.QoS(w.QoS),
			Retain:     w.Retain,
			Properties: w.Forward,
		},
		Delay: time.Duration(w.Delay) * time.Second,
	}
	if w.HasMessageExpiry {
		out.Expiry = max(time.Duration(w.MessageExpiry)*time.Second, 1)
	}
	return out
}

// assignClientID returns a new, unique Client Identifier.
func assignClientID() string { return "auto-" + strings.ToLower(rand.Text()) }
