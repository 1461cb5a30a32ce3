package push

import (
	"context"
	"strings"
	"sync"
	"time"

	"github.com/oklog/ulid/v2"

	"github.com/holdfast-mqtt/holdfast/broker"
)

// What costs most about a push is the keys of its facts: the database has to sort each one in. So pushes
// to single devices that follow each other in a batch share a sheet, and their IDs differ only in the last
// character, which names the row. A sheet takes two values, whose format is in sheetrows.go. One says
// where the messages were stored, and is written in the same transaction as they are. The other lists
// acknowledgements, and is written anew with each: the Store passes only its last version to the database.
//
// A sheet only takes what is usual, and only for sentDelay. All else is a fact with a key of its own.

const (
	sheetRows = len(ulid.Encoding) - 1 // row 0 is that of IDs without a sheet
	maxSheets = 8192                   // that are open; beyond it pushes get none
)

// splitID returns the name of the sheet that a message may be on, and its row. That is less than 1 if
// there is none.
func splitID(id string) (name string, row int) {
	return id[:len(id)-1], strings.IndexByte(ulid.Encoding, id[len(id)-1])
}

// sheetKey sorts right before the facts of the sheet's messages, so that they are trimmed together.
func sheetKey(name string, at step) string { return "r/" + name + "\x00" + string(rune(at)) }

// sheet holds the receipts of a few pushes while they are under way.
type sheet struct {
	app, name string
	acksKey   string
	made      int64     // the time in the IDs, in ms since 1970
	until     time.Time // when the receipts expire

	mu     sync.Mutex
	rows   [1 + sheetRows]sheetRow
	open   int    // rows with a device
	stored []byte // nil once it is written
	acks   []byte // the Store has a part of it, so it is only appended to
}

// sheetRow is a message that is stored, and not acknowledged. The zero value is none.
type sheetRow struct {
	device string
	sent   int64 // ms since 1970; 0 if it was not
}

// sheets holds the sheets that are open. The zero value is empty.
type sheets struct {
	mu     sync.RWMutex // comes after that of a sheet
	byName map[string]*sheet
}

// find returns the open sheet of a message, or nil.
func (ss *sheets) find(id string) (sh *sheet, row int) {
	name, row := splitID(id)
	if row < 1 {
		return nil, 0
	}
	ss.mu.RLock()
	defer ss.mu.RUnlock()
	return ss.byName[name], row
}

// add opens a sheet, unless too many are open.
func (ss *sheets) add(sh *sheet) {
	ss.mu.Lock()
	defer ss.mu.Unlock()
	if ss.byName == nil {
		ss.byName = make(map[string]*sheet)
	}
	if len(ss.byName) < maxSheets {
		ss.byName[sh.name] = sh
	}
}

// closeIfDone closes a sheet that waits for nothing. Its mutex must be held.
func (ss *sheets) closeIfDone(sh *sheet) {
	if sh.open == 0 && sh.stored == nil {
		ss.mu.Lock()
		defer ss.mu.Unlock()
		delete(ss.byName, sh.name)
	}
}

// flush closes the sheets that were made before the given time, and passes the times at which their
// unacknowledged messages were sent to save.
func (ss *sheets) flush(before int64, save func(to recipient, at int64)) {
	var old []*sheet
	ss.mu.RLock()
	for _, sh := range ss.byName {
		if sh.made < before {
			old = append(old, sh)
		}
	}
	ss.mu.RUnlock()
	for _, sh := range old {
		sh.mu.Lock()
		for row, r := range &sh.rows {
			if r.sent != 0 {
				save(recipient{sh.app, sh.id(row), r.device}, r.sent)
			}
		}
		clear(sh.rows[:])
		sh.open = 0
		ss.closeIfDone(sh)
		sh.mu.Unlock()
	}
}

// sent returns when a message on an open sheet was sent, or 0.
func (ss *sheets) sent(id string) int64 {
	sh, row := ss.find(id)
	if sh == nil {
		return 0
	}
	sh.mu.Lock()
	defer sh.mu.Unlock()
	return sh.rows[row].sent
}

