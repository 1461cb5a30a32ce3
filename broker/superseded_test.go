package broker_test

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/holdfast-mqtt/holdfast/broker"
)

// The subscriber's window is full, so the retained message "old" still waits when a newer one is published.
func TestRetainedMessageNeverFollowsANewerOne(t *testing.T) {
	for name, tt := range map[string]struct {
		old    string
		qos    broker.QoS
		retain bool
		want   []string
	}{
		"it goes first":            {"old", 1, false, []string{"old", "new"}},
		"it is replaced":           {"old", 2, true, []string{"new"}},
		"QoS 0 does not wait":      {"old", 0, false, []string{"new"}},
		"it is only in the Store":  {strings.Repeat("old", 1000), 1, false, []string{"new"}},
		"replaced by one of QoS 0": {"old", 0, true, []string{"new"}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := newNode(t, broker.Config{})
				p, s := n.connect(t, "p"), n.connect(t, "s", receiveMaximum(1))
				p.publishWait("r/1", "first", 1, broker.NoSubscribers, retained)
				p.publishWait("r/2", tt.old, 1, broker.NoSubscribers, retained)
				s.subscribe("r/#", 1)
				p.publish("r/2", "new", tt.qos, func(m *broker.Message) { m.Retain = tt.retain })
				var got []string
				for synctest.Wait(); ; synctest.Wait() {
					ds := s.link.take()
					if len(ds) == 0 {
						break
					}
					for _, d := range ds {
						if got = append(got, d.payload); d.qos > 0 {
							s.ack(d.id)
						}
					}
				}
				if want := append([]string{"first"}, tt.want...); !slices.Equal(got, want) {
					t.Errorf("got %.10q, want %q", got, want)
				}
			})
		})
	}
}
