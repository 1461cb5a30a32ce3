package push_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-mqtt/holdfast/broker"
	"github.com/holdfast-mqtt/holdfast/center/push"
	"github.com/holdfast-mqtt/holdfast/storage/memory"
)

// group makes a group of that many devices, and returns their names in order.
func (n *node) group(name string, size int) []string {
	n.t.Helper()
	var ids []string
	for i := range size {
		ids = append(ids, fmt.Sprintf("device-%05d", i))
		if err := n.Bind(n.t.Context(), app, name, ids[i], true); err != nil {
			n.t.Fatalf("Bind: got %v, want nil", err)
		}
	}
	return ids
}

// job returns how far a job has come.
func (n *node) job(id string) *push.Job {
	n.t.Helper()
	synctest.Wait()
	j, err := n.Job(n.t.Context(), app, id)
	if err != nil {
		n.t.Fatalf("Job(%s): got %v, want no error", id, err)
	}
	return j
}

// wantJob checks the status of a job, and how many devices have had their turn, give or take 5 %.
func (n *node) wantJob(id string, status push.JobStatus, done int) {
	n.t.Helper()
	if j := n.job(id); j.Status != status || j.Done < done-done/20 || j.Done > done+done/20 {
		n.t.Errorf("job: got %s, %d done, want %s, %d done", j.Status, j.Done, status, done)
	}
}

// wantOnce checks that each device gets the payload exactly once.
func (n *node) wantOnce(ids []string, payload string) {
	n.t.Helper()
	for _, id := range ids {
		d := n.connect(id, false)
		if got := d.take(); !slices.Equal(got, []string{payload}) {
			n.t.Errorf("%s: got %q, want %q once", id, got, payload)
		}
		d.leave()
	}
}

// TestJobRate sends to absent devices at a rate that is kept in small steps.
func TestJobRate(t *testing.T) {
	inBubble(t, func(t *testing.T, n *node) {
		n.group("lobby", 5000)
		a := n.push(`{"to":{"group":"lobby"},"payload":"x","rate":1000,"ttl":60}`)
		if a.Status != push.Scheduled {
			t.Errorf("answer: got status %s, want scheduled", a.Status)
		}
		start, last := time.Now(), 0
		for range 40 {
			time.Sleep(100 * time.Millisecond)
			done := n.job(a.ID).Done
			if step := done - last; step < 80 || step > 120 {
				t.Errorf("after %v: got %d devices within 100 ms, want about 100", time.Since(start), step)
			}
			last = done
		}
		n.wantJob(a.ID, push.JobRunning, 4000)
		if j := n.job(a.ID); j.Devices != 5000 || j.Expected.Sub(start).Round(time.Second) != 5*time.Second {
			t.Errorf("progress: got %+v, want 5,000 devices and an end after 5 s", j)
		}
		time.Sleep(1100 * time.Millisecond)
		j := n.job(a.ID)
		if j.Status != push.JobDone || j.Done != 5000 || j.Ended.Sub(start).Round(time.Second/2) != 5*time.Second {
			t.Errorf("after 5.1 s: got %+v, want all done after 5 s", j)
		}
		m, err := n.Message(t.Context(), app, a.ID, "device-04998")
		if err != nil || m.Devices != 5000 || len(m.Recipients) != 1 || m.Recipients[0].Device != "device-04999" {
			t.Errorf("receipt: got %+v, error %v, want 5,000 devices", m, err)
		}
		time.Sleep(56 * time.Second) // the first messages expire, the last ones do not yet
		n.wantOnce([]string{"device-04999"}, "x")
		d := n.connect("device-00000", false)
		if got := d.take(); len(got) > 0 {
			t.Errorf("first device: got %q after 61 s, want nothing: its ttl has passed", got)
		}
		d.leave()
		n.stop()
	})
}

