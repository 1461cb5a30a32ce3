package placement

import (
	"fmt"
	"strings"
	"testing"
)

func TestReach(t *testing.T) {
	for _, tt := range []struct{ nodes, cuts, want string }{ // "ab" means that b does not answer a
		{"abc", "", ""},
		{"abc", "ab ba", "a[b]false b[a]false "},
		{"abc", "ab", "a[b]true "},
		{"abc", "ab ba ac ca", ""}, // as if a were dead
		{"abcde", "ab ba ac ca ad da", "a[b c d]true "},
	} {
		table, reach, got := new(Table), map[NodeID]Reach{}, ""
		for _, name := range tt.nodes {
			table.Members = append(table.Members, Member{ID: NodeID(name)})
		}
		for range 3 {
			got = ""
			for _, from := range table.Members {
				answers := map[NodeID]Reach{}
				for _, to := range without(table.Members, from) {
					if !strings.Contains(tt.cuts, string(from.ID+to.ID)) {
						answers[to.ID] = reach[to.ID]
					}
				}
				r := ReachOf(table, from.ID, answers)
				if reach[from.ID] = r; len(r.Misses) > 0 {
					got += fmt.Sprintf("%s%v%t ", from.ID, r.Misses, r.Stranded)
				}
			}
		}
		if got != tt.want {
			t.Errorf("%s without %s: got %q, want %q", tt.nodes, tt.cuts, got, tt.want)
		}
	}
}
