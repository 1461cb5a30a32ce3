package reach

import (
	"context"
	"errors"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"
)

// ErrUnreachable means that no address has accepted a connection. The error also wraps the cause
// for each address.
var ErrUnreachable = errors.New("no server can be reached")

// Head starts. A failure ends one early.
const (
	headStart      = 250 * time.Millisecond // of an address before the next, RFC 8305 section 5
	groupHeadStart = 2 * time.Second        // of a group before the next
)

// Dialer chooses the address for one device. Its methods are safe for concurrent use, but only one
// Dial may run at a time.
type Dialer struct {
	// static
	cfg    Config
	groups [][]address

	fileMu sync.Mutex // taken before mu
	saved  string

	mu     sync.Mutex
	memory memory
	round  *round
}

// round is the search for a server on one network.
type round struct {
	network *network
	asked   bool      // the dispatcher need not be asked
	again   bool      // the round before has failed
	last    address   // where Dial has last connected
	tried   []address // connected, but no server there has accepted the client
	over    bool      // all addresses have had their chance
	moved   []address // where a server has sent the client
	forGood bool      // moved is to be remembered
}

// NewDialer returns a Dialer, or all faults of cfg. It reads cfg.File.
func NewDialer(cfg Config) (*Dialer, error) {
	groups, err := cfg.groups()
	if err != nil {
		return nil, err
	}
	d := &Dialer{cfg: cfg.withDefaults(), groups: groups}
	d.load()
	d.SetNetwork(cfg.Network)
	return d, nil
}

// SetNetwork says which network the device is on now, such as "wifi:home". Addresses and heartbeat
// are remembered for each name. The next Dial asks the dispatcher again.
func (d *Dialer) SetNetwork(name string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.round = &round{network: d.memory.use(name)}
}

// Dial blocks until it has a connection that is ready for CONNECT. It begins with the address that
// was last good on this network, and goes on to the rest of the group, to other ports and to other
// groups without waiting for the earlier ones to fail. All other connections are closed before it
// returns. The error is that of ctx, or wraps [ErrUnreachable].
//
// Call Accepted after a good CONNACK. Otherwise the next Dial tries this address last.
func (d *Dialer) Dial(ctx context.Context) (net.Conn, error) {
	d.mu.Lock()
	r := d.round
	if !d.untriedLocked(r) {
		*r = round{network: r.network, again: true}
	}
	d.mu.Unlock()
	askErr := d.refresh(ctx, r)
	d.mu.Lock()
	list := d.orderLocked(r)
	d.mu.Unlock()
	conn, winner, err := d.race(ctx, list)
	d.mu.Lock()
	defer d.mu.Unlock()
	r.over = err != nil || slices.Contains(r.tried, winner) || len(r.tried) >= maxTried
	if err != nil {
		return nil, errors.Join(err, askErr)
	}
	r.last, r.tried = winner, append(r.tried, winner)
	return conn, nil
}

// maxTried ends a round in which servers keep naming new addresses.
const maxTried = 64

// orderLocked returns each address once, in the order in which to start them.
func (d *Dialer) orderLocked(r *round) (list []entrant) {
	lead := headStart
	add := func(a address) {
		if a.Host != "" && !slices.Contains(r.tried, a) && !slices.ContainsFunc(list, func(e entrant) bool { return e.address == a }) {
			list, lead = append(list, entrant{a, lead}), headStart
		}
	}
	for _, a := range r.moved {
		add(a)
	}
	lead = groupHeadStart
	add(r.network.Good)
	for _, group := range append([][]address{r.network.Group}, d.groups...) {
		for _, a := range group {
			add(a)
		}
		for _, port := range d.cfg.Ports {
			for _, a := range group {
				a.Port = strconv.Itoa(int(port))
				add(a)
			}
		}
		if len(group) > 0 {
			lead = groupHeadStart
		}
	}
	for _, a := range r.tried {
		// It connects quickly and leads nowhere, so even a slow address must finish before it.
		list = append(list, entrant{a, d.cfg.Timeout})
	}
	return list
}

// Untried reports whether an address has not had its chance since the last good connection. After
// a server that is silent or speaks no MQTT, it is then worth dialing again without a wait.
func (d *Dialer) Untried() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.untriedLocked(d.round)
}

func (d *Dialer) untriedLocked(r *round) bool { return !r.over && len(d.orderLocked(r)) > len(r.tried) }

// Redial connects again to the address of the last Dial, as for another version of MQTT.
func (d *Dialer) Redial(ctx context.Context) (net.Conn, error) {
	d.mu.Lock()
	last := d.round.last
	d.mu.Unlock()
	if last.Host == "" {
		return d.Dial(ctx)
	}
	conn, _, err := d.race(ctx, []entrant{{address: last}})
	return conn, err
}

// Address returns the URL to which Dial has last connected on this network, or "".
func (d *Dialer) Address() string {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.round.last.Host == "" {
		return ""
	}
	return d.round.last.String()
}

// Accepted records that the server of the last Dial has accepted the client. It may block to write
// Config.File.
func (d *Dialer) Accepted() {
	d.mu.Lock()
	r := d.round
	if r.last.Host != "" && (r.forGood || !slices.Contains(r.moved, r.last)) {
		r.network.Good = r.last
	}
	*r = round{network: r.network, asked: r.asked, last: r.last}
	d.mu.Unlock()
	d.save()
}

// Moved records that the server of the last Dial has sent the client away: for good with Reason Code
// 0x9D, or for one connection with 0x9C. reference is its Server Reference: HOST or HOST:PORT, or
// several with spaces between. If it is empty, the other addresses go first.
func (d *Dialer) Moved(reference string, forGood bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	r := d.round
	if r.last.Host == "" {
		return
	}
	r.moved, r.forGood = r.last.elsewhere(strings.Fields(reference), r.last.Port), forGood
	for i, a := range r.moved {
		if net.ParseIP(a.Host) == nil {
			r.moved[i].Name = a.Host
		}
	}
	r.asked = r.asked && len(r.moved) > 0
	if !slices.Contains(r.tried, r.last) {
		r.tried = append(r.tried, r.last)
	}
}
