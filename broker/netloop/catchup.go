package netloop

import "time"

const (
	// maxCatchUp is how long CatchUp waits at most.
	maxCatchUp = 2 * time.Second
	// quickLooks is in how many turns in a row CatchUp looks at the connection before it pauses in between.
	quickLooks = 4
)

// Syncer is a Carrier that can tell when it has passed on all input.
type Syncer interface {
	// Sync calls done on the loop when all that had reached the other engine at the time of the call has been given
	// to [Carried.Input]. It need not if the connection ends first.
	Sync(done func())
}

// CatchUp calls done on the loop when the handler has got all that the peer has sent so far, also to another
// engine, and busy returns false. It waits for 2 s at most, and not beyond the end of the connection. Input that
// the handler has paused counts only through busy. Calls for one connection are done in order.
func (c *Conn) CatchUp(busy func() bool, done func()) {
	w := &catchUp{conn: c, busy: busy, done: done, until: time.Now().Add(maxCatchUp)}
	if c.loop.catchUps == nil {
		c.loop.catchUps = make(map[*Conn][]*catchUp)
	}
	c.loop.catchUps[c] = append(c.loop.catchUps[c], w)
	if k := c.carriage(); k != nil && !c.ended {
		if far, ok := k.Carrier.(Syncer); ok {
			w.syncing = true
			far.Sync(func() {
				w.syncing, w.looks = false, 0
				c.loop.Post(w)
			})
		}
	}
	w.Run(c.loop)
}

// catchUp looks at a connection again and again. So the way of input needs no check for it. The loop owns it.
type catchUp struct {
	conn    *Conn
	busy    func() bool
	done    func() // nil once it has been called
	until   time.Time
	syncing bool
	looks   int
	timer   *time.Timer
}

// Run implements Task.
func (w *catchUp) Run(l *Loop) {
	c, done := w.conn, w.done
	if done == nil || l.catchUps[c][0] != w { // the one before it will post it
		return
	}
	if w.timer != nil {
		w.timer.Stop()
	}
	left := time.Until(w.until)
	if c.ended || left <= 0 || !w.syncing && !c.due() && (c.held() || c.unreadBytes() == 0) && !w.busy() {
		w.done = nil
		w.forget(l)
		done()
		return
	}
	if w.looks++; w.looks <= quickLooks && !w.syncing {
		l.Post(w)
		return
	}
	w.timer = time.AfterFunc(min(time.Millisecond<<min(w.looks/2, 7), left), func() { l.Post(w) })
}

func (w *catchUp) forget(l *Loop) {
	if rest := l.catchUps[w.conn][1:]; len(rest) > 0 {
		l.catchUps[w.conn] = rest
		l.Post(rest[0])
	} else {
		delete(l.catchUps, w.conn)
	}
	if len(l.catchUps) == 0 {
		l.catchUps = nil
	}
}

// HasInput reports whether input has arrived that the handler has not consumed.
func (c *Conn) HasInput() bool { return len(c.in) > 0 || c.unreadBytes() > 0 }
