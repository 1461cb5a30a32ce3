package auth

import (
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/binary"
	"net/netip"
	"sync"
	"time"

	"github.com/holdfast-mqtt/holdfast/broker"
	"github.com/holdfast-mqtt/holdfast/internal/usage"
)

// FailuresConfig says how often authentication may fail.
type FailuresConfig struct {
	// Burst is how many wrong credentials one user may send from one address at first. 0 means 20.
	Burst int
	// Every is the time after which the user may send one more. 0 means 5 s.
	Every time.Duration
	// AddressBurst and AddressEvery are the same limits for all users of an address together. They
	// are meant for floods, so they must be far above what the devices of an office cause when
	// their password has changed. 0 means 50 times Burst, and a 25th of Every.
	AddressBurst int
	AddressEvery time.Duration
	// MaxAddresses bounds how many pairs of user and address are remembered, and how many
	// addresses. Each takes about 60 bytes. Beyond that, one with few failures is forgotten. 0
	// means 65,536.
	MaxAddresses int
	// Exempt lists networks without limits, such as a gateway with many devices behind it.
	Exempt []netip.Prefix
	// Usage is set by a node of a cluster. Failures on the other nodes then count, too. Nothing about the
	// credentials is sent to them. Other programs leave it nil.
	Usage *usage.Table
}

// Some credentials are remembered, as keyed hashes. Wrong ones are remembered so that a device with
// an old password counts as one failure only. Right ones are remembered so that their owner can
// still log in while others flood the node from the same address. Each takes about 250 bytes.
const (
	rememberedWrong = 16 << 10
	rememberedRight = 16 << 10
	rememberWrong   = time.Hour
	rememberRight   = 30 * 24 * time.Hour // long, because a device that stays connected seldom logs in
)

// cheap is how many invalid tokens count as much for an address as one wrong password. Nobody can
// guess their signatures.
const cheap = 10

// Failures records failed authentications, for each user at each address and for each address as a
// whole. So neither a device with an old password nor an attacker who guesses passwords locks out
// others behind the same address. IPv6 addresses count by their /64, since that is what one
// customer has. It is safe for concurrent use. A nil *Failures has no limits.
//
// An attempt counts only once it has failed, so a client with the right password costs its
// neighbours nothing. Concurrent attempts are not delayed. Their failures add up to a debt that
// must be paid off first.
type Failures struct {
	cfg   FailuresConfig
	start time.Time
	key   [32]byte // for fingerprints
	wrong *cache[[32]byte, struct{}]
	right *cache[[32]byte, struct{}]

	mu        sync.Mutex
	users     debts[userAt]
	addresses debts[netip.Addr]
	unheard   debts[userAt]   // unknown credentials that were refused without being checked
	repeated  debts[[32]byte] // credentials that were wrong again
}

// userAt is a user at an address.
type userAt struct {
	addr netip.Addr
	user uint64 // hash; 0 means no particular user
}

// NewFailures returns a Failures without any records.
func NewFailures(cfg FailuresConfig) *Failures {
	if cfg.Burst <= 0 {
		cfg.Burst = 20
	}
	if cfg.Every <= 0 {
		cfg.Every = 5 * time.Second
	}
	if cfg.AddressBurst <= 0 {
		cfg.AddressBurst = 50 * cfg.Burst
	}
	if cfg.AddressEvery <= 0 {
		cfg.AddressEvery = max(cfg.Every/25, 1)
	}
	if cfg.MaxAddresses <= 0 {
		cfg.MaxAddresses = 1 << 16
	}
	f := &Failures{
		cfg: cfg, start: time.Now(),
		wrong:     newCache[[32]byte, struct{}](rememberedWrong),
		right:     newCache[[32]byte, struct{}](rememberedRight),
		users:     newDebts[userAt](cfg.Burst, cfg.Every, cfg.MaxAddresses),
		addresses: newDebts[netip.Addr](cfg.AddressBurst, cfg.AddressEvery, cfg.MaxAddresses),
		unheard:   newDebts[userAt](10*cfg.Burst, cfg.Every, cfg.MaxAddresses),
		repeated:  newDebts[[32]byte](cfg.AddressBurst, cfg.AddressEvery, cfg.MaxAddresses),
	}
	rand.Read(f.key[:])
	cfg.Usage.OnSpent(usage.WrongPassword, f.failedElsewhere)
	cfg.Usage.OnSpent(usage.WrongToken, f.failedElsewhere)
	return f
}

// attempt identifies a login attempt for Failures. The zero value has no limits.
type attempt struct {
	who   userAt
	print [32]byte // fingerprint of the credentials; zero if they cannot be compared
}

// attemptOf returns the attempt that r is.
func (f *Failures) attemptOf(r *broker.ConnectRequest) attempt {
	a := f.attemptBy(r.Remote.Addr(), r.User)
	if !a.who.addr.IsValid() {
		return a
	}
	m := hmac.New(sha256.New, f.key[:])
	part := func(b []byte) {
		m.Write(binary.LittleEndian.AppendUint64(nil, uint64(len(b))))
		m.Write(b)
	}
	part(a.who.addr.AsSlice())
	part([]byte(r.User))
	part(r.Password)
	if r.Certificate != nil {
		part(r.Certificate.Raw)
	}
	m.Sum(a.print[:0])
	return a
}

