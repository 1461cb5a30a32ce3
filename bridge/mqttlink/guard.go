package mqttlink

import (
	"slices"
	"sync"
	"sync/atomic"

	"github.com/holdfast-mqtt/holdfast/broker"
)

// Guard is a hook that drops messages which have left through a Link and come back by another way.
// Several Links and Brokers may share one. The zero value is ready, and safe for concurrent use.
type Guard struct {
	mu    sync.Mutex              // held while links is replaced
	links atomic.Pointer[[]*Link] // those that run
	hubs  sync.Map                // its keys are the Apps to which an MQTT 3 bridge has connected
}

// ID implements broker.Hook.
func (*Guard) ID() string { return "bridges" }

// OnConnect implements broker.ConnectInterceptor. It refuses nobody.
func (g *Guard) OnConnect(c *broker.Connecting) error {
	if c.Bridge {
		g.hubs.Store(c.App, nil)
	}
	return nil
}

// OnPublish implements broker.PublishInterceptor.
func (g *Guard) OnPublish(p *broker.Publication) broker.Interception {
	ms := marksOf(p.Properties)
	if !p.Bridge && len(ms) == 0 {
		return broker.Pass
	}
	for _, l := range g.running() {
		if l.session.App != p.From.App {
			continue
		}
		carries := l.session.ClientID != p.From.ClientID && l.lanes[out].find(p.TopicName) != nil
		if ms.visited(l.id, p.Payload, p.TopicName) || carries && l.memory.returned(fingerprintOf(p.TopicName, p.Payload)) {
			l.stats.drop(in, looped, p.TopicName)
			return broker.Drop
		}
	}
	if len(ms) == 0 { // a Link must know that it is not from here, maybe days later and on another node
		p.Properties = withMark(p.Properties, foreignMark)
	}
	return broker.Pass
}

// isHub reports whether another broker's MQTT 3 bridge has connected to an App.
func (g *Guard) isHub(app string) bool {
	_, is := g.hubs.Load(app)
	return is
}

func (g *Guard) running() []*Link {
	if links := g.links.Load(); links != nil {
		return *links
	}
	return nil
}

func (g *Guard) add(l *Link) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.links.Store(new(append(slices.Clone(g.running()), l)))
}

func (g *Guard) remove(l *Link) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.links.Store(new(slices.DeleteFunc(slices.Clone(g.running()), func(o *Link) bool { return o == l })))
}
