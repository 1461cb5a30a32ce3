package history

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/holdfast-mqtt/holdfast/internal/clustertest"
	"github.com/holdfast-mqtt/holdfast/internal/randtest"
	"github.com/holdfast-mqtt/holdfast/node"
	"github.com/holdfast-mqtt/holdfast/node/config"
)

const (
	histories = 60
	atOnce    = 6
	attempts  = 3 // for a history, if elections disturb it
)

func TestClusterIsLikeOneNode(t *testing.T) {
	rnd, single, cluster := randtest.New(t), startSingle(t), clustertest.Start(t, clustertest.Config{})
	count, _ := strconv.Atoi(os.Getenv("HOLDFAST_HISTORIES"))
	seeds := make([]uint64, cmp.Or(count, histories))
	for i := range seeds {
		seeds[i] = rnd.Uint64()
	}
	for attempt := 1; ; attempt++ {
		leaderships := cluster.Leaderships()
		failures := playAll(len(seeds), func(i int) error {
			h := generate(rand.New(rand.NewPCG(seeds[i], 0)), cluster, fmt.Sprint("h", attempt, "-", i))
			return compare(h, single, cluster.Address)
		})
		if len(failures) > 0 && attempt < attempts && cluster.Leaderships() != leaderships {
			t.Logf("playing again, because a leader has changed: %v", failures[0])
			continue
		}
		for _, err := range failures {
			t.Error(err)
		}
		return
	}
}

// playAll calls play for each number below n, some at a time. It begins no more after a failure.
func playAll(n int, play func(i int) error) (failures []error) {
	var next atomic.Int64
	var mu sync.Mutex
	var playing sync.WaitGroup
	for range atOnce {
		playing.Go(func() {
			for i := int(next.Add(1)) - 1; i < n; i = int(next.Add(1)) - 1 {
				if err := play(i); err != nil {
					next.Store(int64(n))
					mu.Lock()
					failures = append(failures, err)
					mu.Unlock()
				}
			}
		})
	}
	playing.Wait()
	return failures
}

// compare plays each round to the single node and then to the cluster. It returns the first difference.
func compare(h history, single, cluster func(node int) string) error {
	one, many := newPlay(h.name, single), newPlay(h.name, cluster)
	defer one.close()
	defer many.close()
	var played strings.Builder
	for n := range h.rounds {
		r := &h.rounds[n]
		fmt.Fprintf(&played, "round %d\n%s", n, r)
		want, err := one.play(n, r, func([]string) bool { return true })
		if err != nil {
			return fmt.Errorf("%s\n%sone node: %w", h.name, &played, err)
		}
		got, err := many.play(n, r, func(view []string) bool { return slices.Equal(view, want) })
		if err != nil || !slices.Equal(got, want) {
			return fmt.Errorf("%s\n%scluster: %w\n%s%s", h.name, &played, cmp.Or(err, errDiffers), only("one node", want, got), only("cluster ", got, want))
		}
	}
	return nil
}

var errDiffers = errors.New("the last round differs")

// only returns the lines that are not among the others.
func only(who string, lines, others []string) string {
	var b strings.Builder
	for _, line := range lines {
		if !slices.Contains(others, line) {
			fmt.Fprintf(&b, "  only %s: %s\n", who, line)
		}
	}
	return b.String()
}

// startSingle starts the node that the cluster is compared with. With one loop and no disk, it handles each packet
// wholly and in the order of arrival.
func startSingle(t *testing.T) (address func(int) string) {
	s := config.Default()
	s.Listen, s.API, s.Data = []string{"mqtt://127.0.0.1:0"}, "off", config.InMemory
	s.Broker.Loops, s.Overload.Mode = 1, config.Off
	n, err := node.New(node.Config{Settings: s})
	if err != nil {
		t.Fatal(err)
	}
	ctx, stop := context.WithCancel(context.Background())
	ended := make(chan error)
	go func() { ended <- n.Run(ctx) }()
	t.Cleanup(func() {
		if stop(); <-ended != nil {
			t.Error("the single node has failed")
		}
	})
	return func(int) string { return strings.TrimPrefix(n.Addresses()[0], "mqtt://") }
}
