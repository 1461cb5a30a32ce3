package replica

import (
	"cmp"
	"errors"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/hashicorp/raft"

	"github.com/holdfast-mqtt/holdfast/broker/metric"
)

// Status describes a node's copy of a shard.
type Status struct {
	Shard     int
	Role      string // leader, follower, learner, candidate or stopped
	Leader    string // ID; "" if this node knows none
	Serving   bool   // this node has a Tenure
	Term      uint64 // Raft's, not the Tenure's
	LastIndex uint64
	Applied   uint64
	Lag       uint64    // committed entries that this copy has not applied, as far as it knows
	Refused   uint64    // batches that have failed because no majority had confirmed them
	LastSync  time.Time // when entries were last forced onto the disk; zero if none were since the start
	Trouble   string    // what is wrong with the disk or the clock; "" if nothing is
	Stopped   bool      // because of that it stores no entries
	Damaged   bool      // it is Stopped for ever; see ErrDamaged
	Differs   string    // says so if the replicas differ, and it is not known which is right
	Members   []Member

	Loading  bool          // it has a Tenure, but takes no clients yet
	LoadTime time.Duration // from its election until it took clients; 0 while Loading, or without a Tenure
}

// Member describes one of a shard's copies. Only the leader knows more than ID and Voter.
type Member struct {
	ID        string
	Voter     bool
	Reachable bool
	CaughtUp  bool
	Lag       uint64 // committed entries that it is not known to have
	Trouble   string
}

// Status returns the present state. It does not block.
func (g *Group) Status() Status {
	m := g.member.Load()
	state, t := m.State(), m.serving.Load()
	s := Status{
		Shard: g.shard, Role: strings.ToLower(state.String()), Leader: string(m.Leader()), Serving: t != nil && t.until.Load() != 0,
		Term: m.CurrentTerm(), LastIndex: m.LastIndex(), Applied: m.machine.applied.Load(),
		Refused: g.refused.Load(), Trouble: m.trouble().String(), Stopped: m.disabled() != nil,
	}
	if s.Serving {
		took := t.loadTime.Load()
		if s.Loading = took == nil; took != nil {
			s.LoadTime = *took
		}
	}
	committed := max(m.CommitIndex(), m.committed.Load(), s.Applied)
	s.Lag = committed - s.Applied
	if at := m.entries.synced.Load(); at != 0 {
		s.LastSync = time.Now().Add(time.Duration(at) - uptime())
	}
	if text := m.checksums.differs.Load(); text != nil {
		s.Differs = *text
	}
	if err := cmp.Or(g.damage(m), m.Err()); err != nil {
		s.Damaged, s.Stopped = errors.Is(err, ErrDamaged), true
		s.Role, s.Leader, s.Trouble = "stopped", "", err.Error()
	} else if state == raft.Follower && !slices.Contains(m.voters(), m.id) {
		s.Role = "learner"
	}
	s.Members = m.describeMembers(s, committed)
	return s
}

// Status is like Group.Status, without what only a shard knows. A member whose disk hangs names no leader,
// because the library keeps the last one for that long, even if that is itself.
func (r *Raft) Status() Status {
	if err := r.disabled(); err != nil {
		return Status{Trouble: err.Error(), Stopped: true, Damaged: errors.Is(err, ErrDamaged)}
	}
	s := Status{Leader: string(r.Leader()), Term: r.CurrentTerm(), LastIndex: r.LastIndex(), Applied: r.AppliedIndex()}
	s.Serving = r.leads(s.Term)
	s.Members = r.describeMembers(s, r.CommitIndex())
	return s
}

func (r *Raft) describeMembers(own Status, committed uint64) (all []Member) {
	leads := r.State() == raft.Leader
	for _, server := range r.members() {
		about := Member{ID: string(server.ID), Voter: server.Suffrage == raft.Voter}
		switch p := r.peers.get(server.ID, own.Term); {
		case !leads:
		case server.ID == r.id:
			about.Reachable, about.CaughtUp, about.Trouble = true, true, own.Trouble
		default:
			about.Reachable, about.CaughtUp, about.Trouble = recent(p.asked, r.cfg.Timeout), r.caughtUp(p), p.trouble.String()
			about.Lag = committed - min(p.match, committed)
		}
		all = append(all, about)
	}
	return all
}

// Measure implements metric.Source.
func (h *Host) Measure(set *metric.Set) {
	leader := set.Gauge("shard_leader", "1 if this node serves the shard, 0 if it only has a copy.", "shard")
	led := set.Gauge("shard_has_leader", "1 if this node's copy knows a leader of the shard.", "shard")
	troubled := set.Gauge("shard_trouble", "1 if this node's copy has trouble with its disk or the clock.", "shard")
	lag := set.Gauge("shard_lag_entries", "Committed entries of the log that this copy lacks. On the leader: that the slowest copy lacks.", "shard")
	synced := set.Gauge("shard_last_sync_timestamp_seconds", "When this node last forced entries of the shard onto its disk.", "shard")
	load := set.Gauge("shard_load_seconds", "How long this node took from its election until it served the shard. 0 while it does not serve it.", "shard")
	refused := set.Counter("shard_refused_total", "Batches of writes that failed because no majority had confirmed them.", "shard")
	tenures := set.Counter("shard_leaderships_total", "How often this node has begun to serve the shard.", "shard")
	snapshots := set.Counter("shard_snapshots_total", "Whole copies of the shard that this node has received.", "shard")
	set.Counter("shard_malformed_total", "Malformed replication messages from other nodes.").Count(h.malformed.Load())
	set.Counter("shard_damaged_total", "Replicas that this node has given up, because they were damaged or differed from the others.").Count(h.damaged.Load())
	one := map[bool]float64{true: 1}
	for _, g := range h.all() {
		s, n := g.Status(), strconv.Itoa(g.shard)
		for _, m := range s.Members {
			s.Lag = max(s.Lag, m.Lag)
		}
		leader.Add(one[s.Serving], n)
		led.Add(one[s.Leader != ""], n)
		troubled.Add(one[s.Trouble != ""], n)
		lag.Count(s.Lag, n)
		synced.Add(float64(max(s.LastSync.UnixMilli(), 0))/1000, n)
		load.Add(s.LoadTime.Seconds(), n)
		refused.Count(s.Refused, n)
		tenures.Count(g.tenures.Load(), n)
		snapshots.Count(g.snapshots.Load(), n)
	}
}
