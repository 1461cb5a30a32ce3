package main

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"

	"github.com/spf13/pflag"
	"golang.org/x/term"

	"github.com/holdfast-mqtt/holdfast/bench"
	"github.com/holdfast-mqtt/holdfast/broker/mqtt/packet"
)

const benchUsage = `Usage: holdfast bench MODE [flags]

Modes:
  conn     connect many clients with a subscription each: rate, latency, the broker's memory
  p2p      pairs of one publisher and one subscriber, as fast as windows allow
  fanout   one publisher, many subscribers of one topic
  fanin    many publishers, one subscriber: rate, and messages acknowledged but lost
  sparse   pairs that publish a few messages a second each: latency, CPU per delivery
  durable  p2p with persistent subscribers: also the latency of PUBACK
  sleepers messages for many persistent Sessions that are away: memory and bytes written for each
  push     messages over the HTTP API to connected devices, in batches or one by one
  cluster  three nodes on this machine: rates against a single node, and recovery after kill -9
  peers    the first five against this binary and Debian's mosquitto in turn, with ratios
  neighbours what one subscriber to everything costs the others when it is away or far too slow
  floods   what floods of connections, handshakes, records and frames cost this binary's clients

'holdfast bench MODE --help' shows a mode's flags. --url can name any MQTT 3.1.1 or 5 broker, over TCP, TLS,
WebSocket, WebSocket with TLS or a Unix socket.

Examples:
  holdfast bench conn --clients 15000 --pid $(pidof holdfast)
  holdfast bench p2p --url mqtt://127.0.0.1:1883 --pairs 50 --qos 1 --window 32
  holdfast bench fanin --messages 200000 --format json
  holdfast bench sleepers --sessions 100000 --pid $(pidof holdfast) --data ./holdfast-data
  holdfast bench peers --only p2p --rounds 1
  holdfast bench floods --only hello

` + benchExit

const benchExit = `Exit codes: 0 measured, 1 the run failed (the text says why) or messages were lost at QoS 1 or
connections failed, 2 wrong command line.
`

// benchNotes are the last lines of each mode's help.
var benchNotes = map[bench.Mode]string{
	bench.Conn: `Each client subscribes to its own topic; XIMP and MIOP clients only log in. Latency is the time from dialing to CONNACK.
With --pid the broker's memory is measured before the first connection, and for --settle while all are idle. It does not
include the kernel's memory for sockets.

Examples:
  holdfast bench conn --clients 15000 --pid $(pidof holdfast)
  holdfast bench conn --clients 10000 --burst --url unix:///run/holdfast.sock
  holdfast bench conn --url ximp://127.0.0.1:1885 --pid $(pidof holdfast)
`,
	bench.P2P: `Each pair has its own topic. A publisher has at most --window messages on the way: at QoS 1 until they are
acknowledged, at QoS 0 until the subscriber has received them.

Examples:
  holdfast bench p2p --pairs 50 --window 32 --duration 10s --pid $(pidof holdfast)
  holdfast bench p2p --qos 0 --payload 1024 --format json
  holdfast bench p2p --receivers ximp://127.0.0.1:1885   for a listener with ?app=default
`,
	bench.FanOut: `The publisher has at most --window messages on the way that not every subscriber has received.

Examples:
  holdfast bench fanout --subscribers 1000 --qos 0
  holdfast bench fanout --subscribers 10000 --window 8 --pid $(pidof holdfast)
`,
	bench.FanIn: `Every message has a number. A message is lost if the broker has acknowledged it, but the subscriber has not received
it by the time that nothing has arrived for --drain.

Examples:
  holdfast bench fanin --publishers 100 --window 200 --messages 200000
  holdfast bench fanin -V 5 --format json
`,
	bench.Sparse: `Publishers take turns, so that messages are evenly spread. The latency of every message is recorded. "lag" is how late
the generator itself was.

Examples:
  holdfast bench sparse --pairs 500 --rate 10 --duration 30s --pid $(pidof holdfast)
`,
	bench.Durable: `Publishers have at most --window unacknowledged messages at QoS 1. Subscribers connect with Clean Session 0; their
Sessions are removed at the end. A broker need not write a message that the subscriber acknowledges quickly. --hold-acks
delays the acknowledgements, so that every message goes to disk.

Examples:
  holdfast bench durable --pid $(pidof holdfast)
  holdfast bench durable --hold-acks 20ms --pairs 100 --duration 10s
`,
	bench.Sleepers: `Clients connect, subscribe to one topic and leave, --in-flight at a time. Then messages are
published to all of them, and all come back to fetch them. "written" is what the system counts for the
broker's processes (--pid) from the first PUBLISH to the last PUBACK, in whole pages. "data directory" is
the growth of its blocks (--data).

Examples:
  holdfast bench sleepers --sessions 100000 --pid $(pidof holdfast) --data ./holdfast-data
  holdfast bench sleepers --sessions 1000000 --wake=false --keep
`,
	bench.Push: `Callers push to the inboxes of connected devices, each with one request at a time. "answer latency" is how long the
API takes to answer: then the messages are safe. A key comes from HOLDFAST_API_KEY. A broadcast also reaches
all real devices of the App default: use a node that has none.

Examples:
  holdfast bench push --pid $(pidof holdfast)
  holdfast bench push --batch 1 --callers 64
  holdfast bench push --broadcast 10000 --callers 0                        how long a broadcast takes
  holdfast bench push --broadcast 10000 --rate 1000 --batch 1 --callers 4  what a job does to single pushes
`,
}

