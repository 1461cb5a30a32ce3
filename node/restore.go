package node

import (
	"context"
	"fmt"
	"log/slog"
	"time"

	"github.com/holdfast-mqtt/holdfast/broker"
	"github.com/holdfast-mqtt/holdfast/internal/datadir"
	"github.com/holdfast-mqtt/holdfast/node/config"
	"github.com/holdfast-mqtt/holdfast/storage/memory"
)

// openStore opens the store for Sessions and messages, unless the program has given one. This may
// take some seconds. d is the same store if it is on disk, otherwise nil.
func openStore(cfg *Config) (st broker.Store, d *datadir.Dir, err error) {
	if cfg.Store != nil {
		return cfg.Store, nil, nil
	}
	c := cfg.Settings
	if c.Data == config.InMemory {
		m := memory.New()
		m.BoundLogs(c.Storage.LogMessages, int64(c.Storage.LogBytes))
		return m, nil, nil
	}
	if d, err = datadir.Open(context.Background(), c, cfg.Log); err != nil {
		return nil, nil, err
	}
	return d.Store, d, nil
}

// restore loads the content of the data directory into b, and logs its progress. It calls read when the rest needs
// little of a processor.
func restore(b *broker.Broker, data string, log *slog.Logger, read func()) error {
	began := time.Now()
	finish, err := b.Load(func(records int) {
		log.Info("restoring", "records", records, "took", time.Since(began).Round(time.Millisecond))
	})
	if err != nil {
		return fmt.Errorf("restore from data directory %s: %w", data, err)
	}
	read()
	finish()
	if data != config.InMemory {
		st := b.Stats()
		log.Info("restored", "dir", data, "sessions", st.Sessions, "subscriptions", st.Subscriptions, "retained", st.Retained,
			"took", time.Since(began).Round(time.Millisecond))
	}
	return nil
}
