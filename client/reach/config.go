// Package reach decides where a device connects, when it tries again, and how often it pings. It
// speaks no MQTT, so it works under any MQTT library: the examples use both of Eclipse Paho's.
// Package client has all of it built in.
package reach

import (
	"cmp"
	"context"
	"crypto/sha256"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/url"
	"slices"
	"time"
)

// Config holds the settings of a [Dialer]. Only Addresses is required.
type Config struct {
	// Addresses is the first group: URLs with the schemes mqtt, mqtts, ws and wss, best first.
	Addresses []string
	// Ports are tried on the hosts of a group after their own ports, for networks that block some.
	Ports []uint16
	// Fallback has further groups, such as other data centres.
	Fallback [][]string
	// Dispatcher is a URL such as https://example.com/get?uid=door-7. Its answer is a group that
	// goes before Addresses. Its hosts get the scheme and path of Addresses[0], and with TLS they
	// must have a certificate for the host of Addresses[0].
	Dispatcher string
	// TLS is for mqtts, wss and https. nil trusts the system's authorities.
	TLS *tls.Config
	// Timeout bounds the way to one address, with TLS and WebSocket. Default 10 s.
	Timeout time.Duration
	// Network names the network at the start; see [Dialer.SetNetwork].
	Network string
	// File keeps what was learned about each network across restarts. "" keeps it in memory.
	File string
	// DialContext opens TCP connections. The default sends no TCP keep-alives, which would wake the
	// radio every 15 s.
	DialContext func(ctx context.Context, network, address string) (net.Conn, error)
	// OnError is told of faults that the Dialer works around: those of File and of the dispatcher.
	OnError func(error)
}

func (c Config) withDefaults() Config {
	c.Timeout = cmp.Or(c.Timeout, 10*time.Second)
	if c.DialContext == nil {
		c.DialContext = (&net.Dialer{KeepAlive: -1}).DialContext
	}
	if c.OnError == nil {
		c.OnError = func(error) {}
	}
	return c
}

// groups returns Addresses and Fallback, or all faults of c.
func (c *Config) groups() (groups [][]address, err error) {
	var errs []error
	if len(c.Addresses) == 0 {
		errs = append(errs, fmt.Errorf("there are no Addresses: %w", ErrAddress))
	}
	if u, err := url.Parse(c.Dispatcher); c.Dispatcher != "" && (err != nil || u.Host == "" || u.Scheme != "http" && u.Scheme != "https") {
		errs = append(errs, errors.New("the Dispatcher is not a URL such as https://example.com/get"))
	}
	if slices.Contains(c.Ports, 0) {
		errs = append(errs, errors.New("one of the Ports is 0"))
	}
	if c.Timeout < 0 {
		errs = append(errs, errors.New("the Timeout is negative"))
	}
	for _, urls := range append([][]string{c.Addresses}, c.Fallback...) {
		var group []address
		for _, s := range urls {
			a, err := parseAddress(s)
			group, errs = append(group, a), append(errs, err)
		}
		groups = append(groups, group)
	}
	return groups, errors.Join(errs...)
}

// fingerprint changes with the settings that addresses come from.
func (c *Config) fingerprint() string {
	sum := sha256.Sum256(fmt.Append(nil, c.Addresses, c.Ports, c.Fallback, c.Dispatcher))
	return fmt.Sprintf("%x", sum[:8])
}
