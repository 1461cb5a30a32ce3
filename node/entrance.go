package node

import (
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/holdfast-mqtt/holdfast/broker/login"
	"github.com/holdfast-mqtt/holdfast/broker/mqtt"
	"github.com/holdfast-mqtt/holdfast/broker/netloop"
	"github.com/holdfast-mqtt/holdfast/broker/refusal"
	"github.com/holdfast-mqtt/holdfast/cluster/door"
	"github.com/holdfast-mqtt/holdfast/node/config"
)

// reception holds the fronts at which new connections begin.
type reception struct {
	mqtt   *mqtt.Server
	native *natives
	door   *door.Door // takes clients from these fronts to their homes; nil on a single node
}

// through returns what makes the handlers for one protocol of a listener, given the front's function.
func (r reception) through(w *config.Listener, url, protocol string, front door.NewHandler) door.NewHandler {
	if r.door == nil {
		return front
	}
	return r.door.Enter(door.Entrance{Protocol: protocol, URL: url, App: w.App, Profile: w.Profile}, front)
}

// listen is listenAt for a single node.
func (n *Node) listen(c *config.Config, listeners []opened, log *slog.Logger) error {
	return n.listenAt(reception{mqtt: n.mqtt, native: n.native}, c, listeners, log)
}

// listenAt makes the engine serve the listeners, each with its TLS, WebSocket and protocol options.
func (n *Node) listenAt(r reception, c *config.Config, listeners []opened, log *slog.Logger) error {
	var err error
	if n.admission, err = newAdmission(&c.Limits, listeners, n.refusals); err != nil {
		return err
	}
	n.open = make(map[string]*netloop.Listener, len(listeners))
	n.certificates = make(map[string]func() time.Time)
	files := &tlsFiles{cert: c.TLS.Cert, key: c.TLS.Key, ca: c.TLS.CA, log: log}
	for _, ln := range listeners {
		lc, err := n.listenConfig(r, ln, files)
		if err != nil {
			return err
		}
		lc.OnError = acceptErrors(log.With("listener", ln.url()))
		lc.OnUnopened = func(c *netloop.Conn, err error) { n.unopened(c, err, ln.url(), log) }
		if lc.TLS != nil && n.cfg.TLS == nil {
			n.certificates[ln.url()] = files.expires
		}
		if n.open[ln.url()], err = n.engine.ListenWith(ln.Listener, lc); err != nil {
			return err
		}
	}
	return nil
}

// acceptErrorEvery is the shortest time between two log lines that say that a listener could not
// accept a connection.
const acceptErrorEvery = 10 * time.Second

// acceptErrors returns a function that logs errors of accept, but not more often than
// acceptErrorEvery. When the process is out of file descriptors, each connection that ends lets
// another one in and the next one fails. Without a limit, a client that holds that many connections
// could cause hundreds of log lines a second.
func acceptErrors(log *slog.Logger) func(error) {
	var mu sync.Mutex
	var last time.Time
	return func(err error) {
		mu.Lock()
		due := time.Since(last) >= acceptErrorEvery
		if due {
			last = time.Now()
		}
		mu.Unlock()
		if due {
			log.Warn("accept_error", "error", err)
		}
	}
}

// unopened reports a connection that ended during its PROXY header, TLS handshake or WebSocket
// request. If the client left by itself, as a load balancer's health check does, nothing was
// refused.
func (n *Node) unopened(c *netloop.Conn, err error, listener string, log *slog.Logger) {
	switch {
	case errors.Is(err, netloop.ErrNotAdmitted): // the admission has already reported it
		return
	case errors.Is(err, netloop.ErrPeerGone), errors.Is(err, syscall.ECONNRESET), errors.Is(err, syscall.EPIPE):
		log.Debug("not_opened", "listener", listener, "remote", c.RemoteAddr(), "reason", err)
		return
	}
	f := refusal.Refusal{Kind: refusal.Connection, Reason: listener + ": " + strings.ReplaceAll(err.Error(), "netloop: ", "")}
	if errors.Is(err, os.ErrDeadlineExceeded) {
		f.Kind = refusal.Timeout
	}
	if addr := c.RemoteAddr(); addr != nil {
		f.Addr = addr.String()
	}
	n.refusals.Tell(f)
}

// expiries returns the expiry times of the listeners' certificates, by the listener's URL.
func (n *Node) expiries() map[string]time.Time {
	all := make(map[string]time.Time, len(n.certificates))
	for url, expires := range n.certificates {
		all[url] = expires()
	}
	return all
}

