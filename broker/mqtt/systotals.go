package mqtt

import (
	"maps"
	"slices"
	"time"

	"github.com/holdfast-mqtt/holdfast/broker"
	"github.com/holdfast-mqtt/holdfast/internal/usage"
)

// sysSamples is how often in a SysInterval a shard gives its figures to the cluster.
const sysSamples = 4

// sample gives the figures of this shard to the cluster. At the end, only counters stay: they must not fall because a
// shard has moved. s.mu must be held.
func (s *sysTopics) sample(last bool) {
	apps := s.srv.broker.AppStats()
	values := make(map[usage.Key]int64)
	for _, a := range apps {
		if last {
			a.Stats = broker.Stats{Received: a.Received, Delivered: a.Delivered, Dropped: a.Dropped, BytesIn: a.BytesIn, BytesOut: a.BytesOut}
		}
		for _, f := range sysFigures {
			if n := f.value(&a.Stats); n != 0 {
				values[usage.Key{Kind: usage.Figure, App: a.Name, Item: f.name}] = n
			}
		}
	}
	s.part.Set(values)
}

// updateTotals is update for a shard of a cluster.
func (s *sysTopics) updateTotals() {
	t := s.srv.cfg.Usage
	figures := t.Totals(usage.Figure)
	used := map[string]int64{broker.DefaultApp: 0} // Apps, with their numbers of groups
	for k := range figures {
		used[k.App] = 0
	}
	for k := range t.Totals(usage.Members) {
		used[k.App]++
	}
	for _, app := range append([]string{broker.DefaultApp}, slices.Sorted(maps.Keys(used))...) {
		if len(s.apps) < maxSysApps && !slices.Contains(s.apps, app) {
			s.apps = append(s.apps, app)
		}
	}
	var uptime int64
	for _, seconds := range t.Totals(usage.Uptime) {
		uptime = max(uptime, seconds)
	}
	for _, app := range s.apps {
		figures[usage.Key{Kind: usage.Figure, App: app, Item: sysGroups}] = used[app]
		s.publishApp(app, time.Duration(uptime)*time.Second, func(f *sysFigure) int64 {
			return figures[usage.Key{Kind: usage.Figure, App: app, Item: f.name}]
		})
	}
	s.publishHeap(t.Totals(usage.Heap)[usage.Key{Kind: usage.Heap}])
}
