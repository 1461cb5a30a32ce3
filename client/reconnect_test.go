package client

import (
	"context"
	"errors"
	"io"
	"net"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-mqtt/holdfast/broker/mqtt/packet"
	"github.com/holdfast-mqtt/holdfast/internal/memnet"
)

const welcome = "\x20\x03\x00\x00\x00"

// Each bad server gets a named error, few attempts, and never two connections. The message that was
// accepted meanwhile is still there.
func TestBadServers(t *testing.T) {
	const portal = "HTTP/1.1 302 Found\r\nLocation: /login\r\nContent-Length: 0\r\n\r\n"
	for _, tt := range []struct {
		name, scheme, says string
		want               error
	}{
		{"portal", "mqtt", portal, ErrCaptivePortal},
		{"portal for TLS", "mqtts", portal, ErrCaptivePortal},
		{"portal for WebSocket", "ws", portal, ErrCaptivePortal},
		{"silent", "mqtt", "", ErrSilent},
		{"silent in TLS", "mqtts", "", ErrUnreachable},
		{"silent in WebSocket", "ws", "", ErrUnreachable},
		{"half a CONNACK", "mqtt", welcome[:3], ErrSilent},
		{"half a PUBLISH", "mqtt", welcome + "\x30\x20\x00", ErrSilent},
		{"silent after CONNACK", "mqtt", welcome, ErrSilent},
		{"another protocol", "mqtt", "SSH-2.0-x\r\n", ErrProtocol},
		{"two CONNACKs", "mqtt", welcome + welcome, ErrProtocol},
		{"too large", "mqtt", welcome + "\x30\xff\xff\xff\x7f", ErrProtocol},
		{"Topic Alias", "mqtt", welcome + "\x30\x06\x00\x00\x03\x23\x00\x01", ErrProtocol},
	} {
		t.Run(tt.name, func(t *testing.T) {
			play(t, func(s *stage) {
				var last *memnet.Conn
				s.cfg.Addresses = []string{tt.scheme + "://a"}
				s.cfg.DialContext = func(context.Context, string, string) (near net.Conn, _ error) {
					if last != nil {
						if _, err := last.Write([]byte{0}); err == nil {
							s.Error("the last connection is still open")
						}
					}
					near, last = memnet.Pipe()
					_, _ = io.WriteString(last, tt.says)
					return near, nil
				}
				c := s.start()
				s.publish(c, 1, "kept")
				time.Sleep(time.Hour)
				if n := len(s.errs); n < 25 || n > 40 {
					s.Errorf("got %d attempts in an hour, want one every 2 min after the first few", n)
				}
				wantErr(s.T, <-s.errs, tt.want)
				wantErr(s.T, c.Close(), ErrUnsent)
				equal(s.T, "given back", string((<-s.returned).Payload), "kept")
			})
		})
	}
}

func TestDialSaysWhy(t *testing.T) {
	play(t, func(s *stage) {
		unknown := &net.DNSError{Name: "a", Err: "no such host", IsNotFound: true}
		s.cfg.DialContext = func(context.Context, string, string) (net.Conn, error) { return nil, unknown }
		ctx, cancel := context.WithTimeout(s.Context(), time.Minute)
		defer cancel()
		_, err := Dial(ctx, s.cfg)
		for _, want := range []error{context.DeadlineExceeded, ErrUnreachable, unknown} {
			wantErr(s.T, err, want)
		}
		if n := len(s.errs); n > 6 {
			s.Errorf("got %d attempts in a minute, want 6 at most", n)
		}
	})
}

func TestPortWithoutTLS(t *testing.T) {
	play(t, func(s *stage) {
		s.cfg.Addresses = []string{"mqtts://a:1883"}
		s.start()
		_ = (<-s.calls).CloseWrite()
		if err := <-s.errs; !strings.Contains(err.Error(), "TLS handshake") {
			s.Errorf("got %v, want the step that has failed", err)
		}
	})
}

func TestSilentServerIsPassedOver(t *testing.T) {
	play(t, func(s *stage) {
		s.cfg.Addresses = []string{"mqtt://a", "mqtt://b"}
		began := time.Now()
		c := s.start()
		s.call()
		p := s.accept()
		equal(s.T, "address", c.Status().Address, "mqtt://b:1883")
		equal(s.T, "time", time.Since(began).Truncate(time.Second), 10*time.Second)
		p.Reset()
		equal(s.T, "first address after a loss", s.call().address, "b:1883")
	})
}

