package placement

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"
)

const tick = 250 * time.Millisecond

// world is a model of a cluster. Raft is ideal in it; tables, Reports and Orders travel over a bad network.
type world struct {
	*testing.T
	rand       *rand.Rand
	now, epoch time.Duration // epoch is when the planner was made
	planner    *Planner
	table      *Table
	nodes      []*modelNode
	groups     []Copy // what each leader would report
	events     strings.Builder

	drop, repeat int // per cent of the messages
	delay        int // ticks at most
	underWay     map[time.Duration][]func()
}

type modelNode struct {
	id              NodeID
	down, full, cut bool
	broken          bool // its disk: the process answers, but opens no copy and stores nothing
	table           *Table
	copies          map[int]Copy
}

func newWorld(t *testing.T, seed uint64, nodes, shards int) *world {
	w := &world{T: t, rand: rand.New(rand.NewPCG(seed, 0)), planner: NewPlanner(time.Minute), underWay: make(map[time.Duration][]func())}
	var founders []Member
	for i := range nodes {
		founders = append(founders, w.member(fmt.Sprint("n", i+1)))
	}
	w.table = NewTable(founders, shards)
	for _, g := range w.table.Groups {
		w.groups = append(w.groups, Copy{ID: g.Want[0], Term: 1, Ticket: 1, Voters: g.Want})
	}
	for _, m := range founders {
		w.boot(m)
	}
	return w
}

func (w *world) member(name string) Member {
	return Member{ID: NodeID(fmt.Sprint(name, "/", len(w.nodes))), Address: name}
}

func (w *world) boot(m Member) {
	n := &modelNode{id: m.ID, table: w.table, copies: make(map[int]Copy)}
	w.nodes = append(w.nodes, n)
	w.learn(n, w.table)
}

func (w *world) node(id NodeID) *modelNode {
	return w.nodes[slices.IndexFunc(w.nodes, func(n *modelNode) bool { return n.id == id })]
}

func (w *world) say(format string, args ...any) { fmt.Fprintf(&w.events, "  "+format+"\n", args...) }

func (w *world) send(arrive func()) {
	for again := true; again; again = w.rand.IntN(100) < w.repeat {
		if w.rand.IntN(100) >= w.drop {
			at := w.now + tick*time.Duration(1+w.rand.IntN(w.delay+1))
			w.underWay[at] = append(w.underWay[at], arrive)
		}
	}
}

func (w *world) learn(n *modelNode, t *Table) {
	if n.down || t.Version < n.table.Version {
		return
	}
	n.table = t
	for g, group := range t.Groups {
		if id, old := group.On(n.id), n.copies[g].ID; id != old && !n.broken {
			if w.groups[g].includes(old) {
				w.Fatalf("%sgroup %d: %s is deleted while Raft counts on it", &w.events, g, old)
			}
			n.copies[g] = Copy{ID: id}
		}
	}
}

func (w *world) exists(g int, id CopyID) bool {
	c := w.node(id.Node()).copies[g]
	return c.ID == id && !c.Lost && w.table.Has(id.Node())
}

// replicate elects a leader if need be, commits an entry, and lets the copies catch up a little.
func (w *world) replicate(g int) {
	group := &w.groups[g]
	away := func(id CopyID) bool { return !w.exists(g, id) || w.node(id.Node()).down || w.node(id.Node()).broken }
	voting := slices.DeleteFunc(slices.Clone(group.Voters), away)
	if group.Leads = 2*len(voting) > len(group.Voters); !group.Leads {
		return
	}
	if away(group.ID) {
		group.ID, group.Term = voting[0], group.Term+1
	}
	group.Applied++
	for _, id := range slices.DeleteFunc(slices.Concat(group.Voters, group.Learners), away) {
		n := w.node(id.Node())
		n.copies[g] = Copy{ID: id, Term: group.Term, Voters: group.Voters, Learners: group.Learners, Applied: min(group.Applied, n.copies[g].Applied+2+group.Applied/8)}
	}
}

func (w *world) report(n *modelNode) Report {
	r := Report{Version: n.table.Version, Sidelined: n.cut, Copies: make(map[int]Copy)}
	for g, c := range n.copies {
		if w.groups[g].Leads && w.groups[g].ID == c.ID {
			c = w.groups[g]
		}
		c.Unfit, c.Stopped = n.full || n.broken, n.broken
		r.Copies[g] = c
	}
	return r
}

