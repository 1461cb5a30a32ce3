//go:build system

package system

import (
	"bufio"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/holdfast-mqtt/holdfast/bench/child"
)

// deadline limits each wait for a process. It is long enough for a loaded machine; no test needs
// that long.
const deadline = 60 * time.Second

// binary returns the path of the program under test.
func binary(t testing.TB) string {
	t.Helper()
	path := os.Getenv("SYSTEM_TEST_BINARY")
	if path == "" {
		t.Fatal("SYSTEM_TEST_BINARY is not set: run 'make system'")
	}
	return path
}

// node is a running broker.
type node struct {
	cmd  *exec.Cmd
	port string // of the first mqtt:// port of the first mqtt:// listener
	api  string // HOST:PORT
	exit chan error

	mu  sync.Mutex
	log strings.Builder
}

var (
	mqttURL = regexp.MustCompile(`url=mqtt://127\.0\.0\.1:(\d+)`)
	apiURL  = regexp.MustCompile(`url=http://(127\.0\.0\.1:\d+)`)
)

// startNode runs `holdfast serve` on free ports and returns when it is ready. Unless args name a
// data directory, it has one of its own. The end of the test stops it.
func startNode(t testing.TB, args ...string) *node {
	t.Helper()
	args = append([]string{
		"serve", "--listen", "mqtt://127.0.0.1:0", "--api", "127.0.0.1:0", "--data", filepath.Join(t.TempDir(), "data"),
	}, args...)
	return startCommand(t, exec.Command(binary(t), args...))
}

// startCommand runs cmd, which must start a broker, in a process group of its own.
func startCommand(t testing.TB, cmd *exec.Cmd) *node {
	t.Helper()
	n := &node{cmd: cmd, exit: make(chan error, 1)}
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	cmd.Stderr = w
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	_ = w.Close()
	ready := make(chan bool, 1)
	var wg sync.WaitGroup
	wg.Go(func() {
		defer r.Close()
		for scan := bufio.NewScanner(r); scan.Scan(); {
			n.mu.Lock()
			fmt.Fprintln(&n.log, scan.Text())
			n.mu.Unlock()
			if strings.Contains(scan.Text(), "msg=ready") {
				ready <- true
			}
		}
		close(ready)
	})
	var ended atomic.Bool
	wg.Go(func() {
		err := cmd.Wait()
		ended.Store(true)
		n.exit <- err
	})
	t.Cleanup(func() {
		if !ended.Load() { // otherwise the number may belong to another process
			_ = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL)
		}
		wg.Wait()
		if t.Failed() {
			t.Logf("log of the broker:\n%s", n.text())
		}
	})
	select {
	case ok := <-ready:
		if !ok {
			t.Fatalf("the broker has ended: %s", n.text())
		}
	case <-time.After(deadline):
		t.Fatalf("the broker is not ready after %v: %s", deadline, n.text())
	}
	n.port = mqttURL.FindStringSubmatch(n.text())[1]
	n.api = apiURL.FindStringSubmatch(n.text())[1]
	return n
}

// answer returns the API's response for a path, whatever its status is.
func (n *node) answer(t *testing.T, path string) string {
	t.Helper()
	resp, err := http.Get("http://" + n.api + path)
	if err != nil {
		t.Fatal(err)
	}
	body, err := io.ReadAll(resp.Body)
	_ = resp.Body.Close()
	if err != nil || len(body) == 0 {
		t.Errorf("%s: got %q, %v, want an answer", path, body, err)
	}
	return string(body)
}

func (n *node) text() string {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.log.String()
}

// stop sends SIGTERM. It returns how long the node took to end, and the exit error.
func (n *node) stop(t testing.TB) (time.Duration, error) {
	t.Helper()
	began := time.Now()
	if err := n.cmd.Process.Signal(syscall.SIGTERM); err != nil {
		t.Fatal(err)
	}
	select {
	case err := <-n.exit:
		return time.Since(began), err
	case <-time.After(deadline):
		t.Fatalf("the broker runs on after SIGTERM: %s", n.text())
		return 0, nil
	}
}

// kill ends the node like a crash, and returns when the process has ended.
func (n *node) kill(t testing.TB) {
	t.Helper()
	if err := n.cmd.Process.Kill(); err != nil {
		t.Fatal(err)
	}
	if err := <-n.exit; err == nil {
		t.Error("the broker has ended with code 0 after SIGKILL, want its signal")
	}
}

