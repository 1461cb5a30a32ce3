//go:build system && linux

package crash

import (
	"cmp"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/holdfast-mqtt/holdfast/cluster/overview"
)

// site is a cluster whose nodes each have a network namespace, a file system and a clock. The namespace of the
// test is the router between them, and has no way out.
type site struct {
	t       *testing.T
	binary  string
	dir     string
	whole   bool // disks can stall and clocks can jump
	began   time.Time
	disks   disks
	hosts   []*host
	env     []string         // further variables for the nodes
	damaged map[string]*host // by the name of a shard's directory: where its files get damaged
}

// host is the machine of one node.
type host struct {
	name, ip string
	binary   string // if not empty, it replaces the site's
	logRead  int64  // how many bytes of its log checkLogs has read
	cmd      *exec.Cmd
	exit     chan struct{} // closed when cmd has ended
}

// isolated reports whether the test runs in namespaces of its own. If not, it runs it there.
func isolated(t *testing.T) bool {
	if os.Getenv("CHAOS_ISOLATED") != "" {
		return true
	}
	args := []string{"--net", "--mount", os.Args[0], "-test.v", "-test.run", "^" + t.Name() + "$"}
	if os.Geteuid() != 0 {
		args = append([]string{"--map-root-user"}, args...)
	}
	cmd := exec.Command("unshare", args...)
	cmd.Env = append(os.Environ(), "CHAOS_ISOLATED=1", "PATH="+os.Getenv("PATH")+":/usr/sbin:/sbin")
	cmd.Stdout, cmd.Stderr, cmd.SysProcAttr = t.Output(), t.Output(), &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	if err := cmd.Run(); err != nil {
		t.Fatalf("%v (the test needs root, or user namespaces)", err)
	}
	return false
}

func newSite(t *testing.T, program string, nodes int, whole bool) *site {
	s := &site{t: t, binary: program, whole: whole, began: time.Now(), damaged: make(map[string]*host)}
	var err error
	if s.dir, err = os.MkdirTemp("", "holdfast-chaos-"); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(s.remove)
	s.sh("mount -t tmpfs none /run; ip link set lo up; echo 1 >/proc/sys/net/ipv4/ip_forward")
	s.sh("nft add table ip chaos; nft add chain ip chaos cuts '{ type filter hook forward priority 0; }'")
	for i := 1; i <= nodes; i++ {
		h := &host{name: fmt.Sprint("n", i), ip: fmt.Sprintf("10.77.%d.2", i)}
		s.sh(`ip netns add %[1]s; ip link add %[1]s up type veth peer name eth0 netns %[1]s; ip address add 10.77.%[2]d.1/24 dev %[1]s
			ip -n %[1]s address add 10.77.%[2]d.2/24 dev eth0; ip -n %[1]s link set eth0 up; ip -n %[1]s link set lo up
			ip -n %[1]s route add default via 10.77.%[2]d.1; mkdir %[1]s; %[3]q cluster certs %[1]s`, h.name, i, program)
		if whole {
			s.sh("truncate -s 4G %[1]s.disk; mkfs.ext4 -q -m 0 %[1]s.disk; mount -o loop %[1]s.disk %[1]s; rm %[1]s.disk", h.name)
		} else {
			s.sh("mount -t tmpfs -o size=2G none %s", h.name)
		}
		s.setClock(h, 0)
		s.hosts = append(s.hosts, h)
	}
	return s
}

// sh runs commands in the site's directory.
func (s *site) sh(format string, args ...any) {
	s.t.Helper()
	cmd := exec.Command("sh", "-ec", fmt.Sprintf(format, args...))
	cmd.Dir = s.dir
	if out, err := cmd.CombinedOutput(); err != nil {
		s.t.Fatalf("%s: %v\n%s", cmd.Args[2], err, out)
	}
}

// say adds a line to the timeline.
func (s *site) say(format string, args ...any) {
	fmt.Fprintf(s.t.Output(), "%9.3f s  %s  %s\n", time.Since(s.began).Seconds(), time.Now().Format(time.TimeOnly), fmt.Sprintf(format, args...))
}

