package link

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"os"
	"strings"
	"testing"
	"testing/iotest"
)

// script is a connection whose input is given. It arrives one byte at a time.
type script struct {
	net.Conn
	in io.Reader
}

func (s script) Read(b []byte) (int, error) { return s.in.Read(b) }
func (script) Write(b []byte) (int, error)  { return len(b), nil }

// greet returns what a node of this release makes of a caller's bytes.
func greet(input []byte) string {
	n := &Network{cfg: Config{Node: "n1", Cluster: "c", Shards: 16, Versions: Current}, clusterID: "X", services: map[string]*listener{}}
	n.Listen("s")
	in := bytes.NewReader(input)
	c := &conn{Conn: script{in: iotest.OneByteReader(in)}}
	if _, err := n.answer(c); err != nil {
		return err.Error()
	}
	return fmt.Sprintf("accepts %s at version %d, and leaves %d bytes to the service", c.Peer(), c.Version(), in.Len())
}

// greetings calls f for each case of the transcript.
func greetings(t testing.TB, f func(input []byte, want string)) {
	text, err := os.ReadFile("testdata/greetings.txt")
	if err != nil {
		t.Fatal(err)
	}
	var input []byte
	for line := range strings.Lines(string(text)) {
		switch verb, rest, _ := strings.Cut(strings.TrimSpace(line), " "); verb {
		case "bytes":
			input = append(input, rest...)
		case "hello":
			input = append(binary.BigEndian.AppendUint16(input, uint16(len(rest))), rest...)
		case "=>":
			f(input, rest)
			input = nil
		}
	}
}

func TestGreetings(t *testing.T) {
	greetings(t, func(input []byte, want string) {
		if got := greet(input); !strings.HasPrefix(got, want) {
			t.Errorf("%q: got %q, want %q", input, got, want)
		}
	})
}

func FuzzGreeting(f *testing.F) {
	greetings(f, func(input []byte, _ string) { f.Add(input) })
	f.Fuzz(func(t *testing.T, input []byte) {
		if got := greet(input); strings.HasPrefix(got, "accepts") && !strings.Contains(got, "at version 1,") && !strings.Contains(got, "at version 2,") {
			t.Errorf("%q: %s", input, got)
		}
	})
}

func TestSilentCallersHarmOnlyTheirHost(t *testing.T) {
	n := open(t, Config{Node: "a"})
	for range maxGreetingsOfHost {
		n.beginGreeting("other")
	}
	if n.beginGreeting("other") {
		t.Error("got one more greeting than the bound")
	}
	connect(t, n, n)
}
