package replica

import (
	"encoding/binary"
	"errors"
	"fmt"
	"time"

	"github.com/hashicorp/raft"
)

// Nodes exchange frames; see conn. A request is a frame with its kind, a note and the fields of its
// message. The answer is a frame with an error text, a note and, if the text is empty, the fields of
// its message. codec.message lists the fields. Numbers are uvarints, and bytes follow their length.
// A later version may add fields at the end of a frame.
const (
	kindAppend = iota + 1
	kindVote
	kindPreVote
	kindTimeoutNow
	kindSnapshot // a stream follows the request
)

const (
	maxEntries = 64       // in one request
	maxID      = 512      // bytes
	maxMembers = 64 << 10 // bytes of an encoded configuration
	maxNumber  = 1 << 62  // nothing overflows when Raft counts on from here
)

var errMalformed = errors.New("malformed message")

// note is what a node says about itself in each request and answer.
type note struct {
	id      string
	wall    uint64 // its wall clock, in ms since 1970
	promise uint64 // in ms: what a request asks for, or what is left of the promises of the node that answers
	trouble trouble
}

// codec writes or reads fields, so that one function describes both directions. Bytes that it has read
// point into b.
type codec struct {
	b       []byte
	reading bool
	bad     bool
}

func (c *codec) numbers(ns ...*uint64) {
	for _, n := range ns {
		if !c.reading {
			c.b = binary.AppendUvarint(c.b, *n)
			continue
		}
		v, size := binary.Uvarint(c.b)
		if size <= 0 || v > maxNumber {
			c.bad = true
			return
		}
		*n, c.b = v, c.b[size:]
	}
}

// maxTerm returns the largest term that is accepted from a peer. No number of elections gets there. It grows
// with the time of day: a peer could claim a fixed one, and then all later elections would be refused.
func maxTerm() uint64 { return 1<<40 + uint64(max(time.Now().UnixMilli(), 0)) }

// term writes or reads the term of a message's sender.
func (c *codec) term(t *uint64) {
	if c.numbers(t); c.reading && *t > maxTerm() {
		c.bad = true
	}
}

// count writes n, or reads a number up to most. It returns that number.
func (c *codec) count(n, most int) int {
	v := uint64(n)
	if c.numbers(&v); c.reading && (c.bad || v > uint64(most)) {
		c.bad = true
		return 0
	}
	return int(v)
}

func (c *codec) flag(f *bool) {
	switch {
	case c.reading:
		*f = c.count(0, 1) == 1
	case *f:
		c.count(1, 1)
	default:
		c.count(0, 1)
	}
}

func (c *codec) bytes(p *[]byte, most int) {
	switch n := c.count(len(*p), most); {
	case !c.reading:
		c.b = append(c.b, *p...)
	case n > len(c.b):
		c.bad = true
	default:
		*p, c.b = c.b[:n:n], c.b[n:]
	}
}

func (c *codec) text(s *string, most int) {
	b := []byte(*s)
	if c.bytes(&b, most); c.reading {
		*s = string(b)
	}
}

func (c *codec) note(n *note) {
	c.text(&n.id, maxID)
	c.numbers(&n.wall, &n.promise, (*uint64)(&n.trouble))
}

func (c *codec) message(m any) {
	switch m := m.(type) {
	case *raft.AppendEntriesRequest:
		c.term(&m.Term)
		c.numbers(&m.PrevLogEntry, &m.PrevLogTerm, &m.LeaderCommitIndex)
		c.entries(m)
	case *raft.AppendEntriesResponse:
		c.term(&m.Term)
		c.numbers(&m.LastLog)
		c.flag(&m.Success)
		c.flag(&m.NoRetryBackoff)
	case *raft.RequestVoteRequest:
		c.term(&m.Term)
		c.numbers(&m.LastLogIndex, &m.LastLogTerm)
		c.flag(&m.LeadershipTransfer)
	case *raft.RequestVoteResponse:
		c.term(&m.Term)
		c.flag(&m.Granted)
	case *raft.RequestPreVoteRequest:
		c.term(&m.Term)
		c.numbers(&m.LastLogIndex, &m.LastLogTerm)
	case *raft.RequestPreVoteResponse:
		c.term(&m.Term)
		c.flag(&m.Granted)
	case *raft.InstallSnapshotRequest:
		size := uint64(m.Size)
		c.term(&m.Term)
		c.numbers(&m.LastLogIndex, &m.LastLogTerm, &m.ConfigurationIndex, &size)
		m.Size = int64(size)
		c.bytes(&m.Configuration, maxMembers)
		c.bad = c.bad || !isConfiguration(m.Configuration) || m.LastLogTerm > m.Term
	case *checksumAnswer:
		c.numbers(&m.index, &m.sum)
		c.flag(&m.pending)
	case *raft.InstallSnapshotResponse:
		c.term(&m.Term)
		c.flag(&m.Success)
	}
}

