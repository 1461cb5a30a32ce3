package reach

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-mqtt/holdfast/internal/memnet"
)

func newDialer(t *testing.T, cfg Config) *Dialer {
	t.Helper()
	d, err := NewDialer(cfg)
	if err != nil {
		t.Fatal(err)
	}
	return d
}

// hosts is a network in fake time. Addresses that are not in it swallow their packets.
type hosts struct {
	mu     sync.Mutex
	delays map[string]time.Duration // until an address accepts; negative if it refuses
	answer string                   // of the dispatcher at web:80
	began  time.Time
	log    []string
	conns  []net.Conn
}

func (h *hosts) dial(ctx context.Context, _, address string) (net.Conn, error) {
	near, far := memnet.Pipe()
	h.mu.Lock()
	h.log, h.conns = append(h.log, fmt.Sprintf("%s@%v", address, time.Since(h.began))), append(h.conns, far)
	delay, known := h.delays[address]
	answer := h.answer
	h.mu.Unlock()
	switch {
	case address == "web:80":
		go func() {
			if _, err := http.ReadRequest(bufio.NewReader(far)); err == nil && answer != "" {
				_, _ = io.WriteString(far, "HTTP/1.0 "+answer)
				_ = far.Close()
			}
		}()
	case !known:
		<-ctx.Done()
		return nil, ctx.Err()
	case delay < 0:
		return nil, syscall.ECONNREFUSED
	}
	time.Sleep(delay)
	return near, nil
}

// want dials, and compares the addresses that were tried, with their times.
func (h *hosts) want(t *testing.T, d *Dialer, want string) {
	t.Helper()
	h.log, h.began = nil, time.Now()
	_, err := d.Dial(t.Context())
	h.mu.Lock()
	defer h.mu.Unlock()
	if errors.Is(err, ErrUnreachable) {
		h.log = append(h.log, "unreachable")
	}
	if got := strings.Join(h.log, " "); got != want {
		t.Fatalf("got %s, %v, want %s", got, err, want)
	}
}

func TestOrder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := &hosts{delays: map[string]time.Duration{"b:1": -1, "far:443": 0}}
		cfg := Config{
			Addresses: []string{"mqtt://a:1", "tcp://b:1"}, Ports: []uint16{443}, Fallback: [][]string{{"mqtt://far:1"}},
			DialContext: h.dial, File: filepath.Join(t.TempDir(), "networks.json"),
		}
		const all = "a:1@0s b:1@250ms a:443@250ms b:443@500ms far:1@2.5s far:443@2.75s"
		d := newDialer(t, cfg)
		h.want(t, d, all)
		d.Accepted()
		h.want(t, d, "far:443@0s")
		d.SetNetwork("other")
		h.want(t, d, all)
		h.want(t, newDialer(t, cfg), "far:443@0s")
		cfg.Fallback, cfg.Ports = nil, nil
		h.want(t, newDialer(t, cfg), "a:1@0s b:1@250ms unreachable")
	})
}

func TestLoserIsClosed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := &hosts{delays: map[string]time.Duration{"slow:1": 3 * time.Second, "mute:1": 0}}
		d := newDialer(t, Config{Addresses: []string{"mqtt://slow:1", "mqtt://mute:1"}, DialContext: h.dial})
		h.want(t, d, "slow:1@0s mute:1@250ms")
		if _, err := h.conns[0].Write([]byte{0}); err == nil {
			t.Error("the slower connection is still open")
		}
		h.want(t, d, "slow:1@0s") // the winner was not accepted
		if d.Untried() {
			t.Error("got Untried after all addresses")
		}
	})
}

func TestDispatcher(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := &hosts{delays: map[string]time.Duration{"y:443": 0, "z:2": 0}, answer: "200 OK\r\n\r\n" + `{"errno":0,"data":"x:1;;u@v;w:0;a/b;y"}`}
		d := newDialer(t, Config{Addresses: []string{"mqtt://a:1"}, Dispatcher: "http://web/get", DialContext: h.dial, Network: "home"})
		h.want(t, d, "web:80@0s x:1@0s y:443@250ms")
		d.Accepted()
		h.want(t, d, "y:443@0s")
		d.SetNetwork("mobile")
		h.want(t, d, "web:80@0s x:1@0s y:443@250ms")
		d.SetNetwork("home")
		h.answer, h.delays["y:443"] = "", -1
		h.want(t, d, "web:80@0s y:443@2s x:1@2s a:1@4s unreachable")
		h.answer = "200 OK\r\n\r\n" + `{"data":"z:2"}`
		h.want(t, d, "web:80@0s y:443@0s z:2@0s")
	})
}

func TestBadDispatcher(t *testing.T) {
	for answer, want := range map[string]string{
		"302 Found\r\nLocation: /login\r\n\r\n": "captive portal",
		"200 OK\r\n\r\n<html>":                  "captive portal",
		"503 Busy\r\n\r\n":                      "status 503",
		"200 OK\r\n\r\n" + `{"errno":3}`:        "errno 3",
	} {
		synctest.Test(t, func(t *testing.T) {
			var got error
			h := &hosts{delays: map[string]time.Duration{"a:1": 0}, answer: answer}
			cfg := Config{Addresses: []string{"mqtt://a:1"}, Dispatcher: "http://web/get", DialContext: h.dial, OnError: func(err error) { got = err }}
			h.want(t, newDialer(t, cfg), "web:80@0s a:1@0s")
			if !strings.Contains(fmt.Sprint(got), want) {
				t.Errorf("got %v, want %q", got, want)
			}
		})
	}
}

func TestDamagedFile(t *testing.T) {
	for _, text := range []string{"", "{", `{"networks":[null,{"heartbeat":{"seconds":-5}}]}`} {
		cfg := Config{Addresses: []string{"mqtt://a"}, File: filepath.Join(t.TempDir(), "networks.json")}
		if err := os.WriteFile(cfg.File, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		if got := pings(newDialer(t, cfg), 1, 999)[0]; got < minBeat {
			t.Errorf("%q: got an interval of %d s, want at least %d", text, got, minBeat)
		}
	}
}

func TestNetworksAreBounded(t *testing.T) {
	var m memory
	home := m.use("home")
	for i := range 100 {
		if m.use(strconv.Itoa(i)); m.use("home") != home || len(m.Networks) > maxNetworks {
			t.Fatalf("got %d networks, want %d at most, with the one in use", len(m.Networks), maxNetworks)
		}
	}
}
