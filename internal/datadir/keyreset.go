package datadir

import (
	"errors"
	"log/slog"
	"os"
	"path/filepath"

	"github.com/holdfast-mqtt/holdfast/node/config"
)

// The API keys of a cluster can only change while it runs. So a reset is left as an empty file for the node to find.
func keyResetFile(data string) string { return filepath.Join(data, "cluster", "RESET-API-KEYS") }

// OrderKeyReset makes a stopped node of a cluster remove all API keys at its next start.
func OrderKeyReset(c *config.Config, log *slog.Logger) error {
	d, err := OpenStopped(c, log)
	if err != nil {
		return err
	}
	return errors.Join(os.WriteFile(keyResetFile(c.Data), nil, 0o600), d.Close())
}

// TakeKeyReset reports whether a reset was ordered. It does so only once, so that no later start removes new keys.
func TakeKeyReset(data string) bool { return os.Remove(keyResetFile(data)) == nil }
