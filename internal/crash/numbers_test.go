package crash

import (
	"math/rand/v2"
	"slices"
	"testing"
)

// TestNumbers compares two sets with arrays while they fill up.
func TestNumbers(t *testing.T) {
	const size = 60
	rng := rand.New(rand.NewPCG(1, 2))
	var sets [2]numbers
	var has [2][size]bool
	for range 20 * size {
		i, n, from := rng.IntN(2), rng.Uint32N(size), rng.Uint32N(size)
		sets[i].add(n)
		has[i][n] = true
		var want []uint32
		end, intervals := uint32(0), 0
		for n := range uint32(size) {
			if sets[i].has(n) != has[i][n] {
				t.Fatalf("%v has %d: got %v", sets[i], n, !has[i][n])
			}
			if !has[i][n] {
				continue
			}
			if end = n + 1; n == 0 || !has[i][n-1] {
				intervals++
			}
			if n >= from && !has[1-i][n] {
				want = append(want, n)
			}
		}
		if sets[i].end() != end || len(sets[i]) != intervals {
			t.Fatalf("got %v, want %d intervals up to %d", sets[i], intervals, end)
		}
		if got := slices.Collect(sets[i].without(sets[1-i], from)); !slices.Equal(got, want) {
			t.Fatalf("%v without %v from %d: got %v, want %v", sets[i], sets[1-i], from, got, want)
		}
	}
}
