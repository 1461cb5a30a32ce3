package client

import (
	"cmp"
	"net"
	"slices"
	"strings"
	"time"
)

// lookEvery is how often the Client looks at the machine, unless the program names the networks.
const lookEvery = 15 * time.Second

// SetNetwork says which network the device is on now, such as "wifi:home" or "mobile:26201".
// Addresses and heartbeat are remembered for each name. It does not block.
//
// With another name than before, the Client leaves its connection, asks the dispatcher and connects
// again. "" means that there is no network: the Client makes no attempts until there is one. With
// the same name it tests its connection, or tries at once if it has none: call it so when the
// signal is back or the device has slept.
func (c *Client) SetNetwork(name string) {
	c.update(func() {
		c.told = true
		if name != c.network {
			c.interrupt()
			c.retry.raise()
		}
		c.recheckLocked(name)
	})
}

func (c *Client) recheckLocked(network string) {
	if network != c.network && network != "" {
		c.dialer.SetNetwork(network)
	}
	c.network = network
	if c.conn != nil {
		c.conn.Ping()
	} else {
		c.retry.raise()
	}
}

// machine is what a Client can find out without being told.
type machine struct {
	network func() string
	clock   func() time.Time
}

// wallClock returns the time without its monotonic reading.
func wallClock() time.Time { return time.Now().Round(0) }

// watch tests the connection when the interfaces change or the wall clock jumps. No timer depends on
// that clock, but a jump is the only sign that the machine has slept. A connection that still works
// is kept, because the interface that came or went may not be the one in use.
func (c *Client) watch(m machine) {
	for told := false; !told && c.life.Err() == nil; {
		before := m.clock()
		c.sleep(lookEvery, nil)
		jumped := (m.clock().Sub(before) - lookEvery).Abs() > lookEvery
		name := m.network()
		c.update(func() {
			if told = c.told; !told && (jumped || name != c.network) {
				c.recheckLocked(name)
			}
		})
	}
}

// interfaceNetwork names the network by the interfaces that have an address, and by the subnets of
// those on a LAN. A mobile link gets another address each time, so only its name counts.
func interfaceNetwork() string {
	var parts []string
	interfaces, _ := net.Interfaces() // where that is forbidden, all networks are one
	for _, in := range interfaces {
		if in.Flags&net.FlagRunning == 0 {
			continue
		}
		addrs, _ := in.Addrs()
		for _, addr := range addrs {
			n, ok := addr.(*net.IPNet)
			switch {
			case !ok || !n.IP.IsGlobalUnicast():
			case in.Flags&net.FlagBroadcast != 0 && n.IP.To4() != nil:
				parts = append(parts, in.Name+":"+n.IP.Mask(n.Mask).String())
			default:
				parts = append(parts, in.Name)
			}
		}
	}
	slices.Sort(parts)
	return cmp.Or(strings.Join(slices.Compact(parts), " "), "local")
}
