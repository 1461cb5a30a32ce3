//go:build system && firmware

package system

import (
	"bytes"
	"fmt"
	"net"
	"os/exec"
	"strconv"
	"strings"
	"sync"
	"testing"
)

// serveFirmwarePort hands the first connection to a new port to serve, and returns the port. The
// end of the test waits for serve, so the peer must be started later.
func serveFirmwarePort(t *testing.T, serve func(net.Conn)) string {
	t.Helper()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	var wg sync.WaitGroup
	wg.Go(func() {
		if conn, err := ln.Accept(); err == nil {
			defer conn.Close()
			serve(conn)
		}
	})
	t.Cleanup(func() { _ = ln.Close(); wg.Wait() })
	return strconv.Itoa(ln.Addr().(*net.TCPAddr).Port)
}

// modemFault strikes once, at the first # in data from the node, or with up, to the node.
type modemFault struct {
	up      bool
	cut     bool   // the connection ends there
	becomes string // otherwise the UART makes this of the #
}

// atModem plays a Wi-Fi module. Its only network is the way to one node.
type atModem struct {
	node    string
	readers sync.WaitGroup

	mu       sync.Mutex
	fault    *modemFault
	uart     net.Conn
	conn     net.Conn // to the node, or nil
	received []byte   // from the node, not yet fetched
	input    []byte   // from the UART: part of a command, or of data
	sending  int      // the size of the data that AT+CIPSEND has announced
	echo     bool
}

// pump calls handle, with m.mu held, for all that conn delivers, and with nothing at its end.
func (m *atModem) pump(conn net.Conn, handle func([]byte)) {
	buf := make([]byte, 4096)
	for n := 1; n > 0; {
		n, _ = conn.Read(buf)
		m.mu.Lock()
		handle(buf[:n])
		m.mu.Unlock()
	}
}

func (m *atModem) say(format string, args ...any) { _, _ = fmt.Fprintf(m.uart, format, args...) }

func (m *atModem) hangUp() {
	if m.conn != nil {
		_ = m.conn.Close()
		m.conn, m.received = nil, nil
		m.say("CLOSED\r\n")
	}
}

func (m *atModem) onReset([]byte) {
	m.hangUp()
	m.input, m.sending, m.echo = nil, 0, true
	m.say("\x00\xfeboot noise\r\nready\r\nWIFI CONNECTED\r\nWIFI GOT IP\r\n")
}

func (m *atModem) damage(data []byte, up bool) []byte {
	f := m.fault
	if f == nil || f.up != up || !bytes.Contains(data, []byte("#")) {
		return data
	}
	m.fault = nil
	if f.cut {
		m.hangUp()
		return data
	}
	return bytes.Replace(data, []byte("#"), []byte(f.becomes), 1)
}

func (m *atModem) onUART(data []byte) {
	for _, b := range m.damage(data, true) {
		m.input = append(m.input, b)
		switch {
		case len(m.input) == m.sending:
			result := "FAIL"
			if m.conn != nil {
				if _, err := m.conn.Write(m.input); err == nil {
					result = "OK"
				}
			}
			m.say("\r\nRecv %d bytes\r\n\r\nSEND %s\r\n", m.sending, result)
			m.input, m.sending = nil, 0
		case m.sending == 0 && b == '\n':
			if m.echo {
				m.say("%s", m.input)
			}
			m.say("%s", m.run(strings.TrimSuffix(string(m.input), "\r\n")))
			m.input = nil
		}
	}
}

// run carries out a command and returns its answer.
func (m *atModem) run(command string) string {
	const ok = "\r\nOK\r\n"
	name, value, _ := strings.Cut(command, "=")
	n, _ := strconv.Atoi(value)
	switch {
	case command == "ATE0":
		m.echo = false
		return ok
	case command == "AT+CIPDINFO=0", command == "AT+CIPRECVMODE=1":
		return ok
	case name == "AT+CIPSTART" && m.conn == nil && m.dial():
		return "CONNECT\r\n" + ok
	case m.conn == nil:
	case command == "AT+CIPRECVLEN?":
		return fmt.Sprintf("+CIPRECVLEN:%d,-1,-1,-1,-1\r\n%s", len(m.received), ok)
	case name == "AT+CIPRECVDATA" && len(m.received) > 0:
		data := m.received[:min(n, len(m.received))]
		m.received = m.received[len(data):]
		return fmt.Sprintf("+CIPRECVDATA:%d,%s%s", len(data), m.damage(data, false), ok)
	case name == "AT+CIPSEND" && n > 0:
		m.sending = n
		return ok + "\r\n>"
	case command == "AT+CIPCLOSE":
		m.hangUp()
		return ok
	}
	return "\r\nERROR\r\n"
}

func (m *atModem) dial() bool {
	conn, err := net.Dial("tcp", m.node)
	if err != nil {
		return false
	}
	m.conn = conn
	m.readers.Go(func() {
		m.pump(conn, func(data []byte) {
			switch {
			case m.conn != conn:
			case len(data) == 0:
				m.hangUp()
			default:
				if len(m.received) == 0 {
					m.say("\r\n+IPD,%d\r\n", len(data))
				}
				m.received = append(m.received, data...)
			}
		})
	})
	return true
}

// bootBoard starts the Cortex-M example in QEMU, with a modem.
func bootBoard(t *testing.T, n *node) (*client, *atModem) {
	t.Helper()
	m := &atModem{node: "127.0.0.1:" + n.port}
	t.Cleanup(m.readers.Wait)
	wired := make(chan struct{})
	uart := serveFirmwarePort(t, func(conn net.Conn) {
		m.uart = conn
		close(wired)
		m.pump(conn, m.onUART)
		m.mu.Lock()
		defer m.mu.Unlock()
		m.hangUp()
	})
	pin := serveFirmwarePort(t, func(conn net.Conn) {
		<-wired
		m.pump(conn, m.onReset)
	})
	return startFirmware(t, "booted", exec.Command("qemu-system-arm", "-M", "mps2-an385", "-nodefaults", "-display", "none",
		"-no-reboot", "-kernel", firmware(t, "device.elf"), "-serial", "stdio",
		"-serial", "tcp:127.0.0.1:"+uart+",nodelay=on", "-serial", "tcp:127.0.0.1:"+pin)), m
}

func TestFirmwareCortexM(t *testing.T) {
	t.Parallel()
	const closed, garbles = "the connection was closed", "the modem is silent or garbles bytes"
	for _, tt := range []struct {
		name    string
		fault   modemFault
		says    string
		damaged []string // what the node may get as well
	}{
		{"cut in a push", modemFault{cut: true}, closed, nil},
		{"cut in an answer", modemFault{up: true, cut: true}, closed, nil},
		{"byte of a push swallowed", modemFault{}, garbles, nil},
		{"byte of a push repeated", modemFault{becomes: "##"}, garbles, nil},
		{"byte of an answer swallowed", modemFault{up: true}, garbles, nil},
		// The modem sends as soon as it has enough bytes, before the device can know.
		{"byte of an answer repeated", modemFault{up: true, becomes: "##"}, closed, []string{"open ##1 no"}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			o := startDoorOwner(t)
			o.ignored = tt.damaged
			o.push("while off")
			board, m := bootBoard(t, o.node)
			o.wantAnswer("while off")
			m.mu.Lock()
			m.fault = &tt.fault
			m.mu.Unlock()
			o.push("open #1 now")
			board.waitForLine(t, tt.says)
			o.push(strings.Repeat("\r\nOK\r\n", 100))
			o.wantAnswer("open #1 now")
			o.wantAnswer("too long")
		})
	}
}
