package mqttlink

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"net/url"
	"strconv"
	"sync"
	"time"

	"github.com/holdfast-mqtt/holdfast/broker"
)

// Link carries messages between a Broker and a remote broker.
type Link struct {
	// Static.
	cfg     Config
	id      string // see record.ID
	broker  *broker.Broker
	app     *broker.App
	session broker.SessionKey
	lanes   [2]lanes // by direction
	log     *slog.Logger
	stop    context.CancelFunc

	// Owned by run. It lends scratch[in] to the receiver.
	scratch   [2]*broker.Scratch
	record    *record
	downLines map[*url.URL]*rarely
	lastGood  string // the plan of the latest connection, until the remote broker hangs up on it

	// Safe for concurrent use.
	memory memory
	stats  stats
	work   sync.WaitGroup
}

// Start starts a Link on b, whose Store is store. When it returns, outgoing messages are kept for the
// remote broker, whether or not that can be reached. It blocks while it uses the Store, or until ctx
// ends. Call Close before b is closed.
func Start(ctx context.Context, b *broker.Broker, store broker.ValueStore, c Config) (*Link, error) {
	if c.Name == "" || len(c.URLs) == 0 {
		return nil, errors.New("a bridge needs a name and a URL")
	}
	c.setDefaults()
	r, err := loadRecord(ctx, store, &c)
	if err != nil {
		return nil, err
	}
	c.RemoteClientID = cmp.Or(c.RemoteClientID, "holdfast"+r.ID) // every broker takes 23 letters and digits
	log := c.Log.With("bridge", c.Name)
	l := &Link{
		cfg: c, id: r.ID, broker: b, app: b.App(c.App), session: c.Session(), log: log, record: r,
		lanes:     [2]lanes{in: lanesOf(c.Routes, in), out: lanesOf(c.Routes, out)},
		scratch:   [2]*broker.Scratch{b.NewScratch(nil), b.NewScratch(nil)},
		downLines: make(map[*url.URL]*rarely), memory: memory{window: c.LoopWindow}, stats: stats{log: log},
	}
	r.Remote = append(r.Remote, without(l.lanes[in].filters(), r.Remote)...)
	if err := l.collect(ctx); err != nil {
		return nil, err
	}
	r.MaxQueuedMessages, r.MaxQueuedBytes = c.MaxQueuedMessages, c.MaxQueuedBytes
	_ = r.save(ctx) // a full disk must not stop the Link that can empty it; each connection saves again
	l.setConnected(0)
	c.Guard.add(l)
	running, stop := context.WithCancel(context.Background())
	l.stop = stop
	l.work.Go(func() { l.run(running) })
	return l, nil
}

// Close stops the Link. It waits neither for the remote broker nor for the Store. Messages that are on
// their way are sent again after the next Start.
func (l *Link) Close() {
	l.stop()
	l.work.Wait()
	l.cfg.Guard.remove(l)
}

// run keeps the Link connected until ctx ends.
func (l *Link) run(ctx context.Context) {
	var pause backoff
	for {
		lasted, err := l.tryAll(ctx)
		if lasted >= mostPause {
			pause = 0
		}
		if r, ok := errors.AsType[refusal](err); ok && r.ofCredentials() {
			_ = sleep(ctx, mostPause) // many brokers lock out those who try too often
		}
		if ctx.Err() != nil {
			return
		}
		l.keepCollecting(ctx)
		if pause.wait(ctx) != nil {
			return
		}
	}
}

// tryAll tries the URLs until one gives a connection. It returns how long that has lasted, and why
// it has ended.
func (l *Link) tryAll(ctx context.Context) (lasted time.Duration, err error) {
	for _, u := range l.cfg.URLs {
		var c *connection
		if c, err = l.connect(ctx, u); err == nil {
			began := time.Now()
			err = c.serve()
			lasted = time.Since(began)
		}
		if ctx.Err() != nil {
			break
		}
		l.failed(u, err, c != nil)
		if c != nil {
			break
		}
	}
	return lasted, err
}

// failed counts and logs a failure. lost means that there was a connection.
func (l *Link) failed(u *url.URL, err error, lost bool) {
	l.stats.failures.Add(1)
	if lost || l.downLines[u] == nil {
		l.downLines[u] = new(rarely)
	}
	if lost || l.downLines[u].due() {
		l.log.Warn("bridge_down", "url", shown(u), "error", err)
	}
}

// keepCollecting makes a new Session if an operator has ended the old one, to empty the queue.
func (l *Link) keepCollecting(ctx context.Context) {
	if found := l.broker.ClientsOf(ctx, []broker.SessionKey{l.session}); len(found) > 0 && !found[0].InboxOnly {
		return
	}
	if err := l.collect(ctx); err != nil && ctx.Err() == nil {
		l.log.Error("bridge_keeps_nothing", "error", err)
	}
}

// setConnected shows the state, 1 or 0, in the metrics and at the topic that mosquitto has for it.
func (l *Link) setConnected(state uint64) {
	l.stats.connected.Store(state)
	l.broker.Send(&broker.Publish{App: l.app, Message: &broker.Message{
		TopicName: "$SYS/broker/connection/" + l.cfg.Name + "/state", Payload: strconv.AppendUint(nil, state, 10), Retain: true,
	}})
}

// shown returns u without the parts that may be secret.
func shown(u *url.URL) string { return u.Scheme + "://" + u.Host }