// TestJobChanges pauses, resumes, speeds up and cancels a job to a list of devices.
func TestJobChanges(t *testing.T) {
	inBubble(t, func(t *testing.T, n *node) {
		var ids []string
		for i := range 2500 {
			ids = append(ids, fmt.Sprintf("d%d", i))
		}
		list, err := json.Marshal(ids)
		if err != nil {
			t.Fatal(err)
		}
		id := n.push(fmt.Sprintf(`{"to":{"devices":%s},"payload":"x","rate":100}`, list)).ID
		do := func(what string, f func(ctx context.Context, app, id string) (*push.Job, error)) {
			t.Helper()
			if _, err := f(t.Context(), app, id); err != nil {
				t.Errorf("%s: got %v, want no error", what, err)
			}
		}
		time.Sleep(5 * time.Second)
		do("pause", n.PauseJob)
		n.wantJob(id, push.JobPaused, 500)
		time.Sleep(time.Hour)
		n.wantJob(id, push.JobPaused, 500)
		n = n.restart()
		time.Sleep(time.Hour)
		n.wantJob(id, push.JobPaused, 500)
		do("resume", n.ResumeJob)
		time.Sleep(5 * time.Second)
		n.wantJob(id, push.JobRunning, 1000)
		do("rate", func(ctx context.Context, app, id string) (*push.Job, error) {
			return n.ChangeJob(ctx, app, id, &push.JobChange{Rate: 1000})
		})
		time.Sleep(time.Second)
		n.wantJob(id, push.JobRunning, 2000)
		do("cancel", n.CancelJob)
		time.Sleep(time.Hour)
		n.wantJob(id, push.JobCancelled, 2000)
		slices.Sort(ids)
		n.wantOnce(ids[:10], "x")
		d := n.connect(ids[2499], false)
		if got := d.take(); len(got) > 0 {
			t.Errorf("last device: got %q, want nothing", got)
		}
		d.leave()
		var f *push.Fault
		if _, err := n.ResumeJob(t.Context(), app, id); !errors.As(err, &f) || f.Code != push.Conflict {
			t.Errorf("resume after the end: got %v, want a conflict", err)
		}
		n.disk.LoadValues(app, "d/", "", 10, func(vs []broker.Value, _ bool, _ error) {
			if len(vs) > 0 {
				t.Errorf("after the end: got %d values, want the message and the list gone", len(vs))
			}
		})
		n.stop()
	})
}

// silentDisk is a Store that, at times, tells nobody that something is on disk.
type silentDisk struct {
	*memory.Store
	silent atomic.Pointer[chan struct{}] // closed when it tells; nil if it tells at once
}

// later returns the Commit for a write, which c hears of in time.
func (d *silentDisk) later(c broker.Commit) broker.Commit {
	silent := d.silent.Load()
	if silent == nil || c == nil {
		return c
	}
	go func() {
		<-*silent
		c.Committed(nil)
	}()
	return nil
}

func (d *silentDisk) SetValue(app, key string, value []byte, until time.Time, c broker.Commit) {
	d.Store.SetValue(app, key, value, until, d.later(c))
}

func (d *silentDisk) Append(mb broker.Mailbox, e *broker.Entry, c broker.Commit) {
	d.Store.Append(mb, e, d.later(c))
}

// TestJobRestart stops the node in the middle, with messages of which nobody has heard whether they are on
// disk. Nobody is skipped, and nobody gets the message twice.
func TestJobRestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := &silentDisk{Store: memory.New()}
		n := startNode(t, d)
		ids := n.group("lobby", 300)
		id := n.push(`{"to":{"group":"lobby"},"payload":"x","rate":100}`).ID
		for range 3 {
			time.Sleep(time.Second / 2)
			silent := make(chan struct{})
			d.silent.Store(&silent)
			time.Sleep(time.Second / 4)
			n.Close()
			d.silent.Store(nil)
			close(silent)
			n.broker.Close()
			n = startNode(t, d)
		}
		time.Sleep(10 * time.Second)
		if j := n.job(id); j.Status != push.JobDone || j.Done != 300 {
			t.Errorf("job: got %+v, want 300 done", j)
		}
		n.wantOnce(ids, "x")
		n.stop()
	})
}

