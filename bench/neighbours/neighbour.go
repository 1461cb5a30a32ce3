package neighbours

import (
	"context"
	"fmt"
	"net"
	"time"

	"github.com/holdfast-mqtt/holdfast/broker/mqtt/packet"
	"github.com/holdfast-mqtt/holdfast/client/conn"
	"github.com/holdfast-mqtt/holdfast/client/wire"
)

const (
	readEvery  = 100 * time.Millisecond
	readBytes  = 102 // per read; 1 KB a second
	longAnswer = 10 * time.Second
	pause      = 100 * time.Millisecond // before a slow neighbour connects again
)

// neighbour is a client that subscribes to all topics.
type neighbour struct {
	addr    string
	lasting bool // its Session outlives the connection
}

// everything is the neighbour's subscription.
var everything = packet.Subscribe{PacketID: 1, Filters: []packet.Filter{{TopicFilter: "#", QoS: 1}}}

func (n *neighbour) hello() *packet.Connect {
	return &packet.Connect{Version: packet.V311, ClientID: "neighbour", CleanStart: !n.lasting}
}

// subscribeAndLeave leaves a Session of a disconnected client behind.
func (n *neighbour) subscribeAndLeave(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, 2*longAnswer)
	defer cancel()
	socket, err := new(net.Dialer).DialContext(ctx, "tcp", n.addr)
	if err != nil {
		return err
	}
	inbox := conn.NewInbox()
	inbox.Close() // it takes no messages
	c, err := conn.Open(ctx, socket, conn.Options{Connect: n.hello(), Inbox: inbox, Timeout: longAnswer})
	if err == nil {
		_, err = c.Subscribe(ctx, everything)
		c.Close(&packet.Disconnect{})
	}
	if err != nil {
		return fmt.Errorf("neighbour: %w", err)
	}
	return nil
}

// crawl reads slowly until ctx ends, and connects again whenever it is disconnected. It returns the
// number of its connections.
func (n *neighbour) crawl(ctx context.Context) (connections int) {
	for ctx.Err() == nil {
		if c, err := new(net.Dialer).DialContext(ctx, "tcp", n.addr); err == nil {
			connections++
			crawlOn(ctx, c, n.hello())
			c.Close()
		}
		select {
		case <-time.After(pause):
		case <-ctx.Done():
		}
	}
	return connections
}

// crawlOn sends hello, reads from c and acknowledges complete messages, until c or ctx ends.
func crawlOn(ctx context.Context, c net.Conn, hello *packet.Connect) {
	stop := context.AfterFunc(ctx, func() { c.Close() })
	defer stop()
	tick := time.NewTicker(readEvery)
	defer tick.Stop()
	if _, err := c.Write(packet.AppendConnect(nil, hello)); err != nil {
		return
	}
	reader := wire.NewReader(hello)
	var got []byte
	buf := make([]byte, readBytes)
	for {
		k, err := c.Read(buf)
		if err != nil {
			return
		}
		var answers crawler
		got = append(got, buf[:k]...)
		if k, err = reader.Feed(got, &answers); err != nil {
			return
		}
		got = got[k:]
		if _, err := c.Write(answers.out); err != nil {
			return
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		}
	}
}

// crawler is a wire.Handler that subscribes and acknowledges.
type crawler struct {
	out []byte // what is to be sent
}

func (c *crawler) OnConnAck(*packet.ConnAck) error {
	c.out = packet.AppendSubscribe(c.out, packet.V311, &everything)
	return nil
}

func (c *crawler) OnPublish(f packet.Frame) error {
	var p packet.Publish
	err := p.DecodeFromServer(f, packet.V311)
	if err == nil && p.QoS > 0 {
		c.out = packet.AppendAck(c.out, packet.TypePubAck, packet.V311, p.PacketID, 0)
	}
	return err
}

func (*crawler) OnAck(t packet.Type, _ packet.Ack) error    { return wire.Unexpected(t) }
func (*crawler) OnSubAck(packet.Type, *packet.SubAck) error { return nil }
func (*crawler) OnPingResp() error                          { return nil }
