package main

import (
	"context"
	"encoding/json"
	"fmt"

	"github.com/holdfast-mqtt/holdfast/center"
)

const storeCheckNotes = `Everything is read, decoded and compared with its checksum. Keys are printed in hexadecimal, as in the log of a node.
A node skips damaged data and delivers the rest. Restore a backup, or go on without the damaged data: then remove the
directory 'damaged' in the data directory. "Unneeded" messages are left over from a crash; the next start removes them.
In a cluster the Raft logs are read too, and with --api each shard is compared with its replicas on other nodes.
A replica that is damaged or differs is rebuilt from the others.

Examples:
  holdfast store check --data /var/lib/holdfast
  holdfast store check --api http://127.0.0.1:8088 --format json

Exit codes: 0 nothing is damaged, 1 something is or it could not be checked, 2 wrong command line or configuration.
`

// maxShownFaults is the largest number of faults that are printed.
const maxShownFaults = 1000

// checkReport is the output of `store check --format json`.
type checkReport struct {
	center.StoreCheck
	Damaged []center.StoreFault `json:"damaged"` // only the first 1,000
}

func runStoreCheck(ctx context.Context, args []string, stdio Stdio) int {
	fs := newFlagSet(stdio, "store check", "store check [flags]", storeCheckNotes)
	where := addStoreFlags(fs, true)
	format := fs.String("format", "text", "text or json")
	if code, done := parse(fs, stdio, args); done {
		return code
	}
	if *format != "text" && *format != "json" {
		return usageError(stdio, fs.Name(), fmt.Errorf("--format %q is neither text nor json", *format))
	}
	tool, code := where.open(ctx, stdio)
	if code != exitOK {
		return code
	}
	defer tool.Close()
	report := checkReport{Damaged: []center.StoreFault{}}
	bar := newStoreBar(stdio.Err, "check", keysUnit)
	var err error
	report.StoreCheck, err = tool.Check(ctx, bar.keys, func(f center.StoreFault) {
		if len(report.Damaged) < maxShownFaults {
			report.Damaged = append(report.Damaged, f)
		}
	})
	bar.clear()
	if err != nil {
		return failure(stdio, fs.Name(), err)
	}
	if err := printCheck(stdio, &report, *format); err != nil {
		return failure(stdio, fs.Name(), err)
	}
	if report.Faults > 0 {
		return exitFailure
	}
	return exitOK
}

func printCheck(stdio Stdio, r *checkReport, format string) error {
	if format == "json" {
		e := json.NewEncoder(stdio.Out)
		e.SetIndent("", "  ")
		return e.Encode(r)
	}
	for _, f := range r.Damaged {
		if f.Key == "" {
			f.Key = "(no single key)"
		}
		if _, err := fmt.Fprintf(stdio.Out, "damaged: %s: %s\n", f.Key, f.Error); err != nil {
			return err
		}
	}
	u := &r.Usage
	keys := u.Sessions.Count + u.Entries.Count + u.Receipts.Count + u.Cursors.Count + u.Bodies.Count + u.Logs.Count + u.Retained.Count + u.Values.Count + u.Other.Count
	_, err := fmt.Fprintf(stdio.Out, "%d keys, %d damaged, %d unneeded\n", keys, r.Faults, r.Unneeded)
	return err
}
