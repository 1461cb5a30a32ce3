package node

import (
	"context"
	"time"

	"github.com/holdfast-mqtt/holdfast/center"
	"github.com/holdfast-mqtt/holdfast/center/apikey"
	"github.com/holdfast-mqtt/holdfast/center/push"
	"github.com/holdfast-mqtt/holdfast/cluster"
	"github.com/holdfast-mqtt/holdfast/cluster/call"
	"github.com/holdfast-mqtt/holdfast/cluster/shard"
	"github.com/holdfast-mqtt/holdfast/internal/datadir"
)

// openGateway lets the API and the webhooks of this node reach all shards.
func (n *Node) openGateway() {
	m := n.member
	m.calls = call.Open(call.Config{Shards: n.shards(), Network: m.cluster.Network(), Leader: m.router.Leader, Log: n.cfg.Log})
	m.pushes = push.NewGateway(pushConfig(n.cfg.Settings), m.calls)
	n.keys = apikey.Shared(sharedKeys{m.cluster, m.calls})
}

// takeCalls offers h to the gateways of all nodes.
func (n *Node) takeCalls(t shard.Tenure, h *home) *call.Host {
	ms := h.native.shard.Methods // the fronts have added theirs
	h.push.Offer(ms)
	center.OfferShard(ms, h.broker, h.webhooks, n.refusals, h.log)
	callAwaitKey.Serve(ms, n.member.awaitKey)
	return n.member.calls.Host(t, ms)
}

// sharedKeys keeps API keys in the cluster. A change waits a moment for the other nodes, because the caller's next
// request may go to any of them.
type sharedKeys struct {
	*cluster.Cluster
	calls *call.Exchange
}

// keyChange says that a key has come or gone.
type keyChange struct {
	Key    string
	Exists bool
}

const (
	callAwaitKey call.Method[keyChange, bool] = "keys.await"

	keySpreadTime = 3 * time.Second
)

func (k sharedKeys) Put(ctx context.Context, key string, value []byte) error {
	return k.spread(ctx, keyChange{key, true}, k.Cluster.Put(ctx, key, value))
}

func (k sharedKeys) Delete(ctx context.Context, key string) error {
	return k.spread(ctx, keyChange{key, false}, k.Cluster.Delete(ctx, key))
}

func (k sharedKeys) spread(ctx context.Context, c keyChange, err error) error {
	if err == nil {
		ctx, cancel := context.WithTimeout(ctx, keySpreadTime)
		defer cancel()
		_, _ = callAwaitKey.All(ctx, k.calls, c, nil) // a node that is away learns of it when it is back
	}
	return err
}

// awaitKey reports whether this node learns of a change before ctx ends.
func (m *member) awaitKey(ctx context.Context, c keyChange) bool {
	for {
		changed := m.cluster.Changed()
		if _, exists := m.cluster.Get(c.Key); exists == c.Exists {
			return true
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return false
		}
	}
}

// resetKeys carries out 'holdfast apikey reset' in a cluster. It tries until the node reaches a majority, or ctx ends.
func (n *Node) resetKeys(ctx context.Context) {
	if n.member == nil || !datadir.TakeKeyReset(n.cfg.Settings.Data) {
		return
	}
	removed := func(id string) { n.cfg.Log.Info("api_key_revoked", "id", id, "caller", "holdfast apikey reset") }
	for apikey.ResetShared(ctx, n.member.cluster, removed) != nil {
		select {
		case <-time.After(time.Second):
		case <-ctx.Done():
			return
		}
	}
}
