// Package mqttlink links a Broker to another MQTT broker, as a client of both.
//
// A Link has one persistent Session here and one at the remote broker. Each keeps what the other
// broker has yet to get. A message is acknowledged to one broker only after the other has
// acknowledged it. So the Link itself holds nothing that must survive: it may be closed at any
// moment, and started again on any Broker that has the same Store.
//
//	          local.go      sender.go                   paho5.go     wire.go
//	Broker ◄──► Session ───► outgoing messages ────────► Paho's ◄──► checks ◄──► remote broker
//	                    ◄─── incoming messages ◄──────── client
//	                        receiver.go                 paho3.go
//
// link.go connects again and again, and connection.go runs one connection. The Session is attached
// only while there is a connection, so that no publisher waits for a remote broker that is away.
//
// Messages do not go in circles. In MQTT 5 they carry the marks of the Links that they have
// crossed (mark.go). MQTT 3 has no place for marks, so a Link remembers fingerprints (memory.go).
// A Guard applies both to what other brokers publish here.
package mqttlink
