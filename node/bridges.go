package node

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/holdfast-mqtt/holdfast/bridge/mqttlink"
	"github.com/holdfast-mqtt/holdfast/broker"
	"github.com/holdfast-mqtt/holdfast/broker/mqtt/packet"
	"github.com/holdfast-mqtt/holdfast/node/config"
)

// bridges are the bridges of the settings. The Guard measures those that run.
type bridges struct {
	mqttlink.Guard
	configs []mqttlink.Config
	log     *slog.Logger
}

// newBridges reads the bridges of c, and adds to settings what each Broker of the node needs for them.
func newBridges(settings *broker.Config, c *config.Config, log *slog.Logger) (*bridges, error) {
	all := &bridges{log: log}
	if len(c.Bridges) == 0 {
		return all, nil
	}
	settings.Hooks = append(settings.Hooks, &all.Guard)
	settings.Reserved = make(map[broker.SessionKey]broker.Reservation)
	for _, name := range slices.Sorted(maps.Keys(c.Bridges)) {
		link, err := linkConfig(c.Bridges[name])
		if err != nil {
			return nil, fmt.Errorf("bridges.%s: %w", name, err)
		}
		link.Name, link.Guard, link.Log, link.MaxIncomingSize = name, &all.Guard, log, int(c.Broker.MaxPacketSize)
		settings.Reserved[link.Session()] = link.Reservation()
		all.configs = append(all.configs, link)
	}
	return all, checkBridgeFiles(c.Bridges)
}

var bridgeVersions = map[string]packet.Version{"3.1": packet.V31, "3.1.1": packet.V311, "5": packet.V5}

func linkConfig(b config.Bridge) (c mqttlink.Config, err error) {
	c = mqttlink.Config{
		App: b.App, RemoteClientID: b.ClientID, Version: bridgeVersions[b.Version], KeepAlive: b.KeepAlive,
		CleanStart: b.CleanStart, StateTopic: b.StateTopic, KeepRefused: b.KeepRefused,
		MaxInflight: uint16(b.MaxInflight), MaxOutgoingSize: int(b.MaxPacketSize),
		MaxQueuedMessages: b.MaxQueuedMessages, MaxQueuedBytes: int(min(b.MaxQueuedBytes, math.MaxInt32)),
		Credentials: func() (mqttlink.Credentials, error) { return readCredentials(&b) },
	}
	if b.LoopWindow != nil {
		c.LoopWindow = orNone(*b.LoopWindow)
	}
	for _, line := range b.Topics {
		t, err := config.ParseBridgeTopic(line)
		if err != nil {
			return c, err
		}
		c.Routes = append(c.Routes, mqttlink.Route{
			Pattern: t.Pattern, In: t.In, Out: t.Out, QoS: broker.QoS(t.QoS), LocalPrefix: t.LocalPrefix, RemotePrefix: t.RemotePrefix,
		})
	}
	c.URLs, err = b.URLs()
	return c, err
}

// bridgeStartTimeout is how long the start of bridges waits for the Store.
const bridgeStartTimeout = 30 * time.Second

// reserveMissing looks for bridges that have run on settings.Store and that this node's settings lack. It
// keeps their Sessions reserved, so that no message is lost before they are back.
func (all *bridges) reserveMissing(settings *broker.Config) error {
	values, ok := settings.Store.(broker.ValueStore)
	if !ok {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), bridgeStartTimeout)
	defer cancel()
	missing, err := mqttlink.Missing(ctx, values, all.configs)
	if len(missing) == 0 {
		return err
	}
	reserved := make(map[broker.SessionKey]broker.Reservation) // other Brokers use the old map
	maps.Copy(reserved, settings.Reserved)
	for _, c := range missing {
		reserved[c.Session()] = c.Reservation()
	}
	settings.Reserved = reserved
	return nil
}

// start starts the bridges whose Sessions are at home in b, and retires the missing ones.
// Close the links before b.
func (all *bridges) start(ctx context.Context, b *broker.Broker, store broker.Store) (links, error) {
	values, ok := store.(broker.ValueStore)
	if !ok && len(all.configs) > 0 {
		return nil, errors.New("bridges: the Store keeps no values")
	}
	if !ok {
		return nil, nil
	}
	ctx, cancel := context.WithTimeout(ctx, bridgeStartTimeout)
	defer cancel()
	missing, err := mqttlink.Missing(ctx, values, all.configs)
	if err != nil {
		all.log.Warn("bridge_not_removed", "error", err)
	}
	for _, c := range missing {
		if exists, err := mqttlink.Retire(ctx, b, c); err != nil {
			all.log.Warn("bridge_not_removed", "bridge", c.Name, "error", err)
		} else if exists {
			all.log.Warn("bridge_removed", "bridge", c.Name)
		}
	}
	var started links
	for _, c := range all.configs {
		if !b.IsHome(c.Session().ClientID) {
			continue
		}
		l, err := mqttlink.Start(ctx, b, values, c)
		if err != nil {
			started.close()
			return nil, fmt.Errorf("bridges.%s: %w", c.Name, err)
		}
		started = append(started, l)
	}
	return started, nil
}

// links are the bridges that run on one Broker.
type links []*mqttlink.Link

func (ls links) close() {
	for _, l := range ls {
		l.Close()
	}
}