// TestJobQueue has three jobs of one App, and one of another. The third one is for later.
func TestJobQueue(t *testing.T) {
	inBubble(t, func(t *testing.T, n *node) {
		n.group("lobby", 100)
		body := `{"to":{"group":"lobby"},"payload":%q,"rate":10}`
		later := n.push(fmt.Sprintf(`{"to":{"group":"lobby"},"payload":"later","rate":10,"not_before":%q}`, time.Now().Add(15*time.Second).Format(time.RFC3339))).ID
		first, second := n.push(fmt.Sprintf(body, "first")).ID, n.push(fmt.Sprintf(body, "second")).ID
		r, err := push.DecodeRequest([]byte(`{"to":{"devices":["a","b"]},"payload":"x","rate":1}`))
		if err != nil {
			t.Fatal(err)
		}
		other := n.Send(t.Context(), app+"2", 0, r)[0]
		if other.Fault != nil {
			t.Fatalf("push to the other App: got %v, want no error", other.Fault)
		}
		for _, tt := range []struct {
			after                time.Duration
			first, second, later push.JobStatus
		}{
			{5 * time.Second, push.JobRunning, push.JobQueued, push.JobQueued},
			{10 * time.Second, push.JobDone, push.JobRunning, push.JobQueued},
			{10 * time.Second, push.JobDone, push.JobDone, push.JobRunning},
			{10 * time.Second, push.JobDone, push.JobDone, push.JobDone},
		} {
			time.Sleep(tt.after)
			if a, b, c := n.job(first).Status, n.job(second).Status, n.job(later).Status; a != tt.first || b != tt.second || c != tt.later {
				t.Errorf("%v later: got %s, %s, %s, want %s, %s, %s", tt.after, a, b, c, tt.first, tt.second, tt.later)
			}
		}
		if j, err := n.Job(t.Context(), app+"2", other.Answer.ID); err != nil || j.Status != push.JobDone {
			t.Errorf("job of the other App: got %+v, %v, want it done", j, err)
		}
		l, err := n.Jobs(t.Context(), app, "", 2)
		if err != nil || len(l.Jobs) != 2 || l.Jobs[0].ID != later || l.Next != first {
			t.Errorf("list: got %+v, %v, want the first two", l, err)
		}
		n.stop()
	})
}

// TestJobWindow sends over midnight, when the window closes until the evening.
func TestJobWindow(t *testing.T) {
	inBubble(t, func(t *testing.T, n *node) { // a bubble begins at midnight UTC
		n.group("lobby", 120)
		id := n.push(`{"to":{"group":"lobby"},"payload":"x","rate":1,"window":"23:59-00:01 UTC"}`).ID
		time.Sleep(30 * time.Second)
		n.wantJob(id, push.JobRunning, 30)
		time.Sleep(time.Minute)
		n.wantJob(id, push.JobWaiting, 60)
		if j := n.job(id); j.Expected.Sub(j.Created).Round(time.Minute) != 24*time.Hour {
			t.Errorf("expected end: got %v, want a day after %v", j.Expected, j.Created)
		}
		time.Sleep(23*time.Hour + 57*time.Minute)
		n.wantJob(id, push.JobWaiting, 60)
		time.Sleep(time.Minute)
		n.wantJob(id, push.JobRunning, 90)
		time.Sleep(time.Minute)
		n.wantJob(id, push.JobDone, 120)
		n.stop()
	})
}

// TestJobDamaged has jobs of which the disk has damaged something. They do not hold up the next one.
func TestJobDamaged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(t)
		n.group("lobby", 3)
		var ids []string
		for range 3 {
			id := n.push(`{"to":{"group":"lobby"},"payload":"x","rate":1}`).ID
			if _, err := n.PauseJob(t.Context(), app, id); err != nil {
				t.Fatalf("PauseJob: got %v, want no error", err)
			}
			ids = append(ids, id)
		}
		n.stop()
		n.disk.SetValue(app, "j/"+ids[0], []byte("{"), time.Time{}, nil)
		n.disk.SetValue(app, "d/"+ids[1], []byte("{"), time.Time{}, nil)
		n = startNode(t, n.disk)
		if _, err := n.ResumeJob(t.Context(), app, ids[2]); err != nil {
			t.Fatalf("ResumeJob: got %v, want no error", err)
		}
		time.Sleep(time.Minute)
		if _, err := n.Job(t.Context(), app, ids[0]); err == nil {
			t.Error("job with a damaged record: got no error, want one")
		}
		n.wantJob(ids[1], push.JobFailed, 0)
		n.wantJob(ids[2], push.JobDone, 3)
		n.stop()
	})
}

