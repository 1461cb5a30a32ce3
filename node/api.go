package node

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"

	"github.com/holdfast-mqtt/holdfast/center"
	"github.com/holdfast-mqtt/holdfast/center/pull"
	"github.com/holdfast-mqtt/holdfast/center/rpc"
	"github.com/holdfast-mqtt/holdfast/node/config"
)

// apiDrainTimeout is how long running API requests may take when the node stops.
const apiDrainTimeout = time.Second / 2

// api is the running HTTP API. It also stands for one that is off.
type api struct {
	server  *center.Server       // nil if the API is off
	metrics *prometheus.Registry // the metrics that the API shows
	address net.Addr
	secure  bool       // it speaks TLS
	failed  chan error // gets one value when the API has ended, and is then closed; nil if the API is off
}

func startAPI(c *Config) (*api, error) {
	a := &api{metrics: prometheus.NewRegistry()}
	if c.Settings.API == "off" {
		return a, nil
	}
	a.metrics.MustRegister(collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	address, secure := c.Settings.APIAddress()
	ln, err := listen(context.Background(), "tcp", address)
	if err != nil {
		return nil, fmt.Errorf("HTTP API (--api): %w", err)
	}
	serve := func() error { return a.server.Serve(ln) }
	if secure {
		certificate, err := apiTLS(c)
		if err != nil {
			return nil, errors.Join(fmt.Errorf("HTTP API (--api): %w", err), ln.Close())
		}
		serve, a.secure = func() error { return a.server.ServeTLS(ln, certificate) }, true
	}
	a.server = center.New(center.Config{
		Metrics: a.metrics, Log: c.Log, Hosts: c.Settings.APIHosts,
		Anonymous: c.Settings.AllowAnonymous, NeedKeys: true, LogControl: logControl(c),
		KeyRate: c.Settings.Push.KeyRate, KeyRequests: c.Settings.Push.KeyRequests, Usage: c.usage,
	})
	a.address, a.failed = ln.Addr(), make(chan error, 1)
	go func() { // shutdown waits for this goroutine
		defer close(a.failed)
		a.failed <- serve()
	}()
	c.Log.Info("api listening", "url", a.url())
	if !secure && isReachable(a.address) {
		c.Log.Warn("api_without_tls", "url", a.url())
	}
	return a, nil
}

// apiTLS returns the TLS configuration of the API. Files that change are read again.
func apiTLS(c *Config) (*tls.Config, error) {
	if c.TLS != nil {
		return forHTTP(c.TLS), nil
	}
	files := &tlsFiles{cert: c.Settings.TLS.Cert, key: c.Settings.TLS.Key, log: c.Log}
	return files.config(config.ClientCertNone)
}

// forHTTP returns a copy of a program's configuration for the API, which speaks HTTP/1.1 and asks for no
// certificates.
func forHTTP(own *tls.Config) *tls.Config {
	own = own.Clone()
	own.ClientAuth, own.NextProtos = tls.NoClientCert, []string{"http/1.1"}
	if choose := own.GetConfigForClient; choose != nil {
		own.GetConfigForClient = func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
			chosen, err := choose(hello)
			if chosen == nil || err != nil {
				return nil, err
			}
			return forHTTP(chosen), nil
		}
	}
	return own
}

// isReachable reports whether other machines can reach an address.
func isReachable(a net.Addr) bool {
	tcp, ok := a.(*net.TCPAddr)
	return ok && !tcp.IP.IsLoopback()
}

// url returns the URL of the API, or "" if it is off.
func (a *api) url() string {
	if a.server == nil {
		return ""
	}
	if a.secure {
		return "https://" + a.address.String()
	}
	return "http://" + a.address.String()
}

// ready tells the API that n now serves clients, and makes it show n.
func (a *api) ready(n *Node) {
	if a.server == nil {
		return
	}
	if n.keys != nil {
		a.server.SetKeys(n.keys) // first, so that nothing can be used without them
	}
	if tools := n.storeTools(); tools != nil {
		a.server.SetStore(tools)
	}
	if n.load != nil {
		a.server.SetLoad(n.load)
	}
	a.server.SetRefusals(n.refusals)
	if n.home != nil {
		a.show(n.home)
	} else {
		a.server.SetShards(n.member.calls, n.member.pushes)
		a.server.SetCluster(n.member.cluster)
	}
	a.server.SetState(center.Ready)
}

// show makes the API serve the only home of a single node.
func (a *api) show(h *home) {
	if h.push != nil {
		a.server.SetPush(h.push)
	}
	a.server.SetClients(h.broker)
	a.server.SetPull(pull.New(h.broker))
	a.server.SetRPC(rpc.New(h.broker))
	if h.webhooks != nil {
		a.server.SetWebhooks(h.webhooks)
	}
}

// drain makes the API report that the node is about to stop.
func (a *api) drain() {
	if a.server != nil {
		a.server.SetState(center.Draining)
	}
}

// shutdown stops the API and waits for it. A request that is cut short is not an error.
func (a *api) shutdown() error {
	if a.server == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), apiDrainTimeout)
	defer cancel()
	_ = a.server.Shutdown(ctx)
	return <-a.failed // nil if Run has already seen the error
}
