package mqttlink

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-mqtt/holdfast/broker"
)

// record is what a Link stores beside its Session. It is a value of no App, as JSON, under the key
// "bridge:APP/NAME".
type record struct {
	// ID is random. It is in the Link's marks, and in its default Client Identifier.
	ID string `json:"id"`
	// Local and Remote are all Topic Filters that the two Sessions may be subscribed to. MQTT has no way
	// to ask for them, and those of a removed Route must be ended.
	Local  []string `json:"local"`
	Remote []string `json:"remote"`
	// Settled describes the Routes for which the remote broker has granted all subscriptions.
	Settled string `json:"settled"`
	// Unsure means that a CONNECT has got no answer since then. It may have begun a Session without them.
	Unsure bool `json:"unsure,omitempty"`
	// MaxQueuedMessages and MaxQueuedBytes are those of Config, for a node whose settings lack the Link.
	MaxQueuedMessages int `json:"max_queued_messages,omitempty"`
	MaxQueuedBytes    int `json:"max_queued_bytes,omitempty"`

	store  broker.ValueStore
	key    string
	stored []byte
}

const recordPrefix = "bridge:"

func recordKey(c *Config) string { return recordPrefix + c.Session().App + "/" + c.Name }

// loadRecord reads the record of a Link, or makes a new one.
func loadRecord(ctx context.Context, store broker.ValueStore, c *Config) (*record, error) {
	r := &record{ID: strings.ToLower(rand.Text()[:12]), store: store, key: recordKey(c)}
	loaded := make(commit, 1)
	store.LoadValue("", r.key, func(value []byte, err error) {
		if r.stored = value; err == nil && value != nil {
			err = json.Unmarshal(value, r)
		}
		loaded <- err
	})
	if err := loaded.wait(ctx); err != nil {
		return nil, fmt.Errorf("read the state of the bridge: %w", err)
	}
	return r, nil
}

// save stores r if it has changed, and blocks until it is on disk.
func (r *record) save(ctx context.Context) error {
	text, err := json.Marshal(r)
	if err != nil || bytes.Equal(text, r.stored) {
		return err
	}
	saved := make(commit, 1)
	r.store.SetValue("", r.key, text, time.Time{}, saved)
	if err := saved.wait(ctx); err != nil {
		return fmt.Errorf("store the state of the bridge: %w", err)
	}
	r.stored = text
	return nil
}

// without returns the filters that are not among others.
func without(filters, others []string) []string {
	return slices.DeleteFunc(slices.Clone(filters), func(f string) bool { return slices.Contains(others, f) })
}
