package usage_test

import (
	"io"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-mqtt/holdfast/broker/metric"
	"github.com/holdfast-mqtt/holdfast/internal/usage"
	"github.com/holdfast-mqtt/holdfast/internal/usage/usagetest"
)

var connections = usage.Key{Kind: usage.Connections, App: "a"}

func advance(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

func wantTotal(t *testing.T, when string, table *usage.Table, want int64) {
	t.Helper()
	if got := table.Totals(usage.Connections)[connections]; got != want {
		t.Errorf("%s: got a total of %d, want %d", when, got, want)
	}
}

func measured(table *usage.Table, name string) float64 {
	var s metric.Set
	table.Measure(&s)
	for _, f := range s.Families() {
		if strings.HasSuffix(f.Name, name) {
			return f.Series[0].Value
		}
	}
	return -1
}

// A change reaches the other nodes the sooner, the nearer the cluster is to the limit.
func TestReportTimes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		nodes := usagetest.Tables(t, 3)
		var own atomic.Int64
		part := nodes[0].NewPart()
		count := part.Watch(connections, own.Load)
		for _, tt := range []struct {
			value, limit int64
			within       time.Duration
		}{
			{1, 0, time.Second}, {2, 1000, 52 * time.Millisecond}, {3, 1000, 52 * time.Millisecond}, {200, 1000, 2 * time.Millisecond},
			{1000, 1000, 2 * time.Millisecond}, {999, 1000, 2 * time.Millisecond},
		} {
			before := own.Swap(tt.value)
			count.Changed(tt.limit)
			if tt.value == 3 {
				advance(10 * time.Millisecond)
				wantTotal(t, "far from the limit, before the report is due", nodes[1], before)
			}
			advance(tt.within)
			wantTotal(t, "after "+tt.within.String(), nodes[1], tt.value)
			wantTotal(t, "after "+tt.within.String(), nodes[2], tt.value)
		}
		part.Clear()
		advance(2 * time.Millisecond)
		wantTotal(t, "cleared", nodes[1], 0)
	})
}

// Clients that come to all nodes at once, each 1 ms, fill the limit and hardly pass it.
func TestBurst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const limit = 100
		var own [3]atomic.Int64
		var counts []*usage.Count
		for i, table := range usagetest.Tables(t, len(own)) {
			counts = append(counts, table.NewPart().Watch(connections, own[i].Load))
		}
		total := 0
		for range limit {
			for i, c := range counts {
				if c.Take(&own[i], limit) {
					total++
					c.Changed(limit)
				} else if total < limit {
					t.Fatalf("got a refusal at %d, want none below %d", total, limit)
				}
			}
			advance(time.Millisecond)
		}
		if total < limit || total > limit+2*3 {
			t.Errorf("got %d, want %d, and at most what two nodes take between two reports more", total, limit)
		}
	})
}

func TestNodesComeAndGo(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := usagetest.New(t, 3) // n2 never offers the service
		first, stop := c.Start("n0")
		first.NewPart().Add(connections, 5, 0)
		advance(time.Minute)
		second, _ := c.Start("n1")
		second.NewPart().Add(connections, 2, 0)
		advance(time.Second)
		wantTotal(t, "a node that starts later", second, 7)
		wantTotal(t, "the earlier node", first, 7)
		if got := measured(second, "usage_nodes"); got != 2 {
			t.Errorf("got %v nodes, want 2", got)
		}
		stop()
		synctest.Wait()
		wantTotal(t, "the other has stopped", second, 2)
		first, _ = c.Start("n0")
		advance(3 * time.Second)
		wantTotal(t, "started again", first, 2)
		if got := measured(second, "dropped_total"); got != 0 {
			t.Errorf("got %v dropped, want 0", got)
		}
	})
}

func TestOddPeers(t *testing.T) {
	const five = "\x02\x01a\x00\x05\x00"
	for _, tt := range []struct {
		name, from, report string
		want               int64
	}{
		{"falls silent", "n1", five, 5},
		{"is no member", "stranger", five, 0},
		{"knows more kinds", "n1", "\x3f\x00\x00\x07" + five, 5},
		{"stops within a report", "n1", five[:len(five)-1], 0},
		{"sends too large a number", "n1", five + "\x02\x01a\x00" + strings.Repeat("\xff", 8) + "\x7f\x00", 0},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := usagetest.New(t, 2)
				table, _ := c.Start("n0")
				conn, err := c.Dial(t.Context(), tt.from, "n0")
				if err != nil {
					t.Fatal(err)
				}
				defer conn.Close()
				_, _ = io.WriteString(conn, tt.report)
				advance(4 * time.Second)
				wantTotal(t, "at first", table, tt.want)
				advance(time.Second)
				wantTotal(t, "after 5 s", table, 0)
			})
		})
	}
}

// A node that does not read holds up no other.
func TestPeerDoesNotRead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := usagetest.New(t, 3)
		defer c.Listen("n2").Close()
		reader, _ := c.Start("n1")
		writer, _ := c.Start("n0")
		part := writer.NewPart()
		for i := range int64(1500) {
			part.Add(connections, 1, 1)
			writer.Spend(usage.Key{Kind: usage.Bytes, App: strings.Repeat("a", 255), Item: strings.Repeat("b", 255)}, 1, 1)
			advance(2 * time.Millisecond)
			wantTotal(t, "meanwhile", reader, i+1)
		}
		if got := measured(writer, "dropped_total"); got == 0 {
			t.Error("got nothing dropped, want the backlog of the third node bounded")
		}
	})
}

// A shard counts once, although its last leader has not said that it has lost it.
func TestShardMoves(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		nodes := usagetest.Tables(t, 3)
		serve := func(node int, shard string, term, n int64) *usage.Part {
			p := nodes[node].NewPart()
			p.Set(map[usage.Key]int64{{Kind: usage.Term, Item: shard}: term, connections: n})
			advance(time.Second)
			return p
		}
		lost := serve(0, "0", 1, 10)
		serve(0, "1", 1, 1)
		wantTotal(t, "before", nodes[2], 11)
		serve(1, "0", 2, 10)
		wantTotal(t, "at the new leader", nodes[1], 10)
		wantTotal(t, "at a third node", nodes[2], 10)
		lost.Clear()
		advance(time.Second)
		for _, table := range nodes {
			wantTotal(t, "when the old leader knows", table, 11)
		}
	})
}

func TestEvents(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		nodes := usagetest.Tables(t, 3)
		var heard [3]atomic.Int64
		for i, table := range nodes {
			table.OnSpent(usage.Messages, func(_ usage.Key, n int64) { heard[i].Add(n) })
		}
		for range 100 {
			nodes[0].Spend(usage.Key{Kind: usage.Messages, App: "a"}, 2, 50)
			advance(time.Millisecond)
		}
		advance(time.Minute)
		for i, want := range []int64{0, 200, 200} {
			if got := heard[i].Load(); got != want {
				t.Errorf("node %d: got %d, want %d", i, got, want)
			}
		}
	})
}

// An idle node sends a byte a second.
func TestIdle(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := usagetest.New(t, 2)
		l := c.Listen("n1")
		defer l.Close()
		table, stop := c.Start("n0")
		table.NewPart().Add(connections, 5, 10)
		conn, err := l.Accept()
		if err != nil {
			t.Fatal(err)
		}
		advance(time.Minute)
		stop()
		if got, _ := io.ReadAll(conn); len(got) > 75 {
			t.Errorf("got %d bytes in a minute, want 60 and the first report", len(got))
		}
	})
}
