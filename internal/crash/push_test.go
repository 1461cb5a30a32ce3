//go:build system

package crash

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"
)

// pushes is an apiRun with a fleet in the group all, and with what was pushed to it.
type pushes struct {
	*apiRun
	fleet []*device
	sent  []pushed
}

// pushed is a message for the whole fleet.
type pushed struct {
	id, payload string
	settled     int // so many devices had had their turn before the kill, as the API said
}

func newPushes(t *testing.T) *pushes {
	p := &pushes{apiRun: newAPIRun(t, "HOLDFAST_BROKER_AUTO_SUBSCRIBE=qos=1 broadcast/default"), fleet: newFleet()}
	for _, d := range p.fleet {
		p.call("PUT", "/v1/groups/all/devices/"+d.id, "")
		c, err := login(p.ctx, p.server.address(), d.id)
		p.must(err)
		c.close(false)
	}
	p.connect(false)
	return p
}

// connect brings the sleepers on line, or the others.
func (p *pushes) connect(sleepers bool) {
	for _, d := range p.fleet {
		if d.sleeps == sleepers {
			p.wg.Go(func() { d.live(p.ctx, p.server.address()) })
		}
	}
}

// reached returns how many devices have got a message.
func (p *pushes) reached(payload string) (n int) {
	for _, d := range p.fleet {
		n += min(d.got(payload), 1)
	}
	return n
}

// check wakes the sleepers, and checks who has got what. All pushes must have gone out.
func (p *pushes) check() {
	p.connect(true)
	for _, last := range []string{`{"group":"all"}`, `{"broadcast":true}`} { // nothing waits behind these
		p.call("POST", "/v1/push", fmt.Sprintf(`{"to":%s,"payload":%[1]q}`, last))
		p.until("the last message", func() bool { return p.reached(last) == fleetSize })
	}
	for _, m := range p.sent {
		for i, d := range p.fleet {
			most := 1
			if !d.sleeps && i >= m.settled {
				most = 2 // it may have got a copy that was not on disk yet
			}
			if n := d.got(m.payload); n == 0 || n > most {
				p.t.Errorf("%s, %s (sleeps: %v): got %d copies, want 1 to %d", m.payload, d.id, d.sleeps, n, most)
			}
		}
		p.until("all receipts of "+m.payload+" are acknowledged", func() bool {
			return !slices.ContainsFunc(p.call("GET", "/v1/messages/"+m.id, "").Recipients, func(r struct{ Status string }) bool { return r.Status != "acknowledged" })
		})
	}
}

// TestKillJob kills the server while one job is being sent and another waits behind it.
func TestKillJob(t *testing.T) {
	for name, to := range map[string]string{"group": `{"group":"all"}`, "broadcast": `{"broadcast":true}`} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			p := newPushes(t)
			for hits, rate := 0, 200; hits < p.kills; {
				if p.killJob(to, rate) {
					hits++
				} else if rate /= 2; rate < 5 {
					t.Fatal("no kill came in the middle of a job")
				}
			}
			p.check()
		})
	}
}

// killJob makes one round, and reports whether the kill came before the job had reached everybody.
func (p *pushes) killJob(to string, rate int) (hit bool) {
	for _, rate := range []int{rate, 2000} {
		m := pushed{payload: fmt.Sprint("job ", len(p.sent))}
		m.id = p.call("POST", "/v1/push", fmt.Sprintf(`{"to":%s,"payload":%q,"rate":%d}`, to, m.payload, rate)).ID
		p.sent = append(p.sent, m)
	}
	both, enough := p.sent[len(p.sent)-2:], 1+p.rng.IntN(fleetSize/5)
	p.until("the job is under way", func() bool { return p.reached(both[0].payload) >= enough })
	group := strings.Contains(to, "group")
	if group {
		both[0].settled = p.call("GET", "/v1/jobs/"+both[0].id, "").Done
	}
	pause(p.ctx, span{0, 20 * ms}.choose(p.rng), nil)
	p.started(p.crash(func() error {
		hit = p.reached(both[0].payload) < fleetSize/3
		return nil
	}))
	for _, m := range both {
		var job reply
		p.until(m.payload+" is done", func() bool {
			job = p.call("GET", "/v1/jobs/"+m.id, "")
			return job.Status == "done"
		})
		if group && job.Done != fleetSize { // a broadcast only estimates its sleepers
			p.t.Errorf("%s: got %d devices done, want %d", m.payload, job.Done, fleetSize)
		}
	}
	return hit
}

// TestKillSchedule kills the server as the first of several scheduled pushes arrives. Some are being sent
// then, some fall due while it is down, and some later.
func TestKillSchedule(t *testing.T) {
	t.Parallel()
	p := newPushes(t)
	tomorrow, withdrawn := p.schedule("tomorrow", time.Now().Add(24*time.Hour)), p.schedule("withdrawn", time.Now().Add(time.Hour))
	p.call("DELETE", "/v1/messages/"+withdrawn.id, "")
	for range p.kills {
		first, due := len(p.sent), time.Now().Add(300*ms)
		for _, after := range []time.Duration{0, 0, 0, 2 * ms, 5 * ms, 50 * ms, 600 * ms} {
			p.sent = append(p.sent, p.schedule(fmt.Sprint("scheduled ", len(p.sent)), due.Add(after)))
		}
		p.until("the first is under way", func() bool { return p.reached(p.sent[first].payload) > 0 })
		pause(p.ctx, span{0, 10 * ms}.choose(p.rng), nil)
		p.started(p.crash(nil))
		for _, m := range p.sent[first:] {
			p.until(m.payload+" has gone out", func() bool { return len(p.call("GET", "/v1/messages/"+m.id, "").Recipients) == fleetSize })
		}
	}
	p.check()
	for want, m := range map[string]pushed{"scheduled": tomorrow, "withdrawn": withdrawn} {
		if got := p.call("GET", "/v1/messages/"+m.id, "").Status; got != want || p.reached(m.payload) > 0 {
			t.Errorf("%s: got %s and %d devices reached, want %s and none", m.payload, got, p.reached(m.payload), want)
		}
	}
}

// schedule pushes a message to the fleet at a time, or later if a busy machine has let that pass.
func (p *pushes) schedule(payload string, at time.Time) pushed {
	for lead := 100 * ms; ; lead *= 2 {
		r, err := p.try("POST", "/v1/push", fmt.Sprintf(`{"to":{"group":"all"},"payload":%q,"not_before":%q}`, payload, at.Format(time.RFC3339Nano)))
		if err == nil || time.Now().Before(at) {
			p.must(err)
			return pushed{id: r.ID, payload: payload}
		}
		at = time.Now().Add(lead)
	}
}