func (s *site) start(h *host) {
	log, err := os.OpenFile(filepath.Join(s.dir, h.name+".log"), os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
	if err != nil {
		s.t.Fatal(err)
	}
	defer log.Close()
	cmd := exec.Command("ip", "netns", "exec", h.name, cmp.Or(h.binary, s.binary), "serve", "--allow-anonymous", "--data", h.name+"/data",
		"--listen", "mqtt://"+h.ip+":1883", "--api", h.ip+":8088",
		"--node", h.name, "--cluster", h.ip+":7946", "--join", strings.Join(s.addresses("7946"), ","), "--cluster-certs", "holdfast-certs/"+h.name)
	// Mailboxes must not overflow while their clients are away.
	cmd.Env = append(os.Environ(), "HOLDFAST_BROKER_MAX_QUEUED_MESSAGES=1000000", "HOLDFAST_BROKER_MAX_QUEUED_BYTES=1GiB",
		"HOLDFAST_STORAGE_LOG_MESSAGES=100000", "HOLDFAST_PUSH_GROUP_TOPICS=true", "CHAOS_CLOCK="+h.name+".clock")
	cmd.Env = append(cmd.Env, s.env...)
	cmd.Dir, cmd.Stderr, cmd.SysProcAttr = s.dir, log, &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	if err := cmd.Start(); err != nil {
		s.t.Fatal(err)
	}
	exit := make(chan struct{})
	h.cmd, h.exit = cmd, exit
	go func() { // end waits for this goroutine
		_ = cmd.Wait() // ProcessState has the result
		close(exit)
	}()
}

func (s *site) addresses(port string) (all []string) {
	for _, h := range s.hosts {
		all = append(all, h.ip+":"+port)
	}
	return all
}

func (h *host) ended() bool {
	select {
	case <-h.exit:
		return true
	default:
		return false
	}
}

// end sends a signal, and waits for the end of the process.
func (s *site) end(h *host, signal syscall.Signal) {
	if h.ended() {
		s.t.Errorf("%s has ended by itself: %v", h.name, h.cmd.ProcessState)
	}
	_ = h.cmd.Process.Signal(signal)
	select {
	case <-h.exit:
	case <-time.After(patience):
		s.t.Errorf("%s has not ended after the signal %q", h.name, signal)
		_ = h.cmd.Process.Signal(syscall.SIGQUIT) // writes its goroutines to the log
		<-h.exit
	}
}

// setClock sets how far the time of day of a host is ahead; see testdata/clock.go.
func (s *site) setClock(h *host, ahead time.Duration) {
	f, err := os.OpenFile(filepath.Join(s.dir, h.name+".clock"), os.O_CREATE|os.O_WRONLY, 0o600)
	if err == nil {
		defer f.Close()
		err = binary.Write(f, binary.NativeEndian, int64(ahead.Seconds()))
	}
	if err != nil {
		s.t.Fatal(err)
	}
}

// call makes a request to the API of a node, and decodes the answer.
func (h *host) call(method, path string, answer any) error {
	req, err := http.NewRequest(method, "http://"+h.ip+":8088"+path, nil)
	if err != nil {
		return err
	}
	res, err := (&http.Client{Timeout: patience, Transport: &http.Transport{DisableKeepAlives: true}}).Do(req) // never through a proxy
	if err != nil {
		return err
	}
	defer res.Body.Close()
	if res.StatusCode != http.StatusOK {
		return fmt.Errorf("%s %s: %s", method, path, res.Status)
	}
	return json.NewDecoder(res.Body).Decode(answer)
}

// overview returns what the first node says about the cluster.
func (s *site) overview() (c overview.Cluster) {
	if err := s.hosts[0].call(http.MethodGet, "/v1/cluster", &c); err != nil {
		s.t.Fatal(err)
	}
	return c
}

// awaitHealth waits until each node says that all copies of all shards are current.
func (s *site) awaitHealth() {
	began := time.Now()
	for _, h := range s.hosts {
		for {
			var c overview.Cluster
			err := h.call(http.MethodGet, "/v1/cluster", &c)
			if err == nil && c.Health == overview.Healthy && len(c.Nodes) == len(s.hosts) {
				break
			}
			if time.Since(began) > 6*patience || h.ended() {
				s.t.Fatalf("%s: the cluster does not heal: %v, %+v", h.name, err, c)
			}
			pause(s.t.Context(), 250*ms, nil)
		}
	}
	s.say("healthy")
}

func (s *site) remove() {
	for _, h := range s.hosts {
		if h.cmd != nil && s.t.Failed() {
			_ = h.cmd.Process.Signal(syscall.SIGCONT)
			s.end(h, syscall.SIGQUIT)
		} else if h.cmd != nil {
			s.end(h, syscall.SIGKILL)
		}
		s.sh("umount --lazy %s", h.name)
	}
	if s.t.Failed() {
		s.t.Logf("the logs of the nodes are in %s", s.dir)
	} else if err := os.RemoveAll(s.dir); err != nil {
		s.t.Error(err)
	}
}
