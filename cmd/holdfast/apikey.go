package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/url"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/spf13/pflag"

	"github.com/holdfast-mqtt/holdfast/center"
	"github.com/holdfast-mqtt/holdfast/center/apikey"
	"github.com/holdfast-mqtt/holdfast/cluster"
	"github.com/holdfast-mqtt/holdfast/internal/datadir"
	"github.com/holdfast-mqtt/holdfast/node/config"
	"github.com/holdfast-mqtt/holdfast/storage/badger"
)

const apiKeyUsage = `Usage:
  holdfast apikey create [flags]      make a key, and print its secret
  holdfast apikey list [flags]        list the keys, without their secrets
  holdfast apikey revoke ID [flags]   delete a key
  holdfast apikey reset [flags]       delete all keys of a node that is stopped, when the admin key is lost

As long as a node has no key, everybody who reaches its API on a loopback address may use it. As soon as there is one, each
call needs a key, also those of holdfast's own commands: they take it from the environment variable HOLDFAST_API_KEY.
So the first key must be an admin key: the one for yourself.

Examples:
  export HOLDFAST_API_KEY=$(holdfast apikey create --scope admin --note me)
  holdfast apikey list
  holdfast apikey revoke 3f2a9c01

Exit codes: 0 done, 1 it could not be done, 2 wrong command line or configuration.
`

func runAPIKey(ctx context.Context, args []string, stdio Stdio) int {
	return runSubcommand(ctx, args, stdio, "apikey", apiKeyUsage, []subcommand{
		{"create", runAPIKeyCreate},
		{"list", runAPIKeyList},
		{"revoke", runAPIKeyRevoke},
		{"reset", runAPIKeyReset},
	})
}

const apiKeyCreateNotes = `Scopes: push sends messages and follows them, read shows clients and figures, admin may do everything.
The secret is printed once, and kept nowhere.

Examples:
  export HOLDFAST_API_KEY=$(holdfast apikey create --scope admin --note me)
  holdfast apikey create --scope push --app shop --note 'orders'

Exit codes: 0 done, 1 the node does not answer or refuses, 2 wrong command line.
`

func runAPIKeyCreate(ctx context.Context, args []string, stdio Stdio) int {
	fs := newFlagSet(stdio, "apikey create", "apikey create [flags]", apiKeyCreateNotes)
	scopes := fs.StringSlice("scope", nil, "what the key is for: push, read or admin (repeatable)")
	app := fs.String("app", "", "make the key for this `App` only")
	note := fs.String("note", "", "who uses the key")
	return callAPI(ctx, fs, args, stdio, 0, func(tool *apiTool) error {
		of := apikey.Key{App: *app, Note: *note}
		for _, s := range *scopes {
			of.Scopes = append(of.Scopes, apikey.Scope(s))
		}
		var k center.NewKey
		if err := tool.exchange(ctx, http.MethodPost, "/v1/keys", of, &k); err != nil {
			return err
		}
		fmt.Fprintln(stdio.Out, k.Secret)
		return nil
	})
}

func runAPIKeyList(ctx context.Context, args []string, stdio Stdio) int {
	fs := newFlagSet(stdio, "apikey list", "apikey list [flags]", "Exit codes: 0 done, 1 the node does not answer or refuses, 2 wrong command line.\n")
	return callAPI(ctx, fs, args, stdio, 0, func(tool *apiTool) error {
		var all []apikey.Key
		if err := tool.exchange(ctx, http.MethodGet, "/v1/keys", nil, &all); err != nil {
			return err
		}
		table := tabwriter.NewWriter(stdio.Out, 0, 0, 2, ' ', 0)
		fmt.Fprintln(table, "ID\tAPP\tSCOPES\tCREATED\tNOTE")
		for _, k := range all {
			scopes := make([]string, len(k.Scopes))
			for i, s := range k.Scopes {
				scopes[i] = string(s)
			}
			fmt.Fprintf(table, "%s\t%s\t%s\t%s\t%q\n", k.ID, orDash([]byte(k.App)), strings.Join(scopes, ","), k.Created.Local().Format(time.DateTime), k.Note)
		}
		return table.Flush()
	})
}

func runAPIKeyRevoke(ctx context.Context, args []string, stdio Stdio) int {
	fs := newFlagSet(stdio, "apikey revoke", "apikey revoke [flags] ID", "holdfast apikey list has the IDs.\n\nExit codes: 0 done, 1 there is no such key or the node does not answer, 2 wrong command line.\n")
	return callAPI(ctx, fs, args, stdio, 1, func(tool *apiTool) error {
		var gone struct{ ID string }
		return tool.exchange(ctx, http.MethodDelete, "/v1/keys/"+url.PathEscape(fs.Arg(0)), nil, &gone)
	})
}

const apiKeyResetNotes = `The node must be stopped. Run this as the user that the node runs as. When the node starts again, it has no keys: everybody
who reaches its API on a loopback address may use it, and make a new admin key.

Examples:
  holdfast apikey reset --data /var/lib/holdfast
` + storeNotes

func runAPIKeyReset(ctx context.Context, args []string, stdio Stdio) int {
	fs := newFlagSet(stdio, "apikey reset", "apikey reset [flags]", apiKeyResetNotes)
	where := addStoreFlags(fs, false)
	if code, done := parse(fs, stdio, args); done {
		return code
	}
	c, err := where.load()
	if err != nil {
		return configError(stdio, fs.Name(), err)
	}
	report, err := resetAPIKeys(ctx, c, newLogger(stdio.Err, "error", "text"))
	if errors.Is(err, badger.ErrInUse) {
		err = fmt.Errorf("data directory %s is %w: stop the node first", c.Data, badger.ErrInUse)
	}
	if err != nil {
		return failure(stdio, fs.Name(), err)
	}
	fmt.Fprintln(stdio.Out, report)
	return exitOK
}

func resetAPIKeys(ctx context.Context, c *config.Config, log *slog.Logger) (report string, err error) {
	if cluster.HasDirectory(c.Data) {
		return "start the node: it will remove all keys of its cluster", datadir.OrderKeyReset(c, log)
	}
	d, err := openStopped(ctx, c, log)
	if err != nil {
		return "", err
	}
	n, err := apikey.Reset(d.Store)
	return fmt.Sprint("keys removed: ", n), errors.Join(err, d.Close())
}

// callAPI parses a command line with the given number of arguments besides flags, calls f with the
// node's API, and returns the exit code.
func callAPI(_ context.Context, fs *pflag.FlagSet, args []string, stdio Stdio, want int, f func(tool *apiTool) error) int {
	api := fs.String("api", "http://"+config.Default().API, "`URL` of the node's API")
	code, done := parseArgs(fs, stdio, args, func() error {
		if fs.NArg() != want {
			return errors.New("wrong number of arguments: see --help")
		}
		return nil
	})
	if done {
		return code
	}
	tool, err := newAPITool(*api)
	if err != nil {
		return usageError(stdio, fs.Name(), err)
	}
	defer tool.Close()
	if err := f(tool); err != nil {
		return failure(stdio, fs.Name(), err)
	}
	return exitOK
}
