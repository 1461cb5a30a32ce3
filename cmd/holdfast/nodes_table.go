package main

import (
	"cmp"
	"fmt"
	"io"
	"strconv"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/holdfast-mqtt/holdfast/cluster/overview"
)

func printCluster(out io.Writer, c overview.Cluster, shards bool) error {
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	if len(c.Nodes) == 0 {
		fmt.Fprintf(w, "%s has not joined the cluster %s yet.\n", c.Node, c.Name)
	} else {
		printNodes(w, c.Nodes)
		if shards {
			printShards(w, c.Shards)
		}
		fmt.Fprintf(w, "\nThe cluster %s is %s. Coordinator: %s.\n", c.Name, c.Health, cmp.Or(c.Coordinator, "none"))
	}
	for _, advice := range c.Advice {
		fmt.Fprintln(w, "-", advice)
	}
	return w.Flush()
}

func printNodes(w io.Writer, nodes []overview.Node) {
	fmt.Fprintln(w, "NODE\tSTATE\tADDRESS\tVERSION\tCOPIES\tLAG\tLEADS")
	for _, n := range nodes {
		lag := "-"
		if n.State == overview.Up {
			lag = strconv.FormatUint(n.Lag, 10)
		}
		if n.Leaving {
			n.State += ",leaving"
		}
		leads := strings.ReplaceAll(strings.Trim(fmt.Sprint(n.Leads), "[]"), " ", ",")
		fmt.Fprintf(w, "%s\t%s\t%s\t%s\t%d/%d\t%s\t%s\n", n.Name, n.State, n.Address, cmp.Or(n.Version, "-"), n.Current, n.Copies, lag, cmp.Or(leads, "-"))
	}
}

func printShards(w io.Writer, shards []overview.Shard) {
	fmt.Fprintln(w, "\nSHARD\tLEADER\tLAST SYNC\tREFUSED\tOTHER COPIES")
	for _, s := range shards {
		synced := "-"
		if last := s.LastSync(); !last.IsZero() {
			synced = last.Format(time.RFC3339)
		}
		var others []string
		for _, c := range s.Copies {
			switch {
			case c.Node != s.Leader && c.Lag > 0:
				others = append(others, fmt.Sprintf("%s %s (lag %d)", c.Node, c.State, c.Lag))
			case c.Node != s.Leader:
				others = append(others, c.Node+" "+c.State)
			}
		}
		if s.Loading {
			s.Leader += ",loading"
		}
		fmt.Fprintf(w, "%d\t%s\t%s\t%d\t%s\n", s.Shard, cmp.Or(s.Leader, "-"), synced, s.Refused, cmp.Or(strings.Join(others, ", "), "-"))
	}
}
