package bench

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/holdfast-mqtt/holdfast/broker/mqtt/packet"
)

// Mode selects what a run measures.
type Mode string

// The modes. See the package comment.
const (
	Conn   Mode = "conn"
	P2P    Mode = "p2p"
	FanOut Mode = "fanout"
	FanIn  Mode = "fanin"
	Sparse Mode = "sparse"

	Durable  Mode = "durable"
	Sleepers Mode = "sleepers"
	Push     Mode = "push"
)

// Modes returns all modes in the order of the package comment.
func Modes() []Mode { return []Mode{Conn, P2P, FanOut, FanIn, Sparse, Durable, Sleepers, Push} }

// MinPayload is the smallest payload in bytes. It has space for the mark that every message
// carries.
const MinPayload = 16

// Options configure a run. Start from Defaults: the zero value is not valid.
type Options struct {
	// Mode selects what to measure.
	Mode Mode
	// URL is the address of the broker: mqtt://HOST:PORT (1883 when left out), mqtts://HOST:PORT
	// (8883), ws://HOST:PORT/PATH (80), wss://HOST:PORT/PATH (443) or unix:///PATH. Conn also
	// accepts ximp://HOST:PORT (1885), ximps://HOST:PORT (8885), miop://HOST:PORT (1884) and
	// miops://HOST:PORT (8884).
	URL string
	// Receivers is the URL of a listener for XIMP (ximp, ximps) or MIOP (miop, miops), to which the
	// subscribers of P2P and Sparse connect. XIMP clients are guests in plaintext, MIOP clients
	// transient users. If it is "", the subscribers speak MQTT and use URL.
	Receivers string
	// Topic, if not "", is the topic on which each subscriber of P2P and Sparse gets messages, such
	// as inbox/%c. %c stands for its Client Identifier and %u for its user's name. The subscriber
	// must have a subscription for that topic, possibly one made by the broker.
	Topic string
	// CAFile is a PEM file with the certificates that verify the broker's certificate over TLS. If
	// it is "", the system's certificates do. Insecure turns the verification off.
	CAFile   string
	Insecure bool
	// Version is V311 or V5.
	Version packet.Version
	// QoS applies to publishing and subscribing. It is 0 or 1. Conn subscribes with it. FanIn,
	// Durable and Sleepers need 1.
	QoS packet.QoS
	// Payload is the size of a message's payload in bytes, at least MinPayload.
	Payload int

	// Clients is the number of connections in Conn, and of Sessions in Sleepers.
	Clients int
	// Pairs is the number of publisher-subscriber pairs in P2P, Sparse and Durable.
	Pairs int
	// Publishers is the number of publishers in FanIn.
	Publishers int
	// Subscribers is the number of subscribers in FanOut, and of devices in Push.
	Subscribers int

	// API is the URL of the node's HTTP API, and APIKey a key for it with the scope push, or "". Only
	// Push uses them, and what follows.
	API, APIKey string
	// Callers is the number of requests at a time, and Batch that of messages in each. With 1, a
	// message has a request of its own.
	Callers, Batch int
	// Audience is the number of further devices, which get one broadcast after the measured time. 0 means
	// no broadcast; with one, Callers may be 0. BroadcastRate is its rate in devices a second, or 0 for all
	// at once.
	Audience, BroadcastRate int

	// Window is the maximum number of outstanding messages of a publisher, 1 to 65,535. See the
	// package comment.
	Window int
	// Rate is the number of messages per second that each publisher sends in Sparse.
	Rate float64
	// Messages is the total number of messages in FanIn and Sleepers.
	Messages int

	// HoldAcks is how long the subscribers of Durable delay each PUBACK. With 0 they send it at
	// once, and then a broker may not need to write the message to disk.
	HoldAcks time.Duration
	// Wake lets all clients of Sleepers come back and receive the published messages.
	Wake bool
	// KeepSessions leaves the Sessions of Sleepers in the broker.
	KeepSessions bool
	// Unaddressed gives each of the Sleepers a topic of its own, so that the messages reach none of them.
	Unaddressed bool
	// DataDir is the broker's data directory. Sleepers measures its growth. "" means none.
	DataDir string

	// Warmup is the time before the measurement. Conn, FanIn and Sleepers do not use it.
	Warmup time.Duration
	// Duration is the length of the measurement. Conn, FanIn and Sleepers do not use it, but it
	// also limits FanIn: if PUBACKs are missing after ten times Duration, the run fails.
	Duration time.Duration
	// Drain is how long to wait for missing messages after the last delivery. In Sleepers each
	// client waits that long.
	Drain time.Duration
	// Stall is how long a window of QoS 0 messages may stand still. After that its messages count
	// as lost.
	Stall time.Duration
	// Settle is how long the broker's memory is observed: in Conn while all clients are connected,
	// and in Sleepers after all have left.
	Settle time.Duration

	// InFlight is the number of handshakes at a time. Burst starts all at once.
	InFlight int
	Burst    bool
	// ConnectTimeout is the longest time without any completed handshake or, in Sleepers, without
	// any PUBACK. After that the run fails.
	ConnectTimeout time.Duration
	// KeepAlive is the Keep Alive of every connection in whole seconds. 0 turns it off. Clients
	// send PINGREQ after three quarters of it.
	KeepAlive time.Duration
	// Persistent makes clients connect with Clean Session 0 (MQTT 5: a Session Expiry Interval of
	// one hour). The Sessions are deleted at the end.
	Persistent bool

	// PIDs are the broker's processes. Without them, memory and CPU time are not measured.
	PIDs []int
	// Loops is the number of the generator's event loops.
	Loops int
	// SampleEvery selects every n-th message for timing. Sparse and Sleepers always time all.
	SampleEvery int
}

