package topic

import "iter"

// Filters returns each Topic Filter that has a subscription once, in the same form as for Subscribe and in no
// particular order. The loop must not use the Index, because parts of it are locked meanwhile.
func (x *Index[S]) Filters() iter.Seq[string] {
	return func(yield func(string) bool) {
		for i := range x.shards {
			if !x.shards[i].filters(yield) {
				return
			}
		}
		x.wild.mu.RLock()
		defer x.wild.mu.RUnlock()
		x.wild.root.filters(nil, yield)
	}
}

func (sh *shard[S]) filters(yield func(string) bool) bool {
	sh.mu.RLock()
	defer sh.mu.RUnlock()
	for filter := range sh.subs {
		if !yield(filter) {
			return false
		}
	}
	for _, gs := range sh.groups {
		if !gs.filters(yield) {
			return false
		}
	}
	return true
}

func (gs groups[S]) filters(yield func(string) bool) bool {
	for _, g := range gs {
		if !yield("$share/" + g.Name + "/" + g.Filter) {
			return false
		}
	}
	return true
}

// filters yields the filters at and below n. path has the levels up to n, each followed by a slash.
func (n *node[S]) filters(path []byte, yield func(string) bool) bool {
	visit := func(kid *node[S]) bool {
		return kid == nil || kid.filters(append(append(path, kid.level...), '/'), yield)
	}
	if l := n.here; l != nil && (l.hasSubs && !yield(string(path[:len(path)-1])) || !l.groups.filters(yield)) {
		return false
	}
	if l := n.below; l != nil && (l.hasSubs && !yield(string(path)+"#") || !l.groups.filters(yield)) {
		return false
	}
	for _, kid := range n.kids.many {
		if !visit(kid) {
			return false
		}
	}
	return visit(n.kids.one) && visit(n.plus)
}
