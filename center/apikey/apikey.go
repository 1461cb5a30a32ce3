// Package apikey keeps the keys with which programs may call the HTTP API.
//
// The Store has each key without its secret, under the App "" as k/ID: a Key as JSON, and a hash of the
// secret. The secret has 192 random bits, so a plain SHA-256 is enough: nobody can guess it, however
// fast the hash is.
package apikey

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/holdfast-mqtt/holdfast/broker"
)

// Scope says what a key is for.
type Scope string

// Scopes.
const (
	Push  Scope = "push"  // send messages, read receipts, change groups
	Read  Scope = "read"  // see clients, groups, receipts and figures
	Admin Scope = "admin" // everything
)

// Scopes lists all scopes.
var Scopes = []Scope{Push, Read, Admin}

// Key says what its owner may do.
type Key struct {
	ID      string    `json:"id" readOnly:"true"`
	App     string    `json:"app,omitempty" doc:"The only App that the key is for. Empty means all Apps, and the node itself."`
	Scopes  []Scope   `json:"scopes"`
	Note    string    `json:"note,omitempty" doc:"Who uses the key, for people."`
	Created time.Time `json:"created" readOnly:"true"`
}

// May reports whether the key has the scope.
func (k *Key) May(s Scope) bool {
	return slices.Contains(k.Scopes, s) || slices.Contains(k.Scopes, Admin)
}

// manages reports whether the key may create and revoke others.
func (k *Key) manages() bool { return k.App == "" && k.May(Admin) }

// Most is the largest number of keys.
const Most = 10_000

// Errors. Their text is for the caller.
var (
	ErrNoScope  = errors.New("a key needs at least one of the scopes push, read and admin")
	ErrFirst    = errors.New("the first key must have the scope admin and be for all Apps: from then on, only such a key can make others")
	ErrLast     = errors.New("this is the last admin key, and other keys are still there: without it, nobody could change them")
	ErrNote     = errors.New("the note has more than 256 bytes")
	ErrTooMany  = fmt.Errorf("there are %d keys already: revoke some", Most)
	ErrNotFound = errors.New("there is no key with this ID")
	ErrCaller   = errors.New("the caller's key has been revoked meanwhile, or there is a first key by now, so that the caller needs one")
	ErrDamaged  = errors.New("some API keys in the store can't be read")
)

// Keys holds the keys of a node. Its methods are safe for concurrent use.
type Keys struct {
	store    broker.ValueStore
	shared   sharedValues // in place of store, in a cluster
	changing sync.Mutex   // held while a key is added or removed

	mu      sync.RWMutex
	byHash  map[hash]*Key
	changed <-chan struct{} // closed when shared may differ from byHash
	unknown bool            // shared has no values yet
}

type hash [sha256.Size]byte

// stored is a Key in the Store.
type stored struct {
	Key
	Hash string `json:"hash"` // of the secret, in hexadecimal
}

const (
	storeApp    = ""
	storePrefix = "k/"
	secretStart = "hf_" // lets people and scanners recognize a secret
	secretBytes = 24
)

// Open reads the keys. It blocks. If some cannot be read, the error is ErrDamaged and says why. The Keys
// can be used all the same: they hold a Key without scopes for each damaged one, so that the API does
// not open to everybody, and somebody with an admin key can revoke it.
func Open(store broker.ValueStore) (*Keys, error) {
	k := &Keys{store: store, byHash: make(map[hash]*Key)}
	values, err := load(store)
	if err != nil {
		k.byHash[hash{}] = &Key{Note: "damaged: no key can be read"} // no secret has this hash
		return k, fmt.Errorf("%w: %w", ErrDamaged, err)
	}
	k.byHash, err = decode(values)
	return k, err
}

// decode returns a Key for each value, also with an error.
func decode(values []broker.Value) (map[hash]*Key, error) {
	byHash := make(map[hash]*Key)
	var faults []error
	for i, v := range values {
		var s stored
		var h hash
		err := json.Unmarshal(v.Value, &s)
		if err == nil {
			if n, e := hex.Decode(h[:], []byte(s.Hash)); e != nil || n != len(h) {
				err = errors.New("no hash of a secret")
			}
		}
		if err != nil {
			faults = append(faults, fmt.Errorf("%q: %w", v.Key, err))
			s.Key, h = Key{ID: strings.TrimPrefix(v.Key, storePrefix), Note: "damaged"}, hash{}
			binary.BigEndian.PutUint64(h[:], uint64(i)) // no secret has a hash that ends with 24 zeros
		}
		byHash[h] = &s.Key
	}
	if len(faults) > 0 {
		return byHash, fmt.Errorf("%w: %w", ErrDamaged, errors.Join(faults...))
	}
	return byHash, nil
}

// Reset removes all keys from the Store of a node that is stopped, also damaged ones, and returns how
// many there were. It blocks until this is on disk.
func Reset(store broker.ValueStore) (int, error) {
	values, err := load(store)
	if err != nil {
		return 0, fmt.Errorf("read the API keys: %w", err)
	}
	k := &Keys{store: store}
	for i, v := range values {
		if err := k.write(strings.TrimPrefix(v.Key, storePrefix), nil); err != nil {
			return i, fmt.Errorf("remove API key %q: %w", v.Key, err)
		}
	}
	return len(values), nil
}

// load returns what the Store has of all keys.
func load(store broker.ValueStore) ([]broker.Value, error) {
	type result struct {
		values []broker.Value
		err    error
	}
	got := make(chan result, 1)
	store.LoadValues(storeApp, storePrefix, "", Most, func(vs []broker.Value, _ bool, err error) { got <- result{vs, err} })
	r := <-got
	return r.values, r.err
}

