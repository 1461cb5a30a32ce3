package center

import (
	"maps"
	"net/http"
	"sync"
	"time"

	"github.com/holdfast-mqtt/holdfast/center/apikey"
	"github.com/holdfast-mqtt/holdfast/internal/usage"
)

// keyLimits bounds the requests of each key, so that one product cannot keep another from pushing. Its
// methods are safe for concurrent use.
type keyLimits struct {
	each   time.Duration // from one request to the next, on average; 0 means no limit
	atOnce int           // how many requests a key may have at a time; 0 means no limit

	cluster *usage.Table // nil for a single node
	part    *usage.Part  // likewise

	mu   sync.Mutex
	uses map[string]*keyUse // by ID of the key; those without requests may be missing
}

// keyUse is what a key uses at the moment.
type keyUse struct {
	full    time.Time // when the key may again make as many requests at once as in a second
	running int       // requests that are being carried out
	waiting int       // requests that wait to hear from other nodes
}

// A request waits this long if it is too many only with those of other nodes. They may have ended already.
const (
	recountFor   = 250 * time.Millisecond
	recountEvery = 5 * time.Millisecond
)

// newKeyLimits returns limits of that many requests a second, and at a time. 0 means no limit. With a cluster, they
// hold for all nodes together.
func newKeyLimits(rate, atOnce int, cluster *usage.Table) *keyLimits {
	l := &keyLimits{atOnce: atOnce, uses: make(map[string]*keyUse), cluster: cluster}
	if rate > 0 {
		l.each = time.Second / time.Duration(rate)
		cluster.OnSpent(usage.KeyRequests, l.madeElsewhere)
	}
	if cluster != nil && atOnce > 0 {
		l.part = cluster.NewPart()
	}
	return l
}

func (l *keyLimits) useLocked(id string) *keyUse {
	u := l.uses[id]
	if u == nil {
		u = new(keyUse)
		l.uses[id] = u
	}
	return u
}

// begin counts a request. It returns the reason if the key makes too many. Otherwise, the caller must
// call end. In a cluster it may block for recountFor.
func (l *keyLimits) begin(id string) (refused string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	u := l.useLocked(id)
	if l.atOnce > 0 && !l.awaitSpaceLocked(id, u) {
		return "the key has too many requests at a time: see push.key_requests"
	}
	now := time.Now()
	if u.full.Before(now) {
		u.full = now
	}
	next := u.full.Add(l.each)
	if next.Sub(now) > time.Second {
		return "the key makes too many requests a second: see push.key_rate, or send several pushes in one request"
	}
	u.full = next
	u.running++
	l.part.Add(usage.Key{Kind: usage.Requests, Item: id}, 1, int64(l.atOnce))
	if l.each > 0 {
		l.cluster.Spend(usage.Key{Kind: usage.KeyRequests, Item: id}, 1, int64(time.Second/l.each))
	}
	return ""
}

// awaitSpaceLocked reports whether a key may have another request at a time. It unlocks l.mu while it waits.
func (l *keyLimits) awaitSpaceLocked(id string, u *keyUse) bool {
	for waited := time.Duration(0); u.running+u.waiting < l.atOnce; waited += recountEvery {
		if int64(u.running)+l.cluster.Elsewhere(usage.Key{Kind: usage.Requests, Item: id}) < int64(l.atOnce) {
			return true
		}
		if waited >= recountFor {
			break
		}
		u.waiting++
		l.mu.Unlock()
		time.Sleep(recountEvery)
		l.mu.Lock()
		u.waiting--
	}
	return false
}

// end says that a request has been carried out.
func (l *keyLimits) end(id string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	u := l.uses[id]
	l.part.Add(usage.Key{Kind: usage.Requests, Item: id}, -1, int64(l.atOnce))
	if u.running--; u.unused(time.Now()) {
		delete(l.uses, id)
	}
}

func (u *keyUse) unused(now time.Time) bool {
	return u.running == 0 && u.waiting == 0 && !u.full.After(now)
}

// maxKeysElsewhere is the number of keys from which reports of other nodes add no more.
const maxKeysElsewhere = 1 << 14

// madeElsewhere counts n requests that another node has let in. The key's debt stays so small that it can make a
// request again after a second.
func (l *keyLimits) madeElsewhere(k usage.Key, n int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	now := time.Now()
	if l.uses[k.Item] == nil && len(l.uses) >= maxKeysElsewhere {
		if maps.DeleteFunc(l.uses, func(_ string, u *keyUse) bool { return u.unused(now) }); len(l.uses) >= maxKeysElsewhere {
			return
		}
	}
	u, most := l.useLocked(k.Item), 2*time.Second-l.each
	debt := max(u.full.Sub(now), 0) + time.Duration(min(float64(n)*float64(l.each), float64(most)))
	u.full = now.Add(min(debt, most))
}

// limited calls h, unless the key makes too many requests. Then it closes the connection, too: the API
// has only a few for everybody.
func (s *Server) limited(key *apikey.Key, h http.HandlerFunc, w http.ResponseWriter, r *http.Request) {
	if reason := s.limits.begin(key.ID); reason != "" {
		w.Header().Set("Retry-After", "1") // by then, there is always room for a request more
		w.Header().Set("Connection", "close")
		e := errKeyBusy
		e.Message = reason
		writeError(w, e)
		return
	}
	defer s.limits.end(key.ID)
	h(w, r)
}
