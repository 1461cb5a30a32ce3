// Package route carries messages between the shards of a cluster. A node has one [Router], and a [Port] for
// each shard that it leads. The Port is the broker.Router of that shard's Broker.
//
//	Broker.Publish → dispatcher → outbox → uplink ═══ downlink → intake → Broker.Accept
//	                     ↑                                                      │ subscriptions
//	                   table    ←    uplink ═══ downlink    ←    ledger    ←────┘
//
// dispatcher, outbox, table and ledger are state machines without locks, clocks or sockets.
//
// # Routes
//
// The ledger of a shard counts its subscriptions, and sends numbered changes to every node. There they form
// the table, which also says who serves each shard. The table may be too wide, and is never too narrow:
//
//   - A SUBSCRIBE is acknowledged when the change has spread, and the leader of every shard has it or its
//     lease has run out. It has spread when all nodes have it, or a majority has saved its number.
//   - A leader routes QoS 1 and 2 only while it has a lease on the routes of every shard. A lease comes from a
//     ping that was sent after the leader began, and lasts 10 s from then.
//
// So the routes of a shard outlast an election, and publishers who do not need that shard notice nothing.
//
// A shard without a leader gives no leases. It may be down, or alive beyond a cut. A node that does not reach it
// answers a ping with the last change that it may have reported. If half of the nodes name none that the table
// lacks, that is a lease, too. One of them belongs to any majority that has saved a change. If it saves the
// change later, it has connected to the leader since, and the leader then assumes that everybody has a lease.
// A node whose table is behind, or that has just started, first copies the routes from another node.
//
// # Messages
//
// The messages of one publisher leave in order. Each node gets a message once, with the list of its shards
// that want it. What a shard has not answered goes to its next leader. QoS 1 may then arrive twice. A QoS 2
// message has a ticket, which is stored with the publisher's Session before it leaves, and with the message
// where it arrives: see broker.Note. A shard that hands it on within a Shared Subscription stores a ticket
// of its own first.
//
// A message that was sent before an earlier one had its answer is refused if that one is: see broker.Pipeline.
// Both the shard that sends and the one that takes remember refusals for that.
//
// # Wire format
//
// A node opens two connections to each node: "routes" and "messages". So routes overtake messages. A frame
// is its length (4 bytes, big endian), its kind (1) and fields. Numbers are uvarints, and a string is its
// length and its bytes. Unknown kinds, and unknown fields at the end, are skipped. → is from the node that
// has connected.
//
//	 1 ping   →  time, the shards that the node leads (a bit each)
//	 2 pong   ←  nothing; twice a second
//	 3 lease  ←  shard, time of the ping
//	 4 begin  ←  shard, term, number of the last change; all its routes follow as changes with number 0
//	 5 change ←  shard, number, weight (0 removes), Topic Filter, then App, or the hash if the filter is ""
//	 6 ready  ←  shard: those were all
//	 7 gone   ←  shard: it is no longer served here
//	 8 have   →  shard, term, number of the last change, the shards that the node leads;
//	             from version 2: number of the last change that is saved
//	 9 parcel →  head, flags, hops, ticket, slot, App, message, count × (shard, term, flags, count × group)
//	10 query  →  head, shard, term, App, Topic Filter, except, after; from version 2: bytes, flags
//	11 answer ←  shard that asked, id, shard that answers, broker.Result; to a query: more, after, count × message;
//	             from version 2: the shards that have lately retained these (a bit each)
//
// From version 2:
//
//	12 confirm   ←  shard, time of the ping, term and number that a table needs, term and number of a copy or 0 0
//	13 want      →  shard: asks for that copy
//	14 copy      ←  as begin
//	15 route     ←  as change, for the copy
//	16 end       ←  as ready, for the copy
//	17 pipelined →  ID, number, oldest, 1 if a refusal stops the connection; then as parcel
//
// A head is the shard that sends, its term, and an id, which is 0 if no answer is wanted. A message is flags,
// 1 + the ms left to live or 0, time of publication, Topic Name, publisher, ID, properties and payload.
package route
