package push

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"github.com/holdfast-mqtt/holdfast/cluster/call"
	"github.com/holdfast-mqtt/holdfast/cluster/shard"
)

// spread is a push on its way to the shards.
type spread struct {
	*push
	id      string
	print   uint64 // of the request, if it has an idempotency key
	outcome *Outcome

	reserved bool  // it holds its idempotency key
	repeated bool  // together with an earlier request
	members  []int // of its group, by shard
	size     int   // devices in all
	results  []partOutcome
	partly   bool // it has failed, but some may get the message
}

func (p *spread) decided() bool { return *p.outcome != Outcome{} }

// roundBytes bounds the messages that go to the shards at a time. Each shard may need a copy.
const roundBytes = 1 << 20

// Send is like [Service.Send]. If ctx ends, a push may have reached only some of its devices.
func (g *Gateway) Send(ctx context.Context, app string, wait time.Duration, requests ...*Request) []Outcome {
	outcomes := make([]Outcome, len(requests))
	all, copies := g.admit(app, requests, outcomes)
	g.openKeys(ctx, app, all)
	open := slices.DeleteFunc(slices.Clone(all), (*spread).decided)
	g.survey(ctx, app, open)
	var unchecked, refused refusals // each must see the pushes in their order
	for _, p := range all {
		unchecked.screen(p.push, p.outcome)
	}
	for open = slices.DeleteFunc(open, (*spread).decided); len(open) > 0; {
		round := open[:roundLength(open)]
		g.sendRound(ctx, round, &refused, wait)
		open = open[len(round):]
	}
	g.closeKeys(ctx, app, all)
	g.undo(ctx, all)
	for i, first := range copies {
		if outcomes[i] = *first.outcome; outcomes[i].Answer != nil {
			outcomes[i].Answer = new(*outcomes[i].Answer)
			outcomes[i].Answer.Repeated = true
		}
	}
	return outcomes
}

// roundLength returns how many of the first pushes can go to the shards at a time, and keep their order.
func roundLength(all []*spread) (n int) {
	for bytes := 0; n < len(all) && bytes < roundBytes && all[n].routed() == all[0].routed(); n++ {
		bytes += all[n].message.Size()
	}
	return n
}

// sendRound sends pushes that go together. refused has the refusals of earlier rounds, and gets those of this one.
func (g *Gateway) sendRound(ctx context.Context, round []*spread, refused *refusals, wait time.Duration) {
	g.sendParts(ctx, round, true, parts{})
	for _, p := range round {
		refused.screen(p.push, p.outcome)
	}
	g.sendParts(ctx, round, false, parts{Wait: wait, Full: refused.full})
	for _, p := range round {
		refused.add(p.push, p.outcome.Fault)
		for _, r := range p.results {
			if r.Answer != nil && r.Fault.mendable() {
				for _, to := range r.Answer.Refused {
					refused.addDevice(p.push, to.Device, r.Fault)
				}
			}
		}
	}
}

// publishingShard publishes all pushes to topics, and broadcasts that are no jobs. So they keep their order, hooks and
// Shared Subscriptions see them once, and a repetition finds its note.
const publishingShard = 0

// routed reports whether p reaches the shards through the routes. All others are given to each shard directly.
func (p *spread) routed() bool { return p.topic != "" && p.pace == nil }

// admit checks and names the requests. copies has those that repeat an earlier one among them, by index.
func (g *Gateway) admit(app string, requests []*Request, outcomes []Outcome) (all []*spread, copies map[int]*spread) {
	byKey, copies := make(map[string]*spread), make(map[int]*spread)
	for i, r := range requests {
		p := &spread{outcome: &outcomes[i]}
		if p.push, p.outcome.Fault = g.rules.check(app, r); p.decided() {
			continue
		}
		if p.key != "" {
			p.print = print(r)
			if first := byKey[p.key]; first != nil && first.print == p.print {
				copies[i] = first
				continue
			} else if first != nil {
				p.outcome.Fault = conflict()
				continue
			}
			byKey[p.key] = p
		}
		if p.id, p.size = g.rules.newID(), len(p.devices); p.pull {
			p.secret = newSecret()
		}
		all = append(all, p)
	}
	return all, copies
}

// survey refuses the pushes that are beyond a limit or lack a shard, before any shard has begun them.
func (g *Gateway) survey(ctx context.Context, app string, all []*spread) {
	q, shards := survey{App: app}, g.calls.Shards()
	var asked shard.Set
	for _, p := range all {
		asked, q.Jobs = asked|p.needs(shards), q.Jobs || p.pace != nil
		if p.group != "" && !slices.Contains(q.Groups, p.group) {
			q.Groups = append(q.Groups, p.group)
		}
	}
	found := make([]reply[surveyed], shards)
	call.Each(asked, func(n int) { found[n].Value, found[n].Fault = askOne(ctx, g, callSurvey, n, q) })
	jobs, room := make(map[string]bool), maxRecipients
	for _, r := range found {
		for _, id := range r.Value.Jobs {
			jobs[id] = true
		}
	}
	for _, p := range all {
		for n := range p.needs(shards).Each() {
			if p.outcome.Fault = cmp.Or(p.outcome.Fault, found[n].Fault); p.group != "" {
				p.members = append(p.members, found[n].Value.Members[p.group])
				p.size += p.members[n]
			}
		}
		switch {
		case p.decided():
		case p.group != "" && (p.size == 0 || p.size > MaxMembers && p.pace == nil):
			p.outcome.Fault = checkMembers(p.group, p.size)
		case p.pace != nil && len(jobs) >= maxJobs && !jobs[p.id]:
			p.outcome.Fault = tooManyJobs(len(jobs))
		case p.pace != nil:
			jobs[p.id] = true
		case p.size > room:
			p.outcome.Fault = tooManyRecipients()
		default:
			room -= p.size
		}
	}
}