// attemptBy is attemptOf for credentials that differ each time.
func (f *Failures) attemptBy(addr netip.Addr, user string) attempt {
	key, ok := f.network(addr)
	if !ok {
		return attempt{}
	}
	hash := sha256.Sum256([]byte(user)) // the same on all nodes
	return attempt{who: userAt{key, binary.BigEndian.Uint64(hash[:]) | 1}}
}

// blocks reports whether a must be refused without checking its credentials. It must if its user
// has failed too often from there, or its address, or these very credentials. Credentials that were
// right lately are still checked. To keep an attacker from trying any number of credentials until
// one passes, this ends once too many others have been refused.
func (f *Failures) blocks(a attempt) bool {
	if !a.who.addr.IsValid() {
		return false
	}
	now := time.Since(f.start)
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.repeated.blocked(a.print, now) {
		return true
	}
	if !f.users.blocked(a.who, now) && !f.addresses.blocked(a.who.addr, now) {
		return false
	}
	if a.print == [32]byte{} || f.unheard.blocked(a.who, now) {
		return true
	}
	if _, right := f.right.get(a.print, time.Now()); right {
		return false
	}
	if f.isNew(a) {
		f.unheard.add(a.who, 1, now)
	}
	return true
}

// failed records that a has failed. token means that a token's signature was wrong. Credentials
// that were wrong before count only for themselves, so a device that keeps trying an old password
// harms nobody else.
func (f *Failures) failed(a attempt, token bool) {
	if !a.who.addr.IsValid() {
		return
	}
	now := time.Since(f.start)
	f.mu.Lock()
	defer f.mu.Unlock()
	if !f.isNew(a) {
		f.repeated.add(a.print, 1, now)
		return
	}
	kind := usage.WrongPassword
	if token {
		kind = usage.WrongToken
	}
	f.countLocked(kind, a.who, 1, now)
	who := append(binary.BigEndian.AppendUint64(nil, a.who.user), a.who.addr.AsSlice()...)
	f.cfg.Usage.Spend(usage.Key{Kind: kind, Item: string(who)}, 1, 1)
}

// failedElsewhere records n failures on another node.
func (f *Failures) failedElsewhere(k usage.Key, n int64) {
	const hashSize = 8
	who := []byte(k.Item)
	addr, _ := netip.AddrFromSlice(who[min(hashSize, len(who)):])
	addr, limited := f.network(addr)
	if !limited {
		return
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.countLocked(k.Kind, userAt{addr, binary.BigEndian.Uint64(who)}, float64(min(n, 1<<16)), time.Since(f.start))
}

func (f *Failures) countLocked(kind usage.Kind, who userAt, n float64, now time.Duration) {
	if kind == usage.WrongToken {
		f.addresses.add(who.addr, n/cheap, now)
		return
	}
	f.users.add(who, n, now)
	f.addresses.add(who.addr, n, now)
}

// isNew reports whether the credentials were not wrong lately, and remembers them.
func (f *Failures) isNew(a attempt) bool {
	if a.print == [32]byte{} {
		return true
	}
	now := time.Now()
	if _, known := f.wrong.get(a.print, now); known {
		return false
	}
	f.wrong.put(a.print, struct{}{}, now.Add(rememberWrong))
	return true
}

// passed remembers that a was successful.
func (f *Failures) passed(a attempt) {
	if a.who.addr.IsValid() && a.print != [32]byte{} {
		f.right.put(a.print, struct{}{}, time.Now().Add(rememberRight))
	}
}

// Blocked reports whether an address has reached its limit of the failures that Record counts. It
// is false for the zero Addr of a Unix socket.
func (f *Failures) Blocked(addr netip.Addr) bool {
	key, ok := f.network(addr)
	if !ok {
		return false
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.users.blocked(userAt{addr: key}, time.Since(f.start))
}

// Record counts a failed attempt from an address without a particular user. Chain and SCRAM do not
// use it, because they count by user.
func (f *Failures) Record(addr netip.Addr) {
	key, ok := f.network(addr)
	if !ok {
		return
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.users.add(userAt{addr: key}, 1, time.Since(f.start))
}

// network returns the address by which addr is counted. ok is false if it has no limit.
func (f *Failures) network(addr netip.Addr) (key netip.Addr, ok bool) {
	if f == nil || !addr.IsValid() {
		return addr, false
	}
	addr = addr.Unmap().WithZone("")
	for _, p := range f.cfg.Exempt {
		if p.Contains(addr) {
			return addr, false
		}
	}
	if addr.Is6() {
		p, _ := addr.Prefix(64)
		addr = p.Addr()
	}
	return addr, true
}

// FailuresStats says how much a Failures remembers.
type FailuresStats struct {
	Addresses int    // pairs of user and address that are remembered
	Evicted   uint64 // records of any kind that were forgotten too early
}

// Stats returns the current figures.
func (f *Failures) Stats() FailuresStats {
	f.mu.Lock()
	defer f.mu.Unlock()
	return FailuresStats{Addresses: len(f.users.free), Evicted: f.users.evicted + f.addresses.evicted + f.unheard.evicted + f.repeated.evicted}
}
