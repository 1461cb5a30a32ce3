// Package shard holds what all parts of a cluster agree on: which shard is the home of a Session or of a
// retained message, and what it means to lead a shard.
//
// The hashes decide where data is stored. They must never change.
package shard

import (
	"iter"
	"math/bits"
	"strings"

	"github.com/cespare/xxhash/v2"
)

// Max is the largest number of shards in a cluster.
const Max = 64

// Webhook begins the Client Identifier of a webhook's Session, "webhook:NAME:…".
const Webhook = "webhook:"

// Of returns the home of a Client Identifier, from 0 to shards-1. It is the same in all Apps.
//
// Of "x:USER:…" and "m:USER:…", the identifiers of XIMP and MIOP, only the part before the second colon
// counts. So all terminals of a user have one home. Likewise, the home of a webhook follows from its name.
func Of(clientID string, shards int) int {
	for _, prefix := range [...]string{"x:", "m:", Webhook} {
		if rest, ok := strings.CutPrefix(clientID, prefix); ok {
			name, _, _ := strings.Cut(rest, ":")
			clientID = clientID[:len(prefix)+len(name)]
		}
	}
	return int(xxhash.Sum64String(clientID) % uint64(shards))
}

// OfTopic returns the shard that keeps the retained message of a Topic Name.
func OfTopic(topicName string, shards int) int {
	return int(xxhash.Sum64String(topicName) % uint64(shards))
}

// Set is a set of shards. The zero value is empty.
type Set uint64

// All returns the shards from 0 to shards-1.
func All(shards int) Set { return 1<<shards - 1 }

// Only returns the set with one shard.
func Only(n int) Set { return 1 << n }

// Has reports whether shard n is in s.
func (s Set) Has(n int) bool { return s&Only(n) != 0 }

// Each returns the shards in ascending order.
func (s Set) Each() iter.Seq[int] {
	return func(yield func(int) bool) {
		for rest := uint64(s); rest != 0 && yield(bits.TrailingZeros64(rest)); rest &= rest - 1 {
		}
	}
}