// TestJobStoreFails has a Store that is full for a while. The job goes on when it has room again.
func TestJobStoreFails(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := &disk{Store: memory.New()}
		n := startNode(t, d)
		ids := n.group("lobby", 200)
		id := n.push(`{"to":{"group":"lobby"},"payload":"x","rate":100}`).ID
		time.Sleep(time.Second)
		n.stop()
		d.refuse, d.err = "j/", broker.ErrStoreFull
		n = startNode(t, d)
		time.Sleep(time.Minute)
		n.wantJob(id, push.JobRunning, 100)
		if a, f := n.try(`{"to":{"group":"lobby"},"payload":"y","rate":100}`, 0); f == nil || f.Code != push.Full {
			t.Errorf("another job: got %+v, %v, want it refused", a, f)
		}
		n.stop()
		d.refuse = ""
		n = startNode(t, d)
		time.Sleep(time.Minute)
		n.wantJob(id, push.JobDone, 200)
		n.wantOnce(ids, "x")
		n.stop()
	})
}

// TestJobStoreFull has a Store that becomes full in the middle of a step. The job waits, and nobody is
// skipped.
func TestJobStoreFull(t *testing.T) {
	for _, whole := range []bool{false, true} {
		t.Run(fmt.Sprintf("whole=%t", whole), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				d := &fullDisk{Store: memory.New(), whole: whole}
				d.room.Store(13)
				n := startNode(t, d)
				ids := n.group("lobby", 100)
				id := n.push(`{"to":{"group":"lobby"},"payload":"x","rate":500}`).ID // 10 devices a step
				time.Sleep(5 * time.Minute)
				if j := n.job(id); j.Status != push.JobRunning || j.Done > 10 || j.Refused != 0 {
					t.Errorf("while the Store is full: got %+v, want at most one step done and nobody refused", j)
				}
				d.room.Store(1000)
				time.Sleep(time.Minute)
				if j := n.job(id); j.Status != push.JobDone || j.Done != 100 || j.Refused != 0 {
					t.Errorf("afterwards: got %+v, want 100 done and nobody refused", j)
				}
				n.wantOnce(ids, "x")
				n.stop()
			})
		})
	}
}

// TestJobMembers changes a group while a job runs, and while it is paused.
func TestJobMembers(t *testing.T) {
	inBubble(t, func(t *testing.T, n *node) {
		n.group("lobby", 10)
		id := n.push(`{"to":{"group":"lobby"},"payload":"x","rate":1}`).ID
		bind := func(device string, member bool) {
			if err := n.Bind(t.Context(), app, "lobby", device, member); err != nil {
				t.Errorf("Bind(%s): got %v, want nil", device, err)
			}
		}
		time.Sleep(4500 * time.Millisecond)
		bind("device-00001a", true) // too late
		bind("device-00006a", true)
		bind("device-00007", false)
		if _, err := n.PauseJob(t.Context(), app, id); err != nil {
			t.Errorf("PauseJob: got %v, want no error", err)
		}
		time.Sleep(time.Second)
		bind("device-00005a", true)
		if _, err := n.ResumeJob(t.Context(), app, id); err != nil {
			t.Errorf("ResumeJob: got %v, want no error", err)
		}
		time.Sleep(time.Minute)
		n.want(id, "device-00000 stored", "device-00001 stored", "device-00002 stored", "device-00003 stored", "device-00004 stored", "device-00005 stored",
			"device-00005a stored", "device-00006 stored", "device-00006a stored", "device-00008 stored", "device-00009 stored")
		n.stop()
	})
}

// TestJobRefused sends to a device whose mailbox is full.
func TestJobRefused(t *testing.T) {
	inBubble(t, func(t *testing.T, n *node) {
		n.group("lobby", 3)
		for range 100 {
			n.push(`{"to":{"device":"device-00001"},"payload":"older"}`)
		}
		id := n.push(`{"to":{"group":"lobby"},"payload":"x","rate":10}`).ID
		time.Sleep(time.Second)
		if j := n.job(id); j.Status != push.JobDone || j.Done != 3 || j.Refused != 1 {
			t.Errorf("job: got %+v, want 3 done, 1 of them refused", j)
		}
		n.want(id, "device-00000 stored", "device-00001 refused there is no room: a mailbox, or the node, is full", "device-00002 stored")
		n.stop()
	})
}

