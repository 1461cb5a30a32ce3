package history

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"

	"github.com/holdfast-mqtt/holdfast/broker/mqtt/packet"
	"github.com/holdfast-mqtt/holdfast/broker/topic"
	"github.com/holdfast-mqtt/holdfast/internal/clustertest"
)

const (
	clients = 4
	rounds  = 16

	maxReconnects = 3 // in a round; the server refuses a client that often comes back and acknowledges nothing
)

// history is what some clients do. Its Client Identifiers and topics begin with its name, so that many histories
// can be played at once.
type history struct {
	name   string
	rounds []round
}

// ending is how a client gives up a connection.
type ending string

const (
	stays      ending = ""
	disconnect ending = "DISCONNECT and close"
	withWill   ending = "DISCONNECT 0x04 and close"
	hangUp     ending = "close"
	takenOver  ending = "leave open"
)

// burst is what a client writes to one connection at once.
type burst struct {
	client  string
	connect *packet.Connect // nil if the client is connected
	node    int             // where it connects
	bytes   []byte
	answers int // PUBACK, PUBCOMP, SUBACK and UNSUBACK that the bytes ask for
	end     ending
	text    []string
}

// round is a series of bursts of one client. All but the last end their connections. If the last does so too, the
// client stays away.
type round struct {
	bursts []burst
	racer  *burst // another client's, written at the same time; nil unless the round is a race

	racesAt      int             // the racer writes when so many packets of the other client are unanswered
	firstKept    int             // payloads from this number on were published on the last connection
	unsettled    map[string]bool // Topic Names whose retained messages the client may get or not
	subscribedAt map[string]int  // by Topic Name: the last payload before the last SUBSCRIBE that matches it
}

func (r *round) last() *burst { return &r.bursts[len(r.bursts)-1] }

func (r *round) String() string {
	var b strings.Builder
	write := func(s *burst) {
		fmt.Fprintf(&b, "  %s: %s", s.client, strings.Join(s.text, "; "))
		if s.end != stays {
			fmt.Fprintf(&b, " [%s]", s.end)
		}
		b.WriteByte('\n')
	}
	for i := range r.bursts {
		write(&r.bursts[i])
	}
	if r.racer != nil {
		b.WriteString("  at the same time\n")
		write(r.racer)
	}
	return b.String()
}

// actor is a client as the generator knows it.
type actor struct {
	id        string
	version   packet.Version
	connected bool
	packetID  packet.PacketID // the last one; none is used twice
}

func (a *actor) nextID() packet.PacketID {
	a.packetID++
	return a.packetID
}

type generator struct {
	*rand.Rand
	cluster *clustertest.Cluster
	name    string
	topics  []string
	filters []string
	payload int // the last one; payloads are numbers that grow
}

// generate makes a history. The clients and the retained messages are in random shards.
func generate(rnd *rand.Rand, c *clustertest.Cluster, name string) history {
	g := &generator{Rand: rnd, cluster: c, name: name}
	for _, level := range []string{"/a/x", "/a/y", "/b/x"} {
		g.topics = append(g.topics, c.TopicName(name+level, g.IntN(c.Shards())))
	}
	g.filters = append([]string{name + "/#", name + "/+/+", name + "/a/+", name + "/b/#"}, g.topics...)
	actors := make([]*actor, clients)
	for i := range actors {
		actors[i] = g.actor(string(rune('a' + i)))
	}
	h := history{name: name}
	for n := range rounds {
		switch a := pick(g, actors); {
		case a.connected && g.IntN(8) == 0:
			a.connected = false
			h.rounds = append(h.rounds, round{bursts: []burst{g.finish(a, burst{client: a.id}, disconnect)}})
		case g.IntN(6) == 0:
			h.rounds = append(h.rounds, g.race(a, g.actor(fmt.Sprint("racer", n, "-")))...)
		default:
			h.rounds = append(h.rounds, g.round(a))
		}
	}
	for _, a := range actors { // fetch what is left in the mailboxes
		if !a.connected {
			h.rounds = append(h.rounds, round{bursts: []burst{g.begin(a, false)}, firstKept: g.payload + 1})
		}
	}
	return h
}

func pick[T any](g *generator, of []T) T { return of[g.IntN(len(of))] }

func (g *generator) actor(name string) *actor {
	return &actor{id: g.cluster.ClientID(g.name+name, g.IntN(g.cluster.Shards()))}
}

func (g *generator) qos() packet.QoS { return packet.QoS(g.IntN(3)) }

func (g *generator) nextPayload() []byte {
	g.payload++
	return strconv.AppendInt(nil, int64(g.payload), 10)
}

func (g *generator) round(a *actor) round {
	r := round{unsettled: make(map[string]bool), subscribedAt: make(map[string]int)}
	for {
		b := g.begin(a, g.IntN(3) == 0)
		r.firstKept = g.payload + 1
		subscribed := make(map[string]bool)
		for range g.IntN(8) {
			filter := pick(g, g.filters)
			switch n := g.IntN(10); {
			case n < 6:
				name := g.publish(a, &b, g.qos(), g.IntN(3) == 0, g.IntN(12) == 0)
				if _, ok := r.subscribedAt[name]; ok {
					r.unsettled[name] = true
				}
				continue
			case n < 9:
				g.subscribe(a, &b, g.options(a, filter))
				for _, name := range g.matching(filter) {
					r.subscribedAt[name] = g.payload
				}
			default:
				g.unsubscribe(a, &b, filter)
			}
			if subscribed[filter] {
				g.unsettle(&r, filter)
			}
			subscribed[filter] = true
		}
		if g.IntN(5) >= 2 || len(r.bursts) == maxReconnects {
			r.bursts = append(r.bursts, b)
			return r
		}
		for filter := range subscribed {
			g.unsettle(&r, filter)
		}
		a.connected = false
		r.bursts = append(r.bursts, g.finish(a, b, pick(g, []ending{disconnect, disconnect, withWill, hangUp, takenOver})))
	}
}

