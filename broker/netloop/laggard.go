package netloop

import (
	"cmp"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
)

// lagging is how many bytes must be waiting for a peer all the time for it to be a laggard.
const lagging = 64 << 10

const (
	// lookEach is how many connections of a loop are checked in one turn.
	lookEach = 2048
	// keepEach is how many laggards of a loop are remembered from look to look. They are the
	// slowest ones.
	keepEach = 256
)

// ErrLaggard closes the connection of a peer that was among the slowest readers while the node was
// overloaded.
var ErrLaggard = errors.New("netloop: peer reads too slowly while the node is overloaded")

// Lags reports whether the peer has yet to read earlier output: the socket is full, or more than
// Config.LowWater bytes wait. It is safe for concurrent use.
func (c *Conn) Lags() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.state&outBlocked != 0 || c.waitingLocked() > c.loop.engine.cfg.LowWater
}

// Laggards finds and closes the connections whose peers read most slowly. A connection whose output
// was written completely, or nearly so, since the last look is no laggard, however much output it
// gets. It is not safe for concurrent use.
type Laggards struct {
	engine *Engine
	loops  []laggardLoop
}

// laggardLoop checks the connections of one loop, some in each turn. The loop owns it while a look
// is under way.
type laggardLoop struct {
	loop  *Loop
	each  int           // connections for each turn
	next  int           // where the next part begins
	ages  map[*Conn]int // for the laggards found last, how many looks in a row they have been behind
	found []laggard     // by this look
	under atomic.Bool   // a look is under way

	mu     sync.Mutex // guards result
	result []laggard  // of the last complete look, slowest first
}

// laggard is a connection that has been behind for age looks, with the bytes that wait for it.
type laggard struct {
	conn  *Conn
	age   int
	bytes int
}

// NewLaggards returns a Laggards that has not looked yet.
func (e *Engine) NewLaggards() *Laggards {
	g := &Laggards{engine: e, loops: make([]laggardLoop, len(e.loops))}
	for i, l := range e.loops {
		g.loops[i].loop, g.loops[i].each = l, lookEach
	}
	return g
}

// Close closes at most n connections that have been behind for at least age looks. They end at once
// with ErrLaggard, and their output is dropped. Those with the largest product of waiting bytes and
// age go first. Then each loop looks again, unless it is still looking. Close does not block: the
// connections close in the next turns of their loops.
func (g *Laggards) Close(n, age int) {
	var worst []laggard
	for i := range g.loops {
		l := &g.loops[i]
		l.mu.Lock()
		for _, x := range l.result {
			if x.age >= age {
				worst = append(worst, x)
			}
		}
		l.result = nil
		l.mu.Unlock()
	}
	slices.SortFunc(worst, bySlowness)
	for _, x := range worst[:min(n, len(worst))] {
		x.conn.loop.Post((*laggardTask)(x.conn))
	}
	for i := range g.loops {
		l := &g.loops[i]
		if l.under.CompareAndSwap(false, true) && !l.loop.Post(l) {
			l.under.Store(false) // the engine has ended
		}
	}
}

// Forget drops what has been found, once nobody needs to be closed any more.
func (g *Laggards) Forget() {
	for i := range g.loops {
		l := &g.loops[i]
		l.mu.Lock()
		l.result = nil
		l.mu.Unlock()
		l.loop.PostFunc(func() { l.ages = nil })
	}
}

// bySlowness sorts the laggards with the largest product of waiting bytes and age first.
func bySlowness(a, b laggard) int { return cmp.Compare(b.age*b.bytes, a.age*a.bytes) }

// laggardTask closes a connection, unless its output has been written meanwhile.
type laggardTask Conn

// Run implements Task.
func (t *laggardTask) Run(l *Loop) {
	c := (*Conn)(t)
	c.mu.Lock()
	still := c.state&outLagging != 0
	c.mu.Unlock()
	if still && !c.ended {
		l.engine.laggards.Add(1)
		c.finish(ErrLaggard)
	}
}

// Run implements Task. It checks the next part of the loop's connections.
func (l *laggardLoop) Run(loop *Loop) {
	if loop.poller == nil {
		loop.eachConn(l.look)
		l.ended()
		return
	}
	all := loop.connsByFD()
	to := min(l.next+l.each, len(all))
	for _, c := range all[min(l.next, to):to] {
		if c != nil {
			l.look(c)
		}
	}
	if l.next = to; to < len(all) && loop.Post(l) {
		return
	}
	for c := range loop.carried {
		l.look(c)
	}
	l.ended()
}

// look adds c to the laggards found if it is behind.
func (l *laggardLoop) look(c *Conn) {
	c.mu.Lock()
	n := c.waitingLocked()
	was := c.state&outLagging != 0
	if n > lagging {
		c.state |= outLagging
	}
	c.mu.Unlock()
	if n <= lagging || c.ended {
		return
	}
	x := laggard{conn: c, age: 1, bytes: n}
	if was {
		x.age += l.ages[c]
	}
	if l.found = append(l.found, x); len(l.found) >= 2*keepEach {
		l.cut()
	}
}

// cut keeps only the slowest of those found.
func (l *laggardLoop) cut() {
	slices.SortFunc(l.found, bySlowness)
	l.found = l.found[:min(len(l.found), keepEach)]
}

// ended publishes the result of a look.
func (l *laggardLoop) ended() {
	l.cut()
	l.ages = make(map[*Conn]int, len(l.found))
	for _, x := range l.found {
		l.ages[x.conn] = x.age
	}
	l.mu.Lock()
	l.result = l.found
	l.mu.Unlock()
	l.found, l.next = nil, 0
	l.under.Store(false)
}
