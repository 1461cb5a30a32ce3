package mqttlink

import (
	"github.com/holdfast-mqtt/holdfast/broker"
	"github.com/holdfast-mqtt/holdfast/broker/mqtt/packet"
)

// client is one of Paho's two clients, for one connection. It repeats nothing, since the mailbox does
// that. One goroutine calls its methods, which return soon after the connection has failed.
type client interface {
	// connect blocks until the remote broker has accepted the connection.
	connect(Credentials) error
	// subscribe and unsubscribe send a request. The screen has the answer. Without retained, MQTT 5 asks
	// for retained messages only if the subscription is new.
	subscribe(l *lane, retained bool)
	unsubscribe(filter string)
	// publish sends p, of QoS 0 or 1, after all earlier messages. It does not wait for the answer.
	publish(p *packet.PublishOut) (*answer, error)
	// close ends the client's goroutines. The connection must have ended.
	close()
}

// answer is the PUBACK for a message.
type answer struct {
	done <-chan struct{}
	err  func() error // valid after done: nil, a refusal, or why there will be no PUBACK
}

// incoming is a message from the remote broker.
type incoming struct {
	*broker.Message
	ack func() // acknowledges it
}
