package conn

import (
	"testing"
	"time"
)

// A request may go out while the reader is still busy with an earlier packet. Silence after it brings a ping all the same.
func TestRequestWhileReading(t *testing.T) {
	var p pulse
	p.start(steady(time.Hour), time.Minute)
	p.ask()
	now := time.Now()
	_, _, _ = p.step(now, time.Hour)
	p.idle()
	if ping, _, err := p.step(now.Add(time.Minute), time.Hour); !ping || err != nil {
		t.Errorf("after the time-out: got %v, %v, want a ping", ping, err)
	}
}
