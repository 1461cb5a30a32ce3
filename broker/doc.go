// Package broker holds the Sessions and their subscriptions, and delivers every Application Message
// to the Sessions that it is owed to.
//
// The broker knows no protocol. A protocol front (broker/mqtt and others) turns bytes into calls on
// a [Session]. It passes a [Link] to Connect, through which the broker sends messages to the
// client. What must outlive the process goes into a [Store]. All calls to the Store are
// asynchronous.
//
// # The path of a message
//
// A front calls [Broker.Publish] with a message whose bytes are still in its read buffer. The topic
// index finds the Sessions, and each is offered the message under its lock. If the Session's send
// window has space and nothing older waits, the Link encodes the message straight into the
// connection's output, without a copy or a queue. Otherwise a Session that must keep messages keeps
// a reference to one shared copy, within bounds. The publisher is acknowledged only when every
// Session that is owed the message has taken it. Until then the publish is [Pending], and the
// publisher's [Completion] is called later.
//
// # Sessions
//
// A Session whose Session Expiry Interval is 0 is transient: its window and queue live in RAM and
// end with the Network Connection. Any other is persistent: its messages are in its mailbox in the
// Store, and at most a page of them is in RAM.
//
// The entries of a mailbox are numbered, and the Packet Identifier of a delivery follows from the
// number. So a message that is sent again after a restart of the node has the same identifier. A
// QoS 2 message is sent only once its entry is on disk. Whatever a CONNACK, SUBACK, PUBACK, PUBREC,
// PUBREL or PUBCOMP confirms is on disk before that packet is sent.
//
// A Session that has lost its connection lingers: it stays awake for a while, within bounds, so that
// a client that soon returns needs nothing from the Store. Then it sleeps: RAM holds only what a
// publish to its subscriptions needs, and nothing at all if it has none. It wakes when its client
// connects. It also wakes when a message arrives and the broker does not know, since a restart, what
// the mailbox holds. These are its states, and all moves between them:
//
//	unknown client      clean start
//	      │                  │
//	      ▼                  ▼
//	   loading           beginning
//	    ▲    │               │ Link
//	    │    │ record        ▼
//	    │    │           online
//	    │    │            │  ▲
//	    │    │       lost │  │ client is back
//	    │    │            ▼  │
//	    │    └─────────► lingering ────► ended
//	    │                    │             ▲
//	    │ client, message    │ time, space │
//	    └────── asleep ◄─────┘             │
//	               │ expired, or no subscriptions
//	               └───────────────────────┘
//
// life.go says what each state means.
//
// # Inside a Session
//
// A Session is made of parts. Each keeps account of one thing, and knows nothing of the Session:
//
//	subscriptions       what the client has subscribed to
//	box, reader         numbers and figures of the mailbox, and how much of it is in RAM
//	window              deliveries that the client has yet to acknowledge
//	fastLane            urgent messages, which go before those that wait
//	backlog             messages that wait, and publishers that wait
//	receipts            the client's own QoS 2 publishes
//	retainedJob         retained messages that are owed for a new subscription
//	logReader           which broadcasts the client has
//	waits, waitBudgets  how long publishers may wait for a slow client
//	alarms              when something must be done
//
// The Session joins them. An event locks it, changes the parts, and orders effects: calls that must
// wait until the lock is free, such as reading the Store. unlock carries them out, see effects.go. An
// event is a call of a front, a message from another client, an answer of the Store, or an alarm.
//
// What takes several events is a value of its own, which says how far it is and who waits for it:
//
//	publishing      a message on its way to the Sessions that are owed it
//	pendingConnect  a client on its way to its Session
//	recordRequest   a Session that wakes, or is looked for in the Store
//	pageRequest     the next page of a mailbox, and likewise trimRequest, logRequest, retainedRequest
//	leftovers       what an ended Session leaves to others
//
// # Full mailboxes
//
// No publisher waits for a Session without a connection: its mailbox keeps the newest messages
// within its bounds, and drops the oldest.
//
// # Addressed messages and broadcasts
//
// A message to "inbox/{ClientID}" goes to the mailbox of that device, which is created if there is
// none. It outlives Clean Start and the end of the Session. A message to "broadcast/{App}" goes
// into one log for the App. A Session that has been away reads on where it left off. A message to
// "group/{Name}" goes to Config.Groups, if that is set. A [Wave] is a broadcast that goes out over time.
//
// Every Connect of a Client Identifier gets a larger epoch, and calls with an older epoch are
// refused. So a connection that has been taken over can no longer change the Session.
//
// # Locks, outermost first
//
//	registry shard → Session.mu → topic index, Link output, deadlines, Store hand-over
//	retained messages → Store hand-over
//	no two Sessions are locked at once
//	no lock is held over a system call, or while a hook runs
//	Broker.mu, the lock of a hook's queue and those of refusal.Recorder are innermost
package broker
