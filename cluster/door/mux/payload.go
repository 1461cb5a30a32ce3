package mux

import (
	"encoding/binary"
	"math"
	"net/netip"
)

// Entrance describes the listener at which a client has arrived, and what it speaks.
type Entrance struct {
	Protocol string
	URL      string
	App      string // empty if the listener names none
	Profile  string // path of the listener's profile at the door; empty if it has none
}

// Greeting is the payload of Open. Its fields are sent in this order: numbers as uvarints, TLS and
// WebSocket as bits 0 and 1 of one number, and texts behind their length.
type Greeting struct {
	Shard          uint8
	Term           uint64
	TLS, WebSocket bool
	Entrance
	Remote      netip.AddrPort // sent as a text, empty for a client without an address
	Certificate string         // DER of the client's certificate, which the door has verified; or empty
}

// Cause says why a stream is closed. One that is not known counts as Done.
type Cause uint8

// Causes that a home sends.
const (
	Done    Cause = iota // the connection has ended; Detail is the status for a WebSocket, or 0
	Moved                // the client belongs to the shard in Detail, and nothing was done for it
	NotHere              // the home does not serve that Term of the shard
	NoFront              // the home cannot serve the Entrance
)

// Causes that a door sends, besides Done.
const (
	TimedOut Cause = 16 + iota
	Laggard
	BadTLS
	BadWebSocket
)

// maxText is how many bytes of Farewell.Text are sent.
const maxText = 512

// Farewell is the payload of Close, encoded like a Greeting.
type Farewell struct {
	Cause  Cause
	Detail uint16
	Text   string // for the log
}

func (g *Greeting) append(b []byte) []byte {
	var flags uint64
	if g.TLS {
		flags |= 1
	}
	if g.WebSocket {
		flags |= 2
	}
	for _, n := range [...]uint64{uint64(g.Shard), g.Term, flags} {
		b = binary.AppendUvarint(b, n)
	}
	for _, s := range [...]string{g.Protocol, g.URL, g.App, g.Profile, string(g.Remote.AppendTo(nil)), g.Certificate} {
		b = appendText(b, s)
	}
	return b
}

func (f Farewell) append(b []byte) []byte {
	b = binary.AppendUvarint(binary.AppendUvarint(b, uint64(f.Cause)), uint64(f.Detail))
	return appendText(b, f.Text[:min(len(f.Text), maxText)])
}

func appendText(b []byte, s string) []byte {
	return append(binary.AppendUvarint(b, uint64(len(s))), s...)
}

// fields reads a payload. A field that cannot be read is zero, and sets err.
type fields struct {
	rest []byte
	err  error
}

func (r *fields) number(most uint64) uint64 {
	v, n := binary.Uvarint(r.rest)
	if n <= 0 || v > most {
		r.err = violation("a number is missing or too large")
		return 0
	}
	r.rest = r.rest[n:]
	return v
}

func (r *fields) text(most uint64) string {
	n := int(r.number(most))
	if n > len(r.rest) {
		r.err = violation("a text is longer than its frame")
		return ""
	}
	s := string(r.rest[:n])
	r.rest = r.rest[n:]
	return s
}

func (r *fields) greeting() *Greeting {
	const maxName = 4096 // as long as a path may be
	g := &Greeting{Shard: uint8(r.number(math.MaxUint8)), Term: r.number(math.MaxUint64)}
	flags := r.number(math.MaxUint64)
	g.TLS, g.WebSocket = flags&1 != 0, flags&2 != 0
	g.Entrance = Entrance{r.text(maxName), r.text(maxName), r.text(maxName), r.text(maxName)}
	if g.Remote.UnmarshalText([]byte(r.text(maxText))) != nil {
		r.err = violation("the address of a client cannot be read")
	}
	g.Certificate = r.text(Window)
	return g
}

func (r *fields) farewell() Farewell {
	return Farewell{Cause(r.number(math.MaxUint8)), uint16(r.number(math.MaxUint16)), r.text(maxText)}
}
