package route

import "github.com/holdfast-mqtt/holdfast/cluster/shard"

// Subscribers returns the shards with a route for exactly this Topic Name. Wildcards and Shared Subscriptions do
// not count. Like the table, the result may be too wide.
func (r *Router) Subscribers(app, topicName string) (all shard.Set) {
	hash := hashOf(app, topicName)
	r.mu.RLock()
	defer r.mu.RUnlock()
	for n, v := range r.table.views {
		if _, ok := v.exact[hash]; ok {
			all |= shard.Only(n)
		}
	}
	return all
}
