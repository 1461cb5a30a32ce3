package center

import (
	"runtime"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/holdfast-mqtt/holdfast/broker"
	"github.com/holdfast-mqtt/holdfast/broker/login"
	"github.com/holdfast-mqtt/holdfast/broker/metric"
	"github.com/holdfast-mqtt/holdfast/broker/mqtt"
	"github.com/holdfast-mqtt/holdfast/broker/netloop"
	"github.com/holdfast-mqtt/holdfast/broker/refusal"
)

// Node lists the parts of a node whose figures a Collector shows.
type Node struct {
	Broker *broker.Broker // nil if it is among Sources, together with MQTT
	MQTT   *mqtt.Server
	Engine *netloop.Engine
	Logins *login.Pool // nil if clients are not authenticated by a pool
	Store  Store       // nil if nothing is stored on disk
	Load   Load        // nil without overload protection
	// Listeners returns the number of open connections by the listener's URL. It may be nil. It has
	// an entry for each configured listener.
	Listeners func() map[string]int64
	// Refusals counts refusals by kind. It may be nil.
	Refusals *refusal.Recorder
	Version  string // of the program
	// Certificates returns when the certificate of each listener expires, by the listener's URL. It
	// may be nil.
	Certificates func() map[string]time.Time
	// Sources are all other parts that count something.
	Sources []metric.Source

	// Door counts refused connections. It may be nil.
	//
	// Deprecated: Use Sources.
	Door func() Door
	// Guard counts the decisions of authenticators. It may be nil.
	//
	// Deprecated: Use Sources.
	Guard func() Guard
	// Natives returns the figures of protocols other than MQTT. It may be nil.
	//
	// Deprecated: Use Sources.
	Natives func() []Front
}

// Collector exports the figures of a node to Prometheus. It asks the parts that count at each
// scrape, and stores nothing.
type Collector struct{ node Node }

// NewCollector returns a Collector of n.
func NewCollector(n Node) *Collector { return &Collector{node: n} }

// Describe implements prometheus.Collector.
func (c *Collector) Describe(ch chan<- *prometheus.Desc) { prometheus.DescribeByCollect(c, ch) }

// Collect implements prometheus.Collector.
func (c *Collector) Collect(ch chan<- prometheus.Metric) {
	n := &c.node
	var s metric.Set
	if n.Broker != nil {
		n.Broker.Measure(&s)
		n.MQTT.Measure(&s)
	}
	for _, source := range append([]metric.Source{n.Engine, n.Logins, n.Refusals}, n.Sources...) {
		source.Measure(&s)
	}
	n.measure(&s)
	n.measureDeprecated(&s)
	if n.Load != nil {
		n.Load.Stats().measure(&s)
	}
	if n.Store != nil {
		n.Store.Stats().measure(&s)
	}
	for _, f := range s.Families() {
		export(f, ch)
	}
}

// export gives the series of a metric to Prometheus.
func export(f *metric.Family, ch chan<- prometheus.Metric) {
	desc := prometheus.NewDesc("holdfast_"+f.Name, f.Help, f.Labels, nil)
	for _, s := range f.Series {
		switch f.Kind {
		case metric.Counter:
			ch <- prometheus.MustNewConstMetric(desc, prometheus.CounterValue, s.Value, s.Labels...)
		case metric.Gauge:
			ch <- prometheus.MustNewConstMetric(desc, prometheus.GaugeValue, s.Value, s.Labels...)
		case metric.Histogram:
			ch <- prometheus.MustNewConstHistogram(desc, s.Count, s.Value, s.Buckets, s.Labels...)
		}
	}
}

// measure adds the figures of the node as a whole.
func (n *Node) measure(s *metric.Set) {
	s.Gauge("build_info", "Always 1. The labels are the versions of holdfast and of Go.", "version", "go_version").Add(1, n.Version, runtime.Version())
	if n.Certificates != nil {
		expiry := s.Gauge("certificate_expiry_timestamp_seconds", "When the certificate of a listener expires, in seconds since 1970.", "listener")
		for url, expires := range n.Certificates() {
			expiry.Add(float64(expires.Unix()), url)
		}
	}
	if n.Listeners != nil {
		open := s.Gauge("listener_connections", "Network Connections that are open, by listener.", "listener")
		for url, connections := range n.Listeners() {
			open.Add(float64(connections), url)
		}
	}
}
