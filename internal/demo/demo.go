// Package demo gives the examples a broker to talk to.
package demo

import (
	"context"

	"github.com/holdfast-mqtt/holdfast/broker"
	"github.com/holdfast-mqtt/holdfast/node"
	"github.com/holdfast-mqtt/holdfast/node/config"
)

// Broker starts a node in which "open at 8" waits for the device door-7. It panics if it cannot.
func Broker() (url string, stop func()) {
	settings := config.Default()
	settings.Listen, settings.API, settings.Data = []string{"mqtt://127.0.0.1:0"}, "off", "memory"
	n, err := node.New(node.Config{Settings: settings})
	if err != nil {
		panic(err)
	}
	if _, err := n.Publish(context.Background(), "", &broker.Message{TopicName: "inbox/door-7", Payload: []byte("open at 8"), QoS: 1}); err != nil {
		panic(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		if err := n.Run(ctx); err != nil {
			panic(err)
		}
	}()
	return n.Addresses()[0], func() { cancel(); <-ended }
}
