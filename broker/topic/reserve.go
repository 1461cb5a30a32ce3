package topic

import (
	"hash/maphash"
	"iter"
)

// Reserve prepares an empty Index for subscriptions to filters, which makes adding many of them faster. It
// changes no result. A filter that comes several times gets space once. filters is read twice.
func (x *Index[S]) Reserve(filters iter.Seq[string]) {
	n := 0
	for range filters {
		n++
	}
	seen := make([]uint32, n+1) // a bit for each hash; filters that share one make the sizes 2 % too small
	var sizes [shardCount]int
	for f := range filters {
		if isShare(f) || hasWildcard(f) {
			continue
		}
		hash := maphash.String(x.seed, f)
		if word, bit := &seen[(hash>>12)%uint64(len(seen))], uint32(1)<<(hash>>7%32); *word&bit == 0 {
			*word |= bit
			sizes[hash%shardCount]++
		}
	}
	for i, size := range sizes {
		sh := &x.shards[i]
		sh.mu.Lock()
		if len(sh.subs) == 0 && size > 0 {
			sh.subs = make(map[string]entry[S], size)
		}
		sh.mu.Unlock()
	}
}
