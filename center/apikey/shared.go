package apikey

import (
	"context"

	"github.com/holdfast-mqtt/holdfast/broker"
)

// sharedValues are the values that all nodes of a cluster have, as in package cluster.
type sharedValues interface {
	Formed() bool
	Changed() <-chan struct{}
	List(prefix string) map[string][]byte
	Put(ctx context.Context, key string, value []byte) error
	Delete(ctx context.Context, key string) error
}

// Shared returns the keys of a cluster. They follow what other nodes change. Damaged ones are listed as with Open.
func Shared(values sharedValues) *Keys {
	k := &Keys{shared: values}
	k.readShared()
	return k
}

// Known reports whether the node knows which keys there are. In a cluster, it does once it has joined.
func (k *Keys) Known() bool {
	k.refresh()
	k.mu.RLock()
	defer k.mu.RUnlock()
	return !k.unknown
}

// refresh reads the keys of a cluster again if they may have changed.
func (k *Keys) refresh() {
	if k.shared == nil {
		return
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	select {
	case <-k.changed:
		k.readShared()
	default:
	}
}

func (k *Keys) readShared() {
	k.changed = k.shared.Changed()
	k.unknown = !k.shared.Formed()
	var values []broker.Value
	for key, value := range k.shared.List(storePrefix) {
		values = append(values, broker.Value{Key: key, Value: value})
	}
	k.byHash, _ = decode(values) // the list shows what is damaged
}

func (k *Keys) writeShared(key string, value []byte) error {
	if value == nil {
		return k.shared.Delete(context.Background(), key)
	}
	return k.shared.Put(context.Background(), key, value)
}

// ResetShared is like Reset for a cluster that runs. It calls removed with the ID of each key.
func ResetShared(ctx context.Context, values sharedValues, removed func(id string)) error {
	if err := values.Delete(ctx, storePrefix); err != nil { // there is no such key, but afterwards this node is up to date
		return err
	}
	for key := range values.List(storePrefix) {
		if err := values.Delete(ctx, key); err != nil {
			return err
		}
		removed(key[len(storePrefix):])
	}
	return nil
}
