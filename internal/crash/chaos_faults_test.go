//go:build system && linux

package crash

import (
	"math/rand/v2"
	"os/exec"
	"path/filepath"
	"slices"
	"syscall"
	"time"
)

// mishap is a kind of fault. strike brings it upon a host, calls meanwhile, and ends it. What it does depends
// only on rng, so that a seed gives the same faults again.
type mishap struct {
	name   string
	strike func(s *site, h *host, rng *rand.Rand, meanwhile func())
	alone  bool // nothing else may happen at the same time
	whole  bool // it needs site.whole
}

var mishaps = []mishap{
	{name: "damaged file", strike: (*site).damage, alone: true}, // see rage for its place
	{name: "SIGKILL", strike: restartAfter(syscall.SIGKILL)},
	{name: "SIGTERM", strike: restartAfter(syscall.SIGTERM)},
	{name: "SIGSTOP", strike: (*site).freeze},
	{name: "empty disk", strike: (*site).wipe, alone: true},
	{name: "partition", strike: func(s *site, h *host, _ *rand.Rand, meanwhile func()) {
		s.cut(meanwhile, "ip saddr "+h.ip, "ip daddr "+h.ip)
	}},
	{name: "one-way partition", strike: (*site).cutOneWay},
	{name: "flapping partition", strike: (*site).flap, alone: true},
	{name: "full disk", strike: (*site).fill},
	{name: "stalled disk", strike: (*site).stall, whole: true},
	{name: "clock", strike: (*site).jump, whole: true},
	{name: "SIGKILL of all", strike: (*site).blackout, alone: true, whole: true},
}

func restartAfter(signal syscall.Signal) func(*site, *host, *rand.Rand, func()) {
	return func(s *site, h *host, _ *rand.Rand, meanwhile func()) {
		s.end(h, signal)
		if signal == syscall.SIGTERM && !h.cmd.ProcessState.Success() {
			s.t.Errorf("%s after SIGTERM: %v", h.name, h.cmd.ProcessState)
		}
		meanwhile()
		s.start(h)
	}
}

func (s *site) blackout(*host, *rand.Rand, func()) {
	for _, h := range s.hosts {
		s.end(h, syscall.SIGKILL)
	}
	for _, h := range s.hosts {
		s.start(h)
	}
}

func (s *site) freeze(h *host, _ *rand.Rand, meanwhile func()) {
	_ = h.cmd.Process.Signal(syscall.SIGSTOP)
	meanwhile()
	_ = h.cmd.Process.Signal(syscall.SIGCONT)
}

// wipe waits for health first: nothing is promised if a second disk is lost before the first is made up for.
func (s *site) wipe(h *host, _ *rand.Rand, meanwhile func()) {
	s.awaitHealth()
	s.end(h, syscall.SIGKILL)
	s.sh("rm -r %s/data", h.name)
	meanwhile()
	s.start(h)
}

// cut drops the packets between nodes that match one of the rules. Clients still reach all nodes.
func (s *site) cut(meanwhile func(), rules ...string) {
	for _, rule := range rules {
		s.sh("nft add rule ip chaos cuts %s drop", rule)
	}
	meanwhile()
	s.sh("nft flush chain ip chaos cuts")
}

func (s *site) cutOneWay(h *host, rng *rand.Rand, meanwhile func()) {
	rule := []string{"ip saddr ", "ip daddr "}[rng.IntN(2)] + h.ip
	if other := s.hosts[rng.IntN(len(s.hosts))]; other != h && rng.IntN(2) == 0 {
		rule = "ip saddr " + h.ip + " ip daddr " + other.ip
	}
	s.say("  drops %s", rule)
	s.cut(meanwhile, rule)
}

func (s *site) flap(h *host, rng *rand.Rand, _ func()) {
	wait := func() { pause(s.t.Context(), span{100 * ms, 1600 * ms}.choose(rng), nil) }
	for range 3 {
		s.cut(wait, "ip saddr "+h.ip, "ip daddr "+h.ip)
		wait()
	}
}

