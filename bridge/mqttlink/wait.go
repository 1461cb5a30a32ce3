package mqttlink

import (
	"context"
	"math/rand/v2"
	"time"
)

// await returns the next value of c, or the cause with which ctx ends first.
func await[T any](ctx context.Context, c <-chan T) (v T, err error) {
	select {
	case v = <-c:
		return v, nil
	case <-ctx.Done():
		return v, context.Cause(ctx)
	}
}

// put sends v to c, unless ctx ends first. Once a value was left out, all later ones are: a select alone
// would choose at random, and leave gaps.
func put[T any](ctx context.Context, c chan<- T, v T) {
	if ctx.Err() != nil {
		return
	}
	select {
	case c <- v:
	case <-ctx.Done():
	}
}

func sleep(ctx context.Context, d time.Duration) error {
	_, err := await(ctx, time.After(d))
	return err
}

// commit is a broker.Commit. It must have room for one error.
type commit chan error

func (c commit) Committed(err error) { c <- err }

func (c commit) wait(ctx context.Context) error {
	result, err := await(ctx, c)
	if err != nil {
		return err
	}
	return result
}

const (
	leastPause = 100 * time.Millisecond
	firstPause = time.Second
	mostPause  = 30 * time.Second
)

// backoff is the longest that the latest pause could be. The zero value means that nothing has failed.
type backoff time.Duration

// wait pauses for a random time, whose bound doubles with each call. So the bridges of many
// sites do not all come back at once.
func (b *backoff) wait(ctx context.Context) error {
	most := min(max(2*time.Duration(*b), firstPause), mostPause)
	*b = backoff(most)
	return sleep(ctx, leastPause+rand.N(most-leastPause))
}
