package mqttlink

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"

	"github.com/holdfast-mqtt/holdfast/broker/mqtt/packet"
)

// plan returns a text that changes whenever the remote Session needs other subscriptions.
func (c *connection) plan() string {
	return fmt.Sprintf("%.8x", sha256.Sum256(fmt.Append(nil, c.url.Host, c.dialect, c.link.cfg.RemoteClientID, c.link.lanes)))
}

// doubtSession notes that an attempt, which has failed with err, may have begun a new remote Session.
func (c *connection) doubtSession(ctx context.Context, err error) {
	r := c.link.record
	if _, refused := errors.AsType[refusal](err); !refused && c.wire != nil && r.Settled == c.plan() {
		r.Unsure = true
		_ = r.save(ctx) // only a restart needs it
	}
}

// subscribe gives the remote Session the subscriptions of the incoming lanes, and ends its others. A
// refusal does not end the connection, because the other lanes work.
func (c *connection) subscribe(firstTime bool) error {
	l := c.link
	filters := l.lanes[in].filters()
	for _, old := range without(l.record.Remote, filters) {
		if _, err := c.ask(packet.TypeUnsubAck, func() { c.client.unsubscribe(old) }); err != nil {
			return err
		}
	}
	plan, refusals := c.plan(), uint64(0)
	for _, lane := range l.lanes[in] {
		retained := lane.wantsRetained(firstTime)
		if !retained && !l.record.Unsure { // in MQTT 3 each SUBSCRIBE brings them
			continue
		}
		codes, err := c.ask(packet.TypeSubAck, func() { c.client.subscribe(&lane, retained) })
		if err != nil {
			return err
		}
		if code := codes[0]; code.Failed() || byte(code) < byte(lane.qos) {
			reason := "only QoS 0 is granted"
			if code.Failed() {
				reason = code.String()
			}
			l.log.Warn("bridge_subscription_refused", "topic", lane.filter, "reason", reason)
			plan = ""
			refusals++
		}
	}
	l.stats.refusedFilters.Store(refusals)
	l.record.Remote, l.record.Settled, l.record.Unsure = filters, plan, false
	_ = l.record.save(c.ctx) // without it, the same is only done again after a restart
	return nil
}

// ask sends a request for one Topic Filter, and returns the codes of the answer.
func (c *connection) ask(answer packet.Type, send func()) ([]packet.ReasonCode, error) {
	defer c.within(c.link.cfg.patience()).Stop()
	codes := c.wire.screen.expect(answer)
	send()
	return await(c.ctx, codes)
}