// fill leaves less space than storage.min_free, or none at all.
func (s *site) fill(h *host, rng *rand.Rand, meanwhile func()) {
	defer s.disks.fill()() // until revive has given the node time to notice the space
	var disk syscall.Statfs_t
	if err := syscall.Statfs(filepath.Join(s.dir, h.name), &disk); err != nil {
		s.t.Fatal(err)
	}
	left := []uint64{0, 64, 256}[rng.IntN(3)]
	s.say("  leaves %d MiB", left)
	if !s.whole { // a file would take that much RAM
		s.sh("mount -o remount,size=%d %s", (disk.Blocks-disk.Bfree)*uint64(disk.Bsize)+max(left, 64)<<20, h.name)
		meanwhile()
		s.sh("mount -o remount,size=2G %s", h.name)
	} else {
		s.sh("fallocate -l %d %[2]s/filler || test -s %[2]s/filler", disk.Bavail*uint64(disk.Bsize)-left<<20, h.name)
		meanwhile()
		s.sh("rm %s/filler", h.name)
	}
	s.revive(h)
}

// stall freezes the file system of a host. The shell thaws it when its input ends, even if the test is killed.
func (s *site) stall(h *host, _ *rand.Rand, meanwhile func()) {
	cmd := exec.Command("sh", "-ec", `mountpoint -q "$0"; fsfreeze --freeze "$0"; read -r _ || true; fsfreeze --unfreeze "$0"`, filepath.Join(s.dir, h.name))
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	thaw, err := cmd.StdinPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		s.t.Fatal(err)
	}
	defer thaw.Close()
	meanwhile()
	_ = thaw.Close()
	if err := cmd.Wait(); err != nil {
		s.t.Fatalf("fsfreeze: %v", err)
	}
	s.revive(h)
}

// revive starts a node again that has given up on its disk, as a supervisor would.
func (s *site) revive(h *host) {
	if pause(s.t.Context(), 2*time.Second, h.exit); h.ended() {
		s.say("  %s has ended (%v), and is started again", h.name, h.cmd.ProcessState)
		s.start(h)
	}
}

func (s *site) jump(h *host, rng *rand.Rand, meanwhile func()) {
	by := []time.Duration{20 * time.Second, 10 * time.Minute, 12 * time.Hour}[rng.IntN(3)] * time.Duration(1-2*rng.IntN(2))
	s.say("  jumps by %v", by)
	s.setClock(h, by)
	meanwhile()
	s.setClock(h, 0)
}

// rage brings all kinds of faults in random order, again and again until d has passed. In the whole test, a
// third of them is joined by a second one on another host, which may take the majority of a shard.
func (s *site) rage(rng *rand.Rand, d time.Duration) (faults int) {
	lasts, rests := span{1500 * ms, 3 * time.Second}, span{500 * ms, time.Second}
	if s.whole {
		lasts, rests = span{200 * ms, 14 * time.Second}, span{time.Second, 8 * time.Second}
	}
	wait := func() { pause(s.t.Context(), lasts.choose(rng), nil) }
	strike := func(m mishap, h *host, meanwhile func()) {
		faults++
		s.say("%s: %s", h.name, m.name)
		m.strike(s, h, rng, meanwhile)
		s.say("%s: %s is over", h.name, m.name)
		s.checkLogs()
	}
	for began, first := time.Now(), true; ; first = false {
		order := rng.Perm(len(mishaps))
		if !s.whole { // damage waits for health, which takes no time at the beginning
			order[slices.Index(order, 0)], order[0] = order[0], 0
		}
		for _, i := range order {
			m, second, victims := mishaps[i], mishaps[rng.IntN(len(mishaps))], rng.Perm(len(s.hosts))
			switch {
			case s.t.Failed() || !first && time.Since(began) >= d:
				return faults
			case m.whole && !s.whole:
				continue
			case s.whole && !m.alone && !second.alone && rng.IntN(3) == 0:
				strike(m, s.hosts[victims[0]], func() {
					pause(s.t.Context(), span{0, 3 * time.Second}.choose(rng), nil)
					strike(second, s.hosts[victims[1]], wait)
				})
			default:
				strike(m, s.hosts[victims[0]], wait)
			}
			pause(s.t.Context(), rests.choose(rng), nil)
		}
	}
}
