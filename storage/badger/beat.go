package badger

import "time"

// A batch costs a cluster three syncs and many wake-ups, however small it is. When commits get slow, a
// leader therefore takes its batches on a beat that is twice as long as a commit or more. All beats fall
// on multiples of minBeat on the wall clock, so shards commit together and share the disk's flushes.
const (
	minBeat = 3 * time.Millisecond
	maxBeat = 24 * time.Millisecond
)

// beat is the average time of a leader's commits. Owned by the committer.
type beat struct{ commit time.Duration }

func (b *beat) observe(commit time.Duration) { b.commit += (min(commit, 2*maxBeat) - b.commit) / 8 }

// next returns the time until the next beat, or 0 if there is none. took is when the last batch was taken.
func (b *beat) next(now, took time.Time) time.Duration {
	if b.commit < minBeat || now.Sub(took) > 4*maxBeat { // a write that comes alone need not wait
		return 0
	}
	period := minBeat
	for period < min(2*b.commit, maxBeat) {
		period *= 2
	}
	return period - now.Sub(now.Truncate(period))
}
