package bench

import (
	"time"

	"github.com/HdrHistogram/hdrhistogram-go"
)

// Result is the result of a run. Its JSON keys are stable. It omits sections that do not apply to
// the mode.
type Result struct {
	Mode    Mode    `json:"mode"`
	URL     string  `json:"url"`
	MQTT    string  `json:"mqtt"`          // "3.1.1" or "5.0"
	QoS     int     `json:"qos"`           // QoS of publishing and subscribing
	Payload int     `json:"payload_bytes"` // payload size of each message
	Seconds float64 `json:"seconds"`       // length of the measured time

	Receivers string `json:"receivers,omitempty"` // URL to which subscribers of another protocol connect

	Connections Connections `json:"connections"`
	// Messages is nil in conn, and in sleepers if the clients are not woken.
	Messages *Messages `json:"messages,omitempty"`
	Sleepers *Slept    `json:"sleepers,omitempty"`
	// Broadcast is nil without Options.Audience. If there are no callers, Messages and Broker are nil.
	Broadcast *Broadcast `json:"broadcast,omitempty"`
	// Broker is nil without Options.PIDs.
	Broker    *Broker   `json:"broker,omitempty"`
	Generator Generator `json:"generator"`
}

// Connections describes the handshakes. They consist of TCP connect, CONNECT, CONNACK and, for
// subscribers, SUBSCRIBE and SUBACK. In XIMP they are both steps of the login.
type Connections struct {
	Attempted int     `json:"attempted"`
	Failed    int     `json:"failed"`                  // during the handshake or later
	First     string  `json:"first_failure,omitempty"` // the first failure
	Seconds   float64 `json:"seconds"`                 // from the first dial to the last answer
	PerSecond float64 `json:"per_second"`              // successful handshakes
	Latency   Latency `json:"latency"`                 // from dial to CONNACK, or LoginResp
}

// Messages describes publishing and delivery. The rate, Deliveries and the latencies are those of
// the measured time. All other figures are for the whole run.
type Messages struct {
	DeliveriesPerSecond float64 `json:"deliveries_per_second"`
	Deliveries          uint64  `json:"deliveries"` // in the measured time
	Latency             Latency `json:"latency"`    // from publishing to receiving; in sleepers, from dialing to the last message
	// AckLatency is the time from publishing to PUBACK; only in durable, and in sparse at QoS 1.
	// In push it is the time until the API has answered.
	AckLatency *Latency `json:"ack_latency,omitempty"`

	Published      uint64 `json:"published"`
	Acknowledged   uint64 `json:"acknowledged"`        // QoS 1: PUBACK with success
	Refused        uint64 `json:"refused"`             // QoS 1: PUBACK with a failure (MQTT 5)
	Unacknowledged uint64 `json:"unacknowledged"`      // QoS 1: no PUBACK by the end of the drain time
	Expected       uint64 `json:"expected_deliveries"` // deliveries that subscribers should get, see Lost
	Received       uint64 `json:"received"`            // deliveries to subscribers, without duplicates
	// Lost counts deliveries that should have been made and never arrived. At QoS 1 that concerns
	// acknowledged messages, at QoS 0 all published ones.
	Lost       uint64 `json:"lost"`
	Duplicates uint64 `json:"duplicates"`
	OutOfOrder uint64 `json:"out_of_order"` // arrived after a message that the same publisher sent later

	// Skipped counts messages that a publisher of sparse did not publish in time because its window
	// was full.
	Skipped uint64 `json:"skipped"`
	// Stalls counts how often the messages of a QoS 0 window were given up as lost.
	Stalls uint64 `json:"stalls"`
	// Lag is how late the generator itself published, compared with the schedule of sparse.
	Lag *Latency `json:"generator_lag,omitempty"`
}

// Latency is a distribution, in microseconds.
type Latency struct {
	Samples int64   `json:"samples"`
	P50     float64 `json:"p50_us"`
	P99     float64 `json:"p99_us"`
	P999    float64 `json:"p999_us"`
	Max     float64 `json:"max_us"`
}

func latencyOf(h *hdrhistogram.Histogram) Latency {
	if h.TotalCount() == 0 {
		return Latency{}
	}
	us := func(ns int64) float64 { return float64(ns) / 1000 }
	return Latency{
		Samples: h.TotalCount(),
		P50:     us(h.ValueAtQuantile(50)), P99: us(h.ValueAtQuantile(99)),
		P999: us(h.ValueAtQuantile(99.9)), Max: us(h.Max()),
	}
}

// Broker describes the resources that the broker's processes used.
type Broker struct {
	PIDs []int `json:"pids"`
	// CPUSeconds is the user and system time during the measured time.
	CPUSeconds    float64 `json:"cpu_seconds"`
	CPUPerMessage float64 `json:"cpu_us_per_delivery,omitempty"`
	// RSSBefore is the resident memory in bytes before the first connection. RSSAfter is the median
	// of the last third of the settle time in conn, and the memory at the end of the measured time
	// in other modes.
	RSSBefore        int64 `json:"rss_before_bytes"`
	RSSAfter         int64 `json:"rss_after_bytes"`
	RSSPerConnection int64 `json:"rss_bytes_per_connection,omitempty"` // only in conn; without the kernel's memory
}

// Generator shows how busy the generator was. If it used nearly one core for each loop, the
// generator and not the broker may have been the limit.
type Generator struct {
	Loops      int     `json:"loops"`
	CPUSeconds float64 `json:"cpu_seconds"`
	Cores      float64 `json:"cores"` // CPUSeconds divided by Seconds
}

// newResult returns a Result with the fields that follow from the options.
func newResult(o *Options) *Result {
	return &Result{
		Mode: o.Mode, URL: o.URL, Receivers: o.Receivers, MQTT: o.Version.String(), QoS: int(o.QoS), Payload: o.Payload,
		Generator: Generator{Loops: o.Loops},
	}
}

// perSecond returns n divided by d in seconds, or 0 if no time has passed.
func perSecond(n uint64, d time.Duration) float64 {
	if d <= 0 {
		return 0
	}
	return float64(n) / d.Seconds()
}
