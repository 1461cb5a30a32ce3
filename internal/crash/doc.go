// Package crash tests that the real program keeps acknowledged messages when its process is killed.
// It runs `holdfast serve`, uses it with its own clients, kills it with SIGKILL at random moments,
// and starts it again with the same data directory and port. At the end it checks what every client
// has seen. The tests need the build tag `system` and the binary's path in SYSTEM_TEST_BINARY;
// `make crash` provides both.
//
// # The clients
//
// A client keeps its Session State (session) across connections, as MQTT requires. It sends
// unacknowledged messages again, with DUP, the same Packet Identifier and in the same order. If a
// PUBREC had arrived, it sends PUBREL instead. It remembers Packet Identifiers of QoS 2 messages
// until PUBREL. Connections end in five ways: with the server, closed, reset, with DISCONNECT, and
// by takeover. Some clients acknowledge late, and some are away for seconds. All of them record
// what they send and receive (ledger), with the whole history of each message.
//
// # The rules
//
//	acked     a message acknowledged to its publisher (PUBACK or PUBREC with success) has arrived at everyone
//	          who had a SUBACK for its topic before it was first sent
//	once      QoS 2 for both publisher and subscriber: it has arrived at most once
//	order     the first arrivals of each publisher's messages of a topic are in the order of publishing
//	returned  what a subscriber has acknowledged does not arrive again, once the acknowledgement must be on disk
//	session   Session Present is 1 after the first SUBACK
//	protocol  the server's packets are those that MQTT allows at that point, payloads are what was published
//
// The server has certainly read a subscriber's acknowledgement when it has answered a PINGREQ that
// was sent after it. The acknowledgement must be on disk if a message was sent after that, and was
// itself acknowledged at least a second before the kill. A QoS 1 message may arrive again for each
// time that its publisher has sent it.
//
// # Pushes and webhooks
//
// TestKillJob, TestKillSchedule and TestKillWebhook use the HTTP API as a product does, and kill the server
// in the middle of the work. Afterwards no device may have been skipped. A second copy is allowed only
// for a connected device whose turn was not over. A webhook's product must have got every acknowledged
// message, in order, and a repetition under the same number.
//
// # Chaos
//
// TestChaos runs the clients on a cluster while its processes, network, disks and clocks fail. It prints its
// seed and a timeline. The seed gives the same faults in the same order; how they meet the messages is up to
// the machine. In a cluster, QoS 1 may return after a change of leader, and a message that was refused or sent
// again may be overtaken. There are two more rules:
//
//	single    a connection answers nothing that it is asked after a newer one of its Client Identifier has a CONNACK
//	retained  a new subscription gets no older message than the last retained one that was acknowledged before
//
// # Files cut short
//
// After a kill, TestCutFile cuts some bytes off the end of the newest log file in the data
// directory. Their contents are lost. The rest must still be a prefix of what was acknowledged: if
// a message has survived, so have all messages that were acknowledged before it was sent. And no
// more may be missing than fits into the cut bytes.
package crash