// needs returns the shards that must answer before p begins.
func (p *spread) needs(shards int) (set shard.Set) {
	if p.group != "" || p.pace != nil {
		return shard.All(shards)
	}
	if len(p.devices) > 1 {
		for _, device := range p.devices {
			set |= shard.Only(shard.Of(device, shards))
		}
	}
	return set
}

// split calls add for each part of p that is quiet, or that is not.
func (p *spread) split(shards int, quiet bool, add func(n int, one part)) {
	if quiet && !p.routed() {
		return
	}
	whole := part{scheduled: p.stored(p.id), To: p.to, Secret: p.secret, Several: p.several(), Keyed: p.key != "", Quiet: quiet}
	if whole.To.Devices = nil; !p.notBefore.IsZero() {
		whole.Due = p.notBefore.UnixMilli()
	}
	if quiet && !p.pull {
		whole.Payload, whole.Properties = nil, nil
	}
	devices, turn := make(map[int][]string), 0
	for _, device := range p.devices {
		n := shard.Of(device, shards)
		devices[n] = append(devices[n], device)
	}
	for n := range shards {
		weight := len(devices[n])
		switch {
		case p.routed() && quiet == (n == publishingShard), p.devices != nil && weight == 0,
			p.group != "" && p.members[n] == 0 && p.pace == nil && whole.Due == 0:
			continue
		case p.group != "" && whole.Due == 0:
			weight = p.members[n]
		}
		one := whole
		if one.Devices = devices[n]; p.pace != nil {
			one.Rate, one.Window, one.TTL, one.Share = p.pace.rate, p.pace.window, p.pace.ttl, jobShare{1, shards, turn}
			if weight > 0 {
				one.Share = jobShare{weight, p.size, turn}
			}
		}
		if add(n, one); p.group == "" || p.members[n] > 0 {
			turn++
		}
	}
}

// sendParts gives each shard its parts in one call, with the other fields of q.
func (g *Gateway) sendParts(ctx context.Context, all []*spread, quiet bool, q parts) {
	byShard, owners := make(map[int][]part), make(map[int][]*spread)
	all = slices.DeleteFunc(slices.Clone(all), (*spread).decided)
	for _, p := range all {
		p.split(g.calls.Shards(), quiet, func(n int, one part) { byShard[n], owners[n] = append(byShard[n], one), append(owners[n], p) })
	}
	var mu sync.Mutex
	eachShard(byShard, func(n int) {
		results, f := askForList(ctx, g, callSend, n, parts{byShard[n], q.Wait, q.Full}, len(byShard[n]))
		mu.Lock()
		defer mu.Unlock()
		for i, p := range owners[n] {
			if results[i].Fault = cmp.Or(f, results[i].Fault); quiet {
				p.outcome.Fault = cmp.Or(p.outcome.Fault, results[i].Fault)
			} else {
				p.results = append(p.results, results[i])
			}
		}
	})
	if !quiet {
		for _, p := range all {
			p.conclude()
		}
	}
}

// conclude makes one outcome of those of the parts.
func (p *spread) conclude() {
	a := &Answer{ID: p.id, Repeated: p.repeated}
	var failed, refused *Fault
	devices, reached := 0, false
	for _, r := range p.results {
		if r.Answer == nil {
			failed = cmp.Or(r.Fault, noOutcome)
			reached = reached || failed.Code != Full && failed.Code != Rejected
			continue
		}
		reached, refused, devices = true, cmp.Or(refused, r.Fault), devices+r.Devices
		a.Refused = append(a.Refused, r.Answer.Refused...)
		if a.Status == "" || a.Status == Acknowledged {
			a.Status = r.Answer.Status
		}
		if a.Subscribers == nil || !*a.Subscribers {
			a.Subscribers = r.Answer.Subscribers
		}
	}
	if a.Status == Dropped && devices > 1 {
		a.Status = Sent
	}
	slices.SortFunc(a.Refused, byDevice)
	switch {
	case failed != nil && reached:
		p.partly, p.outcome.Fault = true, fault(failed.Code, failed.Field, "%s; message %s may arrive all the same", failed.Reason, p.id)
	case failed != nil:
		p.outcome.Fault = failed
	case refused != nil && len(a.Refused) >= devices:
		p.outcome.Fault = refused
	default:
		p.outcome.Answer = a
	}
}

var noOutcome = fault(Failed, "", "a shard has not said what has become of the message")

func byDevice(a, b Receipt) int { return cmp.Compare(a.Device, b.Device) }

// undo withdraws the jobs and pushes for later that only some shards have taken, and that no repetition can complete.
func (g *Gateway) undo(ctx context.Context, all []*spread) {
	ctx, cancel := context.WithTimeout(ctx, call.Patience/2)
	defer cancel()
	var work sync.WaitGroup
	for _, p := range all {
		if p.partly && p.key == "" && len(p.results) > 1 && (p.pace != nil || !p.notBefore.IsZero()) {
			work.Go(func() { _, _ = g.Withdraw(ctx, p.app, p.id) }) // the caller is told that it may arrive
		}
	}
	work.Wait()
}
