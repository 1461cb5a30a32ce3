//go:build system && firmware

package system

import (
	"debug/elf"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	paho "github.com/eclipse/paho.mqtt.golang"
)

// firmware returns the path of a file that `make firmware` has built.
func firmware(t *testing.T, name string) string {
	t.Helper()
	path := filepath.Join(filepath.Dir(binary(t)), "firmware", name)
	if _, err := os.Stat(path); err != nil {
		t.Fatalf("%v: run 'make firmware'", err)
	}
	return path
}

// startFirmware starts a device, and shows its output if the test fails.
func startFirmware(t *testing.T, until string, cmd *exec.Cmd) *client {
	t.Helper()
	c := startClientCmd(t, until, cmd)
	t.Cleanup(func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		if t.Failed() {
			t.Logf("output of the device:\n%.2000s%.4000s", c.stdout.String(), c.stderr.String())
		}
	})
	return c
}

// doorOwner is the back end of the device door-7, with a node of its own.
type doorOwner struct {
	*node
	t       *testing.T
	mqtt    paho.Client
	answers chan string
	// ignored are answers that may come at any time: QoS 1 can repeat the earlier ones.
	ignored []string
}

func startDoorOwner(t *testing.T, args ...string) *doorOwner {
	t.Helper()
	o := &doorOwner{node: startNode(t, args...), t: t, answers: make(chan string, 1000)}
	o.mqtt = paho.NewClient(paho.NewClientOptions().AddBroker("tcp://127.0.0.1:" + o.port).SetAutoReconnect(false))
	o.await(o.mqtt.Connect())
	t.Cleanup(func() { o.mqtt.Disconnect(0) })
	o.await(o.mqtt.Subscribe("devices/door-7/up", 1, func(_ paho.Client, m paho.Message) { o.answers <- string(m.Payload()) }))
	return o
}

func (o *doorOwner) await(token paho.Token) {
	o.t.Helper()
	if !token.WaitTimeout(deadline) || token.Error() != nil {
		o.t.Fatalf("got no answer from the node: %v", token.Error())
	}
}

func (o *doorOwner) push(text string) {
	o.t.Helper()
	body := `{"to":{"device":"door-7"},"payload":` + strconv.Quote(text) + `}`
	resp, err := http.Post("http://"+o.api+"/v1/push", "application/json", strings.NewReader(body))
	if err != nil {
		o.t.Fatal(err)
	}
	_ = resp.Body.Close()
	if resp.StatusCode/100 != 2 {
		o.t.Fatalf("push: got %s, want success", resp.Status)
	}
}

func (o *doorOwner) wantAnswer(want string) {
	o.t.Helper()
	for timeout := time.After(deadline); ; {
		select {
		case got := <-o.answers:
			if got == want {
				o.ignored = append(o.ignored, got)
				return
			}
			if !slices.Contains(o.ignored, got) {
				o.t.Fatalf("got the answer %q, want %q", got, want)
			}
		case <-timeout:
			o.t.Fatalf("got no answer, want %q", want)
		}
	}
}

func TestFirmwareInFakeTime(t *testing.T) {
	t.Parallel()
	must(t, firmware(t, "client_test"))
	must(t, firmware(t, "modem_test"))
}

func TestFirmwareOnLwIP(t *testing.T) {
	t.Parallel()
	o := startDoorOwner(t)
	o.push("while off")
	conn, err := net.Dial("tcp", "127.0.0.1:"+o.port)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	file, err := conn.(*net.TCPConn).File()
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	cmd := exec.Command(firmware(t, "lwip_device"))
	cmd.ExtraFiles = []*os.File{file}
	device := startFirmware(t, "connected", cmd)
	o.wantAnswer("while off")
	o.push(strings.Repeat("x", 5000))
	o.wantAnswer("too long")
	o.kill(t)
	device.waitForLine(t, "the connection was closed")
	device.waitForLine(t, "the server cannot be reached")
}

func readFirmwareELF(t *testing.T, name string) (*elf.File, []elf.Symbol) {
	t.Helper()
	f, err := elf.Open(firmware(t, name))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = f.Close() })
	symbols, err := f.Symbols()
	if err != nil {
		t.Fatal(err)
	}
	return f, symbols
}

// The client has no recursion, so the sum of all its stack frames is a bound for its stack.
func TestFirmwareSize(t *testing.T) {
	var code, state, stack uint64
	object, symbols := readFirmwareELF(t, "holdfast-m3.o")
	for _, s := range object.Sections {
		if s.Flags&elf.SHF_WRITE != 0 && s.Size > 0 {
			t.Errorf("got variables in %s, want all state in hf_client", s.Name)
		} else if s.Flags&elf.SHF_ALLOC != 0 {
			code += s.Size
		}
	}
	for _, s := range symbols {
		if s.Section == elf.SHN_UNDEF && s.Name != "memcpy" && s.Name != "memset" {
			t.Errorf("got a use of %s, want no library", s.Name)
		}
	}
	_, symbols = readFirmwareELF(t, "device.elf")
	for _, s := range symbols {
		if s.Name == "client" {
			state = s.Size
		}
	}
	frames, err := os.ReadFile(firmware(t, "holdfast-m3.su"))
	if err != nil {
		t.Fatal(err)
	}
	for _, m := range regexp.MustCompile(`\t(\d+)\t`).FindAllSubmatch(frames, -1) {
		n, _ := strconv.ParseUint(string(m[1]), 10, 32)
		stack += n
	}
	t.Logf("Cortex-M3: %d bytes of code and constants, %d of state, at most %d of stack", code, state, stack)
	if min(code, state, stack) == 0 || code > 16<<10 || state+stack > 2<<10 {
		t.Error("want at most 16 KiB of code, and 2 KiB of state and stack")
	}
}
