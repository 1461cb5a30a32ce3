package ximp

import (
	"context"
	"crypto/rand"
	"crypto/subtle"
	"slices"
	"strconv"
	"time"

	"github.com/holdfast-mqtt/holdfast/bridge/ximp/packet"
	"github.com/holdfast-mqtt/holdfast/broker"
	"github.com/holdfast-mqtt/holdfast/broker/login"
	"github.com/holdfast-mqtt/holdfast/broker/refusal"
)

// protocolName is the name of the protocol for hooks.
const protocolName = "ximp"

// maxName is the maximum length, in bytes, of the names of users, platforms and devices.
const maxName = 256

// pendingLogin is a client whose login is in progress.
type pendingLogin struct {
	login.Pending
	serverRAM string
	signature string
	signed    bool
	sn        uint64 // number of the LoginReq
	mobile    string
	platform  string
	device    string
	plain     bool // the client offers plaintext
	app       packet.Opt[uint32]
	identity  *broker.Identity
	proof     []byte        // part of secret_ram that proves whether the client knows its token
	token     packet.Key    // secret that the client shares with the product; empty if it is unknown
	until     time.Duration // loop time until which the login is delayed; 0 if it is not
}

// onInitLogin handles the first message of a login. The client says who it is and gets a nonce.
func (c *conn) onInitLogin(m *packet.Message, r *packet.InitLoginRequest) {
	c.user = string(m.Sender[:min(len(m.Sender), maxName)])
	if c.ls.front.TurnsAway(c) {
		c.sayLater(m.SN)
		return
	}
	rules := c.from.rules()
	_, known := rules.Apps[c.app]
	if len(r.ClientRAM) == 0 || len(m.Sender) == 0 || len(m.Sender) > maxName {
		c.refuse(m.SN, packet.CodeParameter, packet.CodeParameter.String())
		return
	}
	if rules.OnlyApps && !known {
		c.tell(refusal.Login, "", whyApp)
		c.answerError(m.SN, packet.CodeParameter, packet.CodeParameter.String())
		return
	}
	if !c.stays(m.SN) {
		return
	}
	c.pending = &pendingLogin{serverRAM: randomText(), signature: string(r.Sig), signed: r.Sig != nil}
	c.put(answer(m.ID, m.SN, &packet.Response{
		InitLogin: &packet.InitLoginResponse{ClientRAM: r.ClientRAM, ServerRAM: []byte(c.pending.serverRAM)},
	}))
	c.state, c.patience = awaitLogin, c.ls.srv.cfg.LoginTimeout
	c.arm()
}

// randomText returns 32 random characters that nobody can guess. Old servers use up to 38.
func randomText() string { return rand.Text() + rand.Text()[:6] }

// onLogin handles the second message of a login. The answer follows in onConnected.
func (c *conn) onLogin(m *packet.Message, r *packet.LoginRequest) {
	n := c.pending
	if len(r.SecretRAM) == 0 || subtle.ConstantTimeCompare(r.ServerRAM, []byte(n.serverRAM)) == 0 ||
		max(len(r.Platform), len(r.DeviceID), len(r.MobileType)) > maxName {
		c.refuse(m.SN, packet.CodeParameter, packet.CodeParameter.String())
		return
	}
	n.sn, n.app, n.plain = m.SN, r.App, r.NotEncrypt.Value
	n.mobile, n.platform, n.device = string(r.MobileType), string(r.Platform), string(r.DeviceID)
	n.proof = slices.Clone(r.SecretRAM[:min(len(r.SecretRAM), len(n.serverRAM))])
	c.patience = silenceOf(r.HeartFeq)
	c.transient = n.device == ""
	if c.transient {
		n.device = rand.Text()
	}
	password := []byte(n.signature)
	if !n.signed {
		password = slices.Clone(r.VerfCode)
	}
	n.Request = c.from.about().Request(c.nc)
	n.Request.App = c.appName(nil)
	n.Request.ClientID = clientIDOf(c.user, n.platform, n.device)
	n.Request.User, n.Request.HasUser = c.user, true
	n.Request.Password, n.Request.HasPassword = password, len(password) > 0
	n.Request.Protocol, n.Request.Version = protocolName, c.version
	c.state = deciding
	c.arm()
	c.authenticate(r.VerfCode)
}

// silenceOf returns the maximum time between two packets of a client. period is the interval of its
// heartbeats in seconds.
func silenceOf(period packet.Opt[uint32]) time.Duration {
	seconds := period.Or(packet.DefaultHeartFeq)
	if seconds == 0 {
		return 320 * time.Second
	}
	return 3*time.Duration(min(max(seconds, 10), 1800))*time.Second + 20*time.Second
}

