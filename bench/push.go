package bench

import (
	"bytes"
	"context"
	"encoding/base64"
	"encoding/binary"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/HdrHistogram/hdrhistogram-go"

	"github.com/holdfast-mqtt/holdfast/broker/mqtt/packet"
)

// runPush lets callers of the HTTP API push to connected devices, as fast as it answers. A broadcast may
// follow, while they go on.
func (f *fleet) runPush(r *Result) error {
	o := f.opts
	devices := make([]string, o.Subscribers)
	clients := make([]*client, o.Subscribers)
	for i := range clients {
		c := f.client(i, "d"+strconv.Itoa(i))
		c.filter = "inbox/" + c.id
		c.role = &pushDevice{m: c.meter, from: make([]tracker, o.Callers)}
		devices[i], clients[i] = c.id, c
	}
	a, hearers := f.audience()
	if err := f.join(r, append(clients, hearers...)); err != nil {
		return err
	}
	if o.Callers == 0 {
		return f.broadcast(r, a)
	}
	stop := f.call(devices)
	err := f.measurePushes(r)
	if err == nil && o.Audience > 0 {
		err = f.broadcast(r, a)
	}
	if stop(); err != nil {
		return err
	}
	return f.drain(r, 1)
}

// measurePushes measures while the callers push.
func (f *fleet) measurePushes(r *Result) error {
	if err := f.measure(r, nil); err != nil {
		return err
	}
	h, err := f.histogram(f.ctx, func(m *meter) *hdrhistogram.Histogram { return m.ack })
	if err != nil {
		return err
	}
	l := latencyOf(h)
	r.Messages.AckLatency = &l
	return nil
}

// call starts the callers. stop ends them, and waits for the answers to their last requests.
func (f *fleet) call(devices []string) (stop func()) {
	o := f.opts
	var over atomic.Bool
	var work sync.WaitGroup
	for i := range o.Callers {
		c := &caller{fleet: f, index: uint32(i), api: apiConn{opts: o}, devices: devices, next: make([]uint32, len(devices)), at: i * len(devices) / o.Callers}
		c.payload = make([]byte, o.Payload)
		work.Go(func() {
			defer c.api.close()
			for !over.Load() && f.ctx.Err() == nil {
				if err := c.push(f.ctx); err != nil {
					f.fault(err)
					return
				}
			}
		})
	}
	return func() {
		over.Store(true)
		work.Wait()
	}
}

// caller sends one request after the other.
type caller struct {
	fleet   *fleet
	index   uint32
	api     apiConn
	devices []string
	next    []uint32 // by device: sequence number of the next message
	at      int      // the next device
	payload []byte
	body    bytes.Buffer
}

// push sends one request, and counts its messages when the answer is there.
func (c *caller) push(ctx context.Context) error {
	o, m := c.fleet.opts, c.fleet.meters[int(c.index)%len(c.fleet.meters)]
	path := "/v1/push"
	began := int64(time.Since(m.started)) | 1
	c.body.Reset()
	if o.Batch > 1 {
		path += "/batch"
		c.body.WriteByte('[')
	}
	for i := range o.Batch {
		if i > 0 {
			c.body.WriteByte(',')
		}
		c.add(began)
	}
	if o.Batch > 1 {
		c.body.WriteByte(']')
	}
	answer, err := c.api.post(ctx, path, c.body.Bytes())
	if err != nil {
		return err
	}
	refused := uint64(bytes.Count(answer, []byte(`"error":`)))
	took := int64(time.Since(m.started)) - began
	m.loop.PostFunc(func() {
		m.published += uint64(o.Batch)
		m.acked += uint64(o.Batch) - refused
		m.refused += refused
		if m.recording {
			record(m.ack, took)
		}
	})
	return nil
}

// add adds a message for the next device to the request.
func (c *caller) add(stamp int64) {
	payload := c.payload
	binary.BigEndian.PutUint64(payload[stampAt:], uint64(stamp))
	binary.BigEndian.PutUint32(payload[publisherAt:], c.index)
	binary.BigEndian.PutUint32(payload[sequenceAt:], c.next[c.at])
	c.next[c.at]++
	c.body.WriteString(`{"to":{"device":"`)
	c.body.WriteString(c.devices[c.at])
	c.body.WriteString(`"},"payload_base64":"`)
	c.body.Write(base64.StdEncoding.AppendEncode(c.body.AvailableBuffer(), payload))
	c.body.WriteString(`"}`)
	c.at = (c.at + 1) % len(c.devices)
}

// pushDevice gets the messages of all callers.
type pushDevice struct {
	m    *meter
	from []tracker // by caller
}

func (d *pushDevice) message(mk mark) error {
	if int(mk.publisher) >= len(d.from) {
		return errForeign
	}
	if d.m.count(&d.from[mk.publisher], mk.sequence) {
		d.m.arrived(mk.stamp)
	}
	return nil
}

func (d *pushDevice) ack(packet.PacketID, packet.ReasonCode) error { return errNoAck }

func (d *pushDevice) turn() {}
