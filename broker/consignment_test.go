package broker_test

import (
	"errors"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-mqtt/holdfast/broker"
	"github.com/holdfast-mqtt/holdfast/storage/memory"
)

// moodyDisk is a Store that can be too full for values and records, or fail to read values.
type moodyDisk struct {
	*memory.Store
	full, unreadable atomic.Bool
}

func (d *moodyDisk) refuses(c broker.Commit) bool {
	full := d.full.Load()
	if full && c != nil {
		go c.Committed(broker.ErrStoreFull)
	}
	return full
}

func (d *moodyDisk) SetValue(app, key string, value []byte, until time.Time, c broker.Commit) {
	if value == nil || !d.refuses(c) {
		d.Store.SetValue(app, key, value, until, c)
	}
}

func (d *moodyDisk) SaveSession(key broker.SessionKey, r *broker.SessionRecord, c broker.Commit) {
	if !d.refuses(c) {
		d.Store.SaveSession(key, r, c)
	}
}

func (d *moodyDisk) LoadValue(app, key string, done func([]byte, error)) {
	if d.unreadable.Load() {
		done(nil, errors.New("bad sector"))
		return
	}
	d.Store.LoadValue(app, key, done)
}

// consignor is a shard, and a Router for it that gives all messages the same answer.
type consignor struct {
	broker.Router
	t     *testing.T
	shard *testBroker
	disk  *moodyDisk

	mu      sync.Mutex
	answer  broker.Result
	arrived int
}

func withConsignor(t *testing.T, answer broker.Result, test func(c *consignor)) {
	synctest.Test(t, func(t *testing.T) {
		c := &consignor{t: t, disk: &moodyDisk{Store: memory.New()}, answer: answer}
		c.shard = newTestBroker(t, broker.Config{Store: c.disk, Router: c})
		test(c)
	})
}

func (*consignor) IsHome(string) bool             { return true }
func (*consignor) Subscribed(string, string, int) {}

func (c *consignor) Forward(f *broker.Forward) {
	c.mu.Lock()
	r := c.answer
	if r == broker.Accepted {
		c.arrived++
	}
	c.mu.Unlock()
	f.Done(r, 0)
}

// answers makes r the answer, and lets d pass.
func (c *consignor) answers(r broker.Result, d time.Duration) {
	c.mu.Lock()
	c.answer = r
	c.mu.Unlock()
	advance(d)
}

// desert makes n members in a row leave one message to their group.
func (c *consignor) desert(n int, topicName string) {
	for range n {
		member := c.shard.connect(c.t, "member")
		member.subscribe("$share/g/#", 1)
		c.shard.Send(&broker.Publish{App: c.shard.app, Message: &broker.Message{TopicName: topicName, QoS: 1}, Local: true})
		member.detach()
	}
}

// want checks what has become of the messages once the Router takes all.
func (c *consignor) want(arrived, dropped int) {
	c.t.Helper()
	c.answers(broker.Accepted, time.Minute)
	if got := int(c.shard.Stats().Dropped[broker.DropSessionEnd.String()]); c.arrived != arrived || got != dropped {
		c.t.Errorf("got %d arrived and %d dropped, want %d and %d", c.arrived, got, arrived, dropped)
	}
	c.disk.LoadValues("", "", "", 1, func(vs []broker.Value, _ bool, _ error) {
		if len(vs) > 0 {
			c.t.Errorf("the Store keeps %s, want nothing", vs[0].Key)
		}
	})
}

func TestConsignmentOutlastsAFullDisk(t *testing.T) {
	withConsignor(t, broker.StoreFailed, func(c *consignor) {
		c.disk.full.Store(true)
		c.desert(3, "t")
		advance(time.Minute)
		c.want(3, 0)
	})
}

func TestConsignmentsThatFitNowhereAreCounted(t *testing.T) {
	withConsignor(t, broker.StoreFailed, func(c *consignor) {
		const inRAM = 4096
		c.disk.full.Store(true)
		c.desert(inRAM+2, "t")
		c.want(inRAM, 2)
	})
}

func TestConsignmentOutlastsAFailedRead(t *testing.T) {
	withConsignor(t, broker.StoreFailed, func(c *consignor) {
		c.disk.unreadable.Store(true)
		c.desert(3, "t")
		advance(time.Minute)
		c.disk.unreadable.Store(false)
		c.want(3, 0)
	})
}

func TestConsignmentWaitsAnHourForSpace(t *testing.T) {
	for dropped, wait := range []time.Duration{59 * time.Minute, 61 * time.Minute} {
		withConsignor(t, broker.StoreFailed, func(c *consignor) {
			c.desert(1, "t")
			advance(2 * time.Hour) // the wait for a shard does not count
			c.answers(broker.QuotaExceeded, wait)
			c.want(1-dropped, dropped)
		})
	}
}

func TestConsignmentsKeepToTheLimitsOfTheApp(t *testing.T) {
	for _, limits := range []broker.AppLimits{{MaxQueuedMessages: 4}, {MaxQueuedBytes: 4000}} {
		withConsignor(t, broker.QuotaExceeded, func(c *consignor) {
			c.shard.SetAppLimits(func(string) broker.AppLimits { return limits })
			c.desert(10, strings.Repeat("t", 1000-broker.MessageOverhead))
			advance(time.Minute)
			c.want(4, 6)
		})
	}
}

func TestWillThatHasFailedIsNotLeftToALaterLeader(t *testing.T) {
	withConsignor(t, broker.StoreFailed, func(c *consignor) {
		c.shard.connect(c.t, "a", will(broker.Will{Message: &broker.Message{TopicName: "t", QoS: 1}})).detach()
		c.want(0, 0)
	})
}
