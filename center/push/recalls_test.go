package push_test

import (
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-mqtt/holdfast/center/push"
)

// TestWithdrawBroadcast takes a broadcast back from devices that are away, or still busy with others.
func TestWithdrawBroadcast(t *testing.T) {
	inBubble(t, func(t *testing.T, n *node) {
		const topic = "broadcast/" + app
		here, busy, away := n.connect("here", false, topic), n.connect("busy", true, topic), n.connect("away", false, topic)
		away.leave()
		var all []string
		send := func(text string) string {
			all = append(all, text)
			id := n.push(`{"to":{"broadcast":true},"payload":"` + text + `"}`).ID
			synctest.Wait()
			return id
		}
		for i := range 20 { // as many as busy takes at a time
			send(fmt.Sprint(i))
		}
		mistake := send("a mistake")
		r, err := n.Withdraw(t.Context(), app, mistake)
		if err != nil || r.TooLate != 1 || !r.Others {
			t.Errorf("Withdraw: got %+v, error %v, want it to be too late for 1", r, err)
		}
		if got := here.take(); !slices.Equal(got, all) {
			t.Errorf("here: got %q, want everything", got)
		}
		if got := busy.take(); len(got) != 20 {
			t.Errorf("busy: got %q, want 20 messages", got)
		}
		here.leave()
		busy.leave()
		n = n.restart()
		all = all[:20]
		send("the correction")
		for _, id := range []string{"busy", "away"} {
			d := n.connect(id, false)
			if got := d.take(); !slices.Equal(got, all) {
				t.Errorf("%s, after a restart: got %q, want everything but the mistake", id, got)
			}
			d.leave()
		}
		m, err := n.Message(t.Context(), app, mistake, "")
		if err != nil || m.Status != push.Withdrawn || m.Counts.Failed != 1 {
			t.Errorf("Message: got %+v, error %v, want it withdrawn, and taken out of 1 mailbox", m, err)
		}
		n.stop()
		n = startNode(t, n.disk, func(c *push.Config) {
			c.Now = func() time.Time { return time.Now().Add(60 * 24 * time.Hour) }
		})
		if !n.Recalled(app, mistake+"+") {
			t.Errorf("after a restart: the withdrawn broadcast is not known")
		}
		time.Sleep(time.Minute)
		if n.Recalled(app, mistake+"+") {
			t.Errorf("two months later: the withdrawn broadcast is still known")
		}
		n.stop()
	})
}

// A job may put its broadcast into the log long after it was made.
func TestWithdrawalOfAnOldJobIsRemembered(t *testing.T) {
	inBubble(t, func(t *testing.T, n *node) {
		id := n.push(`{"to":{"broadcast":true},"payload":"x","rate":1,"not_before":"2000-01-02T00:00:00Z"}`).ID
		if _, err := n.PauseJob(t.Context(), app, id); err != nil {
			t.Fatal(err)
		}
		n.stop()
		later := func(c *push.Config) { c.Now = func() time.Time { return time.Now().Add(60 * 24 * time.Hour) } }
		n = startNode(t, n.disk, later)
		if _, err := n.Withdraw(t.Context(), app, id); err != nil {
			t.Fatal(err)
		}
		n.stop()
		n = startNode(t, n.disk, later)
		defer n.stop()
		if time.Sleep(time.Minute); !n.Recalled(app, id+"+") {
			t.Error("a minute after it was withdrawn, the broadcast is forgotten")
		}
	})
}
