package datadir

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"strings"

	"github.com/holdfast-mqtt/holdfast/broker"
	"github.com/holdfast-mqtt/holdfast/cluster"
	"github.com/holdfast-mqtt/holdfast/cluster/shard"
	"github.com/holdfast-mqtt/holdfast/storage/badger"
)

// RestoreCluster makes the data directory of a new cluster's first node from the backup of a single node or
// of a cluster. Errors are as with badger.Restore.
func RestoreCluster(ctx context.Context, dir string, shards int, r io.Reader) error {
	h := homes{shards: shards, shared: make(map[string][]byte)}
	err := cluster.Restore(ctx, dir, shards, r, badger.Sharding{
		Session:  func(key broker.SessionKey) int { return shard.Of(key.ClientID, shards) },
		Retained: func(topicName string) int { return shard.OfTopic(topicName, shards) },
		Value:    func(app, key string, value []byte) uint64 { return uint64(h.value(app, key, value)) },
	}, h.shared)
	if err != nil {
		return fmt.Errorf("restore into %s: %w", dir, err)
	}
	return nil
}

// homes says where a cluster looks for what a single node has stored.
type homes struct {
	shards int
	shared map[string][]byte
}

func (h homes) of(clientID string) shard.Set { return shard.Only(shard.Of(clientID, h.shards)) }

// value returns the shards for a value. Package push lists the keys of Apps.
func (h homes) value(app, key string, value []byte) shard.Set {
	kind, rest, _ := strings.Cut(key, "/")
	before, after, _ := strings.Cut(rest, "\x00")
	switch {
	case app == "":
		return h.nodeValue(key, value)
	case kind == "r":
		if _, device, ok := strings.Cut(before, "/"); ok {
			return h.of(device)
		}
		return shard.All(h.shards) // a sheet has the receipts of several devices
	case kind == "c":
		return h.of(before)
	case kind == "g":
		return h.of(after)
	case kind == "i":
		return shard.Only(shard.OfTopic(rest, h.shards))
	case kind == "webhook": // a dead letter
		name, _, _ := strings.Cut(rest, "/")
		return h.of(shard.Webhook + name)
	case kind == "p", kind == "m", kind == "j", kind == "d": // each shard uses them for its own devices
		return shard.All(h.shards)
	}
	return shard.Only(0)
}

// nodeValue returns the shards for a value that belongs to no App.
func (h homes) nodeValue(key string, value []byte) shard.Set {
	switch kind, rest, _ := strings.Cut(key, "/"); {
	case kind == "k": // an API key
		h.shared[key] = value
		return 0
	case kind == "presence":
		_, clientID, _ := strings.Cut(rest, "/")
		return h.of(clientID)
	case strings.HasPrefix(kind, "bridge:"):
		return h.of("$bridge:" + rest)
	case kind == "n": // the number of receipts is that of no shard; they expire without it
		return 0
	case strings.HasPrefix(kind, "scan:"): // about a mailbox, which is in one of them
		return shard.All(h.shards)
	case kind == "q", kind == "webhooks", kind == "s" && !isForTopic(value): // each shard picks what is its own
		return shard.All(h.shards)
	case kind == "w", strings.HasPrefix(kind, "wave:"): // about a broadcast
		return shard.All(h.shards)
	}
	return shard.Only(0)
}

// isForTopic reports whether a push for later goes to a topic. Then one shard publishes it for all.
func isForTopic(scheduled []byte) bool {
	var p struct{ Topic string }
	return json.Unmarshal(scheduled, &p) == nil && p.Topic != ""
}
