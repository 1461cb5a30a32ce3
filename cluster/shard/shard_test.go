package shard

import (
	"slices"
	"testing"
)

// Stored data depends on these numbers. The first is the published XXH64 of "a", modulo 64.
func TestHomesNeverChange(t *testing.T) {
	if got, want := Of("a", Max), int(uint64(0xd24ec4f1a98c6e5b)%Max); got != want || OfTopic("a", Max) != want {
		t.Errorf("got %d and %d, want %d", got, OfTopic("a", Max), want)
	}
	for id, counts := range map[string]string{"x:ann:web:1": "x:ann", "m:ann:qx": "m:ann", "m:ann": "m:ann", "y:ann:1": "y:ann:1"} {
		if got, want := Of(id, Max), OfTopic(counts, Max); got != want {
			t.Errorf("%s: got %d, want %d", id, got, want)
		}
	}
}

func TestSet(t *testing.T) {
	if got := slices.Collect((All(2) | Only(63)).Each()); !slices.Equal(got, []int{0, 1, 63}) || !All(Max).Has(63) {
		t.Errorf("got %v and %b", got, All(Max))
	}
}

func TestWebhookLivesWithItsName(t *testing.T) {
	if got, want := Of("webhook:orders:RANDOM", Max), Of(Webhook+"orders", Max); got != want {
		t.Errorf("got shard %d, want %d", got, want)
	}
}
