package replica

import (
	"errors"
	"io"
	"reflect"
	"slices"
	"testing"

	"github.com/hashicorp/raft"
)

func appendOf(from string, term, prev uint64, e raft.Log) []byte {
	e.Term = term
	return appendRequest(nil, kindAppend, note{id: from}, &raft.AppendEntriesRequest{
		Term: term, PrevLogEntry: prev, PrevLogTerm: term, LeaderCommitIndex: prev + 1, Entries: []*raft.Log{&e},
	})
}

func snapshotOf(from string, term uint64, members []byte) []byte {
	return appendRequest(nil, kindSnapshot, note{id: from}, &raft.InstallSnapshotRequest{Term: term, LastLogIndex: 1000, Configuration: members})
}

func FuzzRequest(f *testing.F) {
	f.Add(appendOf("n1/1", 2, 3, entriesOf(header{command: commandBatch, term: 2}, []byte("data"))[0]))
	f.Add(snapshotOf("n1/1", 2, raft.EncodeConfiguration(configurationOf([]string{"n1/1"}))))
	f.Add(appendRequest(nil, kindVote, note{id: "n"}, &raft.RequestVoteRequest{Term: 1, LeadershipTransfer: true}))
	f.Fuzz(func(t *testing.T, b []byte) {
		_, _ = decodeAnswer(b, new(raft.AppendEntriesResponse))
		n, request, err := decodeRequest(b)
		if err != nil {
			return
		}
		later := append(appendRequest(nil, int(b[0]&0x7f), n, request), "a field of a later version"...)
		if n2, again, err := decodeRequest(later); err != nil || n2 != n || !reflect.DeepEqual(again, request) {
			t.Errorf("got %+v, %v, want %+v", again, err, request)
		}
	})
}

func TestPeerLies(t *testing.T) {
	withLeader(t, func(t *testing.T, c *testCluster, first served) {
		victim, liar := c.others(first.node)[0], c.others(first.node)[1]
		m := victim.groups[0].member.Load()
		eventually(t, "all entries", func() bool { return m.LastIndex() == first.node.groups[0].Status().LastIndex })
		term, last := m.CurrentTerm(), m.LastIndex()
		framed := func(b []byte) []byte { return append([]byte{0, 0, 0, byte(len(b))}, b...) }
		good := entriesOf(header{command: commandBatch, term: term}, nil)[0]
		whole, members := appendOf(liar.id, term, last, good), raft.EncodeConfiguration(configurationOf([]string{liar.id}))
		for name, lie := range map[string][]byte{
			"huge frame":         {0xff, 0xff, 0xff, 0xff},
			"frame never comes":  {1, 0, 0, 0, 1},
			"long data":          framed(slices.Concat(whole[:len(whole)-1], []byte{0xff, 0xff, 1})),
			"another node":       framed(appendOf(first.node.id, term, last, good)),
			"last term":          framed(appendOf(liar.id, 1<<64-1, last, good)),
			"largest number":     framed(appendOf(liar.id, maxNumber, last, good)),
			"unknown type":       framed(appendOf(liar.id, term, last, raft.Log{Type: raft.LogAddPeerDeprecated})),
			"wrong checksum":     framed(appendOf(liar.id, term, last, raft.Log{Extensions: good.Extensions, Data: []byte("x")})),
			"many members":       framed(appendOf(liar.id, term, last, raft.Log{Type: raft.LogConfiguration, Data: []byte("\x81\xa7Servers\xdd\x7f\xff\xff\xff")})),
			"snapshot's members": framed(snapshotOf(liar.id, term, []byte("x"))),
			"snapshot's data":    slices.Concat(framed(snapshotOf(liar.id, term, members)), framed([]byte("rubbish")), framed(nil)),
		} {
			to, err := liar.host.cfg.dial(t.Context(), victim.name, m.service(m.id))
			must(t, err)
			_, err = to.socket.Write(lie)
			must(t, err)
			to.limit *= 2
			if _, err := readAnswer(to, nil); !errors.Is(err, errRefused) && !errors.Is(err, io.ErrUnexpectedEOF) && !errors.Is(err, io.ErrClosedPipe) {
				t.Errorf("%s: got %v, want a refusal or the end of the connection", name, err)
			}
			if to.close(); m.Err() != nil || m.LastIndex() != last || !first.Holds() {
				t.Fatalf("%s: got %+v, want no change", name, victim.groups[0].Status())
			}
		}
		wantValue(t, c.moveTo(victim), "before", "1")
	})
}

// TestPeerClaimsTheLargestTerm checks that the shard can still elect a leader.
func TestPeerClaimsTheLargestTerm(t *testing.T) {
	withLeader(t, func(t *testing.T, c *testCluster, first served) {
		liar := c.others(first.node)[0]
		m := first.node.groups[0].member.Load()
		to, err := liar.host.cfg.dial(t.Context(), first.node.name, m.service(m.id))
		must(t, err)
		defer to.close()
		term := maxTerm()
		must(t, to.send(appendRequest(to.frame(), kindAppend, note{id: liar.id}, &raft.AppendEntriesRequest{Term: term})))
		_, err = readAnswer(to, new(raft.AppendEntriesResponse))
		must(t, err)
		next := c.next(first)
		wantValue(t, next, "before", "1")
		if got := next.node.groups[0].member.Load().CurrentTerm(); got <= term {
			t.Errorf("got term %d, want one above %d", got, term)
		}
	})
}
