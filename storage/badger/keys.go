package badger

import (
	"crypto/sha256"
	"encoding/binary"
	"errors"

	"github.com/holdfast-mqtt/holdfast/broker"
)

// The first byte of a key is its kind; see the package comment.
const (
	kindMeta         = 'v'
	kindSession      = 's'
	kindLongSession  = 'S'
	kindMailbox      = 'm'
	kindTombstone    = 'd'
	kindBody         = 'y'
	kindLog          = 'b'
	kindRetained     = 'r'
	kindLongRetained = 'R'
	kindValue        = 'a'
)

// The second byte of keys of kindMeta.
const (
	metaLayout  = 'l'
	metaLease   = 'n'
	metaTime    = 't'
	metaLogEnd  = 'e'
	metaDropped = 'd'
	metaMark    = 'm'
	metaJournal = 'j'
	metaLeaseIs = 'k'
	metaHigh    = 'h'

	metaTransaction = 'w'
)

// The byte after the mailbox number in the keys of a mailbox.
const (
	mailboxCursor  = 1
	mailboxReceipt = 2
	mailboxEntry   = 3
	mailboxPart    = 4
)

// maxName is the largest total length of App and name that a key holds in full. Badger allows keys
// of 65,000 bytes, but a Client Identifier or Topic Name alone may have 65,535.
const maxName = 8 << 10

// errNoKey means that the Store writes no keys like this one.
var errNoKey = errors.New("unknown key")

func metaKey(what byte, name string) []byte {
	return append([]byte{kindMeta, what}, name...)
}

// nameKey returns the key for a name in an App. If the two are too long, the key has kind long and
// holds a digest of them.
func nameKey(kind, long byte, app, name string) []byte {
	b := make([]byte, 1, 4+len(app)+len(name))
	b[0] = kind
	b = append(appendBytes(b, app), name...)
	if len(app)+len(name) <= maxName {
		return b
	}
	sum := sha256.Sum256(b[1:])
	return append([]byte{long}, sum[:]...)
}

func sessionKey(k broker.SessionKey) []byte {
	return nameKey(kindSession, kindLongSession, k.App, k.ClientID)
}

func retainedKey(app, name string) []byte {
	return nameKey(kindRetained, kindLongRetained, app, name)
}

// isLong reports whether the key holds a digest, so that the value must hold the names.
func isLong(app, name string) bool { return len(app)+len(name) > maxName }

// splitName returns the App and the name that a key holds.
func splitName(key []byte) (app, name string, err error) {
	d := decoder{b: key[1:]}
	app = d.string()
	if d.bad {
		return "", "", errNoKey
	}
	return app, string(d.b), nil
}

func mailboxPrefix(mb broker.Mailbox) []byte {
	return binary.BigEndian.AppendUint64([]byte{kindMailbox}, uint64(mb))
}

const mailboxPrefixLen = 1 + 8

func cursorKey(mb broker.Mailbox) []byte { return append(mailboxPrefix(mb), mailboxCursor) }

func receiptKey(mb broker.Mailbox, id broker.PacketID) []byte {
	return binary.BigEndian.AppendUint16(append(mailboxPrefix(mb), mailboxReceipt), uint16(id))
}

// partKey returns the key for a part of a partial receipt. Part 0 has the key of the receipt
// itself.
func partKey(mb broker.Mailbox, id broker.PacketID, part int) []byte {
	if part == 0 {
		return receiptKey(mb, id)
	}
	return append(binary.BigEndian.AppendUint16(append(mailboxPrefix(mb), mailboxPart), uint16(id)), byte(part))
}

const entryKeyLen = mailboxPrefixLen + 1 + 8

func entryKey(mb broker.Mailbox, seq uint64) []byte {
	b := make([]byte, 0, entryKeyLen)
	b = binary.BigEndian.AppendUint64(append(b, kindMailbox), uint64(mb))
	return binary.BigEndian.AppendUint64(append(b, mailboxEntry), seq)
}

// entryName returns entryKey as a string.
func entryName(mb broker.Mailbox, seq uint64) string {
	b := [entryKeyLen]byte{0: kindMailbox, mailboxPrefixLen: mailboxEntry}
	binary.BigEndian.PutUint64(b[1:], uint64(mb))
	binary.BigEndian.PutUint64(b[mailboxPrefixLen+1:], seq)
	return string(b[:])
}

// splitMailbox splits a key of a mailbox. rest is everything after kind.
func splitMailbox(key []byte) (mb broker.Mailbox, kind byte, rest []byte, err error) {
	if len(key) <= mailboxPrefixLen {
		return 0, 0, nil, errNoKey
	}
	mb = broker.Mailbox(binary.BigEndian.Uint64(key[1:]))
	kind, rest = key[mailboxPrefixLen], key[mailboxPrefixLen+1:]
	want, ok := map[byte]int{mailboxCursor: 0, mailboxReceipt: 2, mailboxEntry: 8, mailboxPart: 3}[kind]
	if !ok || len(rest) != want {
		return 0, 0, nil, errNoKey
	}
	return mb, kind, rest, nil
}

func tombstoneKey(mb broker.Mailbox) []byte {
	return binary.BigEndian.AppendUint64([]byte{kindTombstone}, uint64(mb))
}

func bodyKey(id uint64) []byte { return binary.BigEndian.AppendUint64([]byte{kindBody}, id) }

// numberOf returns the number in a key that consists of a kind and a number.
func numberOf(key []byte) (uint64, error) {
	if len(key) != 1+8 {
		return 0, errNoKey
	}
	return binary.BigEndian.Uint64(key[1:]), nil
}

func logPrefix(app string) []byte { return appendBytes([]byte{kindLog}, app) }

func logKey(app string, place uint64) []byte {
	return binary.BigEndian.AppendUint64(logPrefix(app), place)
}

func splitLog(key []byte) (app string, place uint64, err error) {
	d := decoder{b: key[1:]}
	app = d.string()
	if d.bad || len(d.b) != 8 {
		return "", 0, errNoKey
	}
	return app, binary.BigEndian.Uint64(d.b), nil
}
