package mux

import (
	"bytes"
	"encoding/hex"
	"errors"
	"flag"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
)

var rewrite = flag.Bool("rewrite", false, "write the results into the transcripts")

var (
	hello = Greeting{
		Shard: 3, Term: 7, TLS: true, Entrance: Entrance{"mqtt", "u", "a", "p"}, Remote: netip.MustParseAddrPort("192.0.2.1:9"), Certificate: "c",
	}
	zeros = make([]byte, 2*Window)
)

// end is one end of a link, with all streams that it has had, and the frames that it has sent and that have
// not arrived yet.
type end struct {
	*Mux
	peer   *end
	all    []*Stream
	flight [][]byte
}

func newEnds() map[string]*end {
	door := &end{Mux: New(true)}
	door.peer = &end{Mux: New(false), peer: door}
	return map[string]*end{"door": door, "home": door.peer}
}

// do carries out a line of a transcript, and returns its result. id is a stream, and n a number of bytes.
func (e *end) do(verb string, id, n int) (result string) {
	switch verb {
	case "open":
		e.all = append(e.all, e.Open(&hello))
	case "send":
		result = fmt.Sprint(e.Send(e.all[id-1], zeros[:n]), " bytes")
	case "grant":
		e.Grant(e.all[id-1])
	case "end":
		e.End(e.all[id-1])
	case "leave":
		e.Leave(e.all[id-1])
	case "sync":
		e.Sync(e.all[id-1])
	case "close":
		e.Close(e.all[id-1], Farewell{Moved, 5, "why"})
	case "drop":
		e.flight = e.flight[1:]
	case "repeat":
		e.flight = append(e.flight, e.flight[0])
	case "swap":
		e.flight[0], e.flight[1] = e.flight[1], e.flight[0]
	case "receive":
		result, e.peer.flight = e.receive(bytes.Join(e.peer.flight, nil)), nil
	default:
		panic(verb)
	}
	if len(e.Out) > 0 {
		result = strings.TrimSpace(fmt.Sprintf("%s %x", result, bytes.TrimSuffix(e.Out, zeros[:min(n, max(len(e.Out)-5, 0))])))
		e.flight, e.Out = append(e.flight, e.Out), nil
	}
	return result
}

func (e *end) receive(b []byte) string {
	var events []string
	for len(b) > 0 {
		ev, n, err := e.Receive(b)
		text := "ignored"
		switch b = b[n:]; {
		case err != nil:
			b, text = nil, strings.Replace(err.Error(), ErrProtocol.Error(), "ERROR", 1)
		case n == 0:
			b, text = nil, "incomplete"
		case ev.Kind == Open:
			e.all = append(e.all, ev.Stream)
			text = fmt.Sprint("open ", ev.Stream.id, " ", *ev.Greeting)
		case ev.Kind == Data:
			text = fmt.Sprint("data ", ev.Stream.id, len(ev.Data))
		case ev.Kind == Close:
			text = fmt.Sprint("close ", ev.Stream.id, ev.Farewell)
		case ev.Kind != Ping:
			text = fmt.Sprint([]string{Credit: "credit ", End: "end ", Leave: "leave ", Sync: "sync "}[ev.Kind], ev.Stream.id)
		}
		events = append(events, text)
	}
	return strings.Join(events, ", ")
}

// A line of a transcript is "END VERB [STREAM [BYTES]] => RESULT", or "END gets HEX => RESULT". An empty line
// begins a new link. Frames are shown in hex, and the next release must still understand them.
func TestTranscripts(t *testing.T) {
	for _, name := range []string{"streams.txt", "faults.txt"} {
		path := filepath.Join("testdata", name)
		text, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		ends, lines := newEnds(), strings.Split(string(text), "\n")
		for i, line := range lines {
			command, want, _ := strings.Cut(line, " => ")
			f, got := append(strings.Fields(command), "", ""), ""
			switch {
			case line == "":
				ends = newEnds()
			case f[0] == "#":
			case f[1] == "gets":
				b, _ := hex.DecodeString(f[2])
				got = ends[f[0]].receive(b)
			default:
				id, _ := strconv.Atoi(f[2])
				n, _ := strconv.Atoi(f[3])
				got = ends[f[0]].do(f[1], id, n)
			}
			if lines[i] = strings.TrimSuffix(command+" => "+got, " => "); got != want && !*rewrite {
				t.Errorf("%s:%d: got %q, want %q", path, i+1, got, want)
			}
		}
		if *rewrite {
			if err := os.WriteFile(path, []byte(strings.Join(lines, "\n")), 0o600); err != nil {
				t.Fatal(err)
			}
		}
	}
}

// FuzzLink lets two honest ends follow a script, which must cause no error and leave no stream without
// credit. Then both get arbitrary bytes.
func FuzzLink(f *testing.F) {
	f.Add([]byte{0, 0, 3, 0, 4, 255, 5, 90, 3, 0, 7, 0, 2, 0, 10, 0, 9, 0}, []byte("\x02\x01\x01x\x03\x01\x01\x01"))
	f.Add([]byte{}, append([]byte{1, 1, byte(len(hello.append(nil)))}, hello.append(nil)...))
	f.Fuzz(func(t *testing.T, script, hostile []byte) {
		door := newEnds()["door"]
		ends := []*end{door, door.peer}
		honest := func(e *end, verb string, id, n int) {
			if got := e.do(verb, id, n); strings.Contains(got, "ERROR") || strings.Contains(got, "incomplete") {
				t.Fatal(got)
			}
		}
		for script = script[:min(len(script), 200)]; len(script) >= 2; script = script[2:] {
			e, arg := ends[script[0]%2], int(script[1])
			switch verb := []string{"open", "receive", "send", "grant", "close", "end", "leave"}[script[0]/2%7]; {
			case !e.door && (verb == "open" || verb == "end" || verb == "leave"):
			case verb == "open", verb == "receive":
				honest(e, verb, 0, 0)
			case len(e.all) > 0 && (verb != "send" || !e.door || !e.all[arg%len(e.all)].ended):
				honest(e, verb, 1+arg%len(e.all), arg<<10)
			}
		}
		honest(door.peer, "receive", 0, 0)
		honest(door, "receive", 0, 0)
		for i, a := range door.all {
			if b := door.peer.all[i]; a.closed != b.closed || !a.closed && (a.credit+b.taken != Window || b.credit+a.taken != Window) {
				t.Fatalf("the ends disagree: %+v and %+v", a, b)
			}
		}
		for _, e := range ends {
			survive(t, e.Mux, hostile)
		}
	})
}

func survive(t *testing.T, m *Mux, b []byte) {
	for {
		_, n, err := m.Receive(b)
		for s := range m.Streams() {
			if s.closed || min(s.credit, s.taken) < 0 || max(s.credit, s.taken) > Window {
				t.Fatalf("got %+v", s)
			}
		}
		if err != nil && !errors.Is(err, ErrProtocol) {
			t.Fatal(err)
		}
		if err != nil || n == 0 {
			return
		}
		b = b[n:]
	}
}
