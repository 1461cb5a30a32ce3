package webhook

import (
	"math/rand/v2"
	"time"
)

const (
	maxBatch   = 100 // messages in one request
	maxTries   = 8   // failures after which a message goes to the dead letters
	minPause   = time.Second
	maxPause   = 5 * time.Minute
	freeDeaths = 5 // messages that may be refused in a row before the sender slows down
)

// verdict is what a product's answer means for the messages in a request.
type verdict uint8

const (
	taken   verdict = iota
	refused         // it does not want them, now or later
	failed          // it has a fault, perhaps because of one of them
	away            // it cannot take any
)

// step says what to do with the messages after a request.
type step uint8

const (
	goOn   step = iota // the product has them
	repeat             // post them again, or some of them
	bury               // the only one goes to the dead letters
)

// pace decides how many messages go into a request, and how long the sender waits before it. The zero
// value is ready to use.
type pace struct {
	size     int // messages in the next request; 0 means maxBatch
	strikes  int // failures in a row that the first message may have caused
	failures int // requests in a row that failed
	deaths   int // dead letters in a row

	// limit is the time after which a request with several messages timed out. While it is not 0, requests
	// grow only as far as the product is likely to answer in time.
	limit time.Duration
}

// batch returns how many messages the next request may have.
func (p *pace) batch() int {
	if p.size == 0 {
		return maxBatch
	}
	return p.size
}

// inTime returns how many messages the product is likely to take in time.
func (p *pace) inTime() int {
	if p.limit == 0 {
		return maxBatch
	}
	return p.batch()
}

// judge returns what to do after a request with n messages, and how long to wait before the next.
func (p *pace) judge(a *answer, n int) (step, time.Duration) {
	switch {
	case a.late && n > 1:
		p.limit = a.took
	case a.late:
		p.limit = 0 // the size was not the cause
	}
	switch a.verdict {
	case taken:
		p.grow(n, a.took)
		return goOn, 0
	case refused:
		if n > 1 {
			p.size = n / 2
			return repeat, 0
		}
		return bury, p.die()
	case failed:
		p.strikes++
		p.failures++
		if n == 1 && p.strikes >= maxTries {
			return bury, p.die()
		}
		p.size = max(n/2, 1)
	case away:
		p.failures++
		p.size = n // so that the request stays the same
		if a.late {
			p.size = max(n/2, 1)
		}
	}
	return repeat, pause(p.failures)
}

// grow forgets the failures and allows larger requests, after the product has taken n messages.
func (p *pace) grow(n int, took time.Duration) {
	size := p.batch()
	next := pace{size: min(2*max(size, n), maxBatch)}
	fits := p.limit * 3 / 4 * time.Duration(n) / max(took, 1) // messages, with time to spare
	if p.limit > 0 && fits < maxBatch {
		next.size, next.limit = min(next.size, max(size, int(fits))), p.limit
	}
	*p = next
}

// die counts a dead letter. If all messages are refused, the fault is probably not theirs. Then the rest
// had better wait in the mailbox.
func (p *pace) die() time.Duration {
	p.size, p.strikes = 1, 0
	p.deaths++
	if p.deaths <= freeDeaths {
		return 0
	}
	return pause(p.deaths - freeDeaths)
}

// pause returns how long to wait after that many failures in a row: about twice as long each time.
func pause(failures int) time.Duration {
	longest := min(minPause<<min(failures-1, 20), maxPause)
	return longest/2 + rand.N(longest/2+1)
}
