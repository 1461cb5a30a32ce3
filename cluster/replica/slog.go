package replica

import (
	"bytes"
	"context"
	"log/slog"

	"github.com/hashicorp/go-hclog"
)

// libraryLog passes the library's messages on for debugging. It calls each failed heartbeat an error,
// so this package logs what an operator must know by itself.
func libraryLog(log *slog.Logger) hclog.Logger {
	if !log.Enabled(context.Background(), slog.LevelDebug) {
		return hclog.NewNullLogger()
	}
	return hclog.New(&hclog.LoggerOptions{Output: debugLines{log}, Level: hclog.Info, DisableTime: true})
}

type debugLines struct{ log *slog.Logger }

// Write implements io.Writer.
func (d debugLines) Write(line []byte) (int, error) {
	d.log.Debug("raft", "text", string(bytes.TrimSpace(line)))
	return len(line), nil
}
