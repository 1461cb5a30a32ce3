package node

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/holdfast-mqtt/holdfast/bridge/ximp"
	"github.com/holdfast-mqtt/holdfast/bridge/ximp/packet"
	"github.com/holdfast-mqtt/holdfast/broker/login"
	"github.com/holdfast-mqtt/holdfast/broker/netloop"
	"github.com/holdfast-mqtt/holdfast/node/config"
)

// ximpDrain is how long XIMP clients have to leave when the node stops. It is part of drainTimeout.
const ximpDrain = drainTimeout / 2

// ximpWindow and ximpWindowBytes limit how much of its mailbox an XIMP connection keeps in RAM.
const (
	ximpWindow      = 1000
	ximpWindowBytes = 1 << 20
)

// ximpFront is an XIMP front with the rules of its profile.
type ximpFront struct {
	server *ximp.Server
	rules  *ximp.Rules
}

// ximpOf returns the XIMP front for a listener.
func (n *natives) ximpOf(l *config.Listener) (ximpFront, error) {
	if f, ok := n.ximp[l.Profile]; ok {
		return f, nil
	}
	p, err := n.profile(l.Profile)
	if err != nil {
		return ximpFront{}, err
	}
	rules, err := ximpRules(&p.XIMP)
	if err != nil {
		return ximpFront{}, fmt.Errorf("%s: %w", l.Profile, err)
	}
	xc := ximp.Config{
		Broker: n.mqtt.Broker, Logger: n.mqtt.Logger, Refusals: n.mqtt.Refusals,
		Authenticator: n.mqtt.Authenticator, Logins: n.mqtt.Logins, Authorizer: n.mqtt.Authorizer,
		Window: min(n.limits.MaxQueuedMessages, ximpWindow), WindowBytes: int(min(n.limits.MaxQueuedBytes, ximpWindowBytes)),
		DrainWait: ximpDrain, Elsewhere: p.XIMP.Elsewhere, ElsewherePort: p.XIMP.ElsewherePort, Peers: n.peersOf(l.Profile),
	}
	if err := n.roomServices(&p.XIMP.Rooms, &xc); err != nil {
		return ximpFront{}, fmt.Errorf("%s: %w", l.Profile, err)
	}
	f := ximpFront{rules: rules, server: ximp.NewServer(xc, n.engine)}
	n.ximp[l.Profile] = f
	return f, nil
}

// ximpVersion is the key by which default keys are found.
type ximpVersion struct{ app, client uint16 }

// guestRules maps the values of guests in a profile to the rules.
var guestRules = map[string]ximp.GuestRule{
	"": ximp.GuestsAsk, "ask": ximp.GuestsAsk, "check": ximp.GuestsCheck, "accept": ximp.GuestsAccept, "refuse": ximp.GuestsRefuse,
}

// secretRules maps the values of secret_ram in a profile to the rules.
var secretRules = map[string]ximp.SecretRule{
	"": ximp.SecretCheck, "check": ximp.SecretCheck, "require": ximp.SecretRequire, "ignore": ximp.SecretIgnore,
}

// ximpRules returns the rules of a profile.
func ximpRules(p *config.NativeXIMP) (*ximp.Rules, error) {
	apps, err := byAppID(p.Apps)
	if err != nil {
		return nil, fmt.Errorf("ximp.apps: %w", err)
	}
	r := &ximp.Rules{
		Apps: apps, OnlyApps: p.OnlyApps,
		Guests: guestRules[p.Guests], RegisteredGuests: p.RegisteredGuests,
		Plaintext: p.Plaintext, PlaintextTypes: p.PlaintextTypes,
		TextAnswers: p.TextAnswers, Direct: p.Direct,
		Presence: p.Presence, PresenceDelay: p.PresenceDelay,
		SecretRAM: secretRules[p.SecretRAM], TokenKey: p.LoginRespKey == "token",
	}
	if n := p.PacketsPerMinute; n != nil {
		r.PacketsPerMinute = cmp.Or(*n, -1)
	}
	if p.TextAppID != 0 || p.TextVersion != 0 {
		r.Text = packet.TextHeader
		if p.TextAppID != 0 {
			r.Text.App = p.TextAppID
		}
		if p.TextVersion != 0 {
			r.Text.ClientVersion = p.TextVersion
		}
	}
	salts, err := byAppID(p.Salts)
	if err != nil {
		return nil, fmt.Errorf("ximp.salts: %w", err)
	}
	r.Salt = func(app uint16) string { return salts[app] }
	tokens, err := byAppID(p.Tokens)
	if err != nil {
		return nil, fmt.Errorf("ximp.tokens: %w", err)
	}
	r.Token = func(app uint16, _, _ string) packet.Key { return packet.Key(tokens[app]) }
	keys, err := ximpKeys(p.Keys)
	if err != nil {
		return nil, fmt.Errorf("ximp.keys: %w", err)
	}
	if len(keys) > 0 {
		r.DefaultKey = func(app, clientVersion uint16) (packet.Key, bool) {
			key, ok := keys[ximpVersion{app, clientVersion}]
			return key, ok
		}
	}
	return r, nil
}

// byAppID converts the keys of a profile's map to appids.
func byAppID(named map[string]string) (map[uint16]string, error) {
	m := make(map[uint16]string, len(named))
	for id, text := range named {
		app, err := strconv.ParseUint(id, 10, 16)
		if err != nil {
			return nil, err
		}
		m[uint16(app)] = text
	}
	return m, nil
}

func ximpKeys(named map[string]string) (map[ximpVersion]packet.Key, error) {
	keys := make(map[ximpVersion]packet.Key, len(named))
	for _, name := range slices.Sorted(maps.Keys(named)) {
		app, version, _ := strings.Cut(name, "-")
		a, err := strconv.ParseUint(app, 10, 16)
		if err != nil {
			return nil, err
		}
		v, err := strconv.ParseUint(version, 10, 12)
		if err != nil {
			return nil, err
		}
		keys[ximpVersion{uint16(a), uint16(v)}] = packet.Key(named[name])
	}
	return keys, nil
}

// ximpProtocols is protocols for XIMP. Its binary form is recognised everywhere, its text form only
// inside WebSockets.
func (n *natives) ximpProtocols(l *config.Listener, from *login.Listener) (sniff, bare []netloop.Protocol, err error) {
	f, err := n.ximpOf(l)
	if err != nil {
		return nil, nil, err
	}
	newHandler := f.server.HandlerOf(&ximp.Listener{Listener: *from, Rules: f.rules})
	binary := netloop.Protocol{Name: config.XIMP, Match: ximp.Match, NewHandler: newHandler, Text: true}
	text := netloop.Protocol{Name: config.XIMP, Match: ximp.MatchText, NewHandler: newHandler, Text: true}
	return []netloop.Protocol{binary}, []netloop.Protocol{binary, text}, nil
}