func runBench(ctx context.Context, args []string, stdio Stdio) int {
	var modes []subcommand
	for _, mode := range slices.Sorted(maps.Keys(benchNotes)) {
		modes = append(modes, subcommand{string(mode), func(ctx context.Context, args []string, stdio Stdio) int {
			return runBenchMode(ctx, mode, args, stdio)
		}})
	}
	return runSubcommand(ctx, args, stdio, "bench", benchUsage, append(modes,
		subcommand{"cluster", runBenchCluster}, subcommand{"peers", runBenchPeers}, subcommand{"neighbours", runBenchNeighbours}, subcommand{"floods", runBenchFloods}))
}

// runBenchMode runs one benchmark.
func runBenchMode(ctx context.Context, mode bench.Mode, args []string, stdio Stdio) int {
	name := "bench " + string(mode)
	fs := newFlagSet(stdio, name, name+" [flags]", benchNotes[mode]+"\n"+benchExit)
	o := bench.Defaults(mode)
	version, qos := uint8(o.Version), uint8(o.QoS)
	addBenchFlags(fs, &o)
	fs.Uint8VarP(&version, "protocol", "V", version, "MQTT `version`: 4 (3.1.1) or 5")
	fs.Uint8Var(&qos, "qos", qos, "`QoS` of publishing and subscribing: 0 or 1")
	format := fs.String("format", "text", "text or json")
	if code, done := parse(fs, stdio, args); done {
		return code
	}
	o.Version, o.QoS = packet.Version(version), packet.QoS(qos)
	if err := o.Validate(); err != nil {
		return usageError(stdio, name, err)
	}
	if *format != "text" && *format != "json" {
		return usageError(stdio, name, fmt.Errorf("--format %q is neither text nor json", *format))
	}
	bar := newBenchBar(stdio.Err, string(mode))
	r, err := bench.Run(ctx, o, bar.update)
	bar.clear()
	if r != nil {
		if err := printResult(stdio.Out, r, *format); err != nil {
			return failure(stdio, name, err)
		}
	}
	if err == nil && r.Messages != nil && o.QoS > packet.AtMostOnce && r.Messages.Lost > 0 {
		err = fmt.Errorf("%d messages were acknowledged and lost", r.Messages.Lost)
	}
	if err != nil {
		return failure(stdio, name, err)
	}
	return exitOK
}

