package reach_test

import (
	"context"
	"fmt"
	"log"
	"time"

	"github.com/eclipse/paho.golang/packets"
	"github.com/eclipse/paho.golang/paho"
	"github.com/eclipse/paho.golang/paho/session/state"
	"github.com/holdfast-mqtt/holdfast/client/reach"
	"github.com/holdfast-mqtt/holdfast/internal/demo"
)

// Under paho.golang, each connection of the Dialer gets a paho.Client, and all share one Session.
func Example_pahoGolang() {
	address, stop := demo.Broker()
	defer stop()
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()

	dialer, err := reach.NewDialer(reach.Config{Addresses: []string{address}})
	if err != nil {
		log.Fatal(err)
	}
	cfg := paho.ClientConfig{Session: state.NewInMemory()}
	defer cfg.Session.Close()
	cfg.OnPublishReceived = append(cfg.OnPublishReceived, func(p paho.PublishReceived) (bool, error) {
		fmt.Printf("%s\n", p.Packet.Payload)
		cancel() // a real device goes on
		return true, nil
	})
	var backoff reach.Backoff
	for ctx.Err() == nil {
		switch code, reference := stayConnected(ctx, dialer, &backoff, cfg); code {
		case packets.ConnackBadUsernameOrPassword, packets.ConnackNotAuthorized, packets.ConnackBanned:
			log.Fatal("the server refuses this device")
		case packets.ConnackServerBusy, packets.ConnackServerUnavailable, packets.ConnackConnectionRateExceeded:
			backoff.Busy()
		case packets.ConnackUseAnotherServer, packets.ConnackServerMoved:
			dialer.Moved(reference, code == packets.ConnackServerMoved)
		}
		select {
		case <-time.After(backoff.Next()):
		case <-ctx.Done():
		}
	}
	// Output: open at 8
}

// stayConnected makes one connection and waits for its end. If the server refuses it, it returns the
// Reason Code and the Server Reference.
func stayConnected(ctx context.Context, dialer *reach.Dialer, backoff *reach.Backoff, cfg paho.ClientConfig) (code byte, reference string) {
	conn, err := dialer.Dial(ctx)
	if err != nil {
		return 0, ""
	}
	defer conn.Close()
	cfg.Conn = packets.NewThreadSafeConn(conn)
	c := paho.NewClient(cfg)
	ack, err := c.Connect(ctx, &paho.Connect{
		ClientID: "door-7", KeepAlive: 180, Properties: &paho.ConnectProperties{SessionExpiryInterval: new(uint32(7 * 24 * 3600))},
	})
	switch {
	case ack == nil:
		return 0, ""
	case err != nil:
		return ack.ReasonCode, ack.Properties.ServerReference
	}
	dialer.Accepted()
	began := time.Now()
	select {
	case <-c.Done():
	case <-ctx.Done():
		_ = c.Disconnect(&paho.Disconnect{})
	}
	if time.Since(began) >= reach.Stable {
		backoff.Reset()
	}
	return 0, ""
}
