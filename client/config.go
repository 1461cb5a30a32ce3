package client

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/tls"
	"errors"
	"fmt"
	"math"
	"net"
	"net/url"
	"path/filepath"
	"time"

	"github.com/holdfast-mqtt/holdfast/broker/mqtt/packet"
	"github.com/holdfast-mqtt/holdfast/client/conn"
	"github.com/holdfast-mqtt/holdfast/client/reach"
)

// Config holds the settings of a Client. Only Addresses is required. A device that is to be pushed
// to also needs a ClientID.
type Config struct {
	// Addresses are URLs with the schemes mqtt, mqtts, ws and wss, best first.
	Addresses []string
	// Ports, Fallback and Dispatcher are more ways to a server; see [reach.Config]. The dispatcher
	// gets ClientID as uid, unless its URL has one.
	Ports      []uint16
	Fallback   [][]string
	Dispatcher string
	// TLS is for mqtts, wss and https. nil trusts the system's authorities.
	TLS *tls.Config
	// DialContext opens TCP connections, as through a proxy. nil connects directly.
	DialContext func(ctx context.Context, network, address string) (net.Conn, error)
	// Network names the network at the start, for programs that call [Client.SetNetwork]. With ""
	// the Client looks at the machine's interfaces every 15 s, which sends nothing.
	Network string

	// ClientID names the device and its Session, which the server keeps while the device is away.
	// With "" the Client makes one up, and its Session ends with each connection.
	ClientID string
	// Username and Password are left out if empty.
	Username, Password string
	// Credentials takes their place, for tokens that expire. It is called before each attempt, and
	// an error fails only that attempt. ctx ends after three times Timeout.
	Credentials func(ctx context.Context) (username, password string, err error)
	// SessionExpiry is how long the server keeps the Session. 0 means as long as it allows.
	SessionExpiry time.Duration
	// Will is published by the server if a connection breaks. nil means none.
	Will *Message
	// WillDelay lets the device come back before that happens. MQTT 5 only.
	WillDelay time.Duration
	// Version is "5" or "3.1.1" to speak only that. "" tries them in this order.
	Version string

	// KeepAlive is the longest time between pings, 1 s to 65,535 s. Default 10 min. The Client
	// pings more often where the network or the server needs it.
	KeepAlive time.Duration
	// Timeout bounds connecting and each answer. Each byte of a packet adds 1 ms. Default 10 s.
	Timeout time.Duration
	// Backoff sets the waits between attempts.
	Backoff reach.Backoff

	// Dir keeps the queue and what was learned about networks across restarts. It is made if it is
	// missing, and belongs to one Client. "" keeps both in memory.
	Dir string
	// QueueMessages and QueueBytes bound what is published and not yet acknowledged. Defaults:
	// 10,000 and 16 MiB. QueueMessages is at most 60,000.
	QueueMessages, QueueBytes int
	// MaxPacketSize bounds packets in both directions, in bytes. Default 16 MiB.
	MaxPacketSize int

	// The following are called on the Client's goroutines, possibly at the same time. They must
	// return soon, and may call only Publish, SetNetwork and Status.

	// OnConnect is called for each connection that a server has accepted. It gets the Client,
	// because the first call can come before Dial or Start has returned.
	OnConnect func(*Client, Status)
	// OnError is told of each failed attempt, lost connection and other fault.
	OnError func(error)
	// OnUndelivered gets back a message that Publish has accepted and that will never be sent. The
	// error is a [*RefusedError] or [ErrUnsent].
	OnUndelivered func(Message, error)
}

var versions = map[string]packet.Version{"": packet.V5, "5": packet.V5, "3.1.1": packet.V311}

// window is how many messages with QoS 1 and 2 may be on their way, in each direction.
const window = 64

