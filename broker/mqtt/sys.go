package mqtt

import (
	"runtime"
	"strconv"
	"sync"
	"time"

	"github.com/holdfast-mqtt/holdfast/broker"
	"github.com/holdfast-mqtt/holdfast/internal/usage"
)

// maxSysApps is how many Apps have topics below $SYS. The Apps used first get them.
const maxSysApps = 100

// sysTopics publishes the state of each App below $SYS/broker, to clients of that App. The names
// are those that mosquitto has made common. It publishes at once, and then every SysInterval
// whatever has changed. Figures of the whole node, such as the size of its heap, go only to the
// default App.
type sysTopics struct {
	// static
	srv   *Server
	began time.Time
	step  time.Duration // between two ticks
	part  *usage.Part   // nil outside a cluster

	// guarded by mu, which is held during an update
	mu      sync.Mutex
	scratch *broker.Scratch
	timer   broker.Timer
	last    map[sysTopic]string // the last value published
	ended   bool
	ticks   int
	apps    []string // in a cluster, those that have topics
}

// sysTopic is a topic of one App, without "$SYS/broker/".
type sysTopic struct{ app, name string }

func beginSysTopics(srv *Server) *sysTopics {
	clock := srv.broker.Clock()
	s := &sysTopics{srv: srv, scratch: srv.broker.NewScratch(nil), began: clock.Now(), last: make(map[sysTopic]string)}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.step = srv.cfg.SysInterval; srv.cfg.Usage != nil {
		s.step, s.part = s.step/sysSamples, srv.cfg.Usage.NewPart()
	}
	s.update()
	s.timer = clock.AfterFunc(s.step, s.tick)
	return s
}

func (s *sysTopics) tick() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.ended {
		s.update()
		s.timer.Reset(s.step)
	}
}

func (s *sysTopics) update() {
	if s.part != nil {
		if s.sample(false); s.ticks%sysSamples == 0 {
			s.updateTotals()
		}
		s.ticks++
		return
	}
	apps := s.srv.broker.AppStats()
	uptime := s.srv.broker.Clock().Now().Sub(s.began)
	for i := range apps[:min(len(apps), maxSysApps)] {
		s.publishApp(apps[i].Name, uptime, func(f *sysFigure) int64 { return f.value(&apps[i].Stats) })
	}
	var mem runtime.MemStats
	runtime.ReadMemStats(&mem)
	s.publishHeap(int64(mem.HeapAlloc))
}

func (s *sysTopics) publishApp(app string, uptime time.Duration, value func(*sysFigure) int64) {
	s.publish(app, "version", "holdfast "+s.srv.cfg.Version)
	s.publish(app, "uptime", strconv.FormatInt(int64(uptime/time.Second), 10)+" seconds")
	for i := range sysFigures {
		s.publish(app, sysFigures[i].name, strconv.FormatInt(value(&sysFigures[i]), 10))
	}
}

func (s *sysTopics) publishHeap(bytes int64) {
	s.publish(broker.DefaultApp, "heap/current", strconv.FormatInt(bytes, 10))
}

// sysFigure is a topic below $SYS/broker with a number about the client's App.
type sysFigure struct {
	name, help string
	value      func(*broker.Stats) int64
}

// sysGroups is the one figure that is not the sum over the shards of a cluster.
const sysGroups = "shared_subscriptions/count"

var sysFigures = []sysFigure{
	{"clients/connected", "clients that are connected", func(st *broker.Stats) int64 { return st.Connected }},
	{"clients/disconnected", "Sessions whose client is away", func(st *broker.Stats) int64 { return st.Sessions + st.StoredSessions - st.Connected }},
	{"clients/total", "Sessions", func(st *broker.Stats) int64 { return st.Sessions + st.StoredSessions }},
	{"subscriptions/count", "subscriptions", func(st *broker.Stats) int64 { return st.Subscriptions }},
	{sysGroups, "groups of Shared Subscriptions", func(st *broker.Stats) int64 { return st.SharedGroups }},
	{"retained messages/count", "retained messages", func(st *broker.Stats) int64 { return st.Retained }},
	{"store/messages/count", "messages in queues and mailboxes", func(st *broker.Stats) int64 { return st.Queued + st.StoredQueued }},
	{"store/messages/bytes", "bytes of these messages", func(st *broker.Stats) int64 { return st.QueuedBytes + st.StoredBytes }},
	{"messages/inflight", "messages sent to clients and not yet acknowledged", func(st *broker.Stats) int64 { return st.Inflight }},
	{"publish/messages/received", "messages published by clients", func(st *broker.Stats) int64 { return int64(st.Received[0] + st.Received[1] + st.Received[2]) }},
	{"publish/messages/sent", "messages sent to clients", func(st *broker.Stats) int64 { return int64(st.Delivered[0] + st.Delivered[1] + st.Delivered[2]) }},
	{"publish/messages/dropped", "messages that did not reach a Session they matched", func(st *broker.Stats) int64 {
		var dropped uint64
		for _, n := range st.Dropped {
			dropped += n
		}
		return int64(dropped)
	}},
	{"publish/bytes/received", "payload bytes of the messages published", func(st *broker.Stats) int64 { return int64(st.BytesIn) }},
	{"publish/bytes/sent", "payload bytes of the messages sent", func(st *broker.Stats) int64 { return int64(st.BytesOut) }},
}

func (s *sysTopics) publish(app, name, value string) {
	topic := sysTopic{app, name}
	if s.last[topic] == value {
		return
	}
	s.last[topic] = value
	s.srv.broker.Publish(s.scratch, &broker.Publish{
		App: s.srv.broker.App(app),
		Message: &broker.Message{
			TopicName: "$SYS/broker/" + name,
			Payload:   []byte(value),
			Retain:    true,
		},
	})
}

// end stops the updates, and waits for one that is running.
func (s *sysTopics) end() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.ended = true
	s.timer.Stop()
	if s.part != nil {
		s.sample(true)
	}
}
