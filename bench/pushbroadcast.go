package bench

import (
	"context"
	"encoding/base64"
	"fmt"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/holdfast-mqtt/holdfast/broker/mqtt/packet"
)

// Broadcast describes the broadcast of a push run.
type Broadcast struct {
	Devices    int     `json:"devices"` // all have got it, or the run fails
	Duplicates int     `json:"duplicates"`
	Seconds    float64 `json:"seconds"` // from the request to the last delivery
	// Least and Most are the extremes of the deliveries in each whole second since the first one. They
	// are 0 if it took less than a second.
	Least int `json:"least_per_second,omitempty"`
	Most  int `json:"most_per_second,omitempty"`
	// Meanwhile is the latency of the callers' pushes during the broadcast, and PushesPerSecond their
	// rate. Result.Messages has the same from before. nil without callers.
	Meanwhile       *Latency `json:"push_latency,omitempty"`
	PushesPerSecond float64  `json:"pushes_per_second,omitempty"`
}

func (b *Broadcast) rows(row rowFunc, r *Result) {
	row("broadcast", "%d devices in %.3f s, %.0f/s, %d duplicates", b.Devices, b.Seconds, float64(b.Devices)/b.Seconds, b.Duplicates)
	if b.Most > 0 {
		row("each second", "%d to %d devices", b.Least, b.Most)
	}
	if l := b.Meanwhile; l != nil {
		row("pushes meanwhile", "%.0f/s, p99 %.2f times that before", b.PushesPerSecond, l.P99/r.Messages.Latency.P99)
		row("latency meanwhile", "%s", *l)
	}
}

// audience is the devices that wait for the broadcast.
type audience struct {
	size int
	all  chan struct{} // closed when each has it

	mu         sync.Mutex
	arrivals   []time.Time // in order
	duplicates int
}

// audience returns the clients that subscribe to broadcasts.
func (f *fleet) audience() (a *audience, clients []*client) {
	a = &audience{size: f.opts.Audience, all: make(chan struct{})}
	for i := range a.size {
		c := f.client(i, "b"+strconv.Itoa(i))
		c.filter, c.role = "broadcast/default", &hearer{of: a}
		clients = append(clients, c)
	}
	return a, clients
}

// broadcast sends one broadcast, and measures until everybody has it.
func (f *fleet) broadcast(r *Result, a *audience) error {
	o := f.opts
	api := apiConn{opts: o}
	defer api.close()
	body := fmt.Appendf(nil, `{"to":{"broadcast":true},"rate":%d,"payload_base64":%q}`, o.BroadcastRate, base64.StdEncoding.EncodeToString(make([]byte, o.Payload)))
	start, err := f.begin()
	if err != nil {
		return err
	}
	began := time.Now()
	if _, err := api.post(f.ctx, "/v1/push?app=default", body); err != nil {
		return err
	}
	if err := f.awaitAudience(a); err != nil {
		return err
	}
	during := *r
	during.Broker = nil
	if err := f.finish(&during, start); err != nil {
		return err
	}
	if r.Broadcast = a.describe(began); o.Callers > 0 {
		r.Broadcast.Meanwhile, r.Broadcast.PushesPerSecond = &during.Messages.Latency, during.Messages.DeliveriesPerSecond
	} else {
		r.Seconds, r.Generator, r.Broker = during.Seconds, during.Generator, nil
	}
	return nil
}

// awaitAudience waits until all have the broadcast. It fails if nobody gets it for Options.Drain.
func (f *fleet) awaitAudience(a *audience) error {
	tick := time.NewTicker(100 * time.Millisecond)
	defer tick.Stop()
	for had, since := 0, time.Now(); ; {
		select {
		case <-a.all:
			return nil
		case <-f.ctx.Done():
			return context.Cause(f.ctx)
		case <-tick.C:
		}
		a.mu.Lock()
		have := len(a.arrivals)
		a.mu.Unlock()
		if f.progress("broadcast", int64(have), int64(a.size)); have > had {
			had, since = have, time.Now()
		} else if time.Since(since) > f.opts.Drain {
			return fmt.Errorf("%w: %d of %d devices have the broadcast, and none got it for %v", ErrStalled, have, a.size, f.opts.Drain)
		}
	}
}

// describe returns the figures of a broadcast that everybody has.
func (a *audience) describe(began time.Time) *Broadcast {
	a.mu.Lock()
	defer a.mu.Unlock()
	first, last := a.arrivals[0], a.arrivals[a.size-1]
	b := &Broadcast{Devices: a.size, Duplicates: a.duplicates, Seconds: last.Sub(began).Seconds()}
	each := make([]int, last.Sub(first)/time.Second+1)
	for _, at := range a.arrivals {
		each[at.Sub(first)/time.Second]++
	}
	if whole := each[:len(each)-1]; len(whole) > 0 {
		b.Least, b.Most = slices.Min(whole), slices.Max(whole)
	}
	return b
}

// hearer is a device that gets the broadcast.
type hearer struct {
	of  *audience
	has bool
}

func (h *hearer) message(mark) error {
	a := h.of
	a.mu.Lock()
	defer a.mu.Unlock()
	if h.has {
		a.duplicates++
		return nil
	}
	if h.has, a.arrivals = true, append(a.arrivals, time.Now()); len(a.arrivals) == a.size {
		close(a.all)
	}
	return nil
}

func (h *hearer) ack(packet.PacketID, packet.ReasonCode) error { return errNoAck }

func (h *hearer) turn() {}