// TestWithdrawJob withdraws the message of a job that has begun, and of one that has not.
func TestWithdrawJob(t *testing.T) {
	inBubble(t, func(t *testing.T, n *node) {
		n.group("lobby", 100)
		device := n.connect("device-00000", false)
		first, second := n.push(`{"to":{"group":"lobby"},"payload":"x","rate":10}`).ID, n.push(`{"to":{"devices":["a","b"]},"payload":"x","window":"00:00-12:00 UTC"}`).ID
		time.Sleep(time.Second)
		for _, want := range []push.Recalled{{ID: second, Withdrawn: 2}, {ID: first, Withdrawn: 99, TooLate: 1}} {
			if r, err := n.Withdraw(t.Context(), app, want.ID); err != nil || *r != want {
				t.Errorf("Withdraw: got %+v, %v, want %+v", r, err, want)
			}
		}
		time.Sleep(time.Hour)
		if m, err := n.Message(t.Context(), app, second, ""); err != nil || m.Status != push.Withdrawn {
			t.Errorf("message that had not begun: got %+v, %v, want it withdrawn", m, err)
		}
		device.leave()
		n.stop()
	})
}

// TestJobWithdrawnReading withdraws the message of a job that is just reading who is next. They do not get it.
func TestJobWithdrawnReading(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var n *node
		pages, answered := 0, make(chan struct{})
		n = startNode(t, &watchedDisk{Store: memory.New(), reads: func(key string, limit int) {
			if !strings.HasPrefix(key, "g/") || limit != 10 {
				return
			}
			if pages++; pages == 2 {
				go func() {
					defer close(answered)
					l, err := n.Jobs(t.Context(), app, "", 1)
					if err != nil || len(l.Jobs) != 1 {
						t.Errorf("Jobs: got %+v, %v, want one", l, err)
						return
					}
					if r, err := n.Withdraw(t.Context(), app, l.Jobs[0].ID); err != nil || r.Withdrawn != 30 || r.TooLate != 0 {
						t.Errorf("Withdraw: got %+v, %v, want 30 withdrawn", r, err)
					}
				}()
				synctest.Wait()
			}
		}})
		n.group("lobby", 30)
		id := n.push(`{"to":{"group":"lobby"},"payload":"x","rate":10}`).ID
		<-answered
		time.Sleep(time.Minute)
		n.wantJob(id, push.JobCancelled, 10)
		d := n.connect("device-00010", false)
		if got := d.take(); len(got) > 0 {
			t.Errorf("device of the next page: got %q, want nothing", got)
		}
		d.leave()
		n.stop()
	})
}

// TestJobCancelledBeginning cancels a job while it begins. That damages nothing, and its receipt expires.
func TestJobCancelledBeginning(t *testing.T) {
	for _, tt := range []struct {
		name, key string
		limit     int
	}{{"message", "d/", 0}, {"group", "g/", 1000}} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var n *node
				var log strings.Builder
				var cancelled atomic.Bool
				cancel := func(key string, limit int) {
					if !strings.HasPrefix(key, tt.key) || limit != tt.limit || cancelled.Swap(true) {
						return
					}
					l, err := n.Jobs(t.Context(), app, "", 1)
					if err != nil || len(l.Jobs) != 1 {
						t.Errorf("Jobs: got %+v, %v, want one", l, err)
						return
					}
					if _, err := n.CancelJob(t.Context(), app, l.Jobs[0].ID); err != nil {
						t.Errorf("CancelJob: got %v, want no error", err)
					}
				}
				n = startNode(t, &watchedDisk{Store: memory.New(), reads: cancel}, func(c *push.Config) {
					c.Keep, c.Log = time.Minute, slog.New(slog.NewTextHandler(&log, nil))
				})
				n.group("lobby", 3)
				id := n.push(`{"to":{"group":"lobby"},"payload":"x","rate":10}`).ID
				n.wantJob(id, push.JobCancelled, 0)
				if m, err := n.Message(t.Context(), app, id, ""); err != nil || m.Status != push.Withdrawn {
					t.Errorf("Message: got %+v, %v, want it withdrawn", m, err)
				}
				time.Sleep(2 * time.Minute)
				if m, err := n.Message(t.Context(), app, id, ""); err == nil {
					t.Errorf("after the time for which receipts are kept: got %+v, want none", m)
				}
				n.stop()
				if !cancelled.Load() || log.Len() > 0 {
					t.Errorf("got cancelled %t and log %q, want it cancelled and no log", cancelled.Load(), log.String())
				}
			})
		})
	}
}

