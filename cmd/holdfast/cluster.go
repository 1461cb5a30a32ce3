package main

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"time"

	"github.com/holdfast-mqtt/holdfast/cluster/certs"
	"github.com/holdfast-mqtt/holdfast/cluster/link"
)

const clusterUsage = `Usage: holdfast cluster certs [flags] NODE...

  certs   make a CA, a gossip key and a certificate for each node

'holdfast serve --cluster' runs a node, and 'holdfast nodes' shows all of them. docs/cluster.md is the manual.

Examples:
  holdfast cluster certs n1 n2 n3

Exit codes: 0 done, 1 failure, 2 wrong command line.
`

const clusterCertsNotes = `The first call makes the CA and the gossip key. Later calls with the same --dir use them again.
Each node gets a directory of its name. Certificates name nodes, so addresses may change.

Examples:
  holdfast cluster certs n1 n2 n3      then copy holdfast-certs/n1 to n1, and give it --cluster-certs DIR
  holdfast cluster certs n4            one more node
  holdfast cluster certs --renew n1    a running node reads the new files within 10 s

Exit codes: 0 done, 1 the files can't be read or written, 2 wrong command line.
`

func runCluster(ctx context.Context, args []string, stdio Stdio) int {
	return runSubcommand(ctx, args, stdio, "cluster", clusterUsage, []subcommand{{"certs", runClusterCerts}})
}

func runClusterCerts(_ context.Context, args []string, stdio Stdio) int {
	fs := newFlagSet(stdio, "cluster certs", "cluster certs [flags] NODE...", clusterCertsNotes)
	dir := fs.String("dir", "holdfast-certs", "`directory` of the CA")
	days := fs.Int("days", 3650, "how many `days` the certificates are valid")
	renew := fs.Bool("renew", false, "replace certificates that these nodes have already")
	code, done := parseArgs(fs, stdio, args, func() error {
		for _, node := range fs.Args() {
			if !link.ValidName(node) {
				return fmt.Errorf("%q is not a valid node name: use up to 63 letters, digits, dots, dashes and underscores, and spaces between names", node)
			}
		}
		if fs.NArg() == 0 {
			return errors.New("name the nodes, as in: holdfast cluster certs n1 n2 n3")
		}
		if *days < 1 || *days > 10000 {
			return errors.New("--days must be from 1 to 10000")
		}
		return nil
	})
	if done {
		return code
	}
	ca, err := certs.OpenAuthority(*dir)
	if err != nil {
		return failure(stdio, fs.Name(), err)
	}
	if ca.New {
		fmt.Fprintf(stdio.Out, "%s: a new CA. Keep it safe and off the nodes; you need it to add one\n", *dir)
	}
	for _, node := range fs.Args() {
		note := "copy it to " + node + ", and name it there with --cluster-certs"
		if ca.Has(node) && !*renew {
			note = "exists already; --renew replaces it"
		} else if err := ca.Issue(node, time.Duration(*days)*24*time.Hour); err != nil {
			return failure(stdio, fs.Name(), err)
		}
		fmt.Fprintf(stdio.Out, "%s: %s\n", filepath.Join(*dir, node), note)
	}
	return exitOK
}
