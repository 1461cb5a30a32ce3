// Package netloop moves bytes between many network connections and their handlers, with a few event
// loops.
//
// An [Engine] owns a fixed number of [Loop]s, one per core by default. Every [Conn] belongs to one
// loop for life, and only that loop calls the connection's [Handler]. So a handler needs no lock
// for state that only its own connection uses. On Linux a loop is one goroutine around epoll.
// Elsewhere, or with Config.Portable, each connection has a goroutine that reads from its
// [net.Conn], and the loop is a lock that these goroutines take in turn. For handlers there is no
// difference.
//
// # A turn of the loop
//
//	wait for readiness or a post → read and call OnData → run posts
//	→ fire timers → write what handlers have put out, one writev a connection
//
// An idle connection has no goroutine and no buffer. Bytes are read into the loop's single buffer
// and lent to OnData, and only the tail of an incomplete packet is kept. Output is collected in
// pooled chunks, which return to the pool once written.
//
// # Output from other loops
//
// A handler may write to any connection, even one of another loop. The connection's lock guards its
// output. Whoever has added output writes it at the end of its own turn, so a message from a
// publisher to one subscriber does not wake a second thread. If one turn has output for many
// connections of another loop, they are handed to that loop, so a large fan-out uses all cores.
//
// # Bounds
//
// A connection refuses messages ([Conn.Begin] returns false) while more than Config.HighWater bytes
// wait. OnWritable follows when they have fallen to LowWater. Control packets ([Conn.BeginControl])
// are always accepted. But if a peer causes answers and does not read them, the engine stops
// reading from it at twice HighWater. The memory for incomplete input grows with the bytes that
// have arrived, never with a length that a peer claims.
//
// The first loop watches the listening sockets. It accepts some connections in each turn and
// distributes them over the loops. [Lag] measures whether the loops are overloaded. If they are,
// accepting can be paused ([Engine.SetAccepting]), and the connections whose peers read most slowly
// can be closed ([Laggards]).
//
// # Transports
//
// A listener may put layers between socket and handler, which handlers do not notice
// ([ListenConfig]):
//
//	accept → Admit → PROXY header → first bytes → TLS → first bytes → WebSocket → OnOpen
//
// Until OnOpen, an entrance is the connection's Handler. It processes these layers as bytes arrive.
// If they take more than ten seconds, the connection is closed. Only the TLS handshake leaves the
// loop. It begins when a whole ClientHello has arrived, and has a goroutine while it lasts. It
// holds one of Config.HandshakeWorkers slots only while it computes, so stalled peers delay nobody.
// The number of handshakes under way is bounded, in total and by address. While the loops are busy,
// a slot that has computed rests for up to fifteen times as long, so that a storm of handshakes
// leaves the processors to established connections. For outgoing connections ([DialConfig]) an exit
// does the same.
//
// After that, input is decrypted and unframed on the loop as it is read. Output is framed and
// encrypted by whoever writes it, just before the system call. So the output of one turn becomes
// one WebSocket frame and, up to 16 KiB, one TLS record. An idle connection has neither a goroutine
// nor a buffer of this package. crypto/tls keeps about 6.5 KB for it, and a buffer as large as the
// largest record received.
//
// A connection may also have its socket at another engine, on another node. A [Carrier] then moves
// its bytes, and its handler notices no difference.
//
// # Locks
//
// A Conn's lock is the innermost, inside those of its tls.Conn. No other lock is taken and no
// system call is made while it is held, except that closing the descriptor may follow its last
// write.
package netloop

import (
	"context"
	"errors"
	"net"
	"runtime"
	"sync"
	"sync/atomic"
	"time"
)

// Errors passed to Handler.OnClose.
var (
	// ErrShutdown closes the connections that are left when Shutdown's context ends.
	ErrShutdown = errors.New("netloop: engine is shut down")
	// ErrPeerGone means that the peer ended the Network Connection.
	ErrPeerGone = errors.New("netloop: peer closed the connection")
	// ErrUnsupported means that this platform or this connection does not support the request.
	ErrUnsupported = errors.New("netloop: unsupported")
)

