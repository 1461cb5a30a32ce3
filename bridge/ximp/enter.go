package ximp

import (
	"slices"
	"time"

	"github.com/holdfast-mqtt/holdfast/bridge"
	"github.com/holdfast-mqtt/holdfast/bridge/ximp/packet"
	"github.com/holdfast-mqtt/holdfast/broker"
	"github.com/holdfast-mqtt/holdfast/broker/login"
	"github.com/holdfast-mqtt/holdfast/broker/topic"
)

// enter connects the client to its Session. The answer follows in onConnected.
func (c *conn) enter() {
	n, srv := c.pending, c.ls.srv
	n.until = 0
	who := n.Who(n.identity)
	app := srv.broker.App(who.App)
	c.rights = c.ls.front.Grant(who, n.identity, c.nc.Now())
	kept := topic.NewOptions(1, false, false, 0)
	req := n.Connect(app, who)
	req.Expiry, req.ReceiveMaximum = uint32(srv.cfg.SessionExpiry/time.Second), uint16(srv.cfg.Window)
	req.Link, req.Pulls = c, true
	req.Subscriptions = []broker.Subscribe{
		{TopicFilter: userTopic(c.user), Options: kept},
		{TopicFilter: "broadcast/" + app.Name(), Options: kept},
	}
	if c.transient {
		req.Expiry = 0
	}
	if rules := c.from.rules(); rules.Presence {
		req.Will = bridge.Presence(who.ClientID, rules.PresenceDelay)
	}
	c.ls.front.Connect(c.nc, c.ls.scratch, &n.Pending, req, c.onConnected)
}

// onConnected answers the Login, changes the key and starts deliveries. If the broker refused the
// client, it has already recorded why.
func (c *conn) onConnected(r broker.Connected) {
	n := c.pending
	switch login.OutcomeOf(r.Err) {
	case login.Accepted:
	case login.TakenOver:
		c.answerError(n.sn, packet.CodeElsewhere, packet.CodeElsewhere.String())
		return
	case login.Banned, login.Denied:
		c.answerError(n.sn, packet.CodeCredentials, r.Err.Error())
		return
	case login.Full:
		c.sayLater(n.sn)
		return
	case login.Unavailable:
		c.answerError(n.sn, packet.CodeRefused, "the session could not be stored")
		return
	}
	c.session, c.epoch = r.Session, r.Epoch
	c.remember(r)
	next := c.answerLogin(n)
	c.key = next // for all later packets, in both directions
	c.pending = nil
	c.state = loggedIn
	if p := login.NewPace(c.session); p != nil {
		c.more().pace = p
	}
	now := c.nc.Now()
	c.heard, c.quiet = now, now+quietTime
	count(&c.ls.srv.stats.logins)
	c.session.Start(c.ls.scratch, c.epoch)
	c.arm()
	c.nc.ResumeRead()
	c.nc.Again()
}

// answerLogin sends the LoginResp, with the key that it needs. It returns the key for all later
// packets.
func (c *conn) answerLogin(n *pendingLogin) (next packet.Key) {
	rules := c.from.rules()
	plain := c.web || c.nc.IsTLS() || rules.Plaintext || slices.Contains(rules.PlaintextTypes, n.mobile)
	if c.key != "" && (!n.plain || !plain) {
		next = packet.Key(randomText())
	}
	switch {
	case c.key == "": // the connection uses no keys
	case !n.signed:
		c.key = packet.Key(c.user)
	case rules.TokenKey && n.token != "":
		c.key = n.token
	}
	r := &packet.LoginResponse{
		Timestamp:  uint32(c.ls.srv.broker.Clock().Now().Unix()),
		SessionKey: []byte(next),
	}
	if n.Request.Remote.IsValid() {
		r.ClientIP = []byte(n.Request.Remote.Addr().String())
	}
	c.put(answer(packet.IDLogin, n.sn, &packet.Response{Login: r}))
	return next
}

// onLogout ends the Session. The client should then close the connection. If it does not, the
// server does after logoutWait.
func (c *conn) onLogout(sn uint64) {
	if c.publishing() {
		c.afterPublishing(func() { c.onLogout(sn) })
		return
	}
	none := uint32(0)
	c.loseRooms(errLoggedOut)
	c.leaveRooms()
	c.mu.Lock()
	c.gone, c.boxes = true, nil
	c.mu.Unlock()
	c.session.Detach(c.ls.scratch, c.epoch, broker.Leave{Graceful: true, Expiry: &none, Reason: errLoggedOut})
	c.rare = nil
	c.put(answer(packet.IDLogout, sn, &packet.Response{Logout: &packet.LogoutResponse{}}))
	c.state, c.heard, c.patience = loggedOut, c.nc.Now(), logoutWait
	c.arm()
}