// addBenchFlags adds the flags that apply to o.Mode.
func addBenchFlags(fs *pflag.FlagSet, o *bench.Options) {
	fs.StringVar(&o.URL, "url", o.URL, "the broker: mqtt://, mqtts://, ws:// or wss://HOST:PORT[/PATH], or unix:///PATH")
	if o.Mode == bench.P2P || o.Mode == bench.Sparse {
		fs.StringVar(&o.Receivers, "receivers", "", "a listener of another protocol, ximp, ximps, miop or miops://HOST:PORT, where subscribers connect")
		fs.StringVar(&o.Topic, "topic", "", "`topic` that reaches each subscriber, as in inbox/%c: %c is its Client Identifier and %u its user")
	}
	fs.StringVar(&o.CAFile, "cafile", "", "`file` of certificates to verify the broker's with, instead of the system's")
	fs.BoolVar(&o.Insecure, "insecure", false, "do not verify the broker's certificate")
	switch o.Mode {
	case bench.Conn:
		fs.IntVar(&o.Clients, "clients", o.Clients, "`number` of connections")
		fs.DurationVar(&o.Settle, "settle", o.Settle, "how long to watch the broker's memory once all are connected")
	case bench.P2P, bench.Sparse, bench.Durable:
		fs.IntVar(&o.Pairs, "pairs", o.Pairs, "`number` of publishers and of subscribers")
	case bench.FanOut:
		fs.IntVar(&o.Subscribers, "subscribers", o.Subscribers, "`number` of subscribers")
	case bench.FanIn:
		fs.IntVar(&o.Publishers, "publishers", o.Publishers, "`number` of publishers")
		fs.IntVar(&o.Messages, "messages", o.Messages, "total `number` of messages")
	case bench.Sleepers:
		addSleepersFlags(fs, o)
	case bench.Push:
		fs.StringVar(&o.API, "api", o.API, "`URL` of the node's HTTP API")
		fs.IntVar(&o.Subscribers, "devices", o.Subscribers, "`number` of connected devices")
		fs.IntVar(&o.Callers, "callers", o.Callers, "requests at a time")
		fs.IntVar(&o.Batch, "batch", o.Batch, "messages in a request, up to 1,000")
		fs.IntVar(&o.Audience, "broadcast", 0, "afterwards, broadcast to this `number` of further devices while the callers go on")
		fs.IntVar(&o.BroadcastRate, "rate", 0, "`devices` a second for the broadcast; 0 means all at once")
		o.APIKey = os.Getenv("HOLDFAST_API_KEY")
	}
	if o.Mode == bench.Durable {
		fs.DurationVar(&o.HoldAcks, "hold-acks", o.HoldAcks, "how long subscribers hold back PUBACK")
	}
	if o.Mode == bench.Sparse {
		fs.Float64Var(&o.Rate, "rate", o.Rate, "messages a second of each publisher")
	}
	if o.Mode != bench.Conn {
		fs.IntVar(&o.Payload, "payload", o.Payload, fmt.Sprintf("`bytes` of each message, at least %d", bench.MinPayload))
		if o.Mode != bench.Push {
			fs.IntVar(&o.Window, "window", o.Window, "messages that a publisher may have outstanding")
		}
		if o.Mode != bench.Sleepers {
			fs.DurationVar(&o.Duration, "duration", o.Duration, durationMeaning(o.Mode))
		}
		fs.DurationVar(&o.Drain, "drain", o.Drain, "how long after the last delivery to wait for missing messages")
	}
	if o.Mode != bench.Conn && o.Mode != bench.FanIn && o.Mode != bench.Sleepers {
		fs.DurationVar(&o.Warmup, "warmup", o.Warmup, "how long to run before measuring")
	}
	if o.Mode != bench.Conn && o.Mode != bench.Sparse && o.Mode != bench.Sleepers {
		fs.IntVar(&o.SampleEvery, "sample-every", o.SampleEvery, "time every `n`-th message")
	}
	fs.IntVar(&o.InFlight, "in-flight", o.InFlight, "handshakes at a time")
	fs.DurationVar(&o.ConnectTimeout, "connect-timeout", o.ConnectTimeout, "longest time without a completed handshake")
	fs.DurationVar(&o.KeepAlive, "keep-alive", o.KeepAlive, "Keep Alive of every connection; 0 turns it off")
	if o.Mode != bench.Sleepers {
		fs.BoolVar(&o.Burst, "burst", false, "start all handshakes at once")
		fs.BoolVar(&o.Persistent, "persistent", false, "connect with Clean Session 0; Sessions are removed at the end")
	}
	fs.IntSliceVar(&o.PIDs, "pid", nil, "broker `process` whose memory and CPU to measure (repeatable)")
	fs.IntVar(&o.Loops, "loops", o.Loops, "event loops of the generator")
}

func addSleepersFlags(fs *pflag.FlagSet, o *bench.Options) {
	fs.IntVar(&o.Clients, "sessions", o.Clients, "`number` of Sessions")
	fs.IntVar(&o.Messages, "messages", o.Messages, "`number` of messages")
	fs.StringVar(&o.DataDir, "data", "", "the broker's data `directory`, to measure its growth")
	fs.DurationVar(&o.Settle, "settle", o.Settle, "how long to watch the broker's memory once all have left")
	fs.BoolVar(&o.Wake, "wake", o.Wake, "let all clients come back at the end")
	fs.BoolVar(&o.KeepSessions, "keep", false, "do not remove the Sessions at the end")
}

func durationMeaning(m bench.Mode) string {
	if m == bench.FanIn {
		return "ten times this is the longest the run may take"
	}
	return "how long to measure"
}

func printResult(w io.Writer, r *bench.Result, format string) error {
	if format == "json" {
		e := json.NewEncoder(w)
		e.SetIndent("", "  ")
		return e.Encode(r)
	}
	return r.WriteText(w)
}

// isTerminal reports whether w is a terminal.
func isTerminal(w io.Writer) bool {
	f, ok := w.(*os.File)
	return ok && term.IsTerminal(int(f.Fd()))
}
