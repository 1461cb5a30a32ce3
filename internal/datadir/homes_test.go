package datadir

import (
	"testing"

	"github.com/holdfast-mqtt/holdfast/cluster/shard"
)

func TestHomesOfValues(t *testing.T) {
	h := homes{shards: shard.Max, shared: make(map[string][]byte)}
	device, all := h.of("floor/7"), shard.All(shard.Max)
	for _, c := range []struct {
		app, key string
		want     shard.Set
	}{
		{"shop", "r/ID/floor/7\x00a", device},
		{"shop", "c/floor/7\x00score", device},
		{"shop", "g/all/staff\x00floor/7", device},
		{"shop", "r/SHEET\x00a", all},
		{"shop", "p/ID", all},
		{"shop", "k/of an App", shard.Only(0)},
		{"", "presence/shop/floor/7", device},
		{"", "bridge:shop/up", h.of("$bridge:up")},
		{"", "w/ID/shop", all},
		{"", "k/ID", 0},
	} {
		if got := h.value(c.app, c.key, []byte("v")); got != c.want {
			t.Errorf("%q of %q: got shards %b, want %b", c.key, c.app, got, c.want)
		}
	}
	if len(h.shared) != 1 || string(h.shared["k/ID"]) != "v" {
		t.Errorf("got the shared values %q, want the API key", h.shared)
	}
}
