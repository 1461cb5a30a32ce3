package mqtt

import (
	"cmp"
	"context"
	"errors"
	"strings"

	"github.com/holdfast-mqtt/holdfast/broker"
	"github.com/holdfast-mqtt/holdfast/broker/login"
	"github.com/holdfast-mqtt/holdfast/broker/mqtt/packet"
)

// protocolName is the protocol's name for hooks.
const protocolName = "mqtt"

// pendingLogin is a client whose credentials are still being checked. A client with an
// authentication method keeps it after that, because it may authenticate again.
type pendingLogin struct {
	login.Pending
	from     *login.Listener // nil means the default
	connect  *packet.Connect
	answer   *packet.ConnAck
	exchange broker.Exchange // of enhanced authentication; nil if there is none
	method   string
	awaits   bool   // the client must send the next packet
	user     string // the user found by authentication, once the client is connected
	anew     bool   // the client is authenticating again while connected

	challenged bool // the client has been sent AUTH
}

// who holds what is known of a client beyond its Session. Few clients need it: see conn.who.
type who struct {
	login  *pendingLogin // while the client is being authenticated, and as long as it has an authentication method
	rights *login.Rights // nil if nobody needs to be asked what the client may do
	pace   *login.Pace   // nil if the client may publish at any rate
}

func (c *conn) login() *pendingLogin {
	if c.who == nil {
		return nil
	}
	return c.who.login
}

func (c *conn) rights() *login.Rights {
	if c.who == nil {
		return nil
	}
	return c.who.rights
}

func (c *conn) setLogin(l *pendingLogin) {
	w := c.known()
	w.login = l
	c.setWho(w)
}

func (c *conn) setRights(r *login.Rights) {
	w := c.known()
	w.rights = r
	c.setWho(w)
}

// known returns a copy of c.who, or its zero value.
func (c *conn) known() who {
	if c.who == nil {
		return who{}
	}
	return *c.who
}

func (c *conn) pace() *login.Pace {
	if c.who == nil {
		return nil
	}
	return c.who.pace
}

func (c *conn) setPace(p *login.Pace) {
	w := c.known()
	w.pace = p
	c.setWho(w)
}

func (c *conn) setWho(w who) {
	switch {
	case w == (who{}):
		c.who = nil
	case c.who == nil:
		c.who = &w
	default:
		*c.who = w
	}
}

// listener returns the listener on which the client has connected. nil means the default.
func (c *conn) listener() *login.Listener {
	if c.login() == nil {
		return nil
	}
	return c.login().from
}

// beginLogin records what CONNECT says about the client.
func (c *conn) beginLogin(p *packet.Connect) *pendingLogin {
	l := c.login()
	if l == nil {
		l = new(pendingLogin)
		c.setLogin(l)
	}
	l.connect, l.method = p, p.AuthMethod
	l.answer = &packet.ConnAck{ReceiveMaximum: uint16(c.ls.srv.cfg.ReceiveMaximum)}
	l.Request = l.from.Request(c.nc)
	r := &l.Request
	r.ClientID, r.User, r.HasUser = p.ClientID, p.Username, p.HasUsername
	r.Password, r.HasPassword = p.Password, p.HasPassword
	r.Protocol, r.Version, r.CleanStart = protocolName, uint8(p.Version), p.CleanStart
	return l
}

// authenticate starts checking who the client is. onDecision gets the result.
func (c *conn) authenticate(l *pendingLogin) error {
	srv, p := c.ls.srv, l.connect
	if p.HasAuthMethod {
		if srv.methods[p.AuthMethod] == nil {
			// v5 [MQTT-4.12.0-1].
			return &packet.Error{Code: packet.BadAuthenticationMethod, Version: packet.V5, ClientID: p.ClientID, Op: "read CONNECT", Err: errNoAuthentication}
		}
		c.state = connecting
		return c.beginExchange(p.AuthData)
	}
	if srv.cfg.Authenticator == nil {
		return c.enter(l, &broker.Identity{})
	}
	c.state = connecting
	return c.ask(func(ctx context.Context) login.Result { return l.Check(ctx, srv.broker, srv.cfg.Authenticator) })
}

// beginExchange begins an exchange of the client's authentication method with the client's data.
func (c *conn) beginExchange(data []byte) error {
	l, srv := c.login(), c.ls.srv
	if l.exchange = srv.broker.BeginExchange(srv.methods[l.method], &l.Request); l.exchange == nil {
		c.deny(l, &login.Result{Decision: broker.Deny})
		return nil
	}
	return c.step(data)
}