// Defaults returns the options for a mode. They are complete except for the URL.
func Defaults(m Mode) Options {
	o := Options{
		Mode: m, URL: "mqtt://127.0.0.1:1883", Version: packet.V311, QoS: packet.AtLeastOnce,
		Payload: 256, Clients: 10_000, Pairs: 50, Publishers: 100, Subscribers: 1000,
		Window: 32, Rate: 10, Messages: 200_000, Wake: true,
		Warmup: time.Second, Duration: 5 * time.Second, Drain: 5 * time.Second, Stall: time.Second, Settle: 3 * time.Second,
		InFlight: 500, ConnectTimeout: 30 * time.Second, KeepAlive: time.Minute,
		Loops: 1, SampleEvery: 16,
		API: "http://127.0.0.1:8088", Callers: 16, Batch: 100,
	}
	if m != Conn { // spare brokers with a short backlog, since these modes do not measure connecting
		o.InFlight = 64
	}
	switch m {
	case FanIn:
		o.Window = 200
	case Sparse:
		o.Pairs, o.Window, o.Duration = 500, 64, 10*time.Second
	case Sleepers:
		o.Payload, o.Messages, o.Window, o.InFlight, o.Drain = 1024, 1, 1, 500, 30*time.Second
	}
	return o
}

// Validate returns all errors in the options, joined, or nil.
func (o *Options) Validate() error {
	var errs []error
	check := func(ok bool, format string, args ...any) {
		if !ok {
			errs = append(errs, fmt.Errorf(format, args...))
		}
	}
	if _, err := endpoint(o.URL); err != nil {
		errs = append(errs, err)
	}
	check(o.Mode == Conn || !isNative(o.URL), "%s publishes with MQTT: the broker URL cannot be of another protocol", o.Mode)
	if o.Receivers != "" {
		_, err := endpoint(o.Receivers)
		check(err == nil && isNative(o.Receivers), "receivers URL: want ximp, ximps, miop or miops://HOST:PORT")
		check(o.Mode == P2P || o.Mode == Sparse, "%s has no receivers of other protocols", o.Mode)
		check(o.QoS == packet.AtLeastOnce, "receivers of other protocols are for QoS 1")
		check(!o.Persistent, "receivers of other protocols do not stay: no persistent")
	}
	check(!o.Persistent || !isNative(o.URL), "clients of other protocols do not stay: no persistent")
	check(o.Topic == "" || (o.Mode == P2P || o.Mode == Sparse) && (strings.Contains(o.Topic, "%c") || strings.Contains(o.Topic, "%u")),
		"topic is for p2p and sparse, and has a %%c or %%u")
	known := false
	for _, m := range Modes() {
		known = known || m == o.Mode
	}
	check(known, "unknown mode %q", o.Mode)
	check(o.Version == packet.V311 || o.Version == packet.V5, "protocol version must be 4 or 5, not %d", o.Version)
	check(o.QoS <= packet.AtLeastOnce, "QoS must be 0 or 1, not %d", o.QoS)
	acks := o.Mode == FanIn || o.Mode == Push || o.Mode == Durable || o.Mode == Sleepers
	check(!acks || o.QoS == packet.AtLeastOnce, "%s counts acknowledged messages: it needs QoS 1", o.Mode)
	check(o.Payload >= MinPayload && o.Payload <= 64<<20, "payload must be %d bytes to 64 MiB, not %d", MinPayload, o.Payload)
	for _, n := range []struct {
		name string
		n    int
	}{
		{"clients", o.Clients}, {"pairs", o.Pairs}, {"publishers", o.Publishers}, {"subscribers", o.Subscribers},
		{"messages", o.Messages}, {"in-flight", o.InFlight}, {"batch", o.Batch}, {"loops", o.Loops}, {"sample-every", o.SampleEvery},
	} {
		check(n.n >= 1, "%s must be at least 1, not %d", n.name, n.n)
	}
	check(o.Callers >= 1 || o.Callers == 0 && o.Audience > 0, "callers must be at least 1, or 0 with a broadcast, not %d", o.Callers)
	check(o.Audience >= 0 && o.BroadcastRate >= 0 && (o.Audience > 0 || o.BroadcastRate == 0), "broadcast and its rate must not be negative, and a rate needs a broadcast")
	check(o.Batch <= 1000, "batch must be at most 1000, not %d", o.Batch)
	check(o.Window >= 1 && o.Window <= 65535, "window must be 1 to 65535, not %d", o.Window)
	check(o.Mode != Sleepers || !o.Burst, "sleepers come in waves: no burst")
	check(o.Mode != FanIn || o.Messages >= o.Publishers, "messages must be at least the number of publishers")
	check(o.Rate > 0 && o.Rate <= 1e6, "rate must be above 0 and at most 1,000,000, not %g", o.Rate)
	check(o.Duration > 0 && o.Warmup >= 0 && o.Drain > 0 && o.Stall > 0 && o.Settle >= 0 && o.ConnectTimeout > 0,
		"duration, drain, stall and connect-timeout must be above 0, warmup and settle not below")
	check(o.HoldAcks >= 0 && o.HoldAcks <= time.Minute, "hold-acks must be 0 to 1m, not %v", o.HoldAcks)
	check(o.KeepAlive >= 0 && o.KeepAlive <= 65535*time.Second && o.KeepAlive%time.Second == 0,
		"keep-alive must be whole seconds, 0 to 65535, not %v", o.KeepAlive)
	return errors.Join(errs...)
}

// connections returns the largest number of simultaneous Network Connections in the run.
func (o *Options) connections() int {
	switch o.Mode {
	case Conn:
		return o.Clients
	case FanOut:
		return o.Subscribers + 1
	case Push:
		return o.Subscribers + o.Audience + o.Callers
	case FanIn:
		return o.Publishers + 1
	case Sleepers: // its clients connect one after the other
		return min(o.InFlight, o.Clients) + 1
	}
	return 2 * o.Pairs
}
