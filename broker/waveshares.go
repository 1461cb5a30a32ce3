package broker

import (
	"fmt"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// An entry of the log that belongs to a Wave is only for a share of the subscribers. The share grows as
// long as the entry is the last one in the log, and a Session whose turn is still to come stays before
// it. Once another broadcast follows, the share is final, Sessions outside it pass over the entry, and
// the Wave appends a new one for the rest. So a Session still needs only one cursor, and a Wave that
// is slow or paused holds up no other broadcast.
//
// A share is a value of the Store under the App "": the key is wave:PLACE/APP, the value "FROM TO".

const sharePrefix = "wave:"

func shareKey(app string, place uint64) string {
	return sharePrefix + strconv.FormatUint(place, 10) + "/" + app
}

// share holds the turns with from <= turn < to.
type share struct{ from, to uint64 }

// waveShares says for whom the entries of an App's log are. The zero value means all for everybody.
type waveShares struct {
	wave atomic.Pointer[Wave] // nil if there is none

	mu      sync.Mutex // comes after logMu and Session.mu, and before the Store
	byPlace map[uint64]share
	kept    int // how many there were after the last prune
}

func (ws *waveShares) locked(f func()) {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	f()
}

func (ws *waveShares) setLocked(place uint64, of share) {
	if ws.byPlace == nil {
		ws.byPlace = make(map[uint64]share)
	}
	ws.byPlace[place] = of
}

// saveLocked sets the share of an entry, and passes it to the Store.
func (ws *waveShares) saveLocked(st ValueStore, app string, place uint64, of share, c Commit) {
	ws.setLocked(place, of)
	st.SetValue("", shareKey(app, place), fmt.Appendf(nil, "%d %d", of.from, of.to), time.Time{}, c)
}

// owedByLog reports whether the entry m at place is for the Session. If not, later reports whether it
// may still become so.
func (s *Session) owedByLog(place uint64, m *Message) (owed, later bool) {
	if m.ID == "" {
		return true, false
	}
	ws := &s.app.shares
	ws.mu.Lock()
	defer ws.mu.Unlock()
	of, ok := ws.byPlace[place]
	if !ok {
		return true, false
	}
	at := turnOf(m.ID, s.clientID)
	return of.from <= at && at < of.to, at >= of.to && place == s.app.logEnd.Load()
}

// logStart returns the place after which a Session that subscribes now follows the log. That is the
// end, unless the Session's turn for the last entry is still to come.
func (s *Session) logStart() uint64 {
	ws := &s.app.shares
	w := ws.wave.Load()
	if w == nil {
		return s.app.logEnd.Load()
	}
	ws.mu.Lock()
	defer ws.mu.Unlock()
	end := s.app.logEnd.Load()
	if end != 0 && end == w.place && turnOf(w.roster.id, s.clientID) >= w.roster.position {
		return end - 1
	}
	return end
}

// prune deletes the shares of entries that have left the log, whenever their number has doubled. It does
// not block.
func (ws *waveShares) prune(st ValueStore, app string) {
	ws.mu.Lock()
	due := len(ws.byPlace) > 2*ws.kept+16
	if due {
		ws.kept = len(ws.byPlace)
	}
	ws.mu.Unlock()
	if !due {
		return
	}
	end := st.LogEnd(app) // its share may still grow
	st.LoadLog(app, 0, 1, 1, func(first []Entry, _ bool, err error) {
		if err != nil { // the Store has logged it
			return
		}
		ws.mu.Lock()
		defer ws.mu.Unlock()
		for place := range ws.byPlace {
			if place < end && (len(first) == 0 || place < first[0].Log) {
				delete(ws.byPlace, place)
				st.SetValue("", shareKey(app, place), nil, time.Time{}, nil)
			}
		}
		ws.kept = len(ws.byPlace)
	})
}

// restoreShares loads the shares of all Apps. It blocks. An entry whose share is damaged is for
// everybody: some get the message twice, and nobody misses it.
func (b *Broker) restoreShares() error {
	err := b.eachValue(sharePrefix, savePace, func(v Value) {
		var place uint64
		var of share
		number, app, _ := strings.Cut(v.Key[len(sharePrefix):], "/")
		if _, err := fmt.Sscan(number+" "+string(v.Value), &place, &of.from, &of.to); err == nil {
			ws := &b.App(app).shares
			ws.locked(func() { ws.setLocked(place, of) })
		}
	})
	if err != nil {
		return fmt.Errorf("read for whom the broadcasts are: %w", err)
	}
	return nil
}
