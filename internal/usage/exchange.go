package usage

import (
	"bufio"
	"context"
	"net"
	"sync"
	"time"
)

const (
	reportGap   = 2 * time.Millisecond  // least time between two reports
	reportDelay = 50 * time.Millisecond // how long a change waits for others, unless it is urgent
	heartbeat   = time.Second           // longest time between two reports
	silence     = 5 * time.Second       // after which a connection ends
	maxBacklog  = 256                   // reports that wait for one node; beyond it, its connection begins anew
)

// Network connects a Table with those of the other nodes.
type Network struct {
	// Peers returns the addresses of the other members by their names. It must not block.
	Peers    func() map[string]string
	Dial     func(ctx context.Context, address string) (net.Conn, error)
	Listener net.Listener
	// PeerOf returns the name of the node that has made a connection.
	PeerOf func(net.Conn) string
}

// Run exchanges reports until ctx ends, and closes the Listener. Call it once.
func (t *Table) Run(ctx context.Context, n Network) {
	var work sync.WaitGroup
	defer work.Wait()
	defer n.Listener.Close()
	work.Go(func() {
		for {
			conn, err := n.Listener.Accept()
			if err != nil {
				return
			}
			work.Go(func() { t.receive(ctx, n, conn) })
		}
	})

	senders := make(map[string]*sender) // by the name of the node
	tick := time.NewTicker(heartbeat)
	defer tick.Stop()
	for all := true; ctx.Err() == nil; all = t.awaitReport(ctx, tick.C) {
		if entries := t.nextReport(all); all || len(entries) > 0 {
			report := encode(entries)
			for _, s := range senders {
				select {
				case s.reports <- report:
				case <-s.ended:
				default:
					t.dropped.Add(1)
					s.stop()
				}
			}
		}
		if all {
			t.keepSenders(ctx, n, senders, &work)
		}
	}
}

// awaitReport waits until a report is due, and reports whether that is because of tick.
func (t *Table) awaitReport(ctx context.Context, tick <-chan time.Time) bool {
	time.Sleep(reportGap)
	var delay <-chan time.Time
	for soon := t.soon; ; soon, delay = nil, time.After(reportDelay) {
		select {
		case <-soon:
			continue
		case <-tick:
			return true
		case <-t.now:
		case <-delay:
		case <-ctx.Done():
		}
		return false
	}
}

// sender writes reports to one node, on one connection.
type sender struct {
	address string
	reports chan []byte
	ended   <-chan struct{}
	stop    context.CancelFunc
}

// keepSenders starts a sender for each member that has none, and stops those of others. So a node that is down, or of
// a release without this service, is tried again with each heartbeat.
func (t *Table) keepSenders(ctx context.Context, n Network, senders map[string]*sender, work *sync.WaitGroup) {
	peers := n.Peers()
	for name, s := range senders {
		if peers[name] != s.address {
			s.stop()
		}
		select {
		case <-s.ended:
			delete(senders, name)
		default:
		}
	}
	first := sync.OnceValue(func() []byte { return encode(t.firstReport()) })
	for name, address := range peers {
		if senders[name] != nil {
			continue
		}
		ctx, stop := context.WithCancel(ctx)
		s := &sender{address: address, reports: make(chan []byte, maxBacklog), ended: ctx.Done(), stop: stop}
		s.reports <- first()
		senders[name] = s
		work.Go(func() { s.run(ctx, n) })
	}
}

func (s *sender) run(ctx context.Context, n Network) {
	defer s.stop()
	conn, err := n.Dial(ctx, s.address)
	if err != nil {
		return
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	for {
		select {
		case report := <-s.reports:
			_ = conn.SetWriteDeadline(time.Now().Add(silence))
			if _, err := conn.Write(report); err != nil {
				return
			}
		case <-ctx.Done():
			return
		}
	}
}

// receive takes in the reports of a member until its connection fails or ctx ends.
func (t *Table) receive(ctx context.Context, n Network, conn net.Conn) {
	defer conn.Close()
	name := n.PeerOf(conn)
	if _, member := n.Peers()[name]; !member {
		return
	}
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	p := t.addPeer(name, conn)
	defer t.removePeer(p)
	for r := bufio.NewReader(conn); ; {
		_ = conn.SetReadDeadline(time.Now().Add(silence))
		entries, err := decode(r)
		if err != nil {
			return
		}
		t.apply(p, entries)
	}
}
