package crash

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/holdfast-mqtt/holdfast/broker/mqtt/packet"
)

const (
	// retry is the time between two attempts to connect, because the server may be starting.
	retry = 10 * time.Millisecond
	// pingEvery is how often a client checks how much the server has read.
	pingEvery = 50 * time.Millisecond
	// subscribeID is the Packet Identifier of every SUBSCRIBE. It is higher than those of PUBLISH
	// packets.
	subscribeID = 1000
)

// wish is a subscription that a client wants to make.
type wish struct {
	filter string
	qos    packet.QoS
	after  time.Duration // time since the run began, before which it is not made
}

// client is a device with a Session that outlives its connections. It is owned by the goroutine
// that runs live.
type client struct {
	// static
	index          int
	id             string // Client Identifier
	version        packet.Version
	receiveMaximum uint16 // MQTT 5; 0 means that it is not sent
	temper         temper
	wishes         []wish
	topics         []int // topics to publish to, as indices in the ledger; each appears as often as its weight says
	ledger         *ledger
	board          *board
	conns          *registry
	addresses      []string // each connection goes to any of them
	rng            *rand.Rand

	session    *session
	numbers    map[int]uint32 // by topic: number of the next message
	subscribed int            // how many of wishes are subscribed, from the first on
	lasting    bool           // a SUBACK has committed the server to keep the Session
	old        *conn          // connection left open for a takeover
}

// live connects, uses the connection and ends it, again and again, until ctx ends.
func (c *client) live(ctx context.Context) {
	defer c.dropOld()
	for ctx.Err() == nil {
		stage, changed := c.board.look()
		if stage == loading && c.temper.asleep {
			pause(ctx, time.Hour, changed)
			continue
		}
		v, err := c.connect(ctx)
		if err != nil {
			pause(ctx, retry, nil)
			continue
		}
		leave := v.run(ctx)
		if stage, changed = c.board.look(); stage == loading && leave != leaveTakeover {
			pause(ctx, c.temper.away.choose(c.rng), changed)
		}
	}
}

func (c *client) dropOld() {
	if c.old != nil {
		c.old.close(false)
		c.old = nil
	}
}

// errRound means that the server was killed while the client connected, so the CONNACK may be that
// of another round.
var errRound = errors.New("the server was killed meanwhile")

// connect opens a connection and resumes the Session: CONNECT, CONNACK, and everything that must be
// sent again.
func (c *client) connect(ctx context.Context) (*visit, error) {
	round, _ := c.ledger.now()
	node := c.rng.IntN(len(c.addresses))
	nc, err := dial(ctx, c.addresses[node], c.version)
	if err != nil {
		return nil, err
	}
	v := &visit{client: c, conn: nc, round: round, window: c.temper.window, inFlight: make(map[packet.PacketID]bool)}
	if c.ledger.cluster {
		v.node = uint8(node + 1)
	}
	err = v.shakeHands(ctx)
	if now, _ := c.ledger.now(); err == nil && now != round {
		err = errRound
	}
	c.dropOld()
	if err == nil {
		err = v.resume()
	}
	if err != nil {
		nc.close(false)
		if errors.Is(err, errSilent) && !c.ledger.cluster {
			c.ledger.fault(ruleProtocol, nil, "client %d: no answer to CONNECT within %v", c.index, patience)
		}
		return nil, err
	}
	c.conns.add(nc)
	return v, nil
}

// shakeHands sends CONNECT and checks the CONNACK.
func (v *visit) shakeHands(ctx context.Context) error {
	c := v.client
	con := &packet.Connect{Version: c.version, ClientID: c.id, KeepAlive: 60}
	if c.version == packet.V5 {
		con.HasSessionExpiry, con.SessionExpiry, con.ReceiveMaximum = true, 7*24*3600, c.receiveMaximum
	}
	if err := v.conn.write(packet.AppendConnect(nil, con)); err != nil {
		return err
	}
	f, err := v.conn.next(ctx)
	if err != nil {
		return err
	}
	a, err := packet.DecodeConnAck(f, c.version)
	if err != nil {
		c.ledger.fault(ruleProtocol, nil, "client %d: %v", c.index, err)
		return err
	}
	if a.Reason != packet.Success {
		return fmt.Errorf("refused: %s", a.Reason) // allowed while the server starts or ends
	}
	if a.ReceiveMaximum > 0 {
		v.window = min(v.window, int(a.ReceiveMaximum))
	}
	if !a.SessionPresent {
		c.sessionGone()
	}
	return nil
}

// sessionGone starts a new Session State. It records an error if the server should have kept the
// Session.
func (c *client) sessionGone() {
	if c.lasting {
		c.ledger.fault(ruleSession, nil, "client %d, MQTT %s: Session Present is 0 after %d SUBACK(s)", c.index, c.version, c.subscribed)
	}
	for _, o := range c.session.discard() {
		c.ledger.note(o.key, event{kind: abandoned, client: uint16(c.index), id: o.id})
	}
	c.subscribed, c.lasting = 0, false
}

// registry lists the open connections, so that a run can break them. It is safe for concurrent use.
type registry struct {
	mu    sync.Mutex
	conns []*conn
}

func (r *registry) add(c *conn) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.conns = append(slices.DeleteFunc(r.conns, (*conn).closed), c)
}

// breakAll ends all connections like a network failure.
func (r *registry) breakAll() {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, c := range r.conns {
		_ = c.net.Close() // the owner sees the end and cleans up
	}
	r.conns = nil
}
