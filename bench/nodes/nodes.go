// Package nodes measures a cluster of three processes on this machine, with default settings.
//
//	transient  pairs with QoS 1. All connect to one node, so two thirds are passed on to their homes
//	durable    the same to persistent Sessions that acknowledge after 200 ms, so that each message is replicated
//	failover   a device in each shard gets messages while nodes are killed in turn
//
// Both rates are also measured on a single node, for comparison.
package nodes

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/holdfast-mqtt/holdfast/bench"
)

// Options configure a measurement. Start from Defaults.
type Options struct {
	Holdfast     string        // the program
	HoldfastArgs []string      // additional arguments for its serve command
	Duration     time.Duration // of each rate; 0 leaves them out
	Pairs        int           // of a publisher and a subscriber, with 32 messages under way each
	Kills        int           // 0 leaves the failover out
	Sessions     int           // stored before the first kill, with a subscription each
}

// Defaults returns the options of a full measurement, without Holdfast.
func Defaults() Options { return Options{Duration: 10 * time.Second, Pairs: 64, Kills: 6} }

// Validate returns an error if there is nothing to measure, or a number is negative.
func (o *Options) Validate() error {
	if o.Duration < 0 || o.Kills < 0 || o.Sessions < 0 || o.Duration == 0 && o.Kills == 0 {
		return errors.New("duration or kills must be above 0, and no number below")
	}
	return nil
}

// Report is the result of Run.
type Report struct {
	Machine  bench.Machine `json:"machine"`
	Rates    []Rate        `json:"rates"`
	Sessions int           `json:"stored_sessions"`
	// Recoveries has a time for each shard that lost its leader, in ascending order: from the kill until
	// messages that were sent after it were acknowledged.
	Recoveries []float64 `json:"recovery_seconds"`
	// Loads has a time for each of these shards, in ascending order: from the election until the new leader took
	// clients, by its own account. It is 0 if the program does not tell.
	Loads []float64 `json:"load_seconds"`
	// Others has a ratio for each kill: the rate of the other shards until all had recovered, to that before.
	Others []float64 `json:"other_shards"`
}

// Rate is one kind of load, on a single node and on the cluster.
type Rate struct {
	Name    string          `json:"name"`
	Single  *bench.Messages `json:"single_node"`
	Cluster *bench.Messages `json:"cluster"`
}

// Run measures. It blocks until it has finished, ctx ends or something fails. progress is called on the
// calling goroutine.
func Run(ctx context.Context, o Options, progress func(step string, p bench.Progress)) (_ *Report, err error) {
	if err := o.Validate(); err != nil {
		return nil, err
	}
	s, err := newSite(&o)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, s.stop()) }()
	if err := s.startAll(ctx); err != nil {
		return nil, err
	}
	load := func(step string, n *node, b bench.Options) (*bench.Messages, error) {
		b.URL = n.url()
		res, err := bench.Run(ctx, b, func(p bench.Progress) { progress(step, p) })
		if err != nil {
			return nil, fmt.Errorf("%s: %w", step, err)
		}
		if m := res.Messages; m != nil && m.Lost > 0 {
			return nil, fmt.Errorf("%s: %d acknowledged messages were lost", step, m.Lost)
		}
		return res.Messages, nil
	}
	r := &Report{Machine: bench.ThisMachine(), Sessions: o.Sessions}
	for _, l := range o.loads() {
		cluster, err := load(l.name, s.nodes[0], l.Options) // first: the single node's disk is busy for long after its run
		single, err2 := load(l.name+", single node", s.single, l.Options)
		if err := errors.Join(err, err2); err != nil {
			return nil, err
		}
		r.Rates = append(r.Rates, Rate{l.name, single, cluster})
	}
	if err := s.single.kill(); err != nil {
		return nil, err
	}
	if o.Sessions > 0 {
		b := bench.Defaults(bench.Sleepers)
		b.Clients, b.KeepSessions, b.Wake, b.Unaddressed = o.Sessions, true, false, true
		if _, err := load("store Sessions", s.nodes[0], b); err != nil {
			return nil, err
		}
	}
	for i := range o.Kills {
		progress("failover", bench.Progress{Stage: "kill", Done: int64(i), Total: int64(o.Kills)})
		if err := s.failover(ctx, i, r); err != nil {
			return nil, fmt.Errorf("kill %d: %w", i+1, err)
		}
	}
	slices.Sort(r.Recoveries)
	slices.Sort(r.Loads)
	return r, nil
}

type namedLoad struct {
	name string
	bench.Options
}

func (o *Options) loads() []namedLoad {
	if o.Duration == 0 {
		return nil
	}
	transient, durable := bench.Defaults(bench.P2P), bench.Defaults(bench.Durable)
	transient.Duration, durable.Duration, durable.HoldAcks = o.Duration, o.Duration, 200*time.Millisecond
	transient.Pairs, durable.Pairs = o.Pairs, o.Pairs
	return []namedLoad{{"transient", transient}, {"durable", durable}}
}

// Table returns the report for people.
func (r *Report) Table() *bench.Table {
	t := &bench.Table{Title: r.Machine.String(), Header: []string{"", "three nodes", "single node", "ratio"}, Texts: []int{0}}
	row := func(name, format string, cluster, single float64) {
		t.Rows = append(t.Rows, []string{name, fmt.Sprintf(format, cluster), fmt.Sprintf(format, single), fmt.Sprintf("%.2f", cluster/single)})
	}
	for _, rate := range r.Rates {
		c, s := rate.Cluster, rate.Single
		row(rate.Name+", QoS 1", "%.0f/s", c.DeliveriesPerSecond, s.DeliveriesPerSecond)
		if c.AckLatency != nil {
			row(rate.Name+", p99 of PUBACK", "%.0f ms", c.AckLatency.P99/1000, s.AckLatency.P99/1000)
		}
	}
	if n := len(r.Recoveries); n > 0 {
		t.Rows = append(t.Rows,
			[]string{"acknowledged again after kill -9: median", fmt.Sprintf("%.2f s", r.Recoveries[n/2]), "", ""},
			[]string{"the same: longest", fmt.Sprintf("%.2f s", r.Recoveries[n-1]), "", ""},
			[]string{"rate of other shards meanwhile: lowest", fmt.Sprintf("%.0f %%", 100*slices.Min(r.Others)), "", ""})
		if n := len(r.Loads); n > 0 && r.Loads[n-1] > 0 {
			t.Rows = append(t.Rows, []string{"new leader serves after its election: longest", fmt.Sprintf("%.2f s", r.Loads[n-1]), "", ""})
		}
		t.Note = fmt.Sprintf("%d kills took the leaders of %d shards, with %d stored Sessions.", len(r.Others), n, r.Sessions)
	}
	return t
}
