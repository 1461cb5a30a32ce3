package door

import (
	"time"

	"github.com/holdfast-mqtt/holdfast/broker/login"
	"github.com/holdfast-mqtt/holdfast/broker/netloop"
)

const (
	// maxHeard is how many bytes of input are kept for a move. One read may go beyond it.
	maxHeard = 2 * login.MaxUnknown
	// maxMoves allows one move out of the lobby, and one after an authenticator has named the client.
	maxMoves = 2
	// retryEvery is the time between two attempts to reach a home, unless there is news earlier.
	retryEvery = 250 * time.Millisecond
	// anywhere stands for the shard of a client that has no Client Identifier yet.
	anywhere = -1
)

// visit is a connection that has arrived at this node, until it is certain where it stays. It is also the
// connection's handler between two places. The loop owns it.
type visit struct {
	nc       *netloop.Conn
	lane     *lane
	entrance *Entrance
	lobby    NewHandler

	heard   []byte // the input that the present place has consumed
	shard   int
	moves   int
	until   time.Duration // loop time at which the client has waited long enough
	refused bool          // the lobby must tell the client that its home cannot be reached
	closed  bool
}

// move takes the connection to a shard. It may be called from within OnData.
func (v *visit) move(to int) {
	v.shard, v.until = to, v.nc.Now()+v.lane.door.cfg.Patience
	v.moves++
	v.refused = v.moves > maxMoves
	v.takeBack()
	v.lane.loop.Post(v)
}

// takeBack makes v the handler.
func (v *visit) takeBack() {
	v.nc.SetHandler(v)
	v.nc.SetTimer(0)
	v.nc.PauseRead()
}

// Run implements netloop.Task.
func (v *visit) Run(*netloop.Loop) {
	if !v.closed {
		v.place()
	}
}

// place gives the connection to its home, or lets it wait, or gives up.
func (v *visit) place() {
	d, n := v.lane.door, v.shard
	if v.refused || d.draining.Load() || v.nc.Now() >= v.until {
		v.refuse()
		return
	}
	if n == anywhere {
		n = d.anyShard()
	}
	if h := d.home(n); h != nil {
		v.enter(h)
		return
	}
	if leader := d.cfg.Leader(n); leader.Name != "" && leader.Name != d.cfg.Self && leader.Term >= v.lane.terms[n] {
		if l := v.lane.linkTo(leader.Node); l != nil {
			v.passOn(l, n, leader.Term)
			return
		}
	}
	v.wait()
}

// enter gives the connection to a shard of this node.
func (v *visit) enter(h *Home) {
	front, err := h.fronts(*v.entrance)
	if err != nil {
		v.lane.warnNoFront(h.door.cfg.Self, v.entrance, err.Error())
		v.refuse()
		return
	}
	g := h.admit(v.nc, front)
	g.visit = v
	v.handTo(g)
}

// refuse gives the connection back to the lobby, which says "unavailable" in the client's protocol.
func (v *visit) refuse() {
	v.refused = true
	v.lane.door.stats.unavailable.Add(1)
	v.handTo(&guest{nc: v.nc, front: v.lobby(v.nc), visit: v})
}

// handTo lets h begin with the first byte that the client has sent.
func (v *visit) handTo(h netloop.Handler) {
	v.endWait()
	v.nc.PauseRead()
	v.nc.Unread(v.heard)
	v.heard = nil
	v.nc.SetHandler(h)
	h.OnOpen(v.nc)
	v.nc.ResumeRead()
}

func (v *visit) wait() {
	if _, ok := v.lane.waiting[v]; !ok {
		v.lane.waiting[v] = struct{}{}
		v.lane.door.stats.waiting.Add(1)
	}
	v.nc.SetTimer(retryEvery)
}

func (v *visit) endWait() {
	if _, ok := v.lane.waiting[v]; ok {
		delete(v.lane.waiting, v)
		v.lane.door.stats.waiting.Add(-1)
		v.nc.SetTimer(0)
	}
}

func (v *visit) OnOpen(*netloop.Conn)        {}
func (v *visit) OnWritable(*netloop.Conn)    {}
func (v *visit) OnShutdown(nc *netloop.Conn) { nc.Close(netloop.ErrShutdown) }

// OnTimer tries again. From now on the connection is read, so that it ends if the client gives up. Its login
// could otherwise take the Session away from the client's next connection.
func (v *visit) OnTimer(nc *netloop.Conn) {
	nc.ResumeRead()
	v.place()
}

func (v *visit) OnData(nc *netloop.Conn, data []byte) int {
	if len(data) > login.MaxUnknown {
		nc.PauseRead()
	}
	return 0
}

func (v *visit) OnClose(*netloop.Conn, error) {
	v.closed = true
	v.endWait()
}