// step passes the client's data to the exchange.
func (c *conn) step(data []byte) error {
	x := c.login().exchange
	return c.ask(func(ctx context.Context) login.Result {
		answer, d, id, err := c.ls.srv.broker.StepExchange(ctx, x, data)
		return login.Result{Answer: answer, Decision: d, Identity: id, Err: err}
	})
}

// ask runs f outside the loops.
func (c *conn) ask(f func(context.Context) login.Result) error {
	if c.ls.front.Ask(c, &c.login().Pending, c.nc.Loop(), f, c.onDecision) {
		return nil
	}
	if c.state == connecting {
		c.state = awaitConnect // fail answers with CONNACK
	}
	return &packet.Error{Code: packet.ServerBusy, Version: c.version, Op: "read CONNECT", Err: login.ErrBusy}
}

// onDecision continues with the result of authentication.
func (c *conn) onDecision(d login.Result) {
	l := c.login()
	switch {
	case l.exchange != nil && d.Decision == broker.Ignore && d.Err == nil:
		l.awaits, l.challenged = true, true
		c.put(packet.AppendAuth(c.controlBuf(), &packet.Auth{
			Reason: packet.ContinueAuthentication, Method: l.method, Data: d.Answer,
		}, c.maxPacket))
		c.nc.ResumeRead()
		c.nc.Again()
	case d.Outcome() != login.Accepted:
		c.deny(l, &d)
	case l.anew:
		c.renew(d)
	default:
		l.answer.AuthMethod, l.answer.AuthData = l.method, d.Answer
		l.user = d.Identity.User
		c.ls.front.Accept(&l.Pending)
		if err := c.enter(l, d.Identity); err != nil {
			c.state = awaitConnect // fail answers with CONNACK
			c.fail(err)
		}
	}
}

// deny refuses a client that has failed to authenticate, or cannot be authenticated at present.
func (c *conn) deny(l *pendingLogin, d *login.Result) {
	if l.method != "" && d.Err == nil {
		d.Reason = "the exchange of " + strings.ToUpper(l.method) + " failed: the password is wrong, or there is no such user"
	}
	code := packet.NotAuthorized
	switch outcome := c.ls.front.Deny(c, &l.Pending, d); {
	case l.anew && outcome == login.Unavailable: // v5 has no Server unavailable in DISCONNECT
		code = packet.ServerBusy
	case l.anew:
	case outcome == login.Unavailable:
		code = packet.ServerUnavailable
	case outcome == login.Banned:
		code = packet.Banned
	case c.version == packet.V5 && (l.Request.HasUser || l.Request.HasPassword): // MQTT 3 gets 5, not 4, as from mosquitto
		code = packet.BadUserNameOrPassword
	}
	if l.anew {
		c.close(errNotAuthenticated, code)
		return
	}
	c.refuse(code)
	c.close(errNotAuthenticated, 0)
}

// renew lets a client continue that has authenticated again: v5 4.12.1. It must still be the same
// one that owns the Session.
func (c *conn) renew(d login.Result) {
	l, id := c.login(), d.Identity
	who := l.Who(id)
	if s := c.session; s == nil || who.User != cmp.Or(l.user, l.Request.User) || c.ls.srv.appOf(who.App) != s.App() ||
		id.ClientID != "" && id.ClientID != s.ClientID() {
		c.deny(l, &login.Result{Decision: broker.Deny})
		return
	}
	c.ls.front.Accept(&l.Pending)
	who.ClientID = c.session.ClientID() // the server may have assigned it
	c.setRights(c.ls.front.Grant(who, id, c.nc.Now()))
	if c.pace() == nil {
		c.setPace(login.NewPace(c.session)) // there may be a rate limit by now
	}
	c.armTimer()
	c.put(packet.AppendAuth(c.controlBuf(), &packet.Auth{Reason: packet.Success, Method: l.method, Data: d.Answer}, c.maxPacket))
}

// onAuth processes AUTH, with which a client continues its authentication or begins a new one.
func (c *conn) onAuth(f packet.Frame) error {
	a, err := packet.DecodeAuth(f, c.version)
	if err != nil {
		return err
	}
	l := c.login()
	switch {
	case l == nil || l.exchange == nil: // v5 [MQTT-4.12.0-6]
		return protocolError("read AUTH", errNoAuthMethod)
	case a.Method != l.method: // v5 [MQTT-4.12.0-5], [MQTT-4.12.1-1]
		return protocolError("read AUTH", errNoAuthMethod)
	case l.Asking(), l.awaits != (a.Reason == packet.ContinueAuthentication), !l.awaits && c.state != connected:
		return protocolError("read AUTH", errUnexpected)
	}
	if !l.awaits {
		l.anew = true
		return c.beginExchange(a.Data)
	}
	l.awaits = false
	return c.step(a.Data)
}

var errNotAuthenticated = errors.New("client is not authenticated")
