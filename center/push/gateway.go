package push

import (
	"cmp"
	"context"
	"slices"

	"github.com/holdfast-mqtt/holdfast/broker/mqtt/packet"
	"github.com/holdfast-mqtt/holdfast/cluster/call"
	"github.com/holdfast-mqtt/holdfast/cluster/shard"
)

// Gateway makes the Services of a cluster's shards look like one. It keeps nothing itself, so each node has one.
// Its methods block, and are safe for concurrent use.
type Gateway struct {
	calls *call.Exchange
	rules *Service // checks and names pushes; it has no Store
}

// NewGateway returns a Gateway. Of c, it uses Largest, GroupTopics and Now.
func NewGateway(c Config, calls *call.Exchange) *Gateway {
	return &Gateway{calls: calls, rules: &Service{cfg: c.withDefaults()}}
}

func askOne[Q, A any](ctx context.Context, g *Gateway, m call.Method[Q, reply[A]], n int, q Q) (A, *Fault) {
	r, err := m.Call(ctx, g.calls, n, q)
	if err != nil {
		r.Fault = fault(Unavailable, "", "%v", err)
	}
	return r.Value, r.Fault
}

// askForList returns a list of that length, also with a Fault.
func askForList[Q, A any](ctx context.Context, g *Gateway, m call.Method[Q, reply[[]A]], n int, q Q, length int) ([]A, *Fault) {
	list, f := askOne(ctx, g, m, n, q)
	if f != nil || len(list) != length {
		return make([]A, length), cmp.Or(f, noOutcome)
	}
	return list, nil
}

// askAll returns the answers of the shards that are concerned: at least one. enough is as in package call.
func askAll[Q, A any](ctx context.Context, g *Gateway, m call.Method[Q, reply[A]], q Q, enough func(A) bool) (all []A, err error) {
	replies, err := m.All(ctx, g.calls, q, func(r reply[A]) bool { return enough != nil && r.Fault == nil && enough(r.Value) })
	if err != nil {
		return nil, fault(Unavailable, "", "%v", err)
	}
	var none *Fault
	for _, r := range replies {
		switch {
		case r.Fault == nil:
			all = append(all, r.Value)
		case r.Fault.Code == Conflict:
			none = r.Fault
		case r.Fault.Code == NotFound:
			none = cmp.Or(none, r.Fault)
		default:
			return nil, r.Fault
		}
	}
	if all == nil {
		return nil, none
	}
	return all, nil
}

// eachShard calls f concurrently for the shards that have work.
func eachShard[T any](work map[int]T, f func(n int)) {
	var set shard.Set
	for n := range work {
		set |= shard.Only(n)
	}
	call.Each(set, f)
}

// messagePart is what one shard knows of a push.
type messagePart struct {
	Message  Message
	Overview *overview
}

func (s *Service) messagePart(ctx context.Context, q query) reply[messagePart] {
	m := replyOf(s.Message(ctx, q.App, q.Name, q.After))
	var o *overview
	if m.Fault == nil {
		o, m.Fault = s.overview(ctx, pushKey{q.App, q.Name})
	}
	return reply[messagePart]{messagePart{m.Value, o}, m.Fault}
}

// Message is like [Service.Message].
func (g *Gateway) Message(ctx context.Context, app, id, after string) (*Message, error) {
	all, err := askAll(ctx, g, callMessage, query{App: app, Name: id, After: after}, func(p messagePart) bool { return p.Overview == nil })
	if err != nil {
		return nil, err
	}
	m, o := &all[0].Message, all[0].Overview
	for _, p := range all[1:] {
		m.add(&p.Message)
		o.Devices, o.KeepTill, o.Refused = m.Devices, min(o.KeepTill, p.Overview.KeepTill), o.Refused && p.Overview.Refused
		if o.Job && o.To.Broadcast { // no receipts tell that another shard has begun
			o.Cancelled = o.Cancelled && p.Overview.Cancelled
		} else {
			o.Cancelled = o.Cancelled || p.Overview.Cancelled
		}
	}
	if o != nil {
		slices.SortFunc(m.Recipients, byDevice)
		m.Recipients, m.Next = cut(m.Recipients, maxReceipts, m.Next != "", func(r Receipt) string { return r.Device })
		m.Status = m.status(o, after, g.rules.cfg.Now().UnixMilli())
	}
	return m, nil
}

// add adds what another shard knows.
func (m *Message) add(o *Message) {
	m.Devices, m.Recipients, m.Next = m.Devices+o.Devices, append(m.Recipients, o.Recipients...), cmp.Or(m.Next, o.Next)
	if m.Fetched != nil && o.Fetched != nil {
		*m.Fetched += *o.Fetched
	}
	if m.Counts != nil && o.Counts != nil {
		m.Counts.add(*o.Counts)
	}
}

// cut returns the first page of a sorted list, and the name of its last element if more follow.
func cut[T any](all []T, limit int, more bool, name func(T) string) (page []T, next string) {
	if len(all) > limit || len(all) == limit && more {
		return all[:limit], name(all[limit-1])
	}
	return all, ""
}

// Withdraw is like [Service.Withdraw].
func (g *Gateway) Withdraw(ctx context.Context, app, id string) (*Recalled, error) {
	all, err := askAll(ctx, g, callWithdraw, query{App: app, Name: id}, nil)
	if err != nil {
		return nil, err
	}
	sum := &Recalled{ID: id}
	for _, r := range all {
		sum.Withdrawn, sum.TooLate, sum.Others = sum.Withdrawn+r.Withdrawn, sum.TooLate+r.TooLate, sum.Others || r.Others
	}
	sum.Others = sum.Others && sum.Withdrawn == 0 // a broadcast for later was still in the schedule of its shard
	return sum, nil
}

// Body is like [Service.Body].
func (g *Gateway) Body(ctx context.Context, app, key string) ([]byte, packet.MessageProperties, error) {
	q := query{App: app, Name: key}
	at, err := askAll(ctx, g, callFindBody, q, func(int) bool { return true })
	if err != nil {
		return nil, packet.MessageProperties{}, err
	}
	b, f := askOne(ctx, g, callBody, min(max(at[0], 0), g.calls.Shards()-1), q)
	return b.Payload, packet.ParseMessageProperties(b.Properties), f.asError()
}

// Bind is like [Service.Bind].
func (g *Gateway) Bind(ctx context.Context, app, group, device string, member bool) error {
	f := cmp.Or(checkGroup("group", group), checkDevice("device", device)) // JSON would mend what is not UTF-8
	if f == nil {
		_, f = askOne(ctx, g, callBind, shard.Of(device, g.calls.Shards()), binding{app, group, device, member})
	}
	return f.asError()
}

// Group is like [Service.Group].
func (g *Gateway) Group(ctx context.Context, app, name, after string, limit int) (*Group, error) {
	if f := checkGroup("group", name); f != nil {
		return nil, f
	}
	all, err := askAll(ctx, g, callGroup, query{app, name, after, limit}, nil)
	if err != nil {
		return nil, err
	}
	sum := &all[0]
	for _, p := range all[1:] {
		sum.Devices, sum.Next = append(sum.Devices, p.Devices...), cmp.Or(sum.Next, p.Next)
	}
	slices.Sort(sum.Devices)
	sum.Devices, sum.Next = cut(sum.Devices, limit, sum.Next != "", func(device string) string { return device })
	return sum, nil
}
