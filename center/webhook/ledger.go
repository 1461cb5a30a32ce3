package webhook

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"maps"
	"time"

	"github.com/holdfast-mqtt/holdfast/cluster/shard"
)

// ledger remembers the Sessions of the rules, so that a rule that was removed leaves nothing
// behind that collects messages.
type ledger struct {
	store   values
	entries map[string]entry // by the rule's name
}

// entry is the Session of a rule.
type entry struct {
	App string `json:"app"`
	// ClientID ends with random text, so that no device can take the Session.
	ClientID string `json:"client_id"`
}

// The ledger is a single value, which belongs to the node.
const (
	ledgerApp = ""
	ledgerKey = "webhooks"
)

func (l *ledger) load(ctx context.Context, store values) error {
	l.store, l.entries = store, make(map[string]entry)
	text, err := store.get(ctx, ledgerApp, ledgerKey)
	if err == nil && text != nil {
		err = json.Unmarshal(text, &l.entries)
	}
	if err != nil {
		return fmt.Errorf("read the Sessions of webhooks: %w", err)
	}
	return nil
}

// enter gives each rule a Client Identifier, and returns the Sessions that nobody needs any more. If it
// returns an error, the entries stay as they were.
func (l *ledger) enter(ctx context.Context, rules []Rule) (left []entry, err error) {
	next := make(map[string]entry)
	for _, r := range rules {
		e := l.entries[r.Name]
		if e.App != r.App {
			e = entry{App: r.App, ClientID: shard.Webhook + r.Name + ":" + rand.Text()}
		}
		next[r.Name] = e
	}
	if maps.Equal(next, l.entries) { // so that a node with a full disk starts
		return nil, nil
	}
	text, err := json.Marshal(next)
	if err == nil {
		err = l.store.set(ctx, ledgerApp, ledgerKey, text, time.Time{})
	}
	if err != nil {
		return nil, fmt.Errorf("store the Sessions of webhooks: %w", err)
	}
	for name, e := range l.entries {
		if next[name] != e {
			left = append(left, e)
		}
	}
	l.entries = next
	return left, nil
}
