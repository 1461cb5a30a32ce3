package node

import (
	"context"
	"fmt"
	"maps"
	"net"
	"path/filepath"
	"strings"

	"github.com/holdfast-mqtt/holdfast/bridge/ximp"
	"github.com/holdfast-mqtt/holdfast/broker"
	"github.com/holdfast-mqtt/holdfast/broker/login"
	"github.com/holdfast-mqtt/holdfast/broker/metric"
	"github.com/holdfast-mqtt/holdfast/broker/mqtt"
	"github.com/holdfast-mqtt/holdfast/cluster/door"
	"github.com/holdfast-mqtt/holdfast/cluster/shard"
	"github.com/holdfast-mqtt/holdfast/internal/peers"
	"github.com/holdfast-mqtt/holdfast/node/config"
	"github.com/holdfast-mqtt/holdfast/storage/memory"
)

// doorway leads the listeners of a node to the homes of a cluster.
type doorway struct {
	*door.Door
	listeners []opened
	lobby     reception      // its fronts read until a client has named itself
	store     broker.Store   // stays empty
	broker    *broker.Broker // never has a Session, but fronts need one
}

// openDoor serves the listeners of a node in a cluster. leader must not block. Unless there is an error, the
// caller must call close when the engine is shut down.
func (n *Node) openDoor(network shard.Network, self shard.Node, shards int, leader func(int) shard.Leader) (*doorway, error) {
	c := n.cfg.Settings
	d := &doorway{listeners: n.listeners, store: memory.New()}
	d.broker = broker.New(broker.Config{Store: d.store})
	d.Door = door.Open(door.Config{
		Engine: n.engine, Network: network, Logger: n.cfg.Log, Self: self.Name, Shards: shards, Leader: leader,
		Direct:    directAddresses(n.listeners, self),
		MaxPacket: 4 * (int(c.Broker.MaxPacketSize) + ximpWindowBytes), // a page of an inbox, even as text
	})
	mc := n.fronts
	mc.Broker, mc.SysInterval = d.broker, -1
	d.lobby = reception{mqtt: mqtt.NewServer(mc, n.engine), native: newNatives(&mc, &c.Broker, n.engine, n.wantsClients), door: d.Door}
	if err := n.listenAt(d.lobby, c, n.listeners, n.cfg.Log); err != nil {
		d.close()
		return nil, err
	}
	return d, nil
}

// host makes the native fronts of h, and leads the clients of t's shard to h. end closes their connections,
// and returns when they are detached.
func (d *doorway) host(t shard.Tenure, h *home) (end func(), err error) {
	maps.Copy(h.native.profiles, d.lobby.native.profiles) // as they were read at the start
	// Another node may have a listener for a protocol that none of this one speaks.
	wanted := []config.Listener{{Protocols: []string{config.XIMP, config.MIOP}}}
	for _, ln := range d.listeners {
		wanted = append(wanted, ln.want)
	}
	for _, w := range wanted {
		if _, _, err := h.native.protocols(&w, new(login.Listener)); err != nil {
			return nil, fmt.Errorf("listener %s: %w", w.URL, err)
		}
	}
	h.run(h.native.beside...)
	return d.Host(t, h.frontFor).End, nil
}

// frontFor implements door.Fronts.
func (h *home) frontFor(e door.Entrance) (door.NewHandler, error) {
	from := &login.Listener{App: e.App, URL: e.URL, Certificate: door.Certificate}
	switch e.Protocol {
	case config.MQTT:
		return h.mqtt.HandlerOf(from), nil
	case config.XIMP:
		if f, ok := byProfile(h.native.ximp, e.Profile); ok {
			return f.server.HandlerOf(&ximp.Listener{Listener: *from, Rules: f.rules}), nil
		}
	case config.MIOP:
		if srv, ok := byProfile(h.native.miop, e.Profile); ok {
			return srv.HandlerOf(from), nil
		}
	case peers.Inner:
		if srv, ok := byProfile(h.native.miop, e.Profile); ok {
			return srv.InnerHandlerOf(from), nil
		}
	}
	return nil, fmt.Errorf("the client's home has no listener for %q with the profile %q: give every node one", e.Protocol, e.Profile)
}

// byProfile returns the front whose profile has that path, else the only one whose file has that name.
func byProfile[F any](fronts map[string]F, path string) (front F, ok bool) {
	if front, ok = fronts[path]; ok {
		return front, true
	}
	alike := 0
	for own, f := range fronts {
		if filepath.Base(own) == filepath.Base(path) {
			front = f
			alike++
		}
	}
	return front, alike == 1
}

// directAddresses returns door.Config.Direct. Two listeners are alike if only host and port differ. One that
// listens on all addresses is named with the host of the node's links.
func directAddresses(listeners []opened, self shard.Node) func(door.Entrance) string {
	type likeness struct{ scheme, path, app string }
	like := func(url, app string) likeness {
		scheme, rest, _ := strings.Cut(url, "://")
		_, path, _ := strings.Cut(rest, "/")
		return likeness{scheme, path, app}
	}
	own, _, _ := net.SplitHostPort(self.Address)
	direct := make(map[likeness]string)
	for _, ln := range listeners {
		addr, ok := ln.Addr().(*net.TCPAddr)
		key := like(ln.url(), ln.want.App)
		switch {
		case !ok, direct[key] != "", !ln.want.Speaks(config.MQTT), addr.IP.IsLoopback() && !net.ParseIP(own).IsLoopback():
		case addr.IP.IsUnspecified():
			direct[key] = net.JoinHostPort(own, fmt.Sprint(addr.Port))
		default:
			direct[key] = addr.String()
		}
	}
	return func(e door.Entrance) string { return direct[like(e.URL, e.App)] }
}

// Drain tells dispatchers that the node stops, and then does what door.Door.Drain does.
func (d *doorway) Drain(ctx context.Context) {
	d.lobby.native.stop()
	d.Door.Drain(ctx)
}

// Measure implements [metric.Source].
func (d *doorway) Measure(s *metric.Set) {
	d.Door.Measure(s)
	d.lobby.mqtt.Measure(s)
	d.lobby.native.Measure(s)
}

// close ends the links and the lobby.
func (d *doorway) close() {
	d.Close()
	d.lobby.mqtt.Stop()
	d.lobby.native.close()
	d.broker.Close()
	_ = d.store.Close() // it has nothing to write
}
