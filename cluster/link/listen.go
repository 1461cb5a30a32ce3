package link

import (
	"net"
	"time"
)

// Bounds on connections that have not proved yet that they belong to the cluster. Further ones are closed.
const (
	maxGreetingsOfHost = 256
	maxGreetingHosts   = 64
)

// listener hands out the connections to one service.
type listener struct {
	network *Network
	service string
	conns   chan net.Conn
	done    chan struct{}
}

// Listen returns the connections to a service. An earlier listener of the service is closed.
func (n *Network) Listen(service string) net.Listener {
	l := &listener{network: n, service: service, conns: make(chan net.Conn), done: make(chan struct{})}
	n.mu.Lock()
	defer n.mu.Unlock()
	if old := n.services[service]; old != nil {
		close(old.done)
	}
	n.services[service] = l
	return l
}

func (l *listener) Accept() (net.Conn, error) {
	select {
	case c := <-l.conns:
		return c, nil
	case <-l.done:
	case <-l.network.done:
	}
	return nil, net.ErrClosed
}

func (l *listener) Addr() net.Addr { return l.network.addr() }

func (l *listener) Close() error {
	n := l.network
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.services[l.service] == l {
		delete(n.services, l.service)
		close(l.done)
	}
	return nil
}

func (n *Network) accept(port net.Listener) {
	for {
		socket, err := port.Accept()
		if err != nil {
			select {
			case <-n.done:
				return
			case <-time.After(50 * time.Millisecond): // probably out of file descriptors
				continue
			}
		}
		host, _, _ := net.SplitHostPort(socket.RemoteAddr().String())
		if !n.beginGreeting(host) {
			_ = socket.Close()
			n.refusals.note(host, refuse("too many connections have not said yet who they are"))
			continue
		}
		n.running.Go(func() {
			defer n.endGreeting(host)
			n.refusals.note(host, n.welcome(socket))
		})
	}
}

func (n *Network) beginGreeting(host string) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	if has := n.greeting[host]; has >= maxGreetingsOfHost || has == 0 && len(n.greeting) >= maxGreetingHosts {
		return false
	}
	n.greeting[host]++
	return true
}

func (n *Network) endGreeting(host string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.greeting[host]--; n.greeting[host] == 0 {
		delete(n.greeting, host)
	}
}

// welcome passes a new connection to its service, or closes it.
func (n *Network) welcome(socket net.Conn) error {
	c, err := n.track(socket)
	if err != nil {
		return err
	}
	_ = socket.SetDeadline(time.Now().Add(greetTimeout))
	l, err := n.answer(c)
	if err == nil {
		_ = socket.SetDeadline(time.Time{})
		select {
		case l.conns <- c:
			return nil
		case <-l.done:
		case <-n.done:
		case <-time.After(greetTimeout):
		}
	}
	_ = c.Close()
	return err
}
