package push_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/holdfast-mqtt/holdfast/cluster/shard"
)

// pausedInShard begins a job that only shard n has, and pauses it.
func (s *shards) pausedInShard(n int) (id string) {
	var devices []string
	for i := 0; len(devices) < 2; i++ {
		if name := fmt.Sprint("away", i); shard.Of(name, len(s.nodes)) == n {
			devices = append(devices, name)
		}
	}
	id = s.send(fmt.Sprintf(`"to":{"devices":[%q,%q]},"rate":1`, devices[0], devices[1])).Answer.ID
	s.arrivals(time.Second / 2)
	if _, err := s.PauseJob(s.t.Context(), app, id); err != nil {
		s.t.Fatal(err)
	}
	return id
}

func TestJobWaitsForAnEarlierOneInAnotherShard(t *testing.T) {
	inShards(t, func(t *testing.T, s *shards) {
		first := s.pausedInShard(1)
		s.send(`"to":{"group":"all"},"rate":1000`)
		if got := s.arrivals(time.Minute); got > 0 {
			t.Errorf("got %d messages, want none while the first job is paused", got)
		}
		if _, err := s.ResumeJob(t.Context(), app, first); err != nil {
			t.Fatal(err)
		}
		if got := s.arrivals(time.Minute); got != len(s.devices) {
			t.Errorf("got %d messages, want one for each device", got)
		}
	})
}

func TestJobDoesNotWaitForAShardThatIsDown(t *testing.T) {
	inShards(t, func(t *testing.T, s *shards) {
		s.pausedInShard(3)
		s.send(`"to":{"group":"all"},"rate":1000`)
		s.arrivals(time.Second)
		s.down.Store(true)
		if got := s.arrivals(time.Minute); got == 0 {
			t.Error("got no messages, want those of the other shards")
		}
	})
}