// Any reports whether there is a key.
func (k *Keys) Any() bool {
	k.refresh()
	k.mu.RLock()
	defer k.mu.RUnlock()
	return len(k.byHash) > 0
}

// Find returns the key with this secret, or nil.
func (k *Keys) Find(secret string) *Key {
	k.refresh()
	h := hash(sha256.Sum256([]byte(secret)))
	k.mu.RLock()
	defer k.mu.RUnlock()
	return k.byHash[h]
}

// List returns all keys, the oldest first.
func (k *Keys) List() []Key {
	k.refresh()
	k.mu.RLock()
	defer k.mu.RUnlock()
	all := make([]Key, 0, len(k.byHash))
	for _, key := range k.byHash {
		all = append(all, *key)
	}
	slices.SortFunc(all, func(a, b Key) int { return cmp.Or(a.Created.Compare(b.Created), strings.Compare(a.ID, b.ID)) })
	return all
}

// Create stores a new key, of which App, Scopes and Note are used. It returns the secret, which is kept
// nowhere else. It blocks until the key is on disk, also if ctx ends: then it deletes the key again,
// because nobody gets the secret.
func (k *Keys) Create(ctx context.Context, of Key, now time.Time) (secret string, created Key, err error) {
	return k.create(ctx, func() bool { return true }, of, now)
}

// CreateBy is like Create for a caller with the key by, or without one if by is nil. It returns
// ErrCaller if by has been revoked, or if a caller without a key needs one by now.
func (k *Keys) CreateBy(ctx context.Context, by *Key, of Key, now time.Time) (secret string, created Key, err error) {
	return k.create(ctx, func() bool {
		k.mu.RLock()
		defer k.mu.RUnlock()
		if by == nil {
			return len(k.byHash) == 0
		}
		for _, key := range k.byHash {
			if key.ID == by.ID {
				return key.manages()
			}
		}
		return false
	}, of, now)
}

// create is Create if allowed returns true. It calls that while no other key can come or go.
func (k *Keys) create(ctx context.Context, allowed func() bool, of Key, now time.Time) (secret string, created Key, err error) {
	for _, s := range of.Scopes {
		if !slices.Contains(Scopes, s) {
			return "", of, fmt.Errorf("%q is no scope: %w", s, ErrNoScope)
		}
	}
	switch {
	case len(of.Scopes) == 0:
		return "", of, ErrNoScope
	case len(of.Note) > 256:
		return "", of, ErrNote
	}
	k.changing.Lock()
	defer k.changing.Unlock()
	k.refresh()
	k.mu.RLock()
	n, taken := len(k.byHash), make(map[string]bool, len(k.byHash))
	for _, key := range k.byHash {
		taken[key.ID] = true
	}
	k.mu.RUnlock()
	switch {
	case !allowed():
		return "", of, ErrCaller
	case n >= Most:
		return "", of, ErrTooMany
	case n == 0 && !of.manages():
		return "", of, ErrFirst
	}
	secret, h := draw(rand.Reader, taken)
	of.ID, of.Created = h.id(), now.UTC().Truncate(time.Second)
	text, err := json.Marshal(stored{Key: of, Hash: hex.EncodeToString(h[:])})
	if err != nil {
		return "", of, err
	}
	if err := k.write(of.ID, text); err != nil {
		return "", of, err
	}
	if ctx.Err() != nil {
		return "", of, errors.Join(context.Cause(ctx), k.write(of.ID, nil))
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.shared == nil { // else another node may have revoked it by now
		k.byHash[h] = &of
	}
	return secret, of, nil
}

// draw returns a new secret and its hash. Its ID is not taken.
func draw(random io.Reader, taken map[string]bool) (secret string, h hash) {
	for {
		b := make([]byte, secretBytes)
		_, _ = io.ReadFull(random, b) // crypto/rand never fails
		secret = secretStart + base64.RawURLEncoding.EncodeToString(b)
		if h = sha256.Sum256([]byte(secret)); !taken[h.id()] {
			return secret, h
		}
	}
}

// id returns the ID of the key whose secret has this hash.
func (h hash) id() string { return hex.EncodeToString(h[:4]) }

// Revoke deletes a key. It blocks until this is on disk, also if the context ends.
func (k *Keys) Revoke(_ context.Context, id string) error {
	k.changing.Lock()
	defer k.changing.Unlock()
	k.refresh()
	k.mu.Lock()
	var found *hash
	managers := 0
	for h, key := range k.byHash {
		if key.ID == id {
			found = &h
		} else if key.manages() {
			managers++
		}
	}
	others := len(k.byHash) - 1
	k.mu.Unlock()
	switch {
	case found == nil:
		return ErrNotFound
	case managers == 0 && others > 0:
		return ErrLast
	}
	if err := k.write(id, nil); err != nil {
		return err
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	delete(k.byHash, *found)
	return nil
}

// write changes what the Store has, and waits for the disk. It does not end early, because the Store
// cannot take back a write.
func (k *Keys) write(id string, value []byte) error {
	if k.shared != nil {
		return k.writeShared(storePrefix+id, value)
	}
	done := make(written, 1)
	k.store.SetValue(storeApp, storePrefix+id, value, time.Time{}, done)
	return <-done
}

// written is a Commit with room for its one result.
type written chan error

// Committed implements broker.Commit.
func (w written) Committed(err error) { w <- err }
