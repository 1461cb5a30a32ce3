package mqttlink

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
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

// maxPruned bounds the records that one call of Prune looks at.
const maxPruned = 1000

// Prune ends the Sessions of all Links that have run on b and are not in keep, with the messages
// that wait in them. They would collect messages for ever. It returns the names of these Links, and
// blocks while it uses store, which is that of b.
func Prune(ctx context.Context, b *broker.Broker, store broker.ValueStore, keep []Config) (ended []string, err error) {
	var records []broker.Value
	loaded := make(commit, 1)
	store.LoadValues("", recordPrefix, "", maxPruned, func(vs []broker.Value, _ bool, err error) {
		records = vs
		loaded <- err
	})
	if err := loaded.wait(ctx); err != nil {
		return nil, fmt.Errorf("list the stored bridges: %w", err)
	}
	for _, r := range records {
		if slices.ContainsFunc(keep, func(c Config) bool { return recordKey(&c) == r.Key }) {
			continue
		}
		var c Config
		c.App, c.Name, _ = strings.Cut(strings.TrimPrefix(r.Key, recordPrefix), "/")
		app := b.App(c.App) // it may have had no client yet
		if err := b.EndSession(ctx, app.Name(), c.Session().ClientID); err != nil && !errors.Is(err, broker.ErrNoSession) {
			return ended, fmt.Errorf("end the Session of the bridge %s: %w", c.Name, err)
		}
		store.SetValue("", r.Key, nil, time.Time{}, nil)
		ended = append(ended, c.Name)
	}
	return ended, nil
}