// freePort returns a port for a program that cannot choose one itself.
func freePort(t testing.TB) string {
	t.Helper()
	port, err := child.FreePort(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	return strconv.Itoa(port)
}

// clusterAddresses returns values of --cluster. A cluster cannot choose its ports, so each node gets a loopback
// address of its own.
func clusterAddresses(nodes int) (all []string) {
	network := fmt.Sprintf("127.%d.%d.", 1+rand.IntN(250), rand.IntN(250))
	for i := range nodes {
		all = append(all, fmt.Sprint(network, i+1, ":17946"))
	}
	return all
}

// awaitHealth waits until each node says that all shards are served and no leader is about to move.
func awaitHealth(t testing.TB, nodes []*node) {
	t.Helper()
	for _, n := range nodes {
		must(t, binary(t), "nodes", "--api", n.api, "--wait", "1m")
	}
}

// startMosquitto runs Debian's broker on a free port and returns the port.
func startMosquitto(t testing.TB) (port string) {
	t.Helper()
	port = freePort(t)
	conf := filepath.Join(t.TempDir(), "mosquitto.conf")
	text := "listener " + port + " 127.0.0.1\nallow_anonymous true\npersistence false\nlog_dest stderr\n"
	if err := os.WriteFile(conf, []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
	if os.Getuid() == 0 { // it gives up root, and then could not read a file in a private directory
		for dir := filepath.Dir(conf); dir != os.TempDir() && dir != "/"; dir = filepath.Dir(dir) {
			if err := os.Chmod(dir, 0o755); err != nil {
				t.Fatal(err)
			}
		}
	}
	cmd := exec.Command("mosquitto", "-c", conf)
	stderr, err := cmd.StderrPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	var lines strings.Builder
	running := make(chan bool, 1)
	var wg sync.WaitGroup
	wg.Go(func() {
		for scan := bufio.NewScanner(stderr); scan.Scan(); {
			fmt.Fprintln(&lines, scan.Text())
			if strings.Contains(scan.Text(), " running") {
				running <- true
			}
		}
		close(running)
	})
	t.Cleanup(func() { _ = cmd.Process.Kill(); wg.Wait(); _ = cmd.Wait() })
	if !<-running {
		t.Fatalf("mosquitto has ended: %s", lines.String())
	}
	return port
}

// client is a running pub or sub.
type client struct {
	cmd  *exec.Cmd
	exit chan struct{} // closed when the program has ended

	mu      sync.Mutex
	stdout  strings.Builder
	stderr  strings.Builder
	changed chan struct{} // closed and replaced after each line, and at the end
	ended   bool
}

// startClient runs a command line until it ends or the deadline kills it. If until is not "",
// startClient returns only when a line of standard output or error contains that text.
func startClient(t testing.TB, until, name string, args ...string) *client {
	t.Helper()
	return startClientCmd(t, until, exec.Command(name, args...))
}

func startClientCmd(t testing.TB, until string, cmd *exec.Cmd) *client {
	t.Helper()
	c := &client{cmd: cmd, exit: make(chan struct{}), changed: make(chan struct{})}
	stdout, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	stderr, err := cmd.StderrPipe()
	if err != nil {
		t.Fatal(err)
	}
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	kill := func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		if !c.ended { // otherwise the number may belong to another process
			_ = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL)
		}
	}
	killer := time.AfterFunc(deadline, kill)
	var readers, wg sync.WaitGroup
	readers.Go(func() { c.read(stdout, &c.stdout) })
	readers.Go(func() { c.read(stderr, &c.stderr) })
	wg.Go(func() {
		readers.Wait()
		_ = cmd.Wait() // the error is the exit code, which the test checks
		killer.Stop()
		c.mu.Lock()
		c.ended = true
		close(c.changed)
		c.mu.Unlock()
		close(c.exit)
	})
	t.Cleanup(func() { kill(); wg.Wait() })
	if until != "" {
		c.waitForLine(t, until)
	}
	return c
}

func (c *client) read(r io.Reader, b *strings.Builder) {
	for scan := bufio.NewScanner(r); scan.Scan(); {
		c.mu.Lock()
		fmt.Fprintln(b, scan.Text())
		close(c.changed)
		c.changed = make(chan struct{})
		c.mu.Unlock()
	}
}

// waitForLine returns when standard output or error contains text.
func (c *client) waitForLine(t testing.TB, text string) {
	t.Helper()
	for {
		c.mu.Lock()
		out, ended, changed := c.stdout.String()+c.stderr.String(), c.ended, c.changed
		c.mu.Unlock()
		switch {
		case strings.Contains(out, text):
			return
		case ended:
			t.Fatalf("%q: ended before %q: %s", c.cmd.Args, text, out)
		}
		<-changed
	}
}

// wait waits for the end of the program. It returns the exit code and standard output.
func (c *client) wait() (int, string) {
	<-c.exit
	return c.cmd.ProcessState.ExitCode(), c.stdout.String()
}

// must runs a command line and fails the test unless it succeeds.
func must(t testing.TB, name string, args ...string) {
	t.Helper()
	c := startClient(t, "", name, args...)
	if code, _ := c.wait(); code != 0 {
		t.Fatalf("%s %q: got exit code %d: %s", name, args, code, c.stderr.String())
	}
}
