package route

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-mqtt/holdfast/broker"
	"github.com/holdfast-mqtt/holdfast/cluster/shard"
)

var rewrite = flag.Bool("rewrite", false, "write the transcripts anew")

// tape is a sink that keeps its frames.
type tape struct{ frames [][]byte }

func (t *tape) begin(kind byte) []byte { return []byte{kind} }
func (t *tape) end(b []byte)           { t.frames = append(t.frames, b) }
func (t *tape) waiting() int           { return 0 }

func (t *tape) version() int { return quorumVersion }

func (t *tape) next() (kind byte, f *fields) {
	b := t.frames[0]
	t.frames = t.frames[1:]
	return b[0], &fields{b: b[1:]}
}

// stage has the state machines of a cluster with one shard: its ledger, and the table and dispatcher of a node
// that publishes. Between them lie frames, which a transcript moves.
type stage struct {
	ledger            *ledger
	out               dispatcher
	feed              *feed
	down, up, parcels *tape
	others            map[string]*tape // nodes that lead nothing, and save each change at once
	said              []string
}

func newStage() *stage {
	s := &stage{ledger: newLedger(0, 1, 1, 0), feed: new(feed), others: map[string]*tape{"x": {}, "y": {}}}
	s.out = dispatcher{table: newTable(1), held: make(map[string]*line), now: 1, outbox: outbox{
		holds: func() bool { return true }, counts: new(counters), lanes: make([]lane, 1), open: make(map[uint64]*parcel),
	}}
	s.out.table.members = []shard.Node{{Name: "n"}, {Name: "x"}, {Name: "y"}}
	for _, other := range s.others {
		s.ledger.watch(other)
	}
	s.cut()
	return s
}

func (s *stage) say(format string, args ...any) {
	s.said = append(s.said, fmt.Sprintf(format, args...))
}

func (s *stage) cut() {
	s.out.table.end(s.feed)
	delete(s.ledger.watchers, s.down)
	s.down, s.up, s.parcels = new(tape), new(tape), new(tape)
	s.feed = &feed{routes: s.up, messages: s.parcels}
}

type subAck struct {
	*stage
	filter string
}

func (a subAck) Committed(error) { a.say("SUBACK %s", a.filter) }

func (s *stage) do(word ...string) {
	d, frames := &s.out, s.down.frames
	switch word[0] {
	case "connect":
		s.cut()
		s.ledger.watch(s.down)
	case "cut":
		s.cut()
	case "subscribe":
		s.ledger.count("a", word[1], 1)
		if waits, _ := s.ledger.announce(subAck{s, word[1]}, d.now); !waits {
			s.say("SUBACK %s", word[1])
		}
	case "unsubscribe":
		s.ledger.count("a", word[1], -1)
	case "ping":
		s.ledger.ping(s.down, uint64(d.now), 1, d.now)
	case "drop":
		s.down.frames = frames[1:]
	case "repeat":
		s.down.frames = append(frames, frames[0])
	case "reverse":
		slices.Reverse(frames)
	case "deliver":
		s.deliver()
	case "wait":
		passed, _ := time.ParseDuration(word[1])
		d.now += passed
	case "publish":
		d.forward(&broker.Forward{App: "a", Attended: true, Message: text(word[1], "", 1, false)})
	case "answer", "stranger-answers":
		id, _ := strconv.ParseUint(word[1], 10, 64)
		via := map[string]*tape{"answer": s.parcels, "stranger-answers": new(tape)}[word[0]]
		d.answer(via, &fields{b: appendNumbers(nil, id, 0, uint64(broker.Accepted))})
	default:
		s.say("unknown command")
	}
	s.observe()
}

func (s *stage) deliver() {
	for len(s.down.frames) > 0 {
		kind, f := s.down.next()
		if _, err := s.out.table.take(s.feed, kind, f, s.out.now); err != nil {
			s.say("link ends: %v", err)
			s.cut()
		}
	}
	for s.out.table.report(s.feed, 1, 1); len(s.up.frames) > 0; {
		if kind, f := s.up.next(); kind == frameHave {
			f.number()
			s.ledger.have(s.down, "n", f.report(1), s.out.table.members, s.out.now)
		}
	}
	if len(s.down.frames) > 0 { // the ledger has answered
		s.deliver()
	}
}

func (s *stage) observe() {
	d := &s.out
	for node, via := range s.others {
		s.ledger.have(via, node, report{position: position{1, s.ledger.version}, saved: s.ledger.version}, d.table.members, d.now)
	}
	for _, c := range s.ledger.due(d.now) {
		c.Committed(nil)
	}
	d.refresh()
	d.expire(d.now)
	d.collect()
	for len(s.parcels.frames) > 0 {
		var r received
		_, f := s.parcels.next()
		f.parcel(&r, 1)
		f.address(&r, 1)
		s.say("parcel %d %s again=%t", r.from.id, r.message.TopicName, r.address&addressAgain != 0)
	}
	for _, p := range d.toTell {
		s.say("%s: %s", p.forward.Message.TopicName, []string{"accepted", "no subscribers", "full", "refused"}[p.result()])
	}
	d.toTell = nil
}

// In a transcript, each command is followed by what it causes, indented.
func TestTranscripts(t *testing.T) {
	files, _ := filepath.Glob("testdata/*.txt")
	if len(files) == 0 {
		t.Fatal("no transcripts")
	}
	for _, file := range files {
		want, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		s := newStage()
		var got strings.Builder
		for line := range strings.Lines(string(want)) {
			if line[0] == '\t' {
				continue
			}
			if got.WriteString(line); line[0] != '#' && line != "\n" {
				s.do(strings.Fields(line)...)
			}
			for _, said := range s.said {
				fmt.Fprintf(&got, "\t%s\n", said)
			}
			s.said = nil
		}
		if *rewrite {
			err = os.WriteFile(file, []byte(got.String()), 0o600)
		} else if got.String() != string(want) {
			err = fmt.Errorf("got\n%s", &got)
		}
		if err != nil {
			t.Errorf("%s: %v", file, err)
		}
	}
}

// Whatever a peer sends, nothing panics, and what is decoded stays within the cluster.
func FuzzFrames(f *testing.F) {
	s := newStage()
	s.do("connect")
	s.do("subscribe", "$share/g/t/#")
	s.out.write(s.down, &parcel{id: 1, forward: &broker.Forward{App: "a", Message: text("t", "x", 1, false)}, groups: []members{{group: "$share/g/t"}}}, 1)
	put(s.down, frameConfirm, 0, 1, 1, 1, 2, 1)
	newView(nil, position{2, 1}).sendCopy(s.down, 0)
	for _, frame := range s.down.frames {
		f.Add(frame[0], frame[1:])
	}
	f.Fuzz(func(t *testing.T, kind byte, b []byte) {
		s := newStage()
		s.do("connect")
		s.do("ping")
		put(s.down, frameCopy, 0, 2, 1)
		s.down.end(append([]byte{kind}, b...))
		s.do("deliver")
		s.do("publish", "t")
		s.out.ask(&query{RetainedQuery: broker.RetainedQuery{TopicFilter: "#"}})
		s.out.answer(s.parcels, &fields{b: b})
		decodePositions(b, 1)
		var r received
		in := &fields{b: b}
		if kind == framePipelined {
			r.pipeline = in.pipeline()
		}
		for range in.parcel(&r, testShards) {
			if in.address(&r, testShards); in.err == nil && (r.shard >= testShards || r.from.shard >= testShards || r.message.QoS > 2) {
				t.Errorf("got %+v", r)
			}
		}
	})
}
