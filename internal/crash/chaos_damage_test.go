//go:build system && linux

package crash

import (
	"bufio"
	"cmp"
	"errors"
	"io"
	"io/fs"
	"math"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"
)

// damage harms one file in each of three replicas of a host, while its node runs or is down. A node that runs is
// restarted or checked afterwards, so that it reads them. Nothing is promised if two replicas of a shard are damaged,
// and damage may go unnoticed for long. So a shard is only ever damaged on one host.
func (s *site) damage(h *host, rng *rand.Rand, meanwhile func()) {
	s.awaitHealth()
	running, restart, signal := rng.IntN(2) == 0, rng.IntN(2) == 0, []syscall.Signal{syscall.SIGKILL, syscall.SIGTERM}[rng.IntN(2)]
	rng = rand.New(rand.NewPCG(rng.Uint64(), 0)) // how much is drawn from it depends on the files
	most := harmsInPlace
	if !running {
		most = harms
		s.end(h, signal)
		s.say("  is down (%v)", signal)
	}
	dirs, _ := filepath.Glob(filepath.Join(s.dir, h.name, "data/cluster/shard-[0-9][0-9]")) // the pattern is valid
	if len(dirs) == 0 {
		s.t.Fatalf("%s has no replicas", h.name)
	}
	dirs = slices.DeleteFunc(dirs, func(dir string) bool { return cmp.Or(s.damaged[filepath.Base(dir)], h) != h })
	rng.Shuffle(len(dirs), func(i, j int) { dirs[i], dirs[j] = dirs[j], dirs[i] })
	for _, dir := range dirs[:min(3, len(dirs))] {
		s.damaged[filepath.Base(dir)] = h
		what, err := damageFile(dir, harm(rng.IntN(int(most))), rng)
		if err == nil {
			s.say("  %s", what)
			if running && strings.HasSuffix(what, ".sst") { // until a check, a leader may miss the keys of a damaged table
				_, _ = s.checkStore(h) // the log says what it finds
			}
		} else if !running || !errors.Is(err, fs.ErrNotExist) { // a node may have deleted the file
			s.t.Fatal(err)
		}
	}
	meanwhile()
	switch {
	case !running:
		s.start(h)
	case restart || !s.whole:
		s.end(h, signal)
		s.say("  is restarted (%v)", signal)
		s.start(h)
	default:
		_, err := s.checkStore(h)
		s.say("  is checked (damage or failure: %v)", err != nil)
	}
	if s.whole { // otherwise the next fault that needs health waits for it
		s.awaitHealth()
	}
}

// checkStore lets a node read all its files, and compare its replicas with the others.
func (s *site) checkStore(h *host) (out []byte, err error) {
	return exec.Command(s.binary, "store", "check", "--api", "http://"+h.ip+":8088").CombinedOutput()
}

// checkStores applies the rule intact at the end of a run. A first check may find damage that the test has done.
func (s *site) checkStores() {
	for _, h := range s.hosts {
		for began := time.Now(); ; pause(s.t.Context(), 250*ms, nil) {
			out, err := s.checkStore(h)
			if s.checkLogs(); err == nil {
				s.say("%s: store check passes", h.name)
				break
			}
			if s.t.Failed() || time.Since(began) > 2*patience {
				s.t.Errorf("%s: store check: %v\n%s", h.name, err, out)
				return
			}
			s.say("%s: store check: %v\n%s", h.name, err, out)
			s.awaitHealth()
		}
	}
}

// checkLogs applies the rule intact to the new lines of all logs, and adds damage that was found to the timeline.
func (s *site) checkLogs() {
	for _, h := range s.hosts {
		f, err := os.Open(filepath.Join(s.dir, h.name+".log"))
		if err != nil {
			s.t.Fatal(err)
		}
		for r := bufio.NewReader(io.NewSectionReader(f, h.logRead, math.MaxInt64-h.logRead)); ; {
			line, err := r.ReadString('\n')
			if err != nil {
				break
			}
			h.logRead += int64(len(line))
			if found, unexplained := readDamage(line, func(dir string) bool { return s.damaged[dir] == h }); unexplained {
				s.t.Errorf("rule intact: the test has not caused this on %s: %s", h.name, line)
			} else if found {
				s.say("  %s has logged: %s", h.name, line[:len(line)-1])
			}
		}
		_ = f.Close() // it was only read
	}
}
