package node

import (
	"context"
	"log/slog"
	"runtime/debug"
	"sync/atomic"
	"time"

	"github.com/holdfast-mqtt/holdfast/broker"
	"github.com/holdfast-mqtt/holdfast/broker/netloop"
	"github.com/holdfast-mqtt/holdfast/center"
	"github.com/holdfast-mqtt/holdfast/hooks/overload"
	"github.com/holdfast-mqtt/holdfast/node/config"
)

// The levels at which steps begin. The steps that cost clients least come first. Those that hurt
// connected clients come last.
const (
	collectAt  = overload.Elevated // collect garbage and give memory back, if memory is the cause
	refuseAt   = overload.High     // let new connections wait, and say so in /readyz
	turnAwayAt = overload.Critical // tell clients that are connected but have no Session yet that the node is busy
	closeAt    = overload.Critical // close the connections of the slowest readers
)

// reliefs maps each level to what the broker does less of. Windows shrink to a quarter, then to a
// sixteenth.
var reliefs = [...]broker.Relief{
	overload.Normal:   {},
	overload.Elevated: {WindowShift: 2, DropLagging: true},
	overload.High:     {WindowShift: 4, DropLagging: true},
	overload.Critical: {WindowShift: 4, DropLagging: true},
}

const (
	collectEvery = 30 * time.Second // least time between two collections
	closeAge     = 3                // seconds for which a client must have been behind
)

// protector measures the load and takes steps when the node has too much to do.
type protector struct {
	// static
	node    *Node
	log     *slog.Logger
	watch   bool // only measures, and takes no steps
	closing int  // slow connections to close a second
	monitor *overload.Monitor
	slowest *netloop.Laggards
	collect func() // collects garbage and gives memory back

	// owned by the monitor's goroutine
	was       overload.Level // the level at the last measurement
	collected time.Time      // when garbage was collected last

	shrunk, paused, collections atomic.Uint64 // number of times
}

// newProtector returns a protector that measures the load with sources, or nil if the mode is off.
func newProtector(c *config.Overload, n *Node, sources overload.Sources, log *slog.Logger) (*protector, error) {
	if c.Mode == config.Off {
		return nil, nil
	}
	mc := overload.MachineConfig{Quiet: c.Quiet}
	for _, s := range []struct {
		measure overload.Measure
		text    string
		parse   func(string) (config.Thresholds, error)
	}{
		{overload.LoopLag, c.LoopLag, config.ParseDurations},
		{overload.MemoryShare, c.Memory, config.ParsePercentages},
		{overload.CommitTime, c.CommitTime, config.ParseDurations},
	} {
		t, err := s.parse(s.text)
		if err != nil {
			return nil, err
		}
		mc.Thresholds[s.measure] = overload.Thresholds(t)
	}
	p := &protector{
		node: n, log: log, watch: c.Mode == config.Watch, closing: c.CloseSlowest, slowest: n.engine.NewLaggards(), collect: debug.FreeOSMemory,
	}
	p.monitor = overload.NewMonitor(mc, sources, p.told)
	return p, nil
}

// loadOf returns the functions that measure the load of a node.
func loadOf(n *Node) overload.Sources {
	lag, memory := n.engine.NewLag(), overload.OpenMemory()
	s := overload.Sources{LoopLag: lag.Sample, Memory: memory.Share}
	if n.disk != nil {
		var commits overload.Commits
		s.CommitTime = func(now time.Duration) time.Duration {
			st := n.disk.Store.Stats()
			return commits.Sample(now, st.Batches, st.CommitTime, st.PendingOps)
		}
	}
	return s
}

// run measures until ctx ends.
func (p *protector) run(ctx context.Context) {
	if p != nil {
		p.monitor.Run(ctx)
	}
}

// told is called after each measurement. changed means that the level is a new one.
func (p *protector) told(s overload.Status, changed bool) {
	if changed {
		p.log.Warn("overload_level", "level", s.Level.String(), "cause", s.Cause.String(), "steps_taken", !p.watch,
			"loop_lag_seconds", s.Reading[overload.LoopLag], "memory_share", s.Reading[overload.MemoryShare],
			"commit_seconds", s.Reading[overload.CommitTime])
	}
	if !p.watch {
		p.act(s.Level, s.Cause)
	}
}

// act takes the steps of level l, and ends those of higher levels.
func (p *protector) act(l overload.Level, cause overload.Measure) {
	p.node.homes.setRelief(reliefs[l])
	if reliefs[l].WindowShift > reliefs[p.was].WindowShift {
		p.shrunk.Add(1)
	}
	if p.node.engine.SetAccepting(l < refuseAt) && l >= refuseAt {
		p.paused.Add(1)
	}
	p.node.logins.TurnAway(l >= turnAwayAt)
	switch {
	case l >= closeAt:
		p.slowest.Close(p.closing, closeAge)
	case p.was >= closeAt:
		p.slowest.Forget()
	}
	if now := time.Now(); l >= collectAt && cause == overload.MemoryShare && now.Sub(p.collected) >= collectEvery {
		p.collect()
		p.collected = now
		p.collections.Add(1)
	}
	p.was = l
}

// refuses reports whether new clients should go to another node.
func (p *protector) refuses() bool { return p.monitor.Status().Level >= refuseAt && !p.watch }

// Stats implements center.Load.
func (p *protector) Stats() center.LoadStats {
	s := p.monitor.Status()
	out := center.LoadStats{
		Level: int(s.Level), Name: s.Level.String(), Cause: s.Cause.String(), Refusing: s.Level >= refuseAt && !p.watch,
		LoopLag: s.Reading[overload.LoopLag], Memory: s.Reading[overload.MemoryShare], CommitTime: s.Reading[overload.CommitTime],
		Entered: make(map[string]uint64),
		Steps: map[string]uint64{
			"garbage_collected": p.collections.Load(),
			"windows_shrunk":    p.shrunk.Load(),
			"qos0_dropped":      p.node.homes.dropped(),
			"accepting_paused":  p.paused.Load(),
			"login_refused":     p.node.logins.Stats().TurnedAway,
			"slowest_closed":    p.node.engine.Stats().Laggards,
		},
	}
	for _, l := range overload.Levels[overload.Elevated:] {
		out.Entered[l.String()] = s.Entered[l]
	}
	return out
}
