package cluster

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"unicode/utf8"
)

const (
	maxValueBytes = 4 << 20 // of all keys and values together
	valueOverhead = 32      // counted for each key
	maxWritten    = 1024    // IDs of writes that are remembered
)

// write changes one value.
type write struct {
	ID     uint64 `json:"id,omitempty"` // random; the same when it is repeated after a lost answer
	Key    string `json:"key"`
	Value  []byte `json:"value"`
	Delete bool   `json:"delete,omitempty"`
}

// write changes a state that nobody else has yet. A repetition does nothing: it could bring back a key that was
// revoked in between.
func (s *state) write(w *write) (err error) {
	if slices.Contains(s.Written, w.ID) {
		return nil
	}
	if s.Values, err = w.apply(s.Values); err == nil && w.ID != 0 {
		s.Written = append([]uint64{w.ID}, s.Written[:min(len(s.Written), maxWritten-1)]...)
	}
	return err
}

// apply returns a changed copy of values, or values itself and an error.
func (w *write) apply(values map[string][]byte) (map[string][]byte, error) {
	next := make(map[string][]byte, len(values)+1)
	maps.Copy(next, values)
	if w.Delete {
		delete(next, w.Key)
		return next, nil
	}
	next[w.Key] = w.Value
	size := 0
	for key, value := range next {
		size += 2*len(key) + len(value) + valueOverhead // JSON may need six bytes for one of a key
	}
	if size > maxValueBytes {
		return values, fmt.Errorf("the cluster keeps %d MiB of API keys and other shared values at most: delete some", maxValueBytes>>20)
	}
	return next, nil
}

func (c *Cluster) values() map[string][]byte {
	if s := c.states.load(); s != nil {
		return s.Values
	}
	return nil
}

// Get returns a value that all nodes share, as this node last heard of it. Do not change the bytes. A node has
// no values until it is Formed.
func (c *Cluster) Get(key string) ([]byte, bool) {
	value, ok := c.values()[key]
	return value, ok
}

// List is like Get for all keys that begin with prefix.
func (c *Cluster) List(prefix string) map[string][]byte {
	found := maps.Clone(c.values())
	maps.DeleteFunc(found, func(key string, _ []byte) bool { return !strings.HasPrefix(key, prefix) })
	return found
}

// Put sets a value. The key must be UTF-8. It returns when a majority has the value and this node shows it, or
// fails after 10 s. After an error the value may be set all the same.
func (c *Cluster) Put(ctx context.Context, key string, value []byte) error {
	if !utf8.ValidString(key) {
		return errors.New("the key is not UTF-8")
	}
	return c.change(ctx, request{Op: opWrite, Write: &write{ID: rand.Uint64(), Key: key, Value: value}})
}

// Delete is like Put, but removes the value if there is one.
func (c *Cluster) Delete(ctx context.Context, key string) error {
	return c.change(ctx, request{Op: opWrite, Write: &write{ID: rand.Uint64(), Key: key, Delete: true}})
}
