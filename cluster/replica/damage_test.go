package replica

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/holdfast-mqtt/holdfast/internal/randtest"
	"github.com/holdfast-mqtt/holdfast/storage/badger"
)

// image is a directory as a crash would leave it.
type image map[string]imageFile

type imageFile struct {
	used []byte // zeros follow
	size int64
}

func imageOf(t *testing.T, dir string) image {
	im := make(image)
	must(t, fs.WalkDir(os.DirFS(dir), ".", func(name string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		f, err := os.Open(filepath.Join(dir, name))
		must(t, err)
		defer f.Close()
		info, err := f.Stat()
		b := make([]byte, min(info.Size(), 2<<20)) // Badger's logs are far larger than their contents
		n, _ := f.ReadAt(b, 0)
		im[name] = imageFile{bytes.TrimRight(b[:n], "\x00"), info.Size()}
		return err
	}))
	return im
}

func (im image) write(t *testing.T, dir string) {
	must(t, os.RemoveAll(dir))
	for name, f := range im {
		path := filepath.Join(dir, name)
		must(t, errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, f.used, 0o600), os.Truncate(path, f.size)))
	}
}

// harm damages a file at a random place, and says how.
func harm(t *testing.T, r *rand.Rand, path string, used []byte) string {
	at := r.IntN(len(used) + 1)
	b := make([]byte, 1<<r.IntN(13))
	switch r.IntN(6) {
	case 0:
		must(t, os.Remove(path))
		return "removed"
	case 1:
		must(t, os.Truncate(path, int64(at)))
		return fmt.Sprint("cut at ", at)
	case 2:
		at &^= len(b) - 1
	case 3:
		for i := range b {
			b[i] = byte(r.Uint32())
		}
	default:
		b = []byte{append(slices.Clip(used), 0)[at] ^ 1<<r.IntN(8)}
	}
	f, err := os.OpenFile(path, os.O_WRONLY, 0)
	must(t, err)
	_, err = f.WriteAt(b, int64(at))
	must(t, errors.Join(err, f.Close()))
	return fmt.Sprintf("%d bytes at %d: %.4x", len(b), at, b)
}

// A replica either notices damage, or has lost nothing. It is alone here, so no other can make up for a loss.
func TestDamageAtRandomPlaces(t *testing.T) {
	t.Parallel()
	r := randtest.New(t)
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 0).form(1, 1)
		n, want := c.nodes[0], make(map[string]string)
		s := c.leader()
		for part := range 4 { // two tables, Badger's log up to the checkpoint, and Raft's log alone
			for i := range 40 {
				key := fmt.Sprint(part, "-", i)
				want[key] = strings.Repeat(key, r.IntN(600)+1)
				must(t, set(s.Store, key, want[key]))
			}
			if part < 3 {
				time.Sleep(checkpointEvery + DefaultTimeout)
			}
			if part < 2 {
				n.kill()
				n.start()
				s = c.next(s)
			}
		}
		synctest.Wait()
		dir, term := n.groups[0].dir, n.groups[0].Status().Term
		im := imageOf(t, dir)
		n.kill()
		names, noticed := slices.Sorted(maps.Keys(im)), 0
		for i := range damageRounds * len(names) {
			im.write(t, dir)
			name := names[i%len(names)]
			what := name + ": " + harm(t, r, filepath.Join(dir, name), im[name].used)
			clear(c.tenures)
			err := n.open()
			if err == nil {
				err = n.groups[0].member.Load().data.Damage()
			}
			if err != nil {
				noticed++
				if !errors.Is(err, ErrDamaged) && !errors.Is(err, badger.ErrDamaged) || !strings.Contains(err.Error(), dir) {
					t.Errorf("%s: got %v, want ErrDamaged with a file", what, err)
				}
			} else {
				if got := n.groups[0].Status().Term; got != term {
					t.Errorf("%s: got term %d, want %d", what, got, term)
				}
				s := c.leader()
				for key, value := range want {
					if got, err := get(s.Store, key); got != value {
						t.Fatalf("%s: got %.20q, %v for %s, and no damage is noticed", what, got, err, key)
					}
				}
			}
			n.kill()
		}
		if noticed < len(names) {
			t.Errorf("got damage %d times in %d files", noticed, len(names))
		}
	})
}

const damageRounds = 4

func TestDamagedReplicaDoesNotVote(t *testing.T) {
	withLeader(t, func(t *testing.T, c *testCluster, first served) {
		behind, harmed := c.others(first.node)[0], c.others(first.node)[1]
		behind.kill()
		must(t, set(first.Store, "confirmed", "1"))
		first.node.kill()
		harmed.kill()
		spoil(t, ShardDir(harmed.dir, 0), "confirmed")
		for range 2 {
			if err := harmed.open(); !errors.Is(err, ErrDamaged) {
				t.Fatalf("got %v, want ErrDamaged", err)
			}
			harmed.kill()
		}
		behind.start()
		time.Sleep(10 * DefaultTimeout)
		first.node.start()
		wantValue(t, c.next(first), "confirmed", "1")
	})
}

// spoilFile changes a byte in the first file that matches a pattern below the directory of n's replica.
func (n *testNode) spoilFile(pattern string, at int64) (path string) {
	files, _ := filepath.Glob(filepath.Join(ShardDir(n.dir, 0), pattern))
	f, err := os.OpenFile(files[0], os.O_WRONLY, 0)
	must(n.c.t, err)
	_, err = f.WriteAt([]byte{0xa5}, at)
	must(n.c.t, errors.Join(err, f.Close()))
	return files[0]
}

func wantDamaged(t *testing.T, n *testNode, text string) {
	t.Helper()
	if s := n.groups[0].Status(); !s.Damaged || !strings.Contains(s.Trouble, text) {
		t.Errorf("%s: got %q, damaged: %v, want damage with %q", n.name, s.Trouble, s.Damaged, text)
	}
}

