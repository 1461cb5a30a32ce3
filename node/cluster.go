package node

import (
	"context"
	"errors"
	"path/filepath"
	"time"

	"github.com/holdfast-mqtt/holdfast/broker/metric"
	"github.com/holdfast-mqtt/holdfast/center/push"
	"github.com/holdfast-mqtt/holdfast/cluster"
	"github.com/holdfast-mqtt/holdfast/cluster/call"
	"github.com/holdfast-mqtt/holdfast/cluster/route"
	"github.com/holdfast-mqtt/holdfast/cluster/shard"
	"github.com/holdfast-mqtt/holdfast/internal/peers"
)

// lastMessages is how long a shard that is handed over may take to send off what was published in it.
const lastMessages = time.Second

// member holds what a node needs only in a cluster.
type member struct {
	cluster *cluster.Cluster
	router  *route.Router
	door    *doorway
	calls   *call.Exchange
	pushes  *push.Gateway
}

// openCluster opens the ports and the directory of a node of a cluster. It does not wait for other nodes.
func openCluster(cfg *Config) (*member, error) {
	cc, err := clusterConfig(cfg)
	if err != nil {
		return nil, err
	}
	m := new(member)
	if m.cluster, err = cluster.Open(cc); err != nil {
		return nil, err
	}
	c := m.cluster
	m.router = route.New(route.Config{
		Self: c.Self().Name, Shards: c.Shards(), Network: c.Network(), Nodes: c.Nodes, Changed: func() { m.door.Changed() }, Log: cfg.Log,
		Disk: route.File(filepath.Join(cc.Store.Dir, "cluster", "routes")),
	})
	return m, nil
}

// serveCluster leads the listeners to the shards, and offers to lead some.
func (n *Node) serveCluster() (err error) {
	m := n.member
	c := m.cluster
	if m.door, err = n.openDoor(c.Network(), c.Self(), c.Shards(), m.router.Leader); err != nil {
		return err
	}
	n.openGateway()
	m.router.Start()
	c.Start(n.serveShard)
	return nil
}

// serveShard is the node's shard.ServeFunc.
func (n *Node) serveShard(ctx context.Context, t shard.Tenure) error {
	defer n.countShard(t)()
	port := n.member.router.Open(t)
	closePort := func() {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), lastMessages)
		defer cancel()
		port.Close(ctx)
	}
	settings := n.brokers
	settings.Store, settings.Router, settings.Logger = t.Store, port, n.cfg.Log.With("shard", t.Shard)
	endLoad := n.opening.begin(ctx)
	h, err := n.openHome(settings, t.Shard, endLoad)
	endLoad()
	if err != nil {
		closePort()
		return err
	}
	defer h.close()
	defer closePort()
	if err := n.startServices(h); err != nil {
		h.stopLogins()
		return err
	}
	port.Deduplicate(h.webhooks.Posts)
	port.Serve(h.broker) // before the first client, whose SUBSCRIBE must wait for the other shards
	h.native.shard = &peers.Shard{
		Tenure: t, Router: n.member.router, Port: port, Calls: n.member.calls, Door: n.member.door.Door, Methods: make(call.Methods),
	}
	endConnections, err := n.member.door.host(t, h)
	if err != nil {
		h.stopLogins()
		return err
	}
	defer endConnections()
	defer h.stopLogins()

	n.homes.add(h)
	defer n.homes.remove(h)
	h.calls = n.takeCalls(t, h)
	defer h.calls.Stop()
	t.Loaded()
	<-ctx.Done()
	return nil
}

// shards returns over how many Brokers the Sessions are spread.
func (n *Node) shards() int {
	if n.member == nil {
		return 1
	}
	return n.member.cluster.Shards()
}

// failed returns the reason why the node cannot be a member. m may be nil: then nothing ever comes.
func (m *member) failed() <-chan error {
	if m == nil {
		return nil
	}
	return m.cluster.Failed()
}

// Measure implements [metric.Source].
func (m *member) Measure(s *metric.Set) {
	m.cluster.Measure(s)
	m.router.Measure(s)
	m.door.Measure(s)
}

// leaveCluster says goodbye to the clients, and hands the shards over to other nodes.
func (n *Node) leaveCluster(ctx context.Context) error {
	m := n.member
	if m.door != nil {
		m.door.Drain(ctx)
		defer m.door.close()
	}
	err := m.cluster.Close(ctx)
	if m.calls != nil {
		m.calls.Close()
	}
	m.router.Close()
	n.logins.Stop()
	return errors.Join(err, n.engine.Shutdown(ctx))
}
