package node

import (
	"bytes"
	"context"
	"crypto/rsa"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"path/filepath"
	"strconv"

	"github.com/holdfast-mqtt/holdfast/bridge"
	"github.com/holdfast-mqtt/holdfast/bridge/dispatch"
	"github.com/holdfast-mqtt/holdfast/bridge/miop"
	"github.com/holdfast-mqtt/holdfast/bridge/miop/packet"
	"github.com/holdfast-mqtt/holdfast/broker/login"
	"github.com/holdfast-mqtt/holdfast/broker/metric"
	"github.com/holdfast-mqtt/holdfast/broker/mqtt"
	"github.com/holdfast-mqtt/holdfast/broker/netloop"
	"github.com/holdfast-mqtt/holdfast/hooks/callout"
	"github.com/holdfast-mqtt/holdfast/internal/peers"
	"github.com/holdfast-mqtt/holdfast/internal/reload"
	"github.com/holdfast-mqtt/holdfast/node/config"
)

// natives holds the fronts of the native protocols. There is one of each protocol for every profile
// that listeners name, and one for listeners without a profile. They use the same authenticators
// and authorizer as the MQTT front.
type natives struct {
	mqtt     *mqtt.Config // its broker, hooks and pool are used by the native fronts, too
	limits   *config.Broker
	engine   *netloop.Engine
	profiles map[string]*config.Native
	miop     map[string]*miop.Server
	miopIDs  miop.MessageIDs // of all fronts in miop
	ximp     map[string]ximpFront
	services []*callout.Service      // web services that decide about rooms
	beside   []func(context.Context) // background work, run beside the loops
	dispatch map[string]*dispatch.Server
	shard    *peers.Shard // nil on a single node, and in a lobby
	ready    func() bool  // reports whether the node wants new clients
}

func newNatives(mc *mqtt.Config, limits *config.Broker, e *netloop.Engine, ready func() bool) *natives {
	return &natives{
		mqtt: mc, limits: limits, engine: e, profiles: make(map[string]*config.Native), ready: ready,
		miop: make(map[string]*miop.Server), ximp: make(map[string]ximpFront), dispatch: make(map[string]*dispatch.Server),
	}
}

// profile returns a listener's profile. Each file is read only once.
func (n *natives) profile(path string) (*config.Native, error) {
	if p := n.profiles[path]; p != nil {
		return p, nil
	}
	p := new(config.Native)
	if path != "" {
		var err error
		if p, err = config.ReadNative(path); err != nil {
			return nil, fmt.Errorf("profile: %w", err)
		}
	}
	n.profiles[path] = p
	return p, nil
}

// peersOf returns what connects a front for the profile at this path with those in other shards, or nil if there are
// none. As in byProfile, nodes know a profile by its file name if that is unique.
func (n *natives) peersOf(path string) *peers.Peers {
	for other := range n.profiles {
		if other != path && filepath.Base(other) == filepath.Base(path) {
			return n.shard.Front(path, path)
		}
	}
	return n.shard.Front(path, filepath.Base(path))
}

// miopOf returns the MIOP front for a listener.
func (n *natives) miopOf(l *config.Listener) (*miop.Server, error) {
	if srv := n.miop[l.Profile]; srv != nil {
		return srv, nil
	}
	p, err := n.profile(l.Profile)
	if err != nil {
		return nil, err
	}
	cfg, err := miopConfig(&p.MIOP)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", l.Profile, err)
	}
	cfg.Broker, cfg.Logger, cfg.Refusals = n.mqtt.Broker, n.mqtt.Logger, n.mqtt.Refusals
	cfg.Authenticator, cfg.Logins, cfg.Authorizer = n.mqtt.Authenticator, n.mqtt.Logins, n.mqtt.Authorizer
	cfg.MessageIDs, cfg.Peers = &n.miopIDs, n.peersOf(l.Profile)
	srv := miop.NewServer(cfg, n.engine)
	n.miop[l.Profile] = srv
	return srv, nil
}

