package node_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-mqtt/holdfast/broker/mqtt/packet"
	"github.com/holdfast-mqtt/holdfast/client/conn"
	"github.com/holdfast-mqtt/holdfast/client/wire"
	"github.com/holdfast-mqtt/holdfast/internal/clustertest"
	"github.com/holdfast-mqtt/holdfast/node"
)

// usageLimit is each limit of the Apps in TestUsageOfCluster.
const usageLimit = 6

type levelControl struct{ slog.LevelVar }

func (l *levelControl) Change(to slog.Level, _ string) { l.Set(to) }

// usageCluster is a cluster in which listener i of each node is for apps[i].
type usageCluster struct {
	*clustertest.Cluster
	ctx context.Context
}

type usageClient struct {
	*conn.Conn
	inbox *conn.Inbox
}

// try connects a client of the App number app, whose Session is in that shard. It lasts until t ends.
func (c usageCluster) try(t *testing.T, app int, name string, shard int) (usageClient, error) {
	nc, err := net.Dial("tcp", strings.TrimPrefix(c.Node(shard).Addresses()[app], "mqtt://"))
	if err != nil {
		t.Fatal(err)
	}
	cl := usageClient{inbox: conn.NewInbox()}
	connect := &packet.Connect{Version: packet.V5, ClientID: c.ClientID(name, shard), HasSessionExpiry: true, SessionExpiry: 600}
	if cl.Conn, err = conn.Open(c.ctx, nc, conn.Options{Connect: connect, Inbox: cl.inbox, Timeout: time.Minute}); err == nil {
		t.Cleanup(func() { cl.Close(new(packet.Disconnect)) })
	}
	return cl, err
}

func (c usageCluster) connect(t *testing.T, app int, name string, shard int) usageClient {
	t.Helper()
	cl, err := c.try(t, app, name, shard)
	if err != nil {
		t.Fatalf("connect %s: %v", name, err)
	}
	return cl
}

func (c usageCluster) subscribe(cl usageClient, filter string) error {
	_, err := cl.Subscribe(c.ctx, packet.Subscribe{Filters: []packet.Filter{{TopicFilter: filter, QoS: 1}}})
	return err
}

// until calls f until it returns nil.
func (c usageCluster) until(t *testing.T, what string, f func() error) {
	t.Helper()
	for err := f(); err != nil; err = f() {
		select {
		case <-c.ctx.Done():
			t.Fatalf("%s: %v", what, err)
		case <-time.After(20 * time.Millisecond):
		}
	}
}

// wantLimit takes all of a limit in shard 0, and wants each other shard to refuse more until one is given back. take
// returns what gives back.
func (c usageCluster) wantLimit(t *testing.T, take func(name string, shard int) (func(), error)) {
	t.Helper()
	var giveBack func()
	var err error
	for i := range usageLimit {
		if giveBack, err = take(fmt.Sprint("own", i, "-"), 0); err != nil {
			t.Fatalf("with %d of %d in use: got %v, want no refusal", i, usageLimit, err)
		}
	}
	for shard := range c.Shards() {
		c.until(t, fmt.Sprint("at the limit, in shard ", shard), func() error {
			undo, err := take("more", shard)
			if refused, ok := errors.AsType[*wire.RefusedError](err); ok && refused.Code == packet.QuotaExceeded {
				return nil
			}
			if err == nil {
				undo()
			}
			return fmt.Errorf("got the error %w, want 0x97", err)
		})
	}
	giveBack()
	c.until(t, "below the limit again", func() error {
		_, err := take("last", 1)
		return err
	})
}

// wantSys waits until cl, which subscribes to $SYS, has got these figures.
func (c usageCluster) wantSys(t *testing.T, cl usageClient, want map[string]string) {
	t.Helper()
	for seen := make(map[string]string); ; {
		both := maps.Clone(seen)
		if maps.Copy(both, want); maps.Equal(both, seen) {
			return
		}
		if err := cl.inbox.Next(c.ctx, func(p *packet.Publish) error {
			seen[strings.TrimPrefix(string(p.Topic), "$SYS/broker/")] = string(p.Payload)
			return nil
		}); err != nil {
			t.Fatalf("got %v and then %v, want %v", seen, err, want)
		}
	}
}

