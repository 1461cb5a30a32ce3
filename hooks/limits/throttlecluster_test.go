package limits

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-mqtt/holdfast/internal/usage/usagetest"
)

// The rate of an App is for all nodes together, and one node can have all of it.
func TestAppRateInCluster(t *testing.T) {
	for _, rate := range []RateConfig{{Messages: 100}, {Bytes: 1000}} {
		for _, busy := range []int{1, 3} {
			synctest.Test(t, func(t *testing.T) {
				sent := make(chan int)
				for _, table := range usagetest.Tables(t, 3)[:busy] {
					th, err := NewThrottle(ThrottleConfig{Default: AppRates{App: rate}, Usage: table})
					if err != nil {
						t.Fatal(err)
					}
					go func() {
						n, p := 0, th.Pace("a", "c")
						for start := time.Now(); time.Since(start) < 10*time.Second; n++ {
							time.Sleep(max(p.Publish(time.Since(start), 10), time.Millisecond))
						}
						sent <- n
					}()
				}
				all := 0
				for range busy {
					all += <-sent
				}
				if all < 1080 || all > 1130 {
					t.Errorf("%+v on %d nodes: got %d messages in 10 s, want 1000 and a burst of 100", rate, busy, all)
				}
			})
		}
	}
}
