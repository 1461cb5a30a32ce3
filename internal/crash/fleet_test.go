//go:build system

package crash

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/holdfast-mqtt/holdfast/broker/mqtt/packet"
)

// fleetSize is the number of devices that are pushed to.
const fleetSize = 120

// device is a client that acknowledges whatever it gets.
type device struct {
	id     string
	sleeps bool // it is away until the last kill is over

	mu sync.Mutex
	// copies has the Packet Identifiers under which each payload came. A delivery that is repeated keeps
	// its identifier, so a second one means that the message was put into the mailbox twice.
	copies map[string][]packet.PacketID
}

// newFleet returns devices in the order in which a job for their group takes them.
func newFleet() (all []*device) {
	for i := range fleetSize {
		all = append(all, &device{id: fmt.Sprintf("device-%03d", i), sleeps: i%3 != 0, copies: make(map[string][]packet.PacketID)})
	}
	return all
}

// got returns how many copies of a message the device has got.
func (d *device) got(payload string) int {
	d.mu.Lock()
	defer d.mu.Unlock()
	return len(d.copies[payload])
}

// login opens a connection with a persistent Session.
func login(ctx context.Context, address, id string) (*conn, error) {
	c, err := dial(ctx, address, packet.V311)
	if err != nil {
		return nil, err
	}
	if err := c.exchange(ctx, packet.AppendConnect(nil, &packet.Connect{Version: packet.V311, ClientID: id}), packet.TypeConnAck); err != nil {
		c.close(false)
		return nil, err
	}
	return c, nil
}

// exchange sends a packet and waits for the answer.
func (c *conn) exchange(ctx context.Context, request []byte, want packet.Type) error {
	if err := c.write(request); err != nil {
		return err
	}
	f, err := c.next(ctx)
	if err == nil && f.Type != want {
		err = fmt.Errorf("got %s, want %s", f.Type, want)
	}
	return err
}

// live keeps the device connected until ctx ends.
func (d *device) live(ctx context.Context, address string) {
	for ; ctx.Err() == nil; pause(ctx, 100*ms, nil) {
		c, err := login(ctx, address, d.id)
		if err != nil {
			continue
		}
		for err == nil || errors.Is(err, errSilent) {
			err = d.receive(ctx, c)
		}
		c.close(false)
	}
}

func (d *device) receive(ctx context.Context, c *conn) error {
	f, err := c.next(ctx)
	if err != nil {
		return err
	}
	var p packet.Publish
	if err := p.DecodeFromServer(f, c.version); err != nil {
		return err
	}
	d.mu.Lock()
	if ids := d.copies[string(p.Payload)]; !slices.Contains(ids, p.PacketID) {
		d.copies[string(p.Payload)] = append(ids, p.PacketID)
	}
	d.mu.Unlock()
	return c.write(packet.AppendAck(nil, packet.TypePubAck, c.version, p.PacketID, packet.Success))
}