// entries writes or reads the entries of m. Their indexes are not sent, so they can have no gap.
func (c *codec) entries(m *raft.AppendEntriesRequest) {
	for i := range c.count(len(m.Entries), maxEntries) {
		if c.reading {
			m.Entries = append(m.Entries, &raft.Log{Index: m.PrevLogEntry + 1 + uint64(i)})
		}
		e := m.Entries[i]
		kind := raft.LogType(c.count(int(e.Type), int(raft.LogConfiguration)))
		c.numbers(&e.Term)
		c.bytes(&e.Extensions, maxID)
		c.bytes(&e.Data, maxFrame)
		if c.reading { // Raft panics on entries that it does not understand
			e.Type = kind
			known := kind == raft.LogCommand || kind == raft.LogNoop || kind == raft.LogBarrier ||
				kind == raft.LogConfiguration && isConfiguration(e.Data)
			c.bad = c.bad || !known || e.Term > m.Term
		}
	}
}

// isConfiguration reports whether Raft can decode b without a panic.
func isConfiguration(b []byte) (ok bool) {
	defer func() { _ = recover() }()
	return len(b) <= maxMembers && len(raft.DecodeConfiguration(b).Servers) > 0
}

func appendRequest(b []byte, kind int, n note, request any) []byte {
	c := codec{b: b}
	c.count(kind, kindSnapshot)
	c.note(&n)
	c.message(request)
	return c.b
}

func decodeRequest(b []byte) (n note, request any, err error) {
	c := codec{b: b, reading: true}
	kind := c.count(0, kindSnapshot)
	c.note(&n)
	id := []byte(n.id)
	h := raft.RPCHeader{ProtocolVersion: raftProtocol, ID: id, Addr: id}
	switch kind {
	case kindAppend:
		request = &raft.AppendEntriesRequest{RPCHeader: h}
	case kindVote:
		request = &raft.RequestVoteRequest{RPCHeader: h}
	case kindPreVote:
		request = &raft.RequestPreVoteRequest{RPCHeader: h}
	case kindTimeoutNow:
		request = &raft.TimeoutNowRequest{RPCHeader: h}
	case kindSnapshot:
		request = &raft.InstallSnapshotRequest{RPCHeader: h, SnapshotVersion: snapshotVersion}
	}
	if c.message(request); c.bad || request == nil || n.id == "" {
		return n, nil, errMalformed
	}
	return n, request, nil
}

// maxRefusal is the length in bytes at which the error text of an answer is cut.
const maxRefusal = 1024

func appendAnswer(b []byte, n note, answer any, err error) []byte {
	c, text := codec{b: b}, ""
	if err != nil {
		text, answer = err.Error(), nil
		text = text[:min(len(text), maxRefusal)]
	}
	c.text(&text, maxRefusal)
	c.note(&n)
	c.message(answer)
	return c.b
}

// errRefused means that the peer has answered with an error.
var errRefused = errors.New("refused")

func decodeAnswer(b []byte, answer any) (n note, err error) {
	c, text := codec{b: b, reading: true}, ""
	c.text(&text, maxRefusal)
	if c.note(&n); text == "" {
		c.message(answer)
	}
	switch {
	case c.bad:
		return n, errMalformed
	case text != "":
		return n, fmt.Errorf("%w: %s", errRefused, text)
	}
	return n, nil
}