// TestJobCancelledInFlight cancels a job while its first messages are on their way to the disk. They are not
// withdrawn by that. Withdraw waits for them.
func TestJobCancelledInFlight(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := &watchedDisk{Store: memory.New(), reads: func(string, int) {}, kept: make(chan struct{})}
		n := startNode(t, d)
		n.group("lobby", 3)
		id := n.push(`{"to":{"group":"lobby"},"payload":"x","rate":10}`).ID
		time.Sleep(time.Second)
		if j, err := n.CancelJob(t.Context(), app, id); err != nil || j.Done != 0 {
			t.Errorf("CancelJob: got %+v, %v, want none done", j, err)
		}
		if m, err := n.Message(t.Context(), app, id, ""); err != nil || m.Status != "" || len(m.Recipients) != 3 {
			t.Errorf("after CancelJob: got %+v, %v, want three devices and no common status", m, err)
		}
		var answered atomic.Bool
		go func() {
			defer answered.Store(true)
			if r, err := n.Withdraw(t.Context(), app, id); err != nil || r.Withdrawn != 3 {
				t.Errorf("Withdraw: got %+v, %v, want 3 withdrawn", r, err)
			}
		}()
		synctest.Wait()
		if answered.Load() {
			t.Error("Withdraw: got an answer while messages were on their way")
		}
		close(d.kept)
		synctest.Wait()
		if m, err := n.Message(t.Context(), app, id, ""); err != nil || m.Status != push.Withdrawn {
			t.Errorf("after Withdraw: got %+v, %v, want it withdrawn", m, err)
		}
		n.stop()
	})
}

// TestJobRequests refuses jobs that cannot be, and says why.
func TestJobRequests(t *testing.T) {
	inBubble(t, func(t *testing.T, n *node) {
		n.group("lobby", 1)
		for _, tt := range []struct {
			body, field, reason string
		}{
			{`{"to":{"topic":"news"},"payload":"x","rate":10}`, "rate", "goes out at once"},
			{`{"to":{"topic":"t"},"payload":"x","window":"09:00-20:00 UTC"}`, "window", "goes out at once"},
			{`{"to":{"device":"a"},"payload":"x","rate":10}`, "rate", "only for a group"},
			{`{"to":{"group":"lobby"},"payload":"x","rate":-1}`, "rate", "between 1 and 100000"},
			{`{"to":{"group":"lobby"},"payload":"x","rate":100001}`, "rate", "between 1 and 100000"},
			{`{"to":{"group":"lobby"},"payload":"x","window":"09:00-20:00"}`, "window", "time zone"},
			{`{"to":{"group":"empty"},"payload":"x","rate":10}`, "to.group", "no devices"},
		} {
			if a, f := n.try(tt.body, 0); f == nil || f.Field != tt.field || !strings.Contains(f.Reason, tt.reason) {
				t.Errorf("%s: got %+v, %v, want %s: %s", tt.body, a, f, tt.field, tt.reason)
			}
		}
		key := `{"to":{"group":"lobby"},"payload":"x","window":"12:00-13:00 UTC","idempotency_key":"k"}`
		first, again := n.push(key), n.push(key)
		if again.ID != first.ID || !again.Repeated {
			t.Errorf("repeated request: got %+v, want the answer %+v again", again, first)
		}
		for range 99 {
			n.push(`{"to":{"group":"lobby"},"payload":"x","rate":1}`)
		}
		if _, f := n.try(`{"to":{"group":"lobby"},"payload":"x","rate":1}`, 0); f == nil || f.Code != push.Full {
			t.Errorf("job 101: got %v, want it refused", f)
		}
		n.stop()
	})
}
