// Package call runs a function at the leader of a shard, from any node, and follows the shard when its leader
// changes.
//
// # Protocol
//
// Nodes speak HTTP/2 over the service "call". A call is POST /SHARD/METHOD with JSON, and so is its answer. The
// header Elapsed has the age of the call in ms. Repeated is set if an earlier attempt may have had an effect.
//
//	200  the answer; the node has led the shard all the time
//	421  the node does not lead the shard, and has done nothing
//	410  it has lost the shard meanwhile, and may have done a part of the work
//	400  it does not understand the call; the body says why
//
// Fields may be added to a method. One whose meaning changes needs a new name.
package call

import (
	"context"
	"encoding/json"
	"errors"
	"sync"
	"time"

	"github.com/holdfast-mqtt/holdfast/cluster/shard"
)

// Patience is how long a call waits for a shard that has no leader.
const Patience = 10 * time.Second

// ErrUnavailable means that no leader has answered. The call may have had an effect.
var ErrUnavailable = errors.New("this node reaches no leader ('holdfast nodes' says why)")

// Method names a function from Q to A. Both travel as JSON. It may run more than once for a call: see [Attempt].
type Method[Q, A any] string

// Methods holds what a shard offers.
type Methods map[string]func(ctx context.Context, question []byte) ([]byte, error)

// Serve adds f to ms. Its context ends with the call, or with the Tenure.
func (m Method[Q, A]) Serve(ms Methods, f func(context.Context, Q) A) {
	ms[string(m)] = func(ctx context.Context, question []byte) ([]byte, error) {
		var q Q
		if err := json.Unmarshal(question, &q); err != nil {
			return nil, err
		}
		return json.Marshal(f(ctx, q))
	}
}

// Call blocks until the leader of shard n has answered, or ctx ends, or Patience runs out.
func (m Method[Q, A]) Call(ctx context.Context, x *Exchange, n int, q Q) (a A, err error) {
	text, err := json.Marshal(q)
	if err == nil {
		text, err = x.call(ctx, n, string(m), text)
	}
	if err == nil {
		err = json.Unmarshal(text, &a)
	}
	return a, err
}

// All asks all shards at once, and returns their answers by shard, or the first error. If enough is not nil and
// reports true for an answer, All returns that one alone, and does not wait for the others.
func (m Method[Q, A]) All(ctx context.Context, x *Exchange, q Q, enough func(A) bool) ([]A, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	answers, faults := make([]A, x.Shards()), make([]error, x.Shards())
	var once sync.Once
	var only []A
	Each(shard.All(x.Shards()), func(n int) {
		if answers[n], faults[n] = m.Call(ctx, x, n, q); faults[n] == nil && enough != nil && enough(answers[n]) {
			once.Do(func() { only = answers[n : n+1] })
			cancel()
		}
	})
	if only != nil {
		return only, nil
	}
	for _, err := range faults {
		if err != nil {
			return nil, err
		}
	}
	return answers, nil
}

// Each calls f for the shards concurrently, and waits for all.
func Each(shards shard.Set, f func(n int)) {
	var all sync.WaitGroup
	for n := range shards.Each() {
		all.Go(func() { f(n) })
	}
	all.Wait()
}

// Attempt tells a method about earlier attempts of its call.
type Attempt struct {
	Repeated bool          // one of them may have had an effect, or may still run
	Elapsed  time.Duration // since the first
}

type attemptKey struct{}

// AttemptOf returns the Attempt in the context of a method.
func AttemptOf(ctx context.Context) Attempt {
	a, _ := ctx.Value(attemptKey{}).(Attempt)
	return a
}
