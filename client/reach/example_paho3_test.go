package reach_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"net"
	"net/url"
	"time"

	mqtt "github.com/eclipse/paho.mqtt.golang"
	"github.com/eclipse/paho.mqtt.golang/packets"
	"github.com/holdfast-mqtt/holdfast/client/reach"
	"github.com/holdfast-mqtt/holdfast/internal/demo"
)

// Under paho.mqtt.golang, the Dialer opens the connections and a loop takes the place of Paho's own
// reconnecting.
func Example_pahoMQTTGolang() {
	address, stop := demo.Broker()
	defer stop()
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()

	dialer, err := reach.NewDialer(reach.Config{Addresses: []string{address}})
	if err != nil {
		log.Fatal(err)
	}
	lost := make(chan error, 1)
	c := mqtt.NewClient(mqtt.NewClientOptions().
		AddBroker(address). // Paho wants one, but the Dialer chooses
		SetCustomOpenConnectionFn(func(*url.URL, mqtt.ClientOptions) (net.Conn, error) { return dialer.Dial(ctx) }).
		SetProtocolVersion(4).SetClientID("door-7").SetCleanSession(false).SetKeepAlive(3 * time.Minute).
		SetAutoReconnect(false).
		SetConnectionLostHandler(func(_ mqtt.Client, err error) { lost <- err }).
		SetDefaultPublishHandler(func(_ mqtt.Client, m mqtt.Message) {
			fmt.Printf("%s\n", m.Payload())
			cancel() // a real device goes on
		}))
	var backoff reach.Backoff
	for ctx.Err() == nil {
		token := c.Connect()
		token.Wait()
		switch err := token.Error(); {
		case errors.Is(err, packets.ErrorRefusedBadUsernameOrPassword), errors.Is(err, packets.ErrorRefusedNotAuthorised):
			log.Fatal(err)
		case errors.Is(err, packets.ErrorRefusedServerUnavailable):
			backoff.Busy()
		case err == nil:
			dialer.Accepted()
			began := time.Now()
			select {
			case err := <-lost:
				log.Print(err)
			case <-ctx.Done():
				c.Disconnect(1000)
			}
			if time.Since(began) >= reach.Stable {
				backoff.Reset()
			}
		}
		select {
		case <-time.After(backoff.Next()):
		case <-ctx.Done():
		}
	}
	// Output: open at 8
}
