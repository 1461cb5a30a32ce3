package badger

import (
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"github.com/holdfast-mqtt/holdfast/broker"
)

// fillingLog is a CopyLog whose other copies can be full.
type fillingLog struct {
	sliceLog
	full atomic.Bool
}

func (l *fillingLog) Full() bool { return l.full.Load() }

func TestFullLeaderKeepsWhatEndedSessionsLeave(t *testing.T) {
	c, err := OpenCopy(t.Context(), Options{Dir: t.TempDir(), MinFree: 800 << 20, hooks: hooks{
		free: func(string) (int64, error) { return 400 << 20, nil },
	}})
	succeed(t, err)
	t.Cleanup(func() { succeed(t, c.Close()) })
	log := new(fillingLog)
	s := leadForTest(t, c, log)
	settle(t, s)
	for _, c := range []struct {
		app, key   string
		until      time.Time
		othersFull bool
		want       error
	}{
		{key: "scan:1.2"},
		{key: "send:1"},
		{key: "send:2", othersFull: true, want: broker.ErrStoreFull},
		{key: "send:3", until: time.Now().Add(time.Hour), want: broker.ErrStoreFull},
		{key: "send:4", app: "a", want: broker.ErrStoreFull},
		{key: "other", want: broker.ErrStoreFull},
	} {
		log.full.Store(c.othersFull)
		r := newResult()
		s.SetValue(c.app, c.key, []byte("v"), c.until, r)
		if err := <-r; !errors.Is(err, c.want) {
			t.Errorf("%s: got %v, want %v", c.key, err, c.want)
		}
	}
}