// appName returns the name of the client's App. id may be nil.
func (c *conn) appName(id *broker.Identity) string {
	name, _ := c.nameApp(id)
	return name
}

// nameApp is like appName. ofItsOwn reports whether the name was made from the app number.
func (c *conn) nameApp(id *broker.Identity) (name string, ofItsOwn bool) {
	if name = c.from.about().AppOf(id, c.from.rules().Apps[c.app]); name != "" {
		return name, false
	}
	return "ximp-" + strconv.Itoa(int(c.app)), true
}

// authenticate starts to check the client's credentials.
func (c *conn) authenticate(code []byte) {
	n, rules, srv := c.pending, c.from.rules(), c.ls.srv
	if !n.signed {
		guests := rules.Guests
		if isRegistered(c.user) && !rules.RegisteredGuests {
			guests = GuestsRefuse
		}
		switch guests {
		case GuestsRefuse:
			c.deny(&login.Result{Reason: whyGuest})
			return
		case GuestsCheck:
			if !c.fits(code) {
				c.deny(&login.Result{Reason: whyCode})
				return
			}
			c.letIn(&broker.Identity{})
			return
		case GuestsAccept:
			c.letIn(&broker.Identity{})
			return
		case GuestsAsk:
		}
	}
	if srv.cfg.Authenticator == nil {
		c.letIn(&broker.Identity{})
		return
	}
	check := func(ctx context.Context) login.Result { return n.Check(ctx, srv.broker, srv.cfg.Authenticator) }
	if !c.ls.front.Ask(c, &n.Pending, c.nc.Loop(), check, c.onDecision) {
		c.sayLater(n.sn)
	}
}

// sayLater asks a client to log in later.
func (c *conn) sayLater(sn uint64) { c.answerError(sn, packet.CodeOverloaded, "try again later") }

// isRegistered reports whether an id has the form of a registered user's id: an integer of at most
// 12 characters.
func isRegistered(user string) bool {
	if len(user) > 12 {
		return false
	}
	_, err := strconv.ParseInt(user, 10, 64)
	return err == nil
}

// fits reports whether a guest's verification code is right.
func (c *conn) fits(code []byte) bool {
	salt := c.from.rules().Salt
	if salt == nil || salt(c.app) == "" {
		return false
	}
	return subtle.ConstantTimeCompare(code, []byte(packet.VerfCode(c.user, salt(c.app)))) == 1
}

// onDecision continues after the check of the credentials.
func (c *conn) onDecision(r login.Result) {
	if r.Outcome() != login.Accepted {
		c.deny(&r)
		return
	}
	c.letIn(r.Identity)
}

// deny refuses a client that has not proved who it is. If nobody could tell, the client is asked to
// try again later. Otherwise it gives up.
func (c *conn) deny(r *login.Result) {
	n := c.pending
	if c.ls.front.Deny(c, &n.Pending, r) == login.Unavailable {
		c.sayLater(n.sn)
		return
	}
	c.answerError(n.sn, packet.CodeCredentials, packet.CodeCredentials.String())
}

// letIn accepts a client with valid credentials, if they are valid for its user and its app.
func (c *conn) letIn(id *broker.Identity) {
	n := c.pending
	if n.app.Set && n.app.Value != uint32(c.app) {
		c.refuse(n.sn, packet.CodeParameter, "app_id is another one")
		return
	}
	if id.User != "" && id.User != c.user || !c.proves(id) { // the credentials are valid, but may belong to another user
		c.deny(&login.Result{Reason: whyProof})
		return
	}
	c.ls.front.Accept(&n.Pending)
	app, ofItsOwn := c.nameApp(id)
	if ofItsOwn && !c.ls.srv.apps.Admit(app) { // refused as if OnlyApps excluded it
		count(&c.ls.srv.stats.tooManyApps)
		c.tell(refusal.Full, "", whyApps)
		c.answerError(n.sn, packet.CodeParameter, "too many apps")
		return
	}
	n.identity = id
	n.Request.App, n.Request.ClientID, n.Request.Password = app, n.Who(id).ClientID, nil
	if !c.atHome(n) {
		return
	}
	if wait := c.ls.srv.takeovers.wait(n.Request.App, n.Request.ClientID, c.nc.Now()); wait > 0 {
		n.until = c.nc.Now() + wait
		c.arm()
		return
	}
	c.enter()
}
