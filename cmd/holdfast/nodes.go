package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"time"

	"github.com/holdfast-mqtt/holdfast/cluster/overview"
	"github.com/holdfast-mqtt/holdfast/node/config"
)

const nodesNotes = `COPIES says how many of a node's copies of shards keep up with their leaders. LAG is the largest number of
batches of writes that one of them has yet to apply.

Examples:
  holdfast nodes                       who is there, which shards it leads, how far its copies are
  holdfast nodes --shards              a line for each shard as well
  holdfast nodes --wait 5m             wait until the cluster is healthy, as between two restarts
  holdfast nodes remove n4 --wait 1h   move its shards away, and end it; ask another node than n4

Exit codes: 0 done, 1 the node does not answer or refuses, or the time of --wait is over, 2 wrong command line.
`

const nodesPatience = 15 * time.Second // for one answer

func runNodes(ctx context.Context, args []string, stdio Stdio) int {
	fs := newFlagSet(stdio, "nodes", "nodes [flags] [remove NAME]", nodesNotes)
	shards := fs.Bool("shards", false, "list the shards, too")
	wait := fs.Duration("wait", 0, "wait this long at most until the cluster is healthy, or the node is removed")
	force := fs.Bool("force", false, "remove the node even if fewer than three stay; if it is down, give up its data at once")
	format := fs.String("format", "text", "text or json")
	api := fs.String("api", "http://"+config.Default().API, "`URL` of any node's API")
	code, done := parseArgs(fs, stdio, args, func() error {
		switch {
		case *format != "text" && *format != "json":
			return fmt.Errorf("--format: %q is neither text nor json", *format)
		case *wait < 0:
			return errors.New("--wait must not be negative")
		case (fs.NArg() > 0 || *force) && (fs.NArg() != 2 || fs.Arg(0) != "remove" || fs.Arg(1) == ""):
			return errors.New("write 'holdfast nodes', or 'holdfast nodes remove NAME'")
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
	tool.client.Timeout = nodesPatience
	goal, reached := "the cluster is not healthy", func(c overview.Cluster) bool { return c.Health == overview.Healthy }
	if name := fs.Arg(1); name != "" {
		if err := tool.removeNode(ctx, name, *force, *wait > 0); err != nil {
			return failure(stdio, fs.Name(), err)
		}
		goal, reached = name+" is still leaving", func(c overview.Cluster) bool {
			return !slices.ContainsFunc(c.Nodes, func(n overview.Node) bool { return n.Name == name && n.Leaving })
		}
	}
	c, err := tool.awaitCluster(ctx, *wait, reached)
	if err == nil && *format == "json" {
		err = json.NewEncoder(stdio.Out).Encode(c)
	} else if err == nil {
		err = printCluster(stdio.Out, c, *shards)
	}
	if err == nil && *wait > 0 && !reached(c) {
		err = fmt.Errorf("%s after %v", goal, *wait)
	}
	if err != nil {
		return failure(stdio, fs.Name(), err)
	}
	return exitOK
}

func (t *apiTool) removeNode(ctx context.Context, name string, force, waiting bool) error {
	if waiting {
		var c overview.Cluster
		if err := t.exchange(ctx, http.MethodGet, "/v1/cluster", nil, &c); err != nil {
			return err
		}
		if c.Node == name {
			return fmt.Errorf("%s cannot report its own end: name another node with --api, or leave out --wait", name)
		}
	}
	return t.exchange(ctx, http.MethodDelete, fmt.Sprintf("/v1/cluster/nodes/%s?force=%t", url.PathEscape(name), force), nil, new(struct{}))
}

// awaitCluster asks until reached is true or wait is over, and returns the last answer. Errors do not end it,
// because the node may be starting.
func (t *apiTool) awaitCluster(ctx context.Context, wait time.Duration, reached func(overview.Cluster) bool) (overview.Cluster, error) {
	for end := time.Now().Add(wait); ; {
		var c overview.Cluster
		err := t.exchange(ctx, http.MethodGet, "/v1/cluster", nil, &c)
		if err == nil && reached(c) || !time.Now().Before(end) {
			return c, err
		}
		select {
		case <-ctx.Done():
			return c, ctx.Err()
		case <-time.After(250 * time.Millisecond):
		}
	}
}
