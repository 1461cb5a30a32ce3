package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"

	"github.com/spf13/pflag"

	"github.com/holdfast-mqtt/holdfast/center"
	"github.com/holdfast-mqtt/holdfast/cluster"
	"github.com/holdfast-mqtt/holdfast/internal/datadir"
	"github.com/holdfast-mqtt/holdfast/node/config"
	"github.com/holdfast-mqtt/holdfast/storage/badger"
)

const storeUsage = `Usage:
  holdfast store stats [flags]          count what is stored
  holdfast store check [flags]          read everything that is stored and list what is damaged
  holdfast store backup FILE [flags]    write a backup; - is standard output
  holdfast store restore FILE [flags]   create a data directory from a backup; - is standard input

The data directory is that of --data, HOLDFAST_DATA or the configuration file (--config, HOLDFAST_CONFIG), as with
'holdfast serve'. The node that uses it must be stopped. For a running node use --api: the node then does the work
itself and goes on serving. 'restore' always needs a stopped node.

In a cluster, 'stats' and 'check' read the copies that one node has, and 'backup --api' saves the whole cluster.

Examples:
  holdfast store stats --data /var/lib/holdfast
  holdfast store backup /backup/holdfast.bak --api http://127.0.0.1:8088
  holdfast store restore /backup/holdfast.bak --data /var/lib/holdfast

Exit codes: 0 done, 1 it could not be done or 'check' has found damage, 2 wrong command line or configuration.
`

// storeNotes is the end of each subcommand's help text.
const storeNotes = `
Exit codes: 0 done, 1 it could not be done, 2 wrong command line or configuration.
`

func runStore(ctx context.Context, args []string, stdio Stdio) int {
	return runSubcommand(ctx, args, stdio, "store", storeUsage, []subcommand{
		{"stats", runStoreStats},
		{"check", runStoreCheck},
		{"backup", runStoreBackup},
		{"restore", runStoreRestore},
	})
}

// storeTool gives an operator access to a store: a data directory, or the API of a node. Its
// methods block until they are done or ctx ends. progress is called with the number of keys read so
// far.
type storeTool interface {
	Report(ctx context.Context, progress func(keys uint64)) (center.StoreReport, error)
	Check(ctx context.Context, progress func(keys uint64), fault func(center.StoreFault)) (center.StoreCheck, error)
	Backup(ctx context.Context, w io.Writer) error
	Close() error
}

// storeFlags holds the flags that say where the store is.
type storeFlags struct {
	fs  *pflag.FlagSet
	api *string // nil if the command only works on a directory
}

func addStoreFlags(fs *pflag.FlagSet, api bool) *storeFlags {
	f := &storeFlags{fs: fs}
	fs.String("data", config.DefaultData, "the data `directory` of a node that is stopped")
	fs.String("config", "", "take the data directory from this YAML `file`")
	if api {
		f.api = fs.String("api", "", "`URL` of the API of a node that is running, as in http://127.0.0.1:8088")
	}
	return f
}

// load returns the configuration. Only the data directory and the settings of storage matter here.
func (f *storeFlags) load() (*config.Config, error) {
	settings := pflag.NewFlagSet(f.fs.Name(), pflag.ContinueOnError)
	f.fs.VisitAll(func(flag *pflag.Flag) {
		if flag.Name != "cluster" { // a switch here, and an address in the settings
			settings.AddFlag(flag)
		}
	})
	c, err := config.Load(settings, os.Environ())
	if err == nil && c.Data == config.InMemory {
		err = errors.New("data: \"memory\" is no directory: name one with --data")
	}
	return c, err
}

// open returns the store that the flags name. If this fails, it prints the reason and returns an
// exit code other than 0.
func (f *storeFlags) open(ctx context.Context, stdio Stdio) (storeTool, int) {
	name := f.fs.Name()
	if *f.api != "" {
		if f.fs.Changed("data") {
			return nil, usageError(stdio, name, errors.New("--data and --api exclude each other: a node knows its own directory"))
		}
		tool, err := newAPITool(*f.api)
		if err != nil {
			return nil, usageError(stdio, name, err)
		}
		return tool, exitOK
	}
	c, err := f.load()
	if err != nil {
		return nil, configError(stdio, name, err)
	}
	d, err := openDirectory(ctx, c, newLogger(stdio.Err, "error", "text"))
	if err != nil {
		return nil, failure(stdio, name, err)
	}
	return d, exitOK
}

// openStopped opens the data directory of a stopped node. Unlike a node, it does not create one.
func openStopped(ctx context.Context, c *config.Config, log *slog.Logger) (*datadir.Dir, error) {
	switch info, err := os.Stat(c.Data); {
	case errors.Is(err, fs.ErrNotExist):
		return nil, fmt.Errorf("data directory %s is not there", c.Data)
	case cluster.HasDirectory(c.Data):
		return nil, fmt.Errorf("data directory %s belongs to a node of a cluster: ask a running node with --api", c.Data)
	case err == nil && info.IsDir():
		tables, _ := filepath.Glob(filepath.Join(c.Data, "*.sst")) // if there are tables, it is a damaged data directory
		if _, err := os.Stat(filepath.Join(c.Data, "MANIFEST")); errors.Is(err, fs.ErrNotExist) && len(tables) == 0 {
			return nil, fmt.Errorf("%s is no data directory: it has no MANIFEST", c.Data)
		}
	}
	d, err := datadir.Open(ctx, c, log)
	return d, adviseInUse(c, err)
}

// openDirectory is like openStopped, but also takes the directory of a cluster's node.
func openDirectory(ctx context.Context, c *config.Config, log *slog.Logger) (storeTool, error) {
	if !cluster.HasDirectory(c.Data) {
		return openStopped(ctx, c, log)
	}
	d, err := datadir.OpenStopped(c, log)
	return d, adviseInUse(c, err)
}

// adviseInUse names the node's API if err means that the node runs.
func adviseInUse(c *config.Config, err error) error {
	if errors.Is(err, badger.ErrInUse) {
		api := c.API
		if api == "off" {
			api = config.Default().API
		}
		return fmt.Errorf("data directory %s is %w: if that is a running node, add --api %s (its API), or stop it", c.Data, badger.ErrInUse, apiURL(api))
	}
	return err
}
