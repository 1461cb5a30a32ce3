package client_test

import (
	"context"
	"fmt"
	"log"

	"github.com/holdfast-mqtt/holdfast/client"
	"github.com/holdfast-mqtt/holdfast/internal/demo"
)

// A device gets what was pushed while it was away, and answers.
func Example() {
	url, stop := demo.Broker()
	defer stop()
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()

	c, err := client.Dial(ctx, client.Config{Addresses: []string{url}, ClientID: "door-7"})
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()
	err = c.Receive(ctx, func(m client.Message) error {
		defer cancel() // a real device goes on
		fmt.Printf("%s: %s\n", m.TopicName, m.Payload)
		return c.Publish(ctx, client.Message{TopicName: "devices/door-7/up", Payload: []byte("done"), QoS: 1})
	})
	fmt.Println(err)
	// Output:
	// inbox/door-7: open at 8
	// context canceled
}
