package miop

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/holdfast-mqtt/holdfast/bridge"
	"github.com/holdfast-mqtt/holdfast/bridge/miop/packet"
	"github.com/holdfast-mqtt/holdfast/broker"
	"github.com/holdfast-mqtt/holdfast/broker/login"
	"github.com/holdfast-mqtt/holdfast/broker/refusal"
	"github.com/holdfast-mqtt/holdfast/internal/seat"
)

// protocolName is the name of the protocol for hooks.
const protocolName = "miop"

// joining is a bind that is being checked. During authentication outside the loop it is owned by
// the authenticating goroutine.
type joining struct {
	login.Pending
	c         *conn
	srv       *Server
	from      *login.Listener
	version   packet.Version
	rebind    bool
	transient bool
	beside    bool
	deflate   bool
	appID     uint32
	keepAlive uint32
	secret    packet.Props // encrypted props in versions 2 and 4, until they are decrypted
	user      string
	signed    Signed
	profile   *Profile
	ofItsOwn  bool // the App is named after the appid
}

// onBind handles Bind and Rebind. The answer follows in onConnected.
func (c *conn) onBind(f *packet.Frame, kind packet.Opcode) error {
	srv := c.ls.srv
	if len(c.binds) == 0 && !c.inner && c.ls.front.TurnsAway(c) {
		c.close(login.ErrOverloaded)
		return nil
	}
	if c.tried++; c.tried > maxTried {
		return faultBinds
	}
	c.keepBind(f)
	j := &joining{c: c, srv: srv, from: c.from, version: f.Version, rebind: kind == packet.Rebind}
	j.Request = c.from.Request(c.nc)
	if j.rebind {
		c.wonder(uncertainRebind)
		c.full = true
	}
	if !f.Version.HasOpcode() {
		c.wonder(uncertainLegacy)
	}
	if f.Version.Secret() {
		if srv.cfg.SecretKey == nil {
			return faultLegacy
		}
		j.secret = packet.Props(append([]byte(nil), f.Props...))
		c.joining = j
		if !c.leavesLobby(j) {
			c.ask(j)
		}
		return nil
	}
	r, err := packet.ParseBind(f.Props)
	if err == nil && len(r.User) > maxUser {
		err = packet.FaultUser
	}
	if err != nil {
		count(&srv.stats.codecFaults[packet.FaultUser])
		c.ls.front.Tell(j, refusal.Protocol, "", err.Error())
		c.refuse(j, packet.AnswerMalformed, err)
		return nil
	}
	c.joining = j
	j.know(&r)
	if c.leavesLobby(j) {
		return nil
	}
	c.wonderAbout(&r)
	if j.outside() {
		c.ask(j)
		return nil
	}
	c.onDecision(j, j.decide(context.Background()))
	return nil
}

func (c *conn) wonderAbout(r *packet.BindRequest) {
	if r.HasC {
		c.wonder(uncertainC)
	}
	if len(r.AuthType) > 0 {
		c.wonder(uncertainAuthType)
	}
}

// know copies the contents of the bind into j.
func (j *joining) know(r *packet.BindRequest) {
	j.user, j.appID, j.keepAlive = string(r.User), r.AppID, r.KeepAlive
	j.beside, j.transient, j.deflate = r.Beside, r.Transient, r.Deflate
	j.profile = j.srv.cfg.profile(r.AppID)
	q := &j.Request
	q.App, j.ofItsOwn = j.profile.app(j.from, r.AppID)
	q.ClientID, q.User, q.HasUser = clientIDOf(j.user), j.user, true
	q.Protocol, q.Version = protocolName, uint8(j.version)
	if j.version == 6 && len(r.Sign) > 0 {
		q.Password, q.HasPassword = append([]byte(nil), r.Sign...), true
	}
	j.signed = Signed{
		App: q.App, User: j.user, AppID: r.AppID, TS: r.TS, Sign: string(r.Sign), AuthType: string(r.AuthType),
		Now: j.srv.broker.Clock().Now(),
	}
}

// outside reports whether the check may block, because it calls a Verifier or an Authenticator.
func (j *joining) outside() bool { return j.verified() || j.srv.cfg.Authenticator != nil }

// verified reports whether the signature decides.
func (j *joining) verified() bool { return j.version == 6 && j.profile.Verify != nil }

