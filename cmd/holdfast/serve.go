package main

import (
	"context"
	"log/slog"
	"os"
	"os/signal"
	"sync"
	"syscall"

	"github.com/holdfast-mqtt/holdfast/node"
	"github.com/holdfast-mqtt/holdfast/node/config"
)

const serveNotes = `Examples:
  holdfast serve                                     MQTT on 127.0.0.1:1883, API on 127.0.0.1:8088
  holdfast serve --listen mqtt://0.0.0.0:1883 --allow-anonymous
  holdfast serve --listen unix:///run/holdfast.sock --api off
  holdfast serve --data /var/lib/holdfast --broker-auto-subscribe 'qos=1 devices/%c/in'
  holdfast serve --data memory                       nothing survives the process
  HOLDFAST_LOG_LEVEL=debug holdfast serve --config /etc/holdfast/holdfast.yaml

Each flag is also a key of the YAML file (--log-level is log_level) and an environment variable
(HOLDFAST_LOG_LEVEL). A flag wins over the environment, the environment over the file. The file has
more settings (of mailboxes, the disk, limits). docs/reference/configuration.md explains them, and 'holdfast config show'
prints the configuration in effect.

Signals: SIGTERM or SIGINT shuts down in good order within 5 s, a second one at once. SIGHUP reloads limits, apps and
webhooks from the configuration. SIGUSR1 turns on debug logging, SIGUSR2 goes back to log_level.
Exit codes: 0 ended by a signal, 1 failure, 2 wrong command line, environment or configuration file.
`

func runServe(ctx context.Context, args []string, stdio Stdio) int {
	return serve(ctx, args, stdio, node.New)
}

// serve is runServe with the function that creates the node, which tests replace.
func serve(ctx context.Context, args []string, stdio Stdio, start func(node.Config) (*node.Node, error)) int {
	fs := newFlagSet(stdio, "serve", "serve [flags]", serveNotes)
	config.AddFlags(fs)
	if code, done := parse(fs, stdio, args); done {
		return code
	}
	load := func() (*config.Config, error) { return config.Load(fs, os.Environ()) }
	c, err := load()
	if err != nil {
		return configError(stdio, fs.Name(), err)
	}
	pipe := newLogPipe(stdio.Err, slog.New(newLogHandler(stdio.Err, c.LogFormat, slog.LevelInfo)))
	defer pipe.Close()
	log, level := newLevelledLogger(pipe, c.LogLevel, c.LogFormat)
	defer level.obey()()
	for _, w := range c.Warnings() {
		log.Warn("setting_without_effect", "reason", w)
	}
	hangup := make(chan os.Signal, 1) // one waiting signal is enough
	signal.Notify(hangup, syscall.SIGHUP)
	defer signal.Stop(hangup)
	n, err := start(node.Config{Settings: c, Log: log, LogControl: level, Version: version, OwnsProcess: true})
	if err == nil {
		err = runNode(ctx, n, log, hangup, load)
	}
	if err != nil {
		return failure(stdio, fs.Name(), err)
	}
	return exitOK
}

// runNode runs n until ctx ends or n fails, and keeps systemd informed. At each hangup it reloads
// the configuration with load.
func runNode(ctx context.Context, n *node.Node, log *slog.Logger, hangup <-chan os.Signal, load func() (*config.Config, error)) error {
	notify("READY=1")
	log.Info("ready", "version", version, "pid", os.Getpid())
	ctx, stop := context.WithCancel(ctx)
	var beside sync.WaitGroup
	beside.Go(func() {
		for {
			select {
			case <-ctx.Done():
				notify("STOPPING=1")
				return
			case <-hangup:
				reloadNode(n, log, load)
			}
		}
	})
	err := n.Run(ctx)
	stop()
	beside.Wait()
	return err
}