func TestWrongPasswordEndsTheClient(t *testing.T) {
	for _, version := range []string{"5", "3.1.1"} {
		play(t, func(s *stage) {
			s.cfg.Version, s.cfg.Password = version, "wrong"
			c := s.start()
			s.answer(packet.ConnAck{Reason: packet.BadUserNameOrPassword})
			wantRefusal(s.T, c.Receive(s.Context(), nil), packet.BadUserNameOrPassword)
			wantRefusal(s.T, c.Publish(s.Context(), Message{TopicName: "a"}), packet.BadUserNameOrPassword)
			time.Sleep(time.Hour)
			equal(s.T, "further attempts", len(s.calls), 0)
		})
	}
}

func TestFreshCredentials(t *testing.T) {
	play(t, func(s *stage) {
		n := 0
		s.cfg.Credentials = func(context.Context) (string, string, error) {
			if n++; n == 2 {
				return "", "", io.ErrNoProgress
			}
			return "door", strconv.Itoa(n), nil
		}
		s.start()
		s.accept().disconnect(packet.NotAuthorized, "")
		equal(s.T, "password", string(s.call().hello.Password), "3")
	})
}

func TestPublishOnConnect(t *testing.T) {
	play(t, func(s *stage) {
		s.cfg.OnConnect = func(c *Client, st Status) { s.publish(c, 0, "at "+st.Address) }
		s.start()
		for range 2 {
			p := s.accept()
			p.wantPublish("at mqtt://a:1883")
			p.Reset()
		}
	})
}

func TestSilentTokenService(t *testing.T) {
	play(t, func(s *stage) {
		s.cfg.Credentials = func(ctx context.Context) (string, string, error) { <-ctx.Done(); return "", "", ctx.Err() }
		s.start()
		time.Sleep(2 * time.Minute)
		equal(s.T, "tried again", len(s.errs) > 1, true)
		wantErr(s.T, <-s.errs, context.DeadlineExceeded)
	})
}

func TestBusyServerGetsRest(t *testing.T) {
	play(t, func(s *stage) {
		c := s.start()
		s.answer(packet.ConnAck{Reason: packet.ServerBusy})
		s.answer(packet.ConnAck{Reason: packet.ServerBusy})
		began := time.Now()
		c.SetNetwork("other")
		s.call()
		if got := time.Since(began); got < 30*time.Second {
			s.Errorf("got an attempt after %v, want 30s or more", got)
		}
	})
}

func TestMoved(t *testing.T) {
	play(t, func(s *stage) {
		s.start()
		s.answer(packet.ConnAck{Reason: packet.UseAnotherServer, ServerReference: "b:7"})
		p := s.accept()
		equal(s.T, "sent to", p.address, "b:7")
		p.Reset()
		p = s.accept()
		equal(s.T, "after a move for once", p.address, "a:1883")
		p.disconnect(packet.ServerMoved, "[2001:db8::1] d")
		s.accept().Reset()
		equal(s.T, "after a move for good", s.call().address, "[2001:db8::1]:1883")
	})
}

func TestEndlessMovesAreSlow(t *testing.T) {
	play(t, func(s *stage) {
		s.start()
		began := time.Now()
		for i := range 200 {
			s.answer(packet.ConnAck{Reason: packet.ServerMoved, ServerReference: "h" + strconv.Itoa(i)})
		}
		if got := time.Since(began); got < time.Hour {
			s.Errorf("got 200 attempts in %v, want an hour or more", got)
		}
	})
}

func TestFallback(t *testing.T) {
	for _, refusal := range []string{"\x20\x02\x00\x01", "\x20\x03\x00\x84\x00", "\x20\x02\x00\x84", ""} {
		play(t, func(s *stage) {
			c := s.start()
			p := s.call()
			p.send([]byte(refusal))
			_ = p.Close()
			p = s.accept()
			equal(s.T, "version", c.Status().Version, "3.1.1")
			p.Reset()
			s.accept().Reset()
			_ = s.call().Close()
			equal(s.T, "version after a server with MQTT 5 hangs up", s.call().hello.Version, packet.V5)
		})
	}
}

