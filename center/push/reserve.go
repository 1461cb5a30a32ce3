package push

import (
	"cmp"
	"context"
	"encoding/json"

	"github.com/holdfast-mqtt/holdfast/cluster/shard"
)

// In a cluster, an idempotency key cannot be stored together with its message. So it is first reserved for an ID,
// and closed when all parts are done. A request that finds it open carries out the parts under that ID.

// reserved is a storedClaim in a cluster.
type reserved struct {
	storedClaim
	Open   bool   `json:"open,omitempty"`
	Secret string `json:"secret,omitempty"` // of the body, while it is open
}

// reservation opens, closes or releases a key. To release one that it does not hold only looks it up.
type reservation struct {
	Key     string
	Claim   reserved
	Release bool
}

type reservations struct {
	App string
	All []reservation // with different keys
}

// reserve returns what holds each key, once that is on disk.
func (s *Service) reserve(ctx context.Context, q reservations) (r reply[[]reserved]) {
	keys, earlier := make([]pushKey, len(q.All)), make([]asked, len(q.All))
	for i := range q.All {
		keys[i] = pushKey{q.App, claimKey(q.All[i].Key)}
	}
	leave, f := s.turnstile.enter(ctx, keys)
	if r.Fault = f; f != nil {
		return r
	}
	defer leave()
	for i, k := range keys {
		earlier[i] = s.ask(k.app, k.id)
	}
	var writes []written
	for i, want := range q.All {
		text, f := earlier[i].wait(ctx)
		if r.Fault = f; f != nil {
			break
		}
		var holder reserved
		if json.Unmarshal(text, &holder) != nil || holder.Open && holder.ID == want.Claim.ID {
			if holder, text = want.Claim, nil; !want.Release {
				text = encode(&holder)
			}
			writes = append(writes, make(written, 1))
			s.cfg.Store.SetValue(q.App, keys[i].id, text, s.cfg.Now().Add(repeatable), writes[len(writes)-1])
		}
		r.Value = append(r.Value, holder)
	}
	for _, w := range writes { // also if the caller has gone: the next one relies on what it reads
		r.Fault = cmp.Or(r.Fault, w.wait(context.WithoutCancel(ctx)))
	}
	return r
}

// openKeys reserves the keys of the pushes, and answers those that were carried out before.
func (g *Gateway) openKeys(ctx context.Context, app string, all []*spread) {
	keys := make(map[int][]reservation)
	owners := make(map[int][]*spread)
	for _, p := range all {
		if p.key != "" {
			n := shard.OfTopic(p.key, g.calls.Shards())
			keys[n] = append(keys[n], reservation{p.key, reserved{storedClaim{ID: p.id, Print: p.print}, true, p.secret}, p.overdue != nil})
			owners[n] = append(owners[n], p)
		}
	}
	eachShard(keys, func(n int) {
		holders, f := askForList(ctx, g, callReserve, n, reservations{app, keys[n]}, len(keys[n]))
		for i, p := range owners[n] {
			switch h := holders[i]; {
			case f != nil:
				p.outcome.Fault = f
			case h.Print != p.print:
				p.outcome.Fault = conflict()
			case !h.Open:
				p.outcome.Answer = h.answer()
			case p.overdue != nil && h.ID == p.id:
				p.outcome.Fault = p.overdue
			default:
				p.reserved, p.repeated, p.id, p.secret = true, h.ID != p.id, h.ID, h.Secret
			}
		}
	})
}

// closeKeys closes the keys of pushes that are done, and releases those of pushes that have reached nobody.
func (g *Gateway) closeKeys(ctx context.Context, app string, all []*spread) {
	keys := make(map[int][]reservation)
	for _, p := range all {
		if done := p.outcome.Answer != nil; p.reserved && (done || !p.partly && !p.repeated) {
			n := shard.OfTopic(p.key, g.calls.Shards())
			c := storedClaim{ID: p.id, Print: p.print}
			if done {
				c.remember(p.outcome.Answer)
			}
			keys[n] = append(keys[n], reservation{p.key, reserved{storedClaim: c}, !done})
		}
	}
	eachShard(keys, func(n int) {
		_, _ = askOne(ctx, g, callReserve, n, reservations{app, keys[n]}) // a key that stays open only makes a repetition slower
	})
}
