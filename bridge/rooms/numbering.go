package rooms

import "time"

// mostJump is how far the number of a message may be above the largest recent number in the room.
const mostJump = 10_000

// numbering checks the numbers of a room's messages. Clients are told the largest number, and take
// later messages with smaller numbers for old ones. So a single number that is far too large would
// make all following messages look old, for as long as the room is known. Such a number is
// therefore ignored, unless the room has had no numbers for a while. Accepted numbers are forgotten
// after some time.
type numbering struct {
	since      time.Time // start of the younger of the two generations
	young, old uint32    // largest number in each generation; 0 if there is none
}

// believe reports whether a message that arrives now may have the number id. newest is the largest
// number so far, and believe returns the new one. A generation lasts for span.
func (n *numbering) believe(id, newest uint32, now time.Time, span time.Duration) (uint32, bool) {
	switch age := now.Sub(n.since); {
	case age >= 2*span:
		n.old, n.young, n.since = 0, 0, now
	case age >= span:
		n.old, n.young, n.since = n.young, 0, n.since.Add(span)
	}
	late := max(n.young, n.old)
	if late != 0 && id > late && id-late > mostJump {
		return newest, false
	}
	n.young = max(n.young, id)
	if late = max(late, id); late < newest && newest-late <= mostJump { // numbers have grown all the time
		return newest, true
	}
	return late, true
}

// recent returns the largest number that is still remembered, or 0.
func (n *numbering) recent(now time.Time, span time.Duration) uint32 {
	switch age := now.Sub(n.since); {
	case age >= 2*span:
		return 0
	case age >= span:
		return n.young
	}
	return max(n.young, n.old)
}

// learn takes over the largest and the recent number of another shard, which may have known the room for longer.
// newest is the largest number so far, and learn returns the new one.
func (n *numbering) learn(largest, recent, newest uint32, now time.Time) uint32 {
	switch {
	case largest > 0 && newest == 0:
		n.old, n.since = recent, now
	case largest <= newest, largest-newest > mostJump:
		return newest
	}
	return largest
}