func (c Config) withDefaults() Config {
	c.KeepAlive = cmp.Or(c.KeepAlive, 10*time.Minute)
	c.Timeout = cmp.Or(c.Timeout, 10*time.Second)
	c.SessionExpiry = cmp.Or(c.SessionExpiry, forEver)
	c.QueueMessages = cmp.Or(c.QueueMessages, 10_000)
	c.QueueBytes = cmp.Or(c.QueueBytes, 16<<20)
	c.MaxPacketSize = cmp.Or(c.MaxPacketSize, 16<<20)
	if c.OnConnect == nil {
		c.OnConnect = func(*Client, Status) {}
	}
	if c.OnError == nil {
		c.OnError = func(error) {}
	}
	if c.OnUndelivered == nil {
		c.OnUndelivered = func(Message, error) {}
	}
	return c
}

// check returns all faults except those that reach.NewDialer finds.
func (c *Config) check() error {
	var errs []error
	need := func(ok bool, text string) {
		if !ok {
			errs = append(errs, errors.New("client.Config: "+text))
		}
	}
	need(versions[c.Version] != 0, `Version must be "5", "3.1.1" or empty`)
	need(c.KeepAlive >= time.Second && c.KeepAlive <= math.MaxUint16*time.Second, "KeepAlive must be 1 s to 65,535 s")
	need(min(c.SessionExpiry, c.WillDelay, c.Backoff.First, c.Backoff.Max) >= 0, "SessionExpiry, WillDelay and Backoff must not be negative")
	need(c.QueueMessages > 0 && c.QueueMessages <= conn.MaxPacketID, "QueueMessages must be 1 to 60,000")
	need(c.QueueBytes > 0, "QueueBytes must not be negative")
	need(c.MaxPacketSize > 0 && c.MaxPacketSize <= packet.MaxPacketSize, "MaxPacketSize must be 1 to 268,435,460")
	if c.Will != nil {
		if _, err := c.Will.entry(packet.MaxPacketSize); err != nil {
			errs = append(errs, fmt.Errorf("client.Config: Will: %w", err))
		}
	}
	if len(errs) == 0 {
		hello := c.connect()
		f, _, _ := packet.ReadFrame(packet.AppendConnect(nil, &hello), 0)
		_, err := packet.DecodeConnect(f)
		need(err == nil, "ClientID and Username must be UTF-8; they, Password and Will hold 65,535 bytes at most")
	}
	return errors.Join(errs...)
}

// connect returns the CONNECT for these settings.
func (c *Config) connect() packet.Connect {
	p := packet.Connect{
		Version: versions[c.Version], ClientID: c.ClientID, KeepAlive: uint16(seconds(c.KeepAlive)),
		ReceiveMaximum: window, MaximumPacketSize: uint32(c.MaxPacketSize),
	}
	setLogin(&p, c.Username, c.Password)
	if c.ClientID == "" {
		p.ClientID, p.CleanStart = "holdfast"+rand.Text()[:15], true // every server accepts 23 letters and digits
	} else {
		p.HasSessionExpiry, p.SessionExpiry = true, seconds(c.SessionExpiry)
	}
	if w := c.Will; w != nil {
		p.Will = &packet.Will{
			Topic: w.TopicName, Payload: w.Payload, QoS: packet.QoS(w.QoS), Retain: w.Retain, Delay: seconds(c.WillDelay),
			HasMessageExpiry: w.Expiry > 0, MessageExpiry: seconds(w.Expiry), Properties: w.properties(),
		}
	}
	return p
}

func setLogin(p *packet.Connect, username, password string) {
	p.Username, p.Password, p.HasPassword = username, []byte(password), password != ""
	p.HasUsername = username != "" || p.HasPassword && p.Version != packet.V5 // MQTT 3 has no password alone
}

func (c *Config) reach(network string) reach.Config {
	r := reach.Config{
		Addresses: c.Addresses, Ports: c.Ports, Fallback: c.Fallback, Dispatcher: c.Dispatcher,
		TLS: c.TLS, Timeout: c.Timeout, Network: network, DialContext: c.DialContext, OnError: c.OnError,
	}
	if c.Dir != "" {
		r.File = filepath.Join(c.Dir, "networks.json")
	}
	if u, err := url.Parse(c.Dispatcher); err == nil && u.Host != "" && c.ClientID != "" && !u.Query().Has("uid") {
		q := u.Query()
		q.Set("uid", c.ClientID)
		u.RawQuery = q.Encode()
		r.Dispatcher = u.String()
	}
	return r
}
