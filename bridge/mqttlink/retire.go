package mqttlink

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-mqtt/holdfast/broker"
)

const (
	// maxRecords bounds the records that Missing looks at.
	maxRecords = 1000
	// retiredExpiry is how long the Session of a retired Link lasts.
	retiredExpiry = 7 * 24 * time.Hour
)

// Missing returns the Links that have run on store and are not among configs, with only their Name, App and
// the bounds of their queue. The Broker needs their Reservations too, or it cuts their queues down to the
// size of any other. Missing blocks while it uses store.
func Missing(ctx context.Context, store broker.ValueStore, configs []Config) (missing []Config, err error) {
	var values []broker.Value
	loaded := make(commit, 1)
	store.LoadValues("", recordPrefix, "", maxRecords, func(vs []broker.Value, _ bool, err error) {
		values = vs
		loaded <- err
	})
	if err := loaded.wait(ctx); err != nil {
		return nil, fmt.Errorf("list the stored bridges: %w", err)
	}
	for _, v := range values {
		if slices.ContainsFunc(configs, func(c Config) bool { return recordKey(&c) == v.Key }) {
			continue
		}
		var r record
		_ = json.Unmarshal(v.Value, &r) // a damaged one gets the default bounds
		c := Config{MaxQueuedMessages: r.MaxQueuedMessages, MaxQueuedBytes: r.MaxQueuedBytes}
		c.App, c.Name, _ = strings.Cut(strings.TrimPrefix(v.Key, recordPrefix), "/")
		missing = append(missing, c)
	}
	return missing, nil
}

// Retire lets the Session of a missing Link expire 7 days after the first call, unless the Link is started
// again. Until then it goes on collecting: the settings may be wrong, or older than those of other nodes.
// Retire reports whether there is such a Session, and blocks while b uses its Store.
func Retire(ctx context.Context, b *broker.Broker, c Config) (exists bool, err error) {
	c.setDefaults()
	l := &Link{cfg: c, broker: b, app: b.App(c.App), session: c.Session(), scratch: [2]*broker.Scratch{out: b.NewScratch(nil)}}
	found := b.ClientsOf(ctx, []broker.SessionKey{l.session})
	exists = len(found) > 0 && !found[0].InboxOnly
	if !exists || found[0].Expiry >= 0 {
		return exists, nil
	}
	session, err := l.attach(ctx, uint32(retiredExpiry/time.Second), func(error) {})
	if err == nil {
		session.detach(l.scratch[out])
	}
	return true, err
}
