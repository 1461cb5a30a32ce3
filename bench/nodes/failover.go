package nodes

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/holdfast-mqtt/holdfast/client"
	"github.com/holdfast-mqtt/holdfast/cluster/overview"
	"github.com/holdfast-mqtt/holdfast/cluster/shard"
)

const (
	burst      = 16              // messages that a publisher sends before it waits for their acknowledgements
	beforeKill = 2 * time.Second // for which the usual rate is measured
)

// trial is the load during one kill: for each shard a device, and a publisher whose own shard survives.
type trial struct {
	url       string
	fail      context.CancelCauseFunc
	work      sync.WaitGroup
	killed    atomic.Bool
	others    atomic.Int64   // bursts to shards that keep their leader
	recovered chan time.Time // one for each of the other shards
}

// failover kills a node, adds to r how the cluster gets over it, and starts the node again.
func (s *site) failover(ctx context.Context, round int, r *Report) error {
	c, err := s.settled(ctx)
	if err != nil {
		return err
	}
	victim, survivor := s.nodes[round%len(s.nodes)], s.nodes[(round+1)%len(s.nodes)]
	t := &trial{url: survivor.url(), recovered: make(chan time.Time, len(c.Shards))}
	if err := t.run(ctx, c.Shards, victim, r); err != nil {
		return err
	}
	after, err := survivor.await(ctx, allServe)
	if err != nil {
		return err
	}
	for i, was := range c.Shards {
		if was.Leader == victim.name {
			r.Loads = append(r.Loads, after.Shards[i].LoadSeconds)
		}
	}
	return s.start(ctx, victim)
}

func allServe(c *overview.Cluster) bool {
	return len(c.Shards) > 0 && !slices.ContainsFunc(c.Shards, func(s overview.Shard) bool { return s.Leader == "" || s.Loading })
}

func (t *trial) run(ctx context.Context, shards []overview.Shard, victim *node, r *Report) error {
	defer t.work.Wait()
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	ctx, t.fail = context.WithCancelCause(ctx)
	safe := slices.DeleteFunc(slices.Clone(shards), func(s overview.Shard) bool { return s.Leader == victim.name })
	for i, s := range shards {
		device := idIn(s.Shard, len(shards), "bench-device-")
		if err := t.pair(ctx, device, idIn(safe[i%len(safe)].Shard, len(shards), device+"-from-"), s.Leader == victim.name); err != nil {
			return err
		}
	}
	t.others.Store(0)
	pause(ctx, beforeKill)
	usual, killedAt := float64(t.others.Swap(0))/beforeKill.Seconds(), time.Now()
	if err := victim.kill(); err != nil {
		return err
	}
	t.killed.Store(true)
	for range len(shards) - len(safe) {
		select {
		case at := <-t.recovered:
			r.Recoveries = append(r.Recoveries, at.Sub(killedAt).Seconds())
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
	r.Others = append(r.Others, float64(t.others.Load())/time.Since(killedAt).Seconds()/max(usual, 1))
	return context.Cause(ctx)
}

// idIn returns a Client Identifier whose home is shard n.
func idIn(n, shards int, prefix string) string {
	for i := 0; ; i++ {
		if id := prefix + strconv.Itoa(i); shard.Of(id, shards) == n {
			return id
		}
	}
}

// pair starts a device and its publisher. They run until ctx ends.
func (t *trial) pair(ctx context.Context, device, publisher string, losesLeader bool) error {
	m := client.Message{TopicName: "bench/" + device, QoS: 1, Payload: make([]byte, 256)}
	d, err := t.dial(ctx, device)
	if err != nil {
		return err
	}
	t.work.Go(func() { t.fail(d.Receive(ctx, func(client.Message) error { return nil })) })
	if err := d.Subscribe(ctx, m.TopicName, 1); err != nil {
		return err
	}
	p, err := t.dial(ctx, publisher)
	if err == nil {
		t.work.Go(func() { t.fail(t.publish(ctx, p, m, losesLeader)) })
	}
	return err
}

func (t *trial) dial(ctx context.Context, id string) (*client.Client, error) {
	c, err := client.Dial(ctx, client.Config{
		Addresses: []string{t.url}, ClientID: id, Network: "bench",
		OnUndelivered: func(_ client.Message, err error) { t.fail(fmt.Errorf("%s: %w", id, err)) },
	})
	if err == nil {
		t.work.Go(func() { <-ctx.Done(); _ = c.Close() })
	}
	return c, err
}

func (t *trial) publish(ctx context.Context, p *client.Client, m client.Message, losesLeader bool) error {
	for told := false; ; {
		afterKill := t.killed.Load()
		for range burst {
			if err := p.Publish(ctx, m); err != nil {
				return err
			}
		}
		switch err := p.Flush(ctx); {
		case err != nil:
			return err
		case !losesLeader:
			t.others.Add(1)
		case afterKill && !told:
			t.recovered <- time.Now()
			told = true
		}
	}
}
