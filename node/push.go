package node

import (
	"log/slog"
	"time"

	"github.com/holdfast-mqtt/holdfast/broker"
	"github.com/holdfast-mqtt/holdfast/center/apikey"
	"github.com/holdfast-mqtt/holdfast/center/presence"
	"github.com/holdfast-mqtt/holdfast/center/push"
	"github.com/holdfast-mqtt/holdfast/node/config"
)

// newKeys returns the keys for the HTTP API, or nil if the Store keeps no values. It blocks while it
// reads them. Damaged keys close the API to their owners, but the broker is needed all the same.
func newKeys(store broker.Store, log *slog.Logger) *apikey.Keys {
	values, ok := store.(broker.ValueStore)
	if !ok {
		return nil
	}
	keys, err := apikey.Open(values)
	if err != nil {
		log.Error("api_keys_damaged", "error", err)
	}
	return keys
}

// newPush returns what carries out the pushes of the HTTP API, and sets it as the broker's Tracker. It
// returns nil if the Store keeps no values. Receipts of stored messages are written whether or not the
// API is on.
func (n *Node) newPush(settings *broker.Config, shard int, log *slog.Logger) *push.Service {
	c := n.cfg.Settings
	store, ok := settings.Store.(broker.ValueStore)
	if !ok {
		return nil
	}
	pc := pushConfig(c)
	pc.Store, pc.Log = store, log
	if settings.Router != nil {
		pc.Shard, pc.Shards = shard, c.Cluster.Shards
		pc.Usage, pc.Gateway = settings.Usage, n.member.pushes
	}
	p := push.New(pc)
	settings.Tracker = p
	if c.Push.GroupTopics {
		settings.Groups = p
	}
	return p
}

func pushConfig(c *config.Config) push.Config {
	return push.Config{
		Largest: int(c.Broker.MaxPacketSize), Keep: c.Push.KeepReceipts, MaxReceipts: c.Push.MaxReceipts,
		GroupTopics: c.Push.GroupTopics, MailboxAge: c.Storage.MailboxAge,
	}
}

// newPresence returns what publishes which clients are connected, or nil if after is 0 or the Store keeps
// no values.
func newPresence(settings *broker.Config, after time.Duration, log *slog.Logger) *presence.Watcher {
	store, ok := settings.Store.(broker.ValueStore)
	if !ok || after == 0 {
		return nil
	}
	return presence.New(store, after, log)
}
