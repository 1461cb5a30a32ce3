package push_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-mqtt/holdfast/broker"
	"github.com/holdfast-mqtt/holdfast/center/push"
	"github.com/holdfast-mqtt/holdfast/storage/memory"
)

// batch sends a push to each device, with further fields, and returns the IDs.
func (n *node) batch(fields string, devices ...string) (ids []string) {
	n.t.Helper()
	var parts []string
	for i, d := range devices {
		parts = append(parts, fmt.Sprintf(`{"to":{"device":%q},"payload":"%d"%s}`, d, i, fields))
	}
	requests, wrong, err := push.DecodeRequests([]byte("["+strings.Join(parts, ",")+"]"), 1000)
	if err != nil || len(wrong) > 0 {
		n.t.Fatalf("DecodeRequests: got %v, %v, want no errors", wrong, err)
	}
	for _, o := range n.Send(n.t.Context(), app, 0, requests...) {
		if o.Fault != nil {
			n.t.Fatalf("Send: got %v, want no fault", o.Fault)
		}
		ids = append(ids, o.Answer.ID)
	}
	synctest.Wait()
	return ids
}

// TestSheetReceipts gives each push of a batch its own receipt, whatever becomes of its neighbours.
func TestSheetReceipts(t *testing.T) {
	inBubble(t, func(t *testing.T, n *node) {
		c := crowd{n.connect("quick", false), n.connect("lazy", true)}
		ids := n.batch(`,"ttl":600,"collapse_key":"k"`, "quick", "lazy", "away", "away", "mistake", "never")
		for id, want := range map[string]int{ids[0]: 0, ids[1]: 0, ids[4]: 1} {
			if r, err := n.Withdraw(t.Context(), app, id); err != nil || r.Withdrawn != want || r.TooLate != 1-want {
				t.Errorf("Withdraw(%s): got %+v, %v, want %d withdrawn", id, r, err, want)
			}
		}
		check := func(want ...string) {
			t.Helper()
			for i, id := range ids {
				n.want(id, want[i])
			}
		}
		for range 2 {
			check("quick acknowledged", "lazy sent", "away collapsed", "away stored", "mistake withdrawn", "never stored")
			c.leave()
			n = n.restart()
		}
		defer n.stop()
		crowd{n.connect("away", false), n.connect("lazy", false)}.leave()
		time.Sleep(time.Hour)
		check("quick acknowledged", "lazy acknowledged", "away collapsed", "away acknowledged", "mistake withdrawn", "never expired")
		for _, row := range []string{"0", "Z"} {
			if m, err := n.Message(t.Context(), app, ids[0][:25]+row, ""); err == nil {
				t.Errorf("row %s, which nobody has: got %+v, want an error", row, m)
			}
		}
	})
}

// TestSheetValues stores 93 receipts in 6 values, none of them only in RAM, and trims them by their number.
func TestSheetValues(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := memory.New()
		n := startNode(t, disk, func(c *push.Config) { c.MaxReceipts = 80 })
		defer n.stop()
		defer n.connect("d", false).leave()
		ids := n.batch("", slices.Repeat([]string{"d"}, 93)...)
		if !slices.IsSorted(ids) || len(slices.Compact(slices.Clone(ids))) != 93 {
			t.Errorf("got the IDs %v, want them to grow", ids)
		}
		wantValues := func(want int) {
			disk.LoadValues(app, "r/", "", 1000, func(vs []broker.Value, _ bool, _ error) {
				if len(vs) != want {
					t.Errorf("got %d values, want %d", len(vs), want)
				}
			})
		}
		wantValues(6)
		afterCrash := &node{t: t, Service: push.New(push.Config{Store: disk})}
		for _, id := range ids {
			afterCrash.want(id, "d acknowledged")
		}
		time.Sleep(time.Minute)
		wantValues(4)
		n.want(ids[31], "d acknowledged")
	})
}
