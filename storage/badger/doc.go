// Package badger is the broker.Store of a single node. It keeps Sessions, mailboxes, logs and
// retained messages in a Badger database, github.com/dgraph-io/badger/v4, in one directory.
//
// # How it works
//
// Each call becomes an operation in a queue. One goroutine, the committer, takes operations that
// have waited for between half of CommitDelay and all of it. It appends them to the journal, which
// is forced onto the disk. Another goroutine then calls their Commits while the committer goes on.
// If a Remove finds its Append still in the queue, both are dropped: a message that its device
// acknowledges at once is never written.
//
// Everything that is only in the journal is also kept in memory; see recent. When a message is
// acknowledged or removed from a full mailbox, it is deleted there. The rest goes to Badger when
// something is read, when the journal is full (64 MiB, or 8 MiB still needed), and when nothing has happened for a second.
// Then the journal starts again from the beginning. After a crash it is replayed. Close leaves no
// journal.
//
// Reads wait in the same queue. Each one uses a snapshot taken right after Badger has got all
// earlier writes, so it sees exactly these. The calls of a bracket form one record of the journal,
// or one transaction. The exceptions are brackets of more than some 25,000 calls, and endless
// chains of overlapping brackets.
//
// A message for one Session is stored in its mailbox. A message for several is stored once, as a
// body, to which mailboxes and logs refer. The references are counted in memory. After a start, the
// references to older bodies are counted in the background, and none of these bodies is deleted
// until that has finished. References and bodies also have a time to live, so that nothing stays
// for ever that a crash has left without an owner.
//
// Parts of Badger's tables that the disk has damaged are removed, so that everything else can be
// read; see scrubber. The directory "damaged" keeps the damaged data, and Backup fails until
// somebody has dealt with it.
//
// DeleteSession leaves a tombstone. The mailbox is deleted in pieces afterwards, if necessary after
// a restart. Calls for a mailbox that is being deleted have no effect, and reads of it wait.
//
// In a cluster, each shard has a directory of its own, and a replicated log takes the place of the
// journal; see Copy.
//
// # Layout
//
// This is version 1. Numbers are unsigned varints of encoding/binary ("uvarint") unless a width is given; those in keys are big
// endian. A string is its length (uvarint) and its bytes. "until" is a time to live of Badger's, in seconds since 1970; other
// times are milliseconds since 1970, on a clock that never starts before the last time that was stored.
//
// Keys begin with a byte that says what they are:
//
//	v l                                version of the layout (uvarint)
//	v n                                numbers below this one may have been given to mailboxes, bodies and places (uvarint)
//	v t                                the last time, about (uvarint)
//	v e App                            the last place in the App's log (uvarint)
//	v j                                number of the last batch that is in the database; the journal goes on behind it (uvarint)
//	v d                                nothing; written to be dropped, see flushTree
//	v m                                the directory's mark (uvarint), see readMark
//	v k                                the same as under v n (uvarint), unless a version without a journal has written since
//	v h                                in a Copy: no write of a later batch is in the database (uvarint)
//	v w number (8)                     in a Copy: 0 (uvarint); the number is that of the last transaction, see transactionKey
//	s App (string) Client Identifier   record of a Session; until 30 days after its end if that is known
//	S SHA-256 (32)                     the same, where both together have more than 8,192 bytes; the digest is of what
//	                                   would follow the s
//	m mailbox (8) 1                    cursor in the App's log (uvarint)
//	m mailbox (8) 2 Packet Identifier (2)   receipt of a QoS 2 publish; no value, or if it is partial
//	                                   the message's print (8) and the mailboxes that have it (uvarint each)
//	m mailbox (8) 3 Seq (8)            entry; until the mailbox's age, or the message's end if that is earlier and QoS is 1
//	m mailbox (8) 4 Packet Identifier (2) part (1)   another part of a receipt that is partial, from 1 on
//	                                   without a gap: the same print, and more mailboxes
//	d mailbox (8)                      tombstone; no value
//	y number (8)                       body, a message; until an hour after the last entry that it was written for
//	b App (string) place (8)           message of a log: reference; until as an entry
//	r App (string) Topic Name          retained message; until its end
//	R SHA-256 (32)                     the same, as with S; App (string) and Topic Name (string) come before the message
//	a App (string) key                 value that the App keeps, as it was given; until it expires
//
// A message:
//
//	flags (1)            QoS in bits 0-1, 2 Retain, 3 end, 4 Properties, 5 Publisher, 6 publication, 7 ID
//	end (uvarint)        if bit 3 is set
//	publication (uvarint)   if bit 6 is set: when it was, in ms since 1970
//	Topic Name (string)
//	Publisher (string)   if bit 5 is set
//	Properties (string)  if bit 4 is set
//	ID (string)          if bit 7 is set
//	Payload              the rest
//
// A reference:
//
//	number of the body (uvarint)
//	size of the message as broker.Message.Size counts it (uvarint)
//
// An entry:
//
//	flags (1)            QoS in bits 0-1, 2 Retain, 3 Released, 4 Addressed, 5 reference, 6 more flags; 7 is 0
//	flags (1)            if bit 6 is set: 0 place in the log, 1 Subscription Identifiers, 2 group, 3 Urgent; the others are 0
//	place (uvarint)      if there is one
//	Subscription Identifiers: how many (uvarint), and each (uvarint), if there are any
//	group (string)       if there is one
//	reference            if bit 5 is set, else the message
//
// A record of a Session:
//
//	version (1)          1
//	flags (1)            0 subscriptions, 1 Will, 2 App and Client Identifier (with an S key), 3 Mail, 4 note; the others are 0
//	App (string), Client Identifier (string)   if bit 2 is set
//	Mailbox, Expiry, KeepFor, SleptAt, Next, Head, Sent, DropBefore, SentAhead * 256 + Fruitless, WillAt (uvarint each)
//	subscriptions: how many (uvarint), and each: options (1), Topic Filter (string), identifier (uvarint)
//	note (string)              if bit 4 is set
//	Will: delay in ns (uvarint), expiry in ns (uvarint), message
//
// # Backups
//
// A backup is "holdfast-backup\n", a version (1 byte, 1), frames, an end and a CRC-32C of all before it (4 bytes, big endian).
// A frame is a byte 1, a key (string), a value (string) and until (uvarint); the end is a byte 2 and the number of
// frames (uvarint). Keys come in order. Keys and values have at most 256 MiB.
//
// The backup of a cluster has version 2. Its first key is "c n", with the number of shards (uvarint). "c v" and a name is a
// value that the cluster keeps outside its shards. "c s" begins the next shard. A key may occur again within a shard: the
// later frame counts, and until = 1 deletes the key.
package badger