// Handler handles one connection for a protocol front. All calls for one connection come from its
// loop, one at a time. They must not block.
type Handler interface {
	// OnOpen is the first call. If the connection cannot be made, because Dial fails or the system
	// is out of memory, OnClose is called without OnOpen.
	OnOpen(c *Conn)
	// OnData gets all unconsumed input and returns how many bytes it has consumed. The rest is
	// passed again, together with the next input. data is valid only during the call.
	OnData(c *Conn, data []byte) (consumed int)
	// OnWritable follows a refused Begin, once the waiting output has fallen to LowWater. It may
	// also come without a refusal, after reading was held back.
	OnWritable(c *Conn)
	// OnTimer is called when the time given to SetTimer has passed.
	OnTimer(c *Conn)
	// OnShutdown asks the handler to end the connection, because Engine.Shutdown has begun.
	OnShutdown(c *Conn)
	// OnClose is the last call, and comes exactly once. err is the reason: the argument of Close,
	// ErrPeerGone, ErrShutdown, or an error of the socket. Packets that OnClose sends are still
	// written if the connection ends by Close.
	OnClose(c *Conn, err error)
}

// EndKeeper is a Handler that may have consumed input that it has yet to process.
type EndKeeper interface {
	Handler
	// OnPeerEnd is called when the peer has ended its stream and all input has been consumed. If it
	// returns true, the connection is paused as by PauseRead, and not closed. After ResumeRead,
	// OnPeerEnd is called again.
	OnPeerEnd(c *Conn) (keep bool)
}

// Config holds the settings of an Engine. The zero value is usable.
type Config struct {
	// Loops is the number of event loops. 0 means one per core (GOMAXPROCS).
	Loops int
	// Portable uses goroutines over net.Conn instead of epoll. Without epoll it is always on.
	Portable bool
	// Park makes a loop that has nothing to do leave its thread to other goroutines, as portable loops always
	// do. That pays if they also handle each message, as in a cluster. Otherwise it only costs system calls.
	Park bool
	// ReadBuffer is the size in bytes of each loop's read buffer. That is also the most that is
	// read from one connection per turn. 0 means 64 KiB.
	ReadBuffer int
	// HighWater is the number of bytes waiting for the peer above which a connection accepts no
	// more messages. 0 means 512 KiB.
	HighWater int
	// LowWater is the number of waiting bytes at which it accepts them again. 0 means a quarter of
	// HighWater.
	LowWater int
	// HandshakeWorkers is how many TLS handshakes may compute at the same time. Those that wait for
	// their peer do not count. 0 means one per loop.
	HandshakeWorkers int
	// HandshakeQueue is how many TLS handshakes may be under way, including waiting ones. Beyond
	// it, a connection is closed: either the new one, or one whose handshake waits for its peer,
	// from the address with the most of these. 0 means 1024.
	HandshakeQueue int
	// HandshakesPerAddr is how many TLS handshakes may be under way for one remote address, or for
	// one /64 with IPv6. 0 means a quarter of HandshakeQueue.
	HandshakesPerAddr int
	// Now is the clock, for tests. It must not go back, and is called from any goroutine. nil means
	// time.Now. A sleeping engine does not notice that the clock has been moved: see SettleForTest.
	Now func() time.Time
}

func (cfg Config) withDefaults() Config {
	if cfg.Loops <= 0 {
		cfg.Loops = runtime.GOMAXPROCS(0)
	}
	if cfg.ReadBuffer <= 0 {
		cfg.ReadBuffer = 64 << 10
	}
	if cfg.HighWater <= 0 {
		cfg.HighWater = 512 << 10
	}
	if cfg.LowWater <= 0 || cfg.LowWater > cfg.HighWater {
		cfg.LowWater = cfg.HighWater / 4
	}
	if cfg.HandshakeWorkers <= 0 {
		cfg.HandshakeWorkers = cfg.Loops
	}
	if cfg.HandshakeQueue <= 0 {
		cfg.HandshakeQueue = 1024
	}
	if cfg.HandshakesPerAddr <= 0 {
		cfg.HandshakesPerAddr = max(cfg.HandshakeQueue/4, 1)
	}
	if cfg.Now == nil {
		cfg.Now = time.Now
	}
	if !haveEpoll {
		cfg.Portable = true
	}
	return cfg
}

