package crash

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"
)

// server is the program under test. It is started many times, always with the same port and data
// directory.
type server struct {
	// static
	binary string
	data   string // value of the --data flag
	port   int
	api    string   // value of the --api flag
	env    []string // further variables

	cmd     *exec.Cmd
	exit    chan struct{} // closed when cmd has ended
	longest time.Duration // longest time from exec until the server was ready

	mu  sync.Mutex
	log []string // the last lines, of all rounds
}

const keepLines = 60

// newServer chooses a port. The port must be the same in every round, so the kernel cannot choose
// it. It is below the kernel's range for outgoing connections. Otherwise a client that dials while
// the server is down could connect to itself.
func newServer(binary, data string, choose func(n int) int) (*server, error) {
	for range 100 {
		port := 10_000 + choose(20_000)
		ln, err := net.Listen("tcp", "127.0.0.1:"+strconv.Itoa(port))
		if err != nil {
			continue
		}
		_ = ln.Close()
		return &server{binary: binary, data: data, port: port, api: "off"}, nil
	}
	return nil, errors.New("no free port between 10,000 and 30,000")
}

func (s *server) address() string { return "127.0.0.1:" + strconv.Itoa(s.port) }

// start runs the program. It returns a channel that gets one value: nil when the program is ready,
// or the reason why it never will be.
func (s *server) start() (<-chan error, error) {
	s.cmd = exec.Command(s.binary, "serve", "--listen", "mqtt://"+s.address(), "--api", s.api, "--data", s.data)
	// Clients are away for a long time. These limits let their messages wait without slowing down
	// the publishers.
	s.cmd.Env = append(os.Environ(), "HOLDFAST_BROKER_MAX_QUEUED_MESSAGES=100000", "HOLDFAST_BROKER_MAX_QUEUED_BYTES=256MiB")
	s.cmd.Env = append(s.cmd.Env, s.env...)
	r, w, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	s.cmd.Stderr = w
	began := time.Now()
	if err := s.cmd.Start(); err != nil {
		return nil, errors.Join(err, r.Close(), w.Close())
	}
	_ = w.Close()
	s.note(fmt.Sprintf("-- started, process %d", s.cmd.Process.Pid))
	ready := make(chan error, 1)
	s.exit = make(chan struct{})
	var lines sync.WaitGroup
	lines.Go(func() { s.readLog(r, began, ready) })
	go func(cmd *exec.Cmd, exit chan struct{}) { // end waits for this goroutine
		_ = cmd.Wait() // ProcessState has the result
		lines.Wait()
		select {
		case ready <- fmt.Errorf("the server has ended before it was ready: %v", cmd.ProcessState):
		default: // it was ready before
		}
		close(exit)
	}(s.cmd, s.exit)
	return ready, nil
}

// readLog keeps the program's last log lines, and looks for the line that says that it is ready.
func (s *server) readLog(r io.ReadCloser, began time.Time, ready chan<- error) {
	defer r.Close()
	for scan := bufio.NewScanner(r); scan.Scan(); {
		s.note(scan.Text())
		if strings.Contains(scan.Text(), "msg=ready") {
			s.mu.Lock()
			s.longest = max(s.longest, time.Since(began))
			s.mu.Unlock()
			ready <- nil
		}
	}
}

func (s *server) note(line string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.log = append(s.log, line)
	if n := len(s.log) - keepLines; n > 0 {
		s.log = append(s.log[:0], s.log[n:]...)
	}
}

// awaitReady waits for the value on the channel from start.
func awaitReady(ready <-chan error) error {
	t := time.NewTimer(patience)
	defer t.Stop()
	select {
	case err := <-ready:
		return err
	case <-t.C:
		return fmt.Errorf("the server is not ready after %v", patience)
	}
}

// kill ends the process with SIGKILL and waits for its end. It returns an error if the process had
// already ended.
func (s *server) kill() error {
	select {
	case <-s.exit:
		return fmt.Errorf("the server has ended by itself: %v", s.cmd.ProcessState)
	default:
	}
	_ = s.cmd.Process.Signal(syscall.SIGKILL)
	<-s.exit
	if st, ok := s.cmd.ProcessState.Sys().(syscall.WaitStatus); ok && !st.Signaled() {
		return fmt.Errorf("the server has ended by itself: %v", s.cmd.ProcessState)
	}
	return nil
}

// lastLines returns the end of the log, and how long the slowest start took.
func (s *server) lastLines() (string, time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return strings.Join(s.log, "\n"), s.longest
}
