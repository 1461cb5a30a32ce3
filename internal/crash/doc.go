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
// TestChaos runs the clients on a cluster while its processes, network, disks and clocks fail, and while files of
// its replicas are damaged. It adds publishers that offer CHAOS_RATE messages a second, pushes over HTTP, a webhook
// and clients with Wills. The rules hold for all these messages. A push is acknowledged by an answer with success,
// and the webhook's service is a subscriber that ignores numbers which it has seen.
//
// In a cluster, QoS 1 may return after a change of leader. A message may be overtaken if its publisher has given it
// up after a refusal, or has sent it again with MQTT 5, where it may have missed one. With MQTT 3, and for pushes
// that are repeated with their idempotency keys, the order always holds. There are six more rules:
//
//	single    a connection answers nothing that it is asked after a newer one of its Client Identifier has a CONNACK
//	retained  a new subscription gets no older message than the last retained one that was acknowledged before
//	receipt   an acknowledged push keeps its ID and has a receipt, which never says more than the devices have got,
//	          and in the end says that all have acknowledged
//	webhook   a repetition has the same number, and no other message has it
//	will      a Will that got a CONNACK is published if its connection ends without
//	          DISCONNECT, and is not if the server has certainly taken one (see willClient)
//	intact    no node finds a replica damaged, or different from the others, unless the test has damaged it; at
//	          the end of a long run `holdfast store check` passes on all nodes
//
// A full disk excuses two things: a receipt that lacks an acknowledgement, and the loss of a Will that is accepted
// meanwhile, or is due then or up to 10 s before.
//
// The rules for messages are applied twice a second, and the first violation ends the faults. They need only sets
// of intervals (stream), so the ledger keeps the histories of at most 200,000 messages.
//
// # To find a cause
//
// TestChaos prints its seed, the shard of each client, and a timeline with the faults and the load. The seed gives
// the same faults in the same order; how they meet the messages is up to the machine. A violation comes with the
// history of its message, in the seconds of the timeline, which also has the time of day. The logs of the nodes
// are kept after a failure.
//
// # Files cut short
//
// After a kill, TestCutFile cuts some bytes off the end of the newest log file in the data
// directory. Their contents are lost. The rest must still be a prefix of what was acknowledged: if
// a message has survived, so have all messages that were acknowledged before it was sent. And no
// more may be missing than fits into the cut bytes.
package crash