func (g *generator) unsettle(r *round, filter string) {
	for _, name := range g.matching(filter) {
		r.unsettled[name] = true
	}
}

func (g *generator) matching(filter string) []string {
	return slices.DeleteFunc(slices.Clone(g.topics), func(name string) bool { return !topic.Match(filter, name) })
}

// race returns rounds in which racer connects, subscribes while a retains messages, and leaves.
func (g *generator) race(a, racer *actor) []round {
	qos := g.qos()
	before := round{bursts: []burst{g.begin(a, false)}, firstKept: g.payload + 1}
	g.publish(a, before.last(), qos, true, false)
	arrives := round{bursts: []burst{g.begin(racer, true)}}
	race := round{bursts: []burst{{client: a.id}}, racer: &burst{client: racer.id}}
	for range 10 + g.IntN(30) {
		g.publish(a, race.last(), qos, true, false)
	}
	race.racesAt = g.IntN(race.last().answers + 1)
	g.subscribe(racer, race.racer, packet.Filter{TopicFilter: pick(g, g.filters), QoS: 2})
	return []round{before, arrives, race, {bursts: []burst{g.finish(racer, burst{client: racer.id}, disconnect)}}}
}

// begin begins a burst, with CONNECT if that is needed.
func (g *generator) begin(a *actor, clean bool) burst {
	b := burst{client: a.id}
	if a.connected {
		return b
	}
	a.connected, a.version = true, pick(g, []packet.Version{packet.V311, packet.V5})
	c := &packet.Connect{Version: a.version, ClientID: a.id, CleanStart: clean}
	if a.version == packet.V5 && (!clean || g.IntN(2) == 0) {
		c.HasSessionExpiry, c.SessionExpiry = true, 3600
	}
	b.connect, b.node = c, g.IntN(g.cluster.Nodes())
	text := fmt.Sprintf("CONNECT v%d node=%d clean=%v expiry=%d", c.Version, b.node, clean, c.SessionExpiry)
	if g.IntN(2) == 0 {
		w := &packet.Will{Topic: pick(g, g.topics), Payload: g.nextPayload(), QoS: g.qos(), Retain: g.IntN(3) == 0}
		c.Will, text = w, text+fmt.Sprintf(" will=(%s %s q=%d retain=%v)", w.Topic, w.Payload, w.QoS, w.Retain)
	}
	b.bytes, b.text = packet.AppendConnect(nil, c), []string{text}
	return b
}

func (g *generator) finish(a *actor, b burst, end ending) burst {
	if end == withWill && a.version != packet.V5 {
		end = hangUp
	}
	switch b.end = end; end {
	case disconnect:
		b.bytes = packet.AppendDisconnect(b.bytes, a.version, &packet.Disconnect{}, 0)
	case withWill:
		b.bytes = packet.AppendDisconnect(b.bytes, a.version, &packet.Disconnect{Reason: 0x04}, 0)
	}
	return b
}

// publish adds a PUBLISH, and returns its Topic Name. An empty one that is retained removes the retained message.
func (g *generator) publish(a *actor, b *burst, qos packet.QoS, retain, empty bool) string {
	out := &packet.PublishOut{Topic: pick(g, g.topics), QoS: qos, Retain: retain}
	if !empty || !retain {
		out.Payload = g.nextPayload()
	}
	if qos > 0 {
		out.PacketID = a.nextID()
		b.answers++
	}
	b.bytes = packet.AppendPublish(b.bytes, a.version, out)
	b.text = append(b.text, fmt.Sprintf("PUBLISH %s %q q=%d id=%d retain=%v", out.Topic, out.Payload, qos, out.PacketID, retain))
	return out.Topic
}

func (g *generator) options(a *actor, filter string) packet.Filter {
	f := packet.Filter{TopicFilter: filter, QoS: g.qos()}
	if a.version == packet.V5 && g.IntN(3) == 0 {
		f.NoLocal, f.RetainHandling = g.IntN(2) == 0, byte(g.IntN(3))
	}
	return f
}

func (g *generator) subscribe(a *actor, b *burst, f packet.Filter) {
	b.bytes = packet.AppendSubscribe(b.bytes, a.version, &packet.Subscribe{PacketID: a.nextID(), Filters: []packet.Filter{f}})
	b.text = append(b.text, fmt.Sprintf("SUBSCRIBE %s q=%d id=%d no-local=%v handling=%d", f.TopicFilter, f.QoS, a.packetID, f.NoLocal, f.RetainHandling))
	b.answers++
}

func (g *generator) unsubscribe(a *actor, b *burst, filter string) {
	b.bytes = packet.AppendUnsubscribe(b.bytes, a.version, &packet.Unsubscribe{PacketID: a.nextID(), Filters: []string{filter}})
	b.text = append(b.text, fmt.Sprintf("UNSUBSCRIBE %s id=%d", filter, a.packetID))
	b.answers++
}