// The next server may be an old one, although the last had MQTT 5.
func TestFallbackAfterMQTT5(t *testing.T) {
	play(t, func(s *stage) {
		s.start()
		s.accept().Reset()
		for range 4 {
			p := s.call()
			equal(s.T, "version", p.hello.Version, packet.V5)
			_ = p.Close()
		}
		equal(s.T, "version at last", s.call().hello.Version, packet.V311)
	})
}

func TestServerKeepAlive(t *testing.T) {
	play(t, func(s *stage) {
		s.start()
		p := s.answer(packet.ConnAck{HasServerKeepAlive: true, ServerKeepAlive: 20})
		for range 3 {
			began := time.Now()
			p.want(packet.TypePingReq)
			p.send(packet.AppendPingResp(nil))
			equal(s.T, "interval", time.Since(began), 20*time.Second)
		}
	})
}

// A large message may take minutes. A small one may not.
func TestReadTimeoutBySize(t *testing.T) {
	for size, arrives := range map[int]bool{300_000: true, 3000: false} {
		play(t, func(s *stage) {
			c := s.start()
			p := s.accept()
			b := packet.AppendPublish(nil, packet.V5, &packet.PublishOut{Topic: "a", Payload: make([]byte, size)})
			for i := range 50 {
				p.send(b[len(b)*i/50 : len(b)*(i+1)/50])
				time.Sleep(5 * time.Second)
			}
			equal(s.T, "arrived", len(s.receive(c)) == 1, arrives)
		})
	}
}

func TestDeadLinkWhilePublishing(t *testing.T) {
	for name, act := range map[string]func(*stage, *Client, *peer){
		"server stops reading": func(s *stage, c *Client, _ *peer) { s.publish(c, 1, strings.Repeat("x", 1<<20)) },
		"server only pongs":    func(s *stage, c *Client, p *peer) { s.publish(c, 1, "x"); p.pong() },
		"only QoS 0": func(s *stage, c *Client, _ *peer) {
			for range 5 {
				s.publish(c, 0, "x")
				time.Sleep(45 * time.Second)
			}
		},
	} {
		play(t, func(s *stage) {
			began := time.Now()
			act(s, s.start(), s.accept())
			if err := <-s.errs; !errors.Is(err, ErrSilent) || time.Since(began) > 4*time.Minute {
				s.Errorf("%s: got %v after %v, want ErrSilent within 4 min", name, err, time.Since(began))
			}
		})
	}
}

func TestSetNetwork(t *testing.T) {
	play(t, func(s *stage) {
		c := s.start()
		p := s.accept()
		began := time.Now()
		c.SetNetwork("home")
		p.want(packet.TypePingReq)
		c.SetNetwork("")
		_, err := p.next()
		wantErr(s.T, err, io.EOF)
		time.Sleep(time.Hour)
		equal(s.T, "attempts without a network", len(s.calls), 0)
		c.SetNetwork("mobile")
		s.accept()
		equal(s.T, "time", time.Since(began), time.Hour)
		for i := range 1000 {
			c.SetNetwork(strconv.Itoa(i))
			time.Sleep(10 * time.Millisecond)
		}
		if n := len(s.calls); n > 11 {
			s.Errorf("got %d attempts in 10 s of flapping, want one a second", n)
		}
	})
}

// A jump of the clock, in either direction, or a new interface costs one ping and nothing else.
func TestClockAndInterfaces(t *testing.T) {
	play(t, func(s *stage) {
		var offset, interfaces atomic.Int64
		s.cfg.Network = ""
		s.machine = machine{
			network: func() string { return strconv.Itoa(int(interfaces.Load())) },
			clock:   func() time.Time { return time.Now().Add(time.Duration(offset.Load()) * time.Hour) },
		}
		s.start()
		p := s.accept()
		for _, change := range []func(){func() { offset.Add(8) }, func() { offset.Add(-200_000) }, func() { interfaces.Add(1) }} {
			began := time.Now()
			change()
			p.want(packet.TypePingReq)
			if got := time.Since(began); got > lookEvery {
				s.Errorf("got a ping after %v, want %v at most", got, lookEvery)
			}
			p.send(packet.AppendPingResp(nil))
			time.Sleep(time.Minute)
			p.wantNothing()
		}
		synctest.Wait()
		equal(s.T, "errors and new connections", len(s.errs)+len(s.calls), 0)
	})
}