// withTables is withLeader for replicas that have tables and a checkpoint.
func withTables(t *testing.T, f func(t *testing.T, c *testCluster, s served)) {
	withLeader(t, func(t *testing.T, c *testCluster, first served) {
		time.Sleep(checkpointEvery + DefaultTimeout)
		for _, n := range c.nodes {
			n.kill()
		}
		for _, n := range c.nodes {
			n.start()
		}
		f(t, c, c.next(first))
	})
}

func TestDamageIsFoundWhileRunning(t *testing.T) {
	for _, pattern := range []string{"log/*.wal", "log/wal-meta.db", "data/*.sst", "data/MANIFEST"} {
		t.Run(pattern, func(t *testing.T) {
			withTables(t, func(t *testing.T, c *testCluster, s served) {
				path := s.node.spoilFile(pattern, 20)
				time.Sleep(checkEvery + time.Minute)
				wantDamaged(t, s.node, filepath.Base(path))
				wantValue(t, c.next(s), "before", "1")
			})
		})
	}
}

func TestCutTableIsFoundWhileRunning(t *testing.T) {
	withTables(t, func(t *testing.T, c *testCluster, s served) {
		n := c.others(s.node)[0]
		path := n.spoilFile("data/*.sst", 20)
		must(t, os.Truncate(path, 100))
		time.Sleep(checkEvery + time.Minute)
		wantDamaged(t, n, filepath.Base(path))
	})
}

// The regular check may come too late for these, because the replica writes them anew.
func TestCheckFindsDamagedRecords(t *testing.T) {
	withTables(t, func(t *testing.T, c *testCluster, s served) {
		time.Sleep(DefaultTimeout)
		for i, pattern := range []string{"log/synced", "data/checkpoint.json"} {
			n := c.others(s.node)[i]
			path := n.spoilFile(pattern, 20)
			if got := n.check(); !strings.Contains(got, path) {
				t.Errorf("got %s, want a fault of %s", got, path)
			}
			wantDamaged(t, n, path)
		}
	})
}

// Badger itself would answer that the key does not exist.
func TestLeaderReadsDamagedTable(t *testing.T) {
	for _, size := range []int64{-1, 0} {
		t.Run(fmt.Sprint("cut to ", size), func(t *testing.T) {
			withTables(t, func(t *testing.T, c *testCluster, s served) {
				path := s.node.spoilFile("data/*.sst", 20)
				if size >= 0 {
					must(t, os.Truncate(path, size))
				}
				if got, err := get(s.Store, "before"); err == nil {
					t.Errorf("got %q, want an error", got)
				}
				wantDamaged(t, s.node, filepath.Base(path))
				wantValue(t, c.next(s), "before", "1")
			})
		})
	}
}

// counter is the state of a group that is not a shard.
type counter struct{ n atomic.Int64 }

func (c *counter) Apply(*raft.Log) any                 { return c.n.Add(1) }
func (c *counter) Snapshot() (raft.FSMSnapshot, error) { return c, nil }
func (c *counter) Release()                            {}

func (c *counter) Persist(sink raft.SnapshotSink) error {
	_, err := fmt.Fprint(sink, c.n.Load())
	return errors.Join(err, sink.Close())
}

func (c *counter) Restore(r io.ReadCloser) error {
	var n int64
	_, err := fmt.Fscan(r, &n)
	c.n.Store(n)
	return err
}

func TestDamagedSnapshotOfMetaGroup(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := newCluster(t, 0).add(0).start()
		r, err := n.host.OpenRaft("meta", n.id, n.dir, new(counter))
		must(t, err)
		must(t, r.Bootstrap([]string{n.id}))
		eventually(t, "an entry", func() bool { return r.Apply(nil, 0).Error() == nil })
		must(t, errors.Join(r.Snapshot().Error(), r.Verify(), r.Close(), CheckRaft(n.dir)))
		im := imageOf(t, n.dir)
		for file, change := range map[string][2]string{"state.bin": {"1", "2"}, "meta.json": {n.id, "n9/1"}, "*.json": {"{", "["}} {
			im.write(t, n.dir)
			paths, _ := filepath.Glob(filepath.Join(n.dir, snapshotsDir, "*", file))
			b, err := os.ReadFile(paths[0])
			must(t, errors.Join(err, os.WriteFile(paths[0], bytes.ReplaceAll(b, []byte(change[0]), []byte(change[1])), 0o600)))
			if _, err := n.host.OpenRaft("meta", n.id, n.dir, new(counter)); !errors.Is(err, ErrDamaged) {
				t.Fatalf("%s: got %v, want ErrDamaged", file, err)
			}
		}
	})
}

func TestStoppedNodeWithDamagedLog(t *testing.T) {
	withLeader(t, func(t *testing.T, c *testCluster, first served) {
		must(t, set(first.Store, "later", "1"))
		first.node.kill()
		spoil(t, ShardDir(first.node.dir, 0), "later")
		stopped := Stopped{Store: badger.Options{Dir: first.node.dir}, Shards: 1}
		faults, err := stopped.Check(t.Context(), 0, func(context.Context, int, *badger.Copy) error { return nil })
		if len(faults) != 1 || err != nil {
			t.Errorf("Check: got %v and %v, want one fault", faults, err)
		}
		var backup bytes.Buffer
		if err := stopped.Backup(t.Context(), &backup, nil); !errors.Is(err, badger.ErrDamaged) {
			t.Errorf("Backup: got %v, want ErrDamaged", err)
		}
		wantValue(t, restored(t, 1, &backup).leader(), "before", "1")
	})
}
