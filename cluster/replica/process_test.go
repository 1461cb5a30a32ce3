//go:build linux

package replica

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"math"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/holdfast-mqtt/holdfast/broker"
	"github.com/holdfast-mqtt/holdfast/cluster/link"
	"github.com/holdfast-mqtt/holdfast/cluster/shard"
	"github.com/holdfast-mqtt/holdfast/internal/randtest"
)

// nodeDir is the environment variable that makes TestProcesses a node, with that directory.
const nodeDir = "HOLDFAST_TEST_NODE_DIR"

// TestProcesses kills and freezes the leader among three processes, while it writes brackets.
func TestProcesses(t *testing.T) {
	if dir := os.Getenv(nodeDir); dir != "" {
		beNode(t, dir)
		return
	}
	t.Parallel()
	random, root := randtest.New(t), t.TempDir()
	r, w, err := os.Pipe()
	must(t, err)
	defer r.Close()
	defer w.Close()
	nodes := make(map[string]*exec.Cmd)
	start := func(name string) {
		cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^TestProcesses$")
		cmd.Env, cmd.Stdout, cmd.Stderr = append(os.Environ(), nodeDir+"="+filepath.Join(root, name)), w, os.Stderr
		_, err := cmd.StdinPipe() // the node ends with it
		must(t, err)
		must(t, cmd.Start())
		t.Cleanup(func() { _ = cmd.Wait() })
		nodes[name] = cmd
	}
	for _, name := range []string{"n1", "n2", "n3"} {
		start(name)
	}
	must(t, r.SetReadDeadline(time.Now().Add(5*time.Minute)))
	reports := &reports{t: t, lines: bufio.NewScanner(r)}
	leader := reports.await("", 1)
	for round := range 4 {
		name := leader
		if old := nodes[name]; round%2 == 0 {
			must(t, old.Process.Signal(syscall.SIGSTOP))
			reports.await(name, 1)
			must(t, old.Process.Signal(syscall.SIGCONT))
		} else {
			must(t, old.Process.Kill())
			_ = old.Wait()
			reports.await(name, 1)
			start(name)
		}
		leader = reports.await("", 1+random.IntN(50))
	}
}

// reports reads what the leaders print.
type reports struct {
	t          *testing.T
	lines      *bufio.Scanner
	term, safe uint64
}

// await waits for so many commits of other nodes than not, and returns the last one's name.
func (r *reports) await(not string, commits int) (name string) {
	for commits > 0 {
		var what string
		var term, n uint64
		r.lines.Scan()
		if _, err := fmt.Sscan(r.lines.Text(), &name, &what, &term, &n); err != nil {
			r.t.Fatalf("got %q, %v, want a report", r.lines.Text(), r.lines.Err())
		}
		if term < r.term {
			continue
		}
		if n < r.safe {
			r.t.Fatalf("%s in Tenure %d: got %d brackets, want the %d that were committed", name, term, n, r.safe)
		}
		if r.term, r.safe = term, n; what == "committed" && name != not {
			commits--
		}
	}
	return name
}

func beNode(t *testing.T, dir string) {
	root, name := filepath.Split(dir)
	network, err := link.Open(link.Config{Node: name, Listen: "127.0.0.1:0"})
	must(t, err)
	must(t, os.WriteFile(dir+".address", []byte(network.Address()), 0o600))
	h := NewHost(Config{Network: network, Timeout: 500 * time.Millisecond, segment: testSegment, Address: func(id string) string {
		b, _ := os.ReadFile(root + id + ".address")
		return string(b)
	}})
	g, err := h.Open(0, name, dir, func(ctx context.Context, t shard.Tenure) error {
		if err := os.WriteFile(fmt.Sprintf("%stenure-%09d", root, t.Term), nil, 0o600); err != nil {
			return err
		}
		go watchLease(root, t)
		return writeBrackets(ctx, name, t)
	})
	must(t, err)
	must(t, g.Bootstrap([]string{"n1", "n2", "n3"}))
	_, _ = io.Copy(io.Discard, os.Stdin)
}

// watchLease complains if t holds after a later Tenure has begun.
func watchLease(root string, t shard.Tenure) {
	for pause(context.Background(), time.Millisecond) {
		begun, _ := filepath.Glob(root + "tenure-*")
		if !t.Holds() {
			return
		}
		if !strings.HasSuffix(begun[len(begun)-1], fmt.Sprintf("%09d", t.Term)) {
			fmt.Println("two Tenures hold:", t.Term, begun)
		}
	}
}

// writeBrackets keeps the last few numbers in three mailboxes, which must always be equal.
func writeBrackets(ctx context.Context, name string, t shard.Tenure) error {
	const kept = 8
	boxes, n, done := []broker.Mailbox{1, 2, 3}, uint64(0), make(result, 3)
	for i, mb := range boxes {
		var all []broker.Entry
		t.Store.Load(mb, 0, math.MaxInt, math.MaxInt, func(es []broker.Entry, _ bool, err error) { all = es; done <- err })
		if err := <-done; err != nil {
			return err
		}
		if i == 0 && len(all) > 0 {
			n = all[len(all)-1].Seq
		}
		if uint64(len(all)) != min(n, kept) || n > 0 && all[len(all)-1].Seq != n {
			fmt.Println("a bracket is torn:", n, mb, len(all))
		}
	}
	for what := "found"; ctx.Err() == nil; what = "committed" {
		fmt.Println(name, what, t.Term, n)
		n++
		tx := t.Store.Begin()
		for _, mb := range boxes {
			t.Store.Append(mb, &broker.Entry{Seq: n, QoS: 1, Message: &broker.Message{TopicName: "t", Payload: make([]byte, 2000)}}, done)
			t.Store.Remove(mb, max(n, kept)-kept, nil)
		}
		t.Store.End(tx)
		for range boxes {
			if err := <-done; err != nil {
				return err
			}
		}
	}
	return nil
}
