package link

import (
	"errors"
	"io"
	"net"
	"testing"

	"go.uber.org/goleak"

	"github.com/holdfast-mqtt/holdfast/cluster/shard"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func open(t *testing.T, cfg Config) *Network {
	t.Helper()
	cfg.Listen = "127.0.0.1:0"
	n, err := Open(cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = n.Close() })
	return n
}

// connect returns both ends of a connection from a to b that has carried bytes.
func connect(t *testing.T, a shard.Network, b *Network) (from, to net.Conn) {
	t.Helper()
	l := b.Listen("echo")
	defer l.Close()
	from, err := a.Dial(t.Context(), b.Address(), "echo")
	if err != nil {
		t.Fatal(err)
	}
	if to, err = l.Accept(); err != nil {
		t.Fatal(err)
	}
	_, _ = io.WriteString(from, "ping")
	if got, err := io.ReadAll(io.LimitReader(to, 4)); string(got) != "ping" {
		t.Fatalf("got %q, %v, want ping", got, err)
	}
	return from, to
}

func TestServices(t *testing.T) {
	a, b := open(t, Config{Node: "a"}), open(t, Config{Node: "b"})
	connect(t, a, a)
	from, to := connect(t, a, b)
	if got := shard.PeerOf(from) + shard.PeerOf(to); got != "ba" {
		t.Errorf("got peers %q, want b and a", got)
	}
	if _, err := a.Dial(t.Context(), b.Address(), "echo"); !errors.Is(err, ErrNoService) {
		t.Errorf("closed service: got %v, want ErrNoService", err)
	}
	connect(t, a, b)
	l := b.Listen("other")
	_ = b.Close()
	if _, err := l.Accept(); !errors.Is(err, net.ErrClosed) {
		t.Errorf("Accept: got %v, want net.ErrClosed", err)
	}
	if _, err := from.Read(make([]byte, 1)); err == nil {
		t.Error("got an open connection to a closed Network")
	}
}