// expires returns the expiry time of the certificate that clients get now.
func (f *tlsFiles) expires() time.Time {
	_, _ = f.current("") // this reads files that have changed; if that fails, it is logged and the older certificate stays
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.leaf.NotAfter
}

// listenConfig returns the engine's configuration for a listener according to its URL.
func (n *Node) listenConfig(r reception, ln opened, files *tlsFiles) (netloop.ListenConfig, error) {
	w := ln.want
	lc := netloop.ListenConfig{Proxy: w.Proxy, Origins: w.Origins, Admit: n.admission.admit(ln.url())}
	var err error
	if lc.TLS, err = n.tlsOf(&w, files); err != nil {
		return lc, err
	}
	from := &login.Listener{App: w.App, URL: ln.url()}
	if w.ClientCert == config.ClientCertRequired || w.ClientCert == config.ClientCertOptional {
		from.Certificate = door.Certificate
	}
	return lc, n.speak(r, &w, from, &lc)
}

// tlsOf returns the TLS configuration of a listener, or nil if it speaks no TLS. If the program has
// given a configuration that asks for client certificates, tlsOf updates w.ClientCert.
func (n *Node) tlsOf(w *config.Listener, files *tlsFiles) (*tls.Config, error) {
	fromProgram := n.cfg.TLS
	switch {
	case !w.TLS && (!w.Sniff || files.cert == "" && fromProgram == nil):
		return nil, nil
	case fromProgram == nil:
		return files.config(w.ClientCert)
	}
	conf, err := asking(fromProgram, w.ClientCert)
	if err != nil {
		return nil, err
	}
	switch conf.ClientAuth {
	case tls.NoClientCert:
	case tls.RequireAnyClientCert, tls.RequireAndVerifyClientCert:
		w.ClientCert = config.ClientCertRequired
	default:
		w.ClientCert = config.ClientCertOptional
	}
	return conf, nil
}

// speak adds the protocols that the listener speaks to lc.
func (n *Node) speak(r reception, w *config.Listener, from *login.Listener, lc *netloop.ListenConfig) error {
	natives, bare, err := r.native.protocols(w, from)
	if err != nil {
		return fmt.Errorf("listener %s: %w", from.URL, err)
	}
	if lc.Requests, err = r.native.requests(w); err != nil {
		return fmt.Errorf("listener %s: %w", from.URL, err)
	}
	newMQTT := r.mqtt.NewHandler
	if w.App != "" || lc.TLS != nil || n.guard.asks() { // authenticators are told the listener
		newMQTT = r.mqtt.HandlerOf(from)
	}
	newMQTT = r.through(w, from.URL, config.MQTT, newMQTT)
	for _, protocols := range [][]netloop.Protocol{natives, bare} {
		for i, p := range protocols {
			protocols[i].NewHandler = r.through(w, from.URL, p.Name, p.NewHandler)
		}
	}
	if w.Speaks(config.MQTT) {
		lc.NewHandler = newMQTT
		if w.WebSocket || w.Sniff {
			lc.WebSocket = &netloop.WebSocketConfig{Path: w.Path}
			if w.Path == "/" { // a URL that ends in / once served /mqtt, and still does
				lc.WebSocket.Path = ""
			}
		}
	}
	if (w.Sniff || w.WebSocket) && len(bare) > 0 && w.Speaks(config.MQTT) {
		bare = append(bare, netloop.Protocol{Name: config.MQTT, Match: netloop.MatchMQTT, NewHandler: newMQTT})
	}
	switch {
	case w.WebSocket:
		lc.Bare, lc.BarePath = bare, w.Path
	case w.Sniff:
		lc.Sniff = natives
		if w.Speaks(config.MQTT) {
			lc.Sniff = append(lc.Sniff, netloop.Protocol{Name: config.MQTT, Match: netloop.MatchMQTT})
		}
		lc.Bare = bare
		lc.RequireTLS = w.ClientCert == config.ClientCertRequired // a client without TLS cannot send a certificate
	case len(bare) > 0:
		lc.Sniff, lc.Bare, lc.RequireTLS = natives, bare, w.TLS
	case len(lc.Requests) > 0: // nothing else is spoken here
		lc.RequireTLS = w.TLS
	case len(natives) > 0: // nothing else is spoken here
		lc.NewHandler = natives[0].NewHandler
	}
	return nil
}