// miopConfig returns the configuration of MIOP according to a profile.
func miopConfig(p *config.NativeMIOP) (cfg miop.Config, err error) {
	cfg.MoveTo = p.MoveTo
	if p.SecretKeyFile != "" {
		if cfg.SecretKey, err = readRSAKey(p.SecretKeyFile); err != nil {
			return cfg, fmt.Errorf("miop.secret_key_file: %w", err)
		}
	}
	if cfg.Profile, err = miopProfile(&p.Other); err != nil {
		return cfg, fmt.Errorf("miop.other: %w", err)
	}
	cfg.Profiles = make(map[uint32]miop.Profile, len(p.Apps))
	for id, app := range p.Apps {
		appID, err := strconv.ParseUint(id, 10, 32)
		if err != nil {
			return cfg, fmt.Errorf("miop.apps: %w", err)
		}
		if cfg.Profiles[uint32(appID)], err = miopProfile(&app); err != nil {
			return cfg, fmt.Errorf("miop.apps.%s: %w", id, err)
		}
	}
	return cfg, nil
}

func miopProfile(a *config.NativeApp) (miop.Profile, error) {
	p := miop.Profile{
		App: a.App, Unsigned: a.Unsigned, Full: a.Dialect == "full", Legacy: a.Legacy, Window: a.Window,
		Presence: a.Presence, PresenceDelay: a.PresenceDelay,
	}
	if a.V4Entry == 12 {
		p.Entries = packet.Short
	}
	var secret []byte
	if a.SignSecretFile != "" {
		text, err := reload.ReadText(a.SignSecretFile, reload.MaxPEM)
		if err != nil {
			return p, fmt.Errorf("sign_secret_file: %w", err)
		}
		if secret = bytes.TrimSpace(text); len(secret) == 0 {
			return p, errors.New("sign_secret_file: the file is empty")
		}
	}
	switch a.Sign {
	case "hmac-sha256":
		p.Verify = miop.HMACSHA256(secret, a.SignAge)
	case "md5":
		p.Verify = miop.MD5(secret, a.SignAge)
	case "accept":
		p.Verify = miop.AcceptAll()
	}
	return p, nil
}

// readRSAKey reads a private key from a PEM file. Its errors show nothing of the key.
func readRSAKey(path string) (*rsa.PrivateKey, error) {
	text, err := reload.ReadText(path, reload.MaxPEM)
	if err != nil {
		return nil, err
	}
	block, _ := pem.Decode(text)
	if block == nil {
		return nil, fmt.Errorf("%s is not a PEM file", path)
	}
	if key, err := x509.ParsePKCS1PrivateKey(block.Bytes); err == nil {
		return key, nil
	}
	if key, err := x509.ParsePKCS8PrivateKey(block.Bytes); err == nil {
		if rsaKey, ok := key.(*rsa.PrivateKey); ok {
			return rsaKey, nil
		}
	}
	return nil, fmt.Errorf("%s has no RSA private key", path)
}

// protocols returns the native protocols that a listener recognises: sniff by their first bytes,
// bare inside WebSockets without a subprotocol.
func (n *natives) protocols(l *config.Listener, from *login.Listener) (sniff, bare []netloop.Protocol, err error) {
	if l.Speaks(config.XIMP) {
		if sniff, bare, err = n.ximpProtocols(l, from); err != nil {
			return nil, nil, err
		}
	}
	if l.Speaks(config.MIOP) {
		srv, err := n.miopOf(l)
		if err != nil {
			return nil, nil, err
		}
		p := netloop.Protocol{Name: config.MIOP, Match: srv.Match, NewHandler: srv.HandlerOf(from)}
		sniff = append(sniff, p)
		if l.Sniff || l.WebSocket {
			bare = append(bare, p)
		}
	}
	return sniff, bare, nil
}

// stop refuses all further logins.
func (n *natives) stop() {
	for _, srv := range n.miop {
		srv.Stop()
	}
	for _, f := range n.ximp {
		f.server.Stop()
	}
	for _, srv := range n.dispatch {
		srv.Drain()
	}
}

// close stops the background work of the fronts. Call it after their connections have ended.
func (n *natives) close() {
	for _, f := range n.ximp {
		f.server.Close()
	}
	for _, s := range n.services {
		s.Close()
	}
}

// Measure implements [metric.Source].
func (n *natives) Measure(s *metric.Set) {
	for _, protocol := range []string{config.MIOP, config.XIMP, config.Dispatch} {
		bridge.NewMetrics(s, protocol).KeptBytes(0) // there even if no listener speaks it
	}
	for _, srv := range n.miop {
		srv.Measure(s)
	}
	for _, f := range n.ximp {
		f.server.Measure(s)
	}
	for _, srv := range n.dispatch {
		srv.Measure(s)
	}
}