func TestUsageOfCluster(t *testing.T) {
	apps := []string{"connections", "subscriptions", "retained", "sys"}
	var levels [3]levelControl
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	c := usageCluster{ctx: ctx, Cluster: clustertest.Start(t, clustertest.Config{Configure: func(i int, cfg *node.Config) {
		s := cfg.Settings
		s.Listen = nil
		for i, app := range apps {
			s.Listen = append(s.Listen, fmt.Sprintf("mqtt://127.0.0.%d:0?app=%s", i+1, app))
		}
		s.Limits.AppMaxConnections, s.Limits.AppMaxSubscriptions, s.Broker.MaxRetained = usageLimit, usageLimit, usageLimit
		s.Broker.SysInterval, s.Cluster.Timeout = time.Second, 3*time.Second // no elections on a busy machine
		cfg.LogControl = &levels[i]
	}})}
	t.Run("connections", func(t *testing.T) {
		c.wantLimit(t, func(name string, shard int) (func(), error) {
			cl, err := c.try(t, 0, name, shard)
			return func() { cl.Close(new(packet.Disconnect)) }, err
		})
	})
	t.Run("subscriptions", func(t *testing.T) {
		clients := []usageClient{c.connect(t, 1, "c", 0), c.connect(t, 1, "c", 1), c.connect(t, 1, "c", 2)}
		c.wantLimit(t, func(name string, shard int) (func(), error) {
			return func() { _ = clients[shard].Unsubscribe(ctx, packet.Unsubscribe{Filters: []string{name}}) }, c.subscribe(clients[shard], name)
		})
	})
	t.Run("retained", func(t *testing.T) {
		cl := c.connect(t, 2, "c", 0)
		c.wantLimit(t, func(name string, shard int) (func(), error) {
			retain := func(payload string) error {
				return cl.Publish(ctx, packet.PublishOut{Topic: c.TopicName(name, shard), QoS: 1, Retain: true, Payload: []byte(payload)})
			}
			return func() { _ = retain("") }, retain("x")
		})
	})
	t.Run("log level", func(t *testing.T) {
		c.until(t, "log level", func() error {
			r, _ := http.NewRequestWithContext(ctx, http.MethodPut, c.Node(1).APIAddress()+"/v1/log-level?level=error", nil)
			answer, err := http.DefaultClient.Do(r)
			if err != nil {
				return err
			}
			defer answer.Body.Close()
			for i := range levels {
				if got := levels[i].Level(); got != slog.LevelError {
					return fmt.Errorf("node %d: got %v after %s, want ERROR", i, got, answer.Status)
				}
			}
			return nil
		})
	})
	t.Run("$SYS", c.testSys)
}

func (c usageCluster) testSys(t *testing.T) {
	var clients []usageClient
	for shard := range c.Shards() {
		cl := c.connect(t, 3, "c", shard)
		err := errors.Join(c.subscribe(cl, "$share/g/work"), c.subscribe(cl, "$SYS/broker/#"),
			cl.Publish(c.ctx, packet.PublishOut{Topic: c.TopicName("t", shard), QoS: 1, Retain: true, Payload: []byte("12")}))
		if err != nil {
			t.Fatal(err)
		}
		clients = append(clients, cl)
	}
	want := map[string]string{"clients/total": "3", "subscriptions/count": "6", "shared_subscriptions/count": "1", "retained messages/count": "3"}
	busy := map[string]string{"clients/connected": "3", "publish/messages/received": "3", "publish/bytes/received": "6"}
	maps.Copy(busy, want)
	for _, cl := range clients {
		c.wantSys(t, cl, busy)
	}
	for _, cl := range clients {
		cl.Close(new(packet.Disconnect))
	}

	// The shards of a node that stops count once, at their next leaders.
	gone := c.Leader(0)
	c.Stop(gone)
	var cl usageClient
	c.until(t, "connect again", func() (err error) {
		cl, err = c.try(t, 3, "c", (gone+1)%c.Nodes())
		return err
	})
	if err := cl.Publish(c.ctx, packet.PublishOut{Topic: "fourth", QoS: 1, Retain: true, Payload: []byte("x")}); err != nil {
		t.Fatal(err)
	}
	if err := c.subscribe(cl, "$SYS/broker/#"); err != nil {
		t.Fatal(err)
	}
	want["retained messages/count"], want["clients/connected"] = "4", "1"
	c.wantSys(t, cl, want)
}