func (sh *sheet) id(row int) string { return sh.name + ulid.Encoding[row:row+1] }

// sharers returns how many of the first pushes can share a sheet.
func sharers(all []*sending) (n int) {
	for _, sg := range all[:min(len(all), sheetRows)] {
		if sg.to.Device == "" || sg.message.QoS == 0 || sg.pull || !sg.notBefore.IsZero() {
			break
		}
		n++
	}
	return n
}

// newSheet gives the pushes the IDs of a new sheet.
func (s *Service) newSheet(all []*sending) *sheet {
	id := s.newID()
	name, _ := splitID(id)
	sh := &sheet{
		app: all[0].app, name: name, acksKey: sheetKey(name, stepEnded), made: madeAt(id), until: s.cfg.Now().Add(s.cfg.Keep),
		stored: make([]byte, 0, len(all)*(usualStoredRow+len(all[0].to.Device))), acks: make([]byte, 0, len(all)*ackRow),
	}
	for i, sg := range all {
		sg.name(sh.id(i + 1))
	}
	return sh
}

// madeAt returns the time in an ID, in ms since 1970.
func madeAt(id string) int64 { return ulid.MustParse(id).Timestamp().UnixMilli() }

// fill calls publish, which must not block, and stores the sheet in one transaction with the messages.
func (s *Service) fill(sh *sheet, publish func()) {
	store := s.cfg.Store
	tx := store.Begin()
	defer store.End(tx)
	s.sheets.add(sh)
	publish()
	sh.mu.Lock()
	defer sh.mu.Unlock()
	if len(sh.stored) > 0 {
		store.SetValue(sh.app, sheetKey(sh.name, stepStored), sh.stored, sh.until, nil)
	}
	sh.stored = nil
	s.sheets.closeIfDone(sh)
}

// noteOnSheet reports whether the sheet of a message has taken an event, which happened at now.
func (s *Service) noteOnSheet(e *broker.Tracked, now int64) bool {
	sh, row := s.sheets.find(e.Message.ID)
	if sh == nil || now < sh.made || now > sh.made+maxRowDelay {
		return false
	}
	sh.mu.Lock()
	defer sh.mu.Unlock()
	switch r := &sh.rows[row]; {
	case e.Event == broker.EventStored && sh.stored != nil && r.device == "":
		f := storedFact(e, now)
		sh.stored, r.device = appendStoredRow(sh.stored, row, e.ClientID, &f, sh.made), e.ClientID
		sh.open++
	case r.device != e.ClientID:
		return false
	case e.Event == broker.EventSent:
		r.sent = earliest(r.sent, now)
		return true
	case e.Event == broker.EventAcknowledged && r.sent != 0:
		sh.acks, *r = appendAckRow(sh.acks, row, r.sent-sh.made, now-sh.made), sheetRow{}
		s.cfg.Store.SetValue(sh.app, sh.acksKey, sh.acks, sh.until, nil)
		sh.open--
		s.sheets.closeIfDone(sh)
	default:
		return false
	}
	s.tally.add(sh.app, periodOf(sh.name), 1, sh.until.UnixMilli())
	return true
}

// sheetHistory returns what the sheet of a message says about it. h is nil if there is nothing. It blocks.
func (s *Service) sheetHistory(ctx context.Context, app, id string) (device string, h *history, f *Fault) {
	name, row := splitID(id)
	if row < 1 || !isID(id) {
		return "", nil, nil
	}
	first, second := s.ask(app, sheetKey(name, stepStored)), s.ask(app, sheetKey(name, stepEnded))
	stored, f := first.wait(ctx)
	if f != nil {
		return "", nil, f
	}
	acks, f := second.wait(ctx)
	device, h = readRow(stored, acks, row, madeAt(id))
	if s.isForeign(device) { // each shard has all sheets of a single node that was restored
		return "", nil, f
	}
	return device, h, f
}