// decide checks the client's credentials. It may block if j.outside, or if a secret must be
// decrypted.
func (j *joining) decide(ctx context.Context) login.Result {
	if j.secret != nil {
		if err := j.openSecret(); err != nil {
			return login.Result{Decision: broker.Deny, Err: err}
		}
	}
	cfg := &j.srv.cfg
	var who broker.Authenticator
	switch {
	case !j.version.HasOpcode() && !j.profile.Legacy:
		return login.Result{Decision: broker.Deny, Err: faultLegacy}
	case j.verified():
		who = &verifying{&j.signed, j.profile.Verify}
	case cfg.Authenticator != nil:
		who = cfg.Authenticator
	case j.profile.Verify != nil && !j.profile.Unsigned:
		return login.Result{Decision: broker.Deny}
	default:
		return login.Result{Decision: broker.Allow, Identity: &broker.Identity{}}
	}
	return j.Check(ctx, j.srv.broker, who)
}

// openSecret decrypts a bind of version 2 or 4.
func (j *joining) openSecret() error {
	r, err := packet.OpenBind(j.srv.cfg.SecretKey, j.secret)
	if err != nil {
		return err
	}
	if len(r.User) > maxUser {
		return packet.FaultUser
	}
	if age := j.srv.broker.Clock().Now().Sub(time.UnixMilli(r.TS)); age > secretAge || age < -secretAge {
		return packet.FaultSecret
	}
	j.secret = nil
	j.know(&r)
	return nil
}

// ask starts the check outside the loop.
func (c *conn) ask(j *joining) {
	if !c.ls.front.Ask(j, &j.Pending, c.nc.Loop(), j.decide, func(r login.Result) { c.onDecision(j, r) }) {
		c.close(login.ErrBusy)
	}
}

// onDecision continues after the check.
func (c *conn) onDecision(j *joining, d login.Result) {
	srv := c.ls.srv
	var cf packet.Fault
	var f fault
	if errors.As(d.Err, &cf) || errors.As(d.Err, &f) {
		c.fail(d.Err)
		return
	}
	if id := d.Identity; d.Outcome() == login.Accepted && id.User != "" && id.User != j.user && id.ClientID == "" {
		// The credentials are valid, but belong to another user. The Session would be that of the
		// user named in the bind.
		d = login.Result{Reason: "its credentials are good, but another user's"}
	}
	if d.Outcome() != login.Accepted {
		c.deny(j, &d)
		return
	}
	c.ls.front.Accept(&j.Pending)
	switch {
	case c.find(j.appID) == nil && len(c.binds) >= maxBinds:
		c.ls.front.Tell(j, refusal.Full, "", errTooManyBinds.Error())
		c.refuse(j, packet.AnswerNotAllowed, errTooManyBinds)
	case j.ofItsOwn && d.Identity.App == "" && !srv.apps.Admit(j.Request.App):
		count(&srv.stats.tooManyApps)
		c.ls.front.Tell(j, refusal.Full, "", whyApps)
		c.refuse(j, packet.AnswerNotAllowed, errTooManyApps)
	default:
		c.enter(j, d.Identity)
	}
}

// deny refuses a client that has not proved who it is.
func (c *conn) deny(j *joining, d *login.Result) {
	switch c.ls.front.Deny(j, &j.Pending, d) {
	case login.Unavailable: // it may try again; any answer but 0 would make it give up for good
		c.close(d.Err)
	case login.Banned:
		c.refuse(j, packet.AnswerNotAllowed, d.Err)
	default:
		c.refuse(j, packet.AnswerCredentials, errNotAuthenticated)
	}
}

// enter connects the bind's Session to the broker. The answer follows in onConnected.
func (c *conn) enter(j *joining, id *broker.Identity) {
	srv := c.ls.srv
	who := j.Who(id)
	if !c.stays(j, who.ClientID) {
		return
	}
	app := srv.broker.App(who.App)
	c.replace(j.appID, app, who.ClientID)
	beside := ""
	if j.beside && app.Connected(who.ClientID) && !c.owns(app, who.ClientID) {
		beside, j.transient = who.ClientID, true
		who.ClientID = seat.Invent(seat.Of(c.nc), func() string { return besideID(beside) })
	}
	b := &bind{
		c: c, appID: j.appID, keepAlive: j.keepAlive, version: j.version, user: j.user, sum: sumOf(who.ClientID), deflate: j.deflate,
	}
	if !j.version.HasOpcode() {
		b.layout = j.profile.Entries
	}
	b.rights = c.ls.front.Grant(who, id, c.nc.Now())
	c.full = c.full || j.profile.Full
	req := j.Connect(app, who)
	req.Beside, req.Rebind, req.Link = beside, j.rebind, b
	req.ReceiveMaximum, req.Will = j.profile.window(), j.profile.will(who.ClientID)
	if !j.transient {
		req.Expiry = uint32(min(srv.cfg.SessionExpiry/time.Second, broker.NeverExpires))
	}
	c.ls.front.Connect(c.nc, c.ls.scratch, &j.Pending, req, func(r broker.Connected) { c.onConnected(j, b, r) })
}

