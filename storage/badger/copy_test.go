package badger

import (
	"bytes"
	"errors"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/holdfast-mqtt/holdfast/broker"
)

// sliceLog is a CopyLog that commits everything.
type sliceLog struct{ batches [][]byte }

func (l *sliceLog) Err() error { return nil }
func (l *sliceLog) End(error)  {}
func (l *sliceLog) Full() bool { return false }

func (l *sliceLog) Append(batch []byte) (uint64, error) {
	l.batches = append(l.batches, batch)
	return uint64(len(l.batches)), nil
}

func succeed(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

func copyForTest(t *testing.T, dir string) *Copy {
	c, err := OpenCopy(t.Context(), Options{Dir: dir, MinFree: 1 << 20})
	succeed(t, err)
	t.Cleanup(func() { succeed(t, c.Close()) })
	return c
}

func leadForTest(t *testing.T, c *Copy, log CopyLog) *Store {
	s, err := c.Lead(log)
	succeed(t, err)
	t.Cleanup(func() { closeStore(t, s) })
	return s
}

func TestCopyForgetsAcknowledgedMessage(t *testing.T) {
	log := new(sliceLog)
	s := leadForTest(t, copyForTest(t, t.TempDir()), log)
	put(t, s, 1, 1, text("acknowledged"))
	s.Remove(1, 1, nil)
	seqs(t, s, 1)
	seqs(t, s, 1)
	if len(log.batches) != 2 {
		t.Fatalf("got %d batches, want one for each write and none for reads", len(log.batches))
	}
	follower := copyForTest(t, t.TempDir())
	succeed(t, follower.Apply(1, log.batches[0]), follower.Apply(2, log.batches[1]))
	if w, ok := follower.base.recent.keys[entryName(1, 1)]; ok {
		t.Errorf("got %v for the database, want nothing", w)
	}

	// This one has the message in its database when it applies both batches again.
	dir := t.TempDir()
	crashed := copyForTest(t, dir)
	succeed(t, crashed.Apply(1, log.batches[0]), crashed.Sync(), crashed.Close())
	crashed = copyForTest(t, dir)
	succeed(t, crashed.Apply(1, log.batches[0]), crashed.Apply(2, log.batches[1]))
	if got := seqs(t, leadForTest(t, crashed, log), 1); len(got) > 0 {
		t.Errorf("after a crash: got entries %v, want none", got)
	}
}

func TestBeat(t *testing.T) {
	const ms = time.Millisecond
	now := time.Now().Truncate(maxBeat).Add(ms)
	for _, c := range []struct{ commit, quiet, want time.Duration }{
		{ms, 0, 0}, {4 * ms, 0, 11 * ms}, {time.Second, 0, 23 * ms}, {time.Second, time.Second, 0},
	} {
		var b beat
		for range 50 {
			b.observe(c.commit)
		}
		if got := b.next(now, now.Add(-c.quiet)); got != c.want {
			t.Errorf("commits of %v, quiet for %v: got %v, want %v", c.commit, c.quiet, got, c.want)
		}
	}
}

func TestRestoreShards(t *testing.T) {
	s := openForTest(t, Options{Dir: t.TempDir()})
	defer closeStore(t, s)
	both, boxes := shared("for both"), []broker.Mailbox{s.NewMailbox(), s.NewMailbox()}
	names := []string{"0", "1" + string(make([]byte, maxName))}
	for n, name := range names {
		s.SaveSession(broker.SessionKey{App: "a", ClientID: name}, &broker.SessionRecord{Mailbox: boxes[n], Next: 1}, nil)
		s.SetRetained("a", name, &broker.Message{TopicName: name}, nil)
		s.SetValue("a", name[:1], []byte("v"), time.Time{}, nil)
		put(t, s, boxes[n], 1, both)
		put(t, s, boxes[n], 2, shared("for one"))
	}
	place := s.AppendLog("a", shared("broadcast"), nil)
	var backup bytes.Buffer
	home := func(name string) int { return int(name[0] - '0') }
	to := Sharding{
		Dirs: []string{t.TempDir(), t.TempDir()}, Scratch: filepath.Join(t.TempDir(), "scratch"), Retained: home,
		Session: func(k broker.SessionKey) int { return home(k.ClientID) },
		Value:   func(_, key string, _ []byte) uint64 { return 1 << home(key) },
	}
	succeed(t, s.Backup(t.Context(), &backup), RestoreShards(t.Context(), &backup, to))
	for n, dir := range to.Dirs {
		c := copyForTest(t, dir)
		r, err := c.Check(t.Context(), nil)
		got := []int64{int64(r.Faults + r.Unneeded), r.Sessions.Count, r.Retained.Count, r.Values.Count, r.Entries.Count, r.Bodies.Count}
		if want := []int64{0, 1, 1, 1, 2, 3}; err != nil || !slices.Equal(got, want) {
			t.Errorf("shard %d: got %+v, %v, want %v", n, r, err, want)
		}
		led := leadForTest(t, c, new(sliceLog))
		if len(seqs(t, led, boxes[n])) != 2 || len(loadLog(t, led, "a", 0)) != 1 || uint64(led.NewMailbox()) <= place {
			t.Errorf("shard %d: got less, want its mailbox, the broadcast, and numbers that are new", n)
		}
	}
}