// Engine runs the loops. Its methods are safe for concurrent use.
type Engine struct {
	// static
	cfg        Config
	start      time.Time
	loops      []*Loop
	handshakes *handshakes
	gate       gate            // for everybody who accepts
	wg         sync.WaitGroup  // loops, waiting listeners, portable readers and writers
	dialCtx    context.Context // portable: ends when Shutdown begins
	stopDials  context.CancelFunc

	next     atomic.Uint32 // round robin over loops
	doors    atomic.Int32  // number of doors so far, from which they are numbered
	open     atomic.Int64  // connections whose descriptor is open
	closing  atomic.Bool
	accepted atomic.Uint64

	acceptErrors atomic.Uint64
	notAdmitted  atomic.Uint64
	unopened     atomic.Uint64
	laggards     atomic.Uint64
	violations   atomic.Uint64
	lost         lostCounts
	unknown      unknownCounts

	mu        sync.Mutex
	listeners map[*Listener]struct{}
	numbered  atomic.Pointer[[]*Listener] // all listeners so far, by number; written under mu
}

// New starts an engine. Call Shutdown when it is no longer needed.
func New(cfg Config) (*Engine, error) {
	cfg = cfg.withDefaults()
	e := &Engine{cfg: cfg, start: cfg.Now(), listeners: make(map[*Listener]struct{})}
	e.handshakes = newHandshakes(e)
	e.dialCtx, e.stopDials = context.WithCancel(context.Background())
	for i := range cfg.Loops {
		l, err := newLoop(e, i)
		if err != nil {
			for _, started := range e.loops {
				started.release()
			}
			e.stopDials()
			return nil, err
		}
		e.loops = append(e.loops, l)
	}
	for _, l := range e.loops {
		e.wg.Go(l.run)
	}
	return e, nil
}

// Loops returns the loops, in a fixed order.
func (e *Engine) Loops() []*Loop { return e.loops }

// nextLoop chooses a loop for a new connection.
func (e *Engine) nextLoop() *Loop {
	return e.loops[e.next.Add(1)%uint32(len(e.loops))]
}

// now returns the time since the engine's start.
func (e *Engine) now() time.Duration { return e.cfg.Now().Sub(e.start) }

// Adopt takes over nc, an established connection. The engine owns nc from then on, unless Adopt
// returns an error. With epoll, nc must be a *net.TCPConn or *net.UnixConn, else the error is
// ErrUnsupported. After Shutdown the error is ErrShutdown, and a handler that was created meanwhile
// gets no call.
func (e *Engine) Adopt(nc net.Conn, newHandler func(*Conn) Handler) error {
	if e.closing.Load() {
		return ErrShutdown
	}
	if e.cfg.Portable {
		if !e.startPortable(e.nextLoop(), nc, 0, newHandler) {
			return ErrShutdown
		}
		return nil
	}
	return e.adoptFD(nc, newHandler)
}

// Shutdown stops accepting and dialing, and calls OnShutdown for every connection. It waits until
// all are closed or ctx ends. In the latter case it closes the rest with ErrShutdown and returns
// the context's error. When it returns, every goroutine of the engine has ended. A second call does
// nothing.
func (e *Engine) Shutdown(ctx context.Context) error {
	if e.closing.Swap(true) {
		return nil
	}
	e.closeListeners()
	e.stopDials()
	for _, l := range e.loops {
		l.PostFunc(l.leave)
	}
	err := e.waitIdle(ctx)
	for _, l := range e.loops {
		l.stop()
	}
	e.wg.Wait()
	return err
}

// waitIdle waits until no connection is open.
func (e *Engine) waitIdle(ctx context.Context) error {
	tick := time.NewTicker(5 * time.Millisecond)
	defer tick.Stop()
	for {
		// A loop may still have connections to open, so wait for a turn of each first.
		for _, l := range e.loops {
			l.sync()
		}
		if e.open.Load() == 0 {
			return nil
		}
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-tick.C:
		}
	}
}

// goUnlessClosing runs f on a goroutine that Shutdown waits for. It returns false once Shutdown has
// begun.
func (e *Engine) goUnlessClosing(f func()) bool {
	e.mu.Lock() // Shutdown locks it before it waits
	defer e.mu.Unlock()
	if e.closing.Load() {
		return false
	}
	e.wg.Go(f)
	return true
}

func (e *Engine) closeListeners() {
	e.mu.Lock()
	lns := make([]*Listener, 0, len(e.listeners))
	for ln := range e.listeners {
		lns = append(lns, ln)
	}
	e.mu.Unlock()
	for _, ln := range lns {
		ln.Close()
	}
}