// replace marks the binds that a new bind with that appID or Session will replace. A marked bind
// does not end the connection when its Session is taken over.
func (c *conn) replace(appID uint32, app *broker.App, clientID string) {
	for _, b := range c.binds {
		if b.appID == appID || b.proxy == nil && b.session.App() == app && b.session.ClientID() == clientID {
			b.replaced = true
		}
	}
}

// owns reports whether the Session belongs to this connection.
func (c *conn) owns(app *broker.App, clientID string) bool {
	for _, b := range c.binds {
		if b.proxy == nil && b.session.App() == app && b.session.ClientID() == clientID {
			return true
		}
	}
	return false
}

// onConnected answers the bind and starts deliveries. If the broker refused the client, it has
// already recorded why.
func (c *conn) onConnected(j *joining, b *bind, r broker.Connected) {
	srv := c.ls.srv
	switch outcome := login.OutcomeOf(r.Err); {
	case outcome == login.Banned, outcome == login.Denied:
		c.refuse(j, packet.AnswerNotAllowed, r.Err)
		return
	case outcome != login.Accepted: // it may try again; any answer but 0 would make it give up for good
		count(&srv.stats.overloaded)
		c.close(r.Err)
		return
	}
	b.session, b.epoch, b.window = r.Session, r.Epoch, r.ReceiveMaximum
	c.install(b, func() {
		if b.ended != nil {
			c.joining = nil
			c.kick(b, b.ended)
			return
		}
		count(&srv.stats.binds)
		c.welcome(j)
		b.session.Start(c.ls.scratch, b.epoch)
	})
}

// install adds b to the connection, in place of the binds that are marked as replaced. It calls then when no more
// messages for these can come.
func (c *conn) install(b *bind, then func()) {
	var elsewhere *bind // it has the appid of b, so there is one at most
	for _, old := range c.binds {
		if !old.replaced {
			continue
		}
		if c.drop(old); old.proxy != nil {
			elsewhere = old
			continue
		}
		old.session.Detach(c.ls.scratch, old.epoch, broker.Leave{Graceful: true, Reason: errReplaced})
		if c.inner {
			c.putUnbindAck(5, old.appID, packet.AnswerOK)
		}
	}
	c.binds = append(slices.Clip(c.binds), b)
	if elsewhere != nil {
		elsewhere.proxy.unbind(elsewhere, true, then)
	} else {
		then()
	}
}

// welcome answers a bind that has its Session, and goes on with the client's frames.
func (c *conn) welcome(j *joining) {
	c.joining = nil
	c.putAck(j, packet.AnswerOK)
	c.armTimer()
	c.nc.ResumeRead()
	c.nc.Again()
}

// putAck answers a bind.
func (c *conn) putAck(j *joining, r uint64) {
	op := packet.BindAck
	if j.rebind {
		op = packet.RebindAck
	}
	c.put(j.version, op, packet.Props(nil).WithUint("id", uint64(j.appID)).WithUint("r", r))
}

// refuse answers a bind that will never be accepted, and closes the connection.
func (c *conn) refuse(j *joining, r uint64, why error) {
	count(&c.ls.srv.stats.refused)
	c.detachAll(why)
	c.putAck(j, r)
	c.close(why)
}

// will returns the message that is published when a client is lost, or nil if there is none.
func (p *Profile) will(clientID string) *broker.Will {
	if !p.Presence {
		return nil
	}
	return bridge.Presence(clientID, p.PresenceDelay)
}

var (
	errNotAuthenticated = errors.New("client is not authenticated")
	errTooManyBinds     = errors.New("too many binds")
	errTooManyApps      = errors.New("too many apps that are not configured")
	errReplaced         = errors.New("another bind has taken the place")
)
