// Package child runs brokers in processes of their own, for benchmarks.
package child

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
)

const (
	startTime = 10 * time.Second
	stopTime  = 10 * time.Second
	// keepOutput is how many bytes of a broker's last output are kept for error messages.
	keepOutput = 4 << 10
)

// ErrEnded means that a broker ended before it was told to.
var ErrEnded = errors.New("the broker has ended by itself")

// Process is a running broker.
type Process struct {
	// PID is the process ID. Dir is the broker's own directory, which Stop removes.
	PID int
	Dir string

	cmd    *exec.Cmd
	output tail
	ended  chan struct{} // closed once cmd.ProcessState is set
}

// Start runs a program and blocks until it accepts connections at the given ports of the loopback
// address. command returns the program and its arguments, and may write files into dir. The caller
// must call Stop.
func Start(ctx context.Context, ports []int, command func(dir string) ([]string, error)) (*Process, error) {
	p := &Process{ended: make(chan struct{})}
	var err error
	if p.Dir, err = os.MkdirTemp("", "holdfast-bench-"); err != nil {
		return nil, err
	}
	if err := p.run(command); err != nil {
		os.RemoveAll(p.Dir)
		return nil, err
	}
	for _, port := range ports {
		if err := p.await(ctx, port); err != nil {
			_ = p.Stop() // err already describes the problem
			return nil, fmt.Errorf("%w%s", err, p.output.quote())
		}
	}
	return p, nil
}

func (p *Process) run(command func(dir string) ([]string, error)) error {
	args, err := command(p.Dir)
	if err != nil {
		return err
	}
	p.cmd = exec.Command(args[0], args[1:]...)
	p.cmd.Stdout, p.cmd.Stderr = &p.output, &p.output
	p.cmd.Env = cleanEnv(os.Environ())
	if err := p.cmd.Start(); err != nil {
		return err
	}
	p.PID = p.cmd.Process.Pid
	go func() { // Stop waits for this goroutine
		_ = p.cmd.Wait() // ProcessState has the result
		close(p.ended)
	}()
	return nil
}

// cleanEnv removes a broker's settings from the environment.
func cleanEnv(env []string) []string {
	var out []string
	for _, e := range env {
		if !strings.HasPrefix(e, "HOLDFAST_") {
			out = append(out, e)
		}
	}
	return out
}

// await waits until the broker accepts connections.
func (p *Process) await(ctx context.Context, port int) error {
	ctx, cancel := context.WithTimeout(ctx, startTime)
	defer cancel()
	tick := time.NewTicker(20 * time.Millisecond)
	defer tick.Stop()
	for {
		c, err := new(net.Dialer).DialContext(ctx, "tcp", net.JoinHostPort("127.0.0.1", strconv.Itoa(port)))
		if err == nil {
			return c.Close()
		}
		select {
		case <-tick.C:
		case <-p.ended:
			return fmt.Errorf("%w: %v", ErrEnded, p.cmd.ProcessState)
		case <-ctx.Done():
			return fmt.Errorf("it does not accept connections: %w", err)
		}
	}
}

// Stop ends the process, waits for its end, and removes its directory. It blocks for some ten
// seconds at most. If the process had already ended, Stop returns an error that says why.
func (p *Process) Stop() error { return p.end(syscall.SIGTERM) }

// Kill is Stop without a chance for the process to end in good order.
func (p *Process) Kill() error { return p.end(os.Kill) }

func (p *Process) end(signal os.Signal) error {
	defer os.RemoveAll(p.Dir)
	select {
	case <-p.ended:
		return fmt.Errorf("%w: %v%s", ErrEnded, p.cmd.ProcessState, p.output.quote())
	default:
	}
	_ = p.cmd.Process.Signal(signal) // fails if the process ends at this very moment
	t := time.NewTimer(stopTime)
	defer t.Stop()
	select {
	case <-p.ended:
	case <-t.C:
		_ = p.cmd.Process.Kill()
		<-p.ended
	}
	return nil
}

// FreePort chooses among these ports. They are below those that the kernel gives to other sockets.
const firstPort, portCount = 10_000, 20_000

var (
	portOffset = rand.Uint32N(portCount) // keeps processes apart
	portsTried atomic.Uint32
)

// FreePort returns a TCP port on which nobody listened a moment ago, and another one each time. It is safe
// for concurrent use.
func FreePort(ctx context.Context) (port int, err error) {
	for range 100 {
		port = firstPort + int((portOffset+portsTried.Add(1))%portCount)
		var ln net.Listener
		if ln, err = new(net.ListenConfig).Listen(ctx, "tcp", "127.0.0.1:"+strconv.Itoa(port)); err == nil {
			return port, ln.Close()
		}
	}
	return 0, fmt.Errorf("find a free port: %w", err)
}

// tail keeps the last bytes written to it.
type tail struct {
	mu sync.Mutex
	b  []byte
}

// Write never fails.
func (t *tail) Write(p []byte) (int, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.b = append(t.b, p...)
	if n := len(t.b) - keepOutput; n > 0 {
		t.b = append(t.b[:0], t.b[n:]...)
	}
	return len(p), nil
}

// quote returns the output in a form that can be appended to an error message.
func (t *tail) quote() string {
	t.mu.Lock()
	defer t.mu.Unlock()
	if s := bytes.TrimSpace(t.b); len(s) > 0 {
		return fmt.Sprintf("; its last output: %s", s)
	}
	return ""
}
