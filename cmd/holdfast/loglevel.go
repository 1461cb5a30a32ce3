package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"

	"github.com/holdfast-mqtt/holdfast/center"
	"github.com/holdfast-mqtt/holdfast/node/config"
)

const logLevelNotes = `Without a LEVEL the command prints the current one. The next start uses log_level from the configuration again.
In a cluster, a LEVEL applies to all nodes that run. A signal applies to one.

Examples:
  holdfast log-level            what is logged now
  holdfast log-level debug      everything, such as each connection that ends
  kill -USR1 PID                the same by a signal; -USR2 goes back to log_level

Exit codes: 0 done, 1 the node does not answer or refuses, 2 wrong command line.
`

func runLogLevel(ctx context.Context, args []string, stdio Stdio) int {
	fs := newFlagSet(stdio, "log-level", "log-level [flags] [debug|info|warn|error]", logLevelNotes)
	api := fs.String("api", "http://"+config.Default().API, "`URL` of the node's API")
	code, done := parseArgs(fs, stdio, args, func() error {
		if fs.NArg() > 1 {
			return errors.New("name one level")
		}
		switch fs.Arg(0) {
		case "", "debug", "info", "warn", "error":
			return nil
		}
		return fmt.Errorf("%q is none of debug, info, warn and error", fs.Arg(0))
	})
	if done {
		return code
	}
	tool, err := newAPITool(*api)
	if err != nil {
		return usageError(stdio, fs.Name(), err)
	}
	defer tool.Close()
	l, err := tool.logLevel(ctx, fs.Arg(0))
	if err != nil {
		return failure(stdio, fs.Name(), err)
	}
	fmt.Fprintln(stdio.Out, l.Level)
	return exitOK
}

// logLevel sets the node's log level. If level is empty, it only asks for the current one.
func (t *apiTool) logLevel(ctx context.Context, level string) (l center.LogLevel, err error) {
	method, path := http.MethodGet, "/v1/log-level"
	if level != "" {
		method, path = http.MethodPut, path+"?"+url.Values{"level": {level}}.Encode()
	}
	resp, err := t.call(ctx, method, path)
	if err != nil {
		return l, err
	}
	defer resp.Body.Close()
	if err := json.NewDecoder(resp.Body).Decode(&l); err != nil {
		return l, fmt.Errorf("read the node's answer: %w", err)
	}
	return l, nil
}
