package usage

import (
	"bufio"
	"bytes"
	"io"
	"slices"
	"strconv"
	"strings"
	"testing"
)

func FuzzReport(f *testing.F) {
	f.Add(encode([]entry{{Key{Term, "", "3"}, 7}, {Key{Figure, "a", "clients/total"}, maxValue}, {Key{Messages, "a", ""}, 1}, {Key{200, "", ""}, 1}}))
	f.Fuzz(func(t *testing.T, report []byte) {
		entries, err := decode(bufio.NewReader(bytes.NewReader(report)))
		if err != nil {
			return
		}
		if again, err := decode(bufio.NewReader(bytes.NewReader(encode(entries)))); err != nil || !slices.Equal(again, entries) {
			t.Errorf("got %v, %v, want %v", again, err, entries)
		}
		table := New()
		p := table.addPeer("n1", io.NopCloser(nil))
		table.apply(p, entries)
		table.removePeer(p)
		wantEmpty(t, table)
	})
}

func wantEmpty(t *testing.T, table *Table) {
	t.Helper()
	for kind, counts := range table.counts {
		if len(counts) > 0 {
			t.Errorf("kind %d: got %d counts, want them forgotten", kind, len(counts))
		}
	}
}

func TestBounds(t *testing.T) {
	table := New()
	part := table.NewPart()
	part.Add(Key{Kind: Connections, App: strings.Repeat("a", maxName+1)}, 1, 0)
	for i := range maxLevels + 1 {
		part.Add(Key{Kind: Members, Item: strconv.Itoa(i)}, 1, 0)
		table.Spend(Key{Kind: WrongPassword, Item: strconv.Itoa(i)}, 1, 1)
	}
	report := table.nextReport(true)
	if got, want := len(report), maxLevels+maxEvents; got != want {
		t.Errorf("got %d entries, want %d", got, want)
	}
	if got, want := table.dropped.Load(), uint64(2+maxLevels+1-maxEvents); got != want {
		t.Errorf("got %d dropped, want %d", got, want)
	}
	part.Clear()
	table.nextReport(false)
	wantEmpty(t, table)

	table.apply(table.addPeer("n1", io.NopCloser(nil)), append(report, entry{Key{Kind: Members, Item: "one more"}, 1}))
	if got := len(table.Totals(Members)); got != maxLevels {
		t.Errorf("got %d levels of a peer, want %d", got, maxLevels)
	}
}

// What comes late on an earlier connection of a node does not count.
func TestPeerConnectsAgain(t *testing.T) {
	table, k := New(), Key{Kind: Retained}
	old := table.addPeer("n1", io.NopCloser(nil))
	table.apply(old, []entry{{k, 1}})
	table.apply(table.addPeer("n1", io.NopCloser(nil)), []entry{{k, 10}})
	table.apply(old, []entry{{k, 100}})
	table.removePeer(old)
	if got := table.Elsewhere(k); got != 10 {
		t.Errorf("got %d, want 10", got)
	}
}
