package route

import (
	"errors"

	"github.com/holdfast-mqtt/holdfast/broker/topic"
)

// Bounds for the routes of one shard. A node that sends more is disconnected.
const (
	maxRoutes = 32 << 20
	maxApps   = 1 << 16 // with wildcards or groups
	maxWeight = 1 << 30
)

var (
	errTooManyRoutes = errors.New("a shard has too many routes")
	errOutOfOrder    = errors.New("changes of routes are out of order")
)

type (
	index   = topic.Index[bool]
	matches = topic.Matches[bool]
)

// view is a copy of the routes of one shard, from one leader.
type view struct {
	from *feed // nil once that node no longer serves the shard, or is out of reach
	position
	ready bool // all routes have arrived

	exact  map[uint64]struct{}
	first  []uint64 // what exact gets once the view is complete and its size is known
	apps   map[string]*index
	wide   int // filters in apps
	groups map[*topic.Group[bool]]members
}

// members are those of a Shared Subscription in one shard.
type members struct {
	group     string // "$share/{ShareName}/{filter}"
	shard     int
	connected int
	cutOff    bool // the shard has no leader within reach
}

func newView(from *feed, at position) *view {
	return &view{
		from: from, position: at,
		exact: make(map[uint64]struct{}), apps: make(map[string]*index), groups: make(map[*topic.Group[bool]]members),
	}
}

// change applies the rest of a change frame for shard n.
func (v *view) change(n int, f *fields) error {
	number, weight, text := f.number(), f.below(maxWeight), f.text()
	var hash uint64
	var app string
	if text == "" {
		hash = f.number()
	} else if app = f.text(); topic.ValidateFilter(text) != nil {
		f.fail()
	}
	switch {
	case f.err != nil:
		return f.err
	case v.ready && number != v.version+1, !v.ready && number != 0:
		return errOutOfOrder
	case len(v.exact)+len(v.first)+v.wide > maxRoutes || len(v.apps) > maxApps:
		return errTooManyRoutes
	case text != "" && weight == 0:
		v.remove(app, text)
	case text != "":
		v.add(app, members{group: text, shard: n, connected: weight - 1})
	case weight == 0:
		delete(v.exact, hash)
	case !v.ready:
		v.first = append(v.first, hash)
	default:
		v.exact[hash] = struct{}{}
	}
	v.version = max(v.version, number)
	return nil
}

// fill moves the first hashes into exact. It does nothing when called again.
func (v *view) fill() {
	if v.first == nil {
		return
	}
	v.exact = make(map[uint64]struct{}, len(v.first))
	for _, hash := range v.first {
		v.exact[hash] = struct{}{}
	}
	v.first = nil
}

func (v *view) add(app string, m members) {
	x := v.apps[app]
	if x == nil {
		x = topic.NewIndex[bool]()
		v.apps[app] = x
	}
	if existed := x.Subscribe(m.group, topic.Subscription[bool]{Subscriber: true}); !existed {
		v.wide++
	}
	if g := x.Group(m.group); g != nil {
		v.groups[g] = m
	}
}

func (v *view) remove(app, text string) {
	x := v.apps[app]
	if x == nil {
		return
	}
	delete(v.groups, x.Group(text))
	if x.Unsubscribe(text, true) {
		v.wide--
	}
	if x.Len() == 0 {
		delete(v.apps, app)
	}
}
