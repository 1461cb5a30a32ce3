package overview

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-mqtt/holdfast/cluster/placement"
)

func TestHealth(t *testing.T) {
	type locals = map[placement.NodeID]Local
	change := func(node placement.NodeID, f func(*LocalCopy)) func(locals, *placement.Table) {
		return func(l locals, _ *placement.Table) {
			c := l[node].Copies[0]
			f(&c)
			l[node].Copies[0] = c
		}
	}
	for want, spoil := range map[string]func(locals, *placement.Table){ // health, and state and lag of c's copy
		"healthy current 0":     func(locals, *placement.Table) {},
		"moving current 0":      func(_ locals, t *placement.Table) { t.Members[2].Leaving = true },
		"degraded down 0":       func(l locals, _ *placement.Table) { delete(l, "c/1") },
		"unavailable waiting 0": func(l locals, _ *placement.Table) { delete(l, "a/1") },
		"degraded behind 7":     change("c/1", func(c *LocalCopy) { c.Applied = 3 }),
		"degraded failed 0":     change("c/1", func(c *LocalCopy) { c.Trouble = "full" }),
		"degraded filling 0":    change("a/1", func(c *LocalCopy) { c.Voters = c.Voters[:2] }),
		"degraded current 0": func(l locals, t *placement.Table) { // a node whose copies were rebuilt on the others
			t.Members = append(t.Members, placement.Member{ID: "d/1"})
			l["d/1"] = Local{Copies: map[int]LocalCopy{0: {Trouble: "full"}}}
		},
		"moving current 1":  change("a/1", func(c *LocalCopy) { c.Loading, c.Applied, c.CaughtUp = true, 11, c.Voters }),
		"healthy current 2": change("a/1", func(c *LocalCopy) { c.Applied, c.CaughtUp = 12, c.Voters }),
	} {
		table, l := placement.NewTable([]placement.Member{{ID: "a/1"}, {ID: "b/1"}, {ID: "c/1"}}, 1), locals{}
		for _, m := range table.Members {
			l[m.ID] = Local{Copies: map[int]LocalCopy{}}
			for g, group := range table.Groups {
				id := group.On(m.ID)
				l[m.ID].Copies[g] = LocalCopy{Copy: placement.Copy{ID: id, Term: 1, Applied: 10, Leads: id == group.Want[0], Voters: group.Want}}
			}
		}
		spoil(l, table)
		c := Of("x", "b", table, l)
		if keep := strings.Contains(fmt.Sprint(c.Advice), "keep its data"); keep != (c.Health == Unavailable) {
			t.Errorf("%s: got the advice %q", want, c.Advice)
		}
		if c.Health == Degraded && len(c.Advice) == 0 || strings.Contains(fmt.Sprint(c.Advice), "nodes remove") {
			t.Errorf("%s: got the advice %q, want some that works with three nodes", want, c.Advice)
		}
		if got := fmt.Sprint(c.Health, " ", c.Shards[0].Copies[2].State, " ", c.Nodes[2].Lag); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

func TestLastSync(t *testing.T) {
	copies := []Copy{{Node: "a", LastSync: time.Unix(1, 0)}, {Node: "b", LastSync: time.Unix(2, 0)}, {Node: "c"}}
	for leader, want := range map[string]int64{"a": 1, "": 2} {
		if got := (Shard{Leader: leader, Copies: copies}).LastSync().Unix(); got != want {
			t.Errorf("leader %q: got %d, want %d", leader, got, want)
		}
	}
}
