// Package client keeps a device connected to an MQTT broker, so that it can be pushed to.
//
//	c, err := client.Dial(ctx, client.Config{Addresses: []string{"mqtts://broker.example"}, ClientID: "door-7"})
//	if err != nil {
//		return err
//	}
//	defer c.Close()
//	return c.Receive(ctx, func(m client.Message) error { return obey(m.Payload) })
//
// It speaks MQTT 5, or 3.1.1 to servers that have no MQTT 5, over TCP, TLS and WebSocket. It
// reconnects until it is closed or a server refuses its login, and never has two connections.
// A message is acknowledged when its handler has returned nil. What is published waits in a bounded
// queue, on disk if [Config].Dir is set, until the server has it.
//
// The layers, from the top:
//
//	client        the Session: reconnecting, the queue, subscriptions
//	client/reach  addresses, back-off and heartbeat; also for use under other MQTT libraries
//	client/conn   one connection; holdfast pub and sub begin here
//	client/wire   bytes to calls, without I/O; holdfast bench begins here
package client