func (w *world) obey(o Order) {
	n, group := w.node(o.Leader.Node()), &w.groups[o.Group]
	if n.down || !o.Applies(n.table, w.report(n).Copies[o.Group]) {
		return
	}
	w.say("%6.2fs group %d: %s %s", w.now.Seconds(), o.Group, o.Action, o.Copy)
	group.Ticket++
	holder := w.node(o.Copy.Node())
	if o.Action != Remove && holder.copies[o.Group].ID != o.Copy || o.Action == Promote && holder.copies[o.Group].Applied == 0 && w.exists(o.Group, o.Copy) {
		w.Fatalf("%sthat copy is deleted or empty", &w.events)
	}
	switch o.Action {
	case Add:
		group.Learners = append(slices.Clone(group.Learners), o.Copy)
	case Promote:
		group.Learners, group.Voters = without(group.Learners, o.Copy), append(slices.Clone(group.Voters), o.Copy)
	case HandOver:
		group.ID, group.Term = o.Copy, group.Term+1
	case Remove:
		needed := slices.Contains(group.Voters, o.Copy) && w.exists(o.Group, o.Copy)
		group.Learners, group.Voters = without(group.Learners, o.Copy), without(group.Voters, o.Copy)
		if needed && len(group.Voters)+len(group.Learners) < min(Copies, n.table.Size(o.Group)) {
			w.Fatalf("%sonly %v are left", &w.events, group.Voters)
		}
	}
}

func (w *world) run(d time.Duration) {
	for range d / tick {
		w.now += tick
		for _, arrive := range w.underWay[w.now] {
			arrive()
		}
		delete(w.underWay, w.now)
		for g := range w.groups {
			w.replicate(g)
		}
		if !w.groups[w.table.Meta()].Leads {
			w.planner, w.epoch = NewPlanner(time.Minute), w.now
			continue
		}
		next, orders := w.planner.Step(w.now-w.epoch, w.table)
		w.commit(next, nil)
		for _, o := range orders {
			w.send(func() { w.obey(o) })
		}
		for _, m := range w.table.Members {
			if n := w.node(m.ID); !n.down {
				p, t, asked, r := w.planner, w.table, w.now-w.epoch, w.report(n)
				w.send(func() { w.learn(n, t) })
				w.send(func() { p.Observe(n.id, asked, r) })
			}
		}
	}
}

func (w *world) commit(next *Table, err error) bool {
	if err != nil {
		w.say("refused: %v", err)
	} else if next != nil {
		w.table = next
	}
	return next != nil
}

// shares returns for each member in how many shards it votes, and how many it leads.
func (w *world) shares() (held, led []int) {
	shards := w.groups[:w.table.Meta()]
	for _, m := range w.table.Members {
		held = append(held, count(shards, func(c Copy) bool { return Group{Want: c.Voters}.On(m.ID) != "" }))
		led = append(led, count(shards, func(c Copy) bool { return c.Leads && c.ID.Node() == m.ID }))
	}
	return held, led
}

// do carries out a line of a transcript.
func (w *world) do(line string) {
	fmt.Fprintln(&w.events, line)
	verb, arg, _ := strings.Cut(line, " ")
	m, known := w.table.Named(arg)
	switch verb {
	case "#", "cluster":
	case "run":
		d, _ := time.ParseDuration(arg)
		w.run(d)
		held, led := w.shares()
		w.say("copies %v, leaders %v", held, led)
	case "network":
		_, _ = fmt.Sscanf(arg, "drop=%d repeat=%d delay=%d", &w.drop, &w.repeat, &w.delay)
	case "join", "join-elsewhere":
		joiner := w.member(arg)
		joiner.Address += strings.TrimPrefix(verb, "join")
		if w.commit(w.planner.Admit(w.now-w.epoch, w.table, joiner, known && !w.node(m.ID).down)) {
			w.boot(joiner)
		}
	case "remove", "remove-by-force":
		w.commit(w.planner.Dismiss(w.now-w.epoch, w.table, arg, verb != "remove"))
	case "stop", "start":
		if known {
			w.node(m.ID).down = verb == "stop"
		}
	case "fill-disk", "free-disk":
		w.node(m.ID).full = verb == "fill-disk"
	case "break-disk":
		w.node(m.ID).broken = true
	case "cut-link", "mend-link":
		w.node(m.ID).cut = verb == "cut-link"
	case "lose-shard-0":
		w.node(m.ID).copies[0] = Copy{ID: w.table.Groups[0].On(m.ID), Lost: true}
	case "new-planner":
		w.planner, w.epoch = NewPlanner(time.Minute), w.now
	default:
		w.Fatalf("unknown line %q", line)
	}
}
