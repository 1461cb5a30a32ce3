package mqttlink

import (
	"slices"
	"strings"

	"github.com/holdfast-mqtt/holdfast/broker"
	"github.com/holdfast-mqtt/holdfast/broker/topic"
)

// Route says which messages cross, and what they are called on each side. Each prefix followed by the
// Pattern must be a valid Topic Filter.
type Route struct {
	Pattern string
	In, Out bool // from the remote broker, and to it
	// QoS is the highest QoS with which messages cross. 2 is the same as 1.
	QoS                       broker.QoS
	LocalPrefix, RemotePrefix string // without wildcards
}

// direction is the way that a message crosses.
type direction uint8

const (
	in direction = iota
	out
)

func (d direction) String() string { return [...]string{"in", "out"}[d] }

// maxLevels bounds the levels of a Topic Name that crosses. Brokers close the connection at some
// more. It also ends a circle that adds a prefix each time round.
const maxLevels = 128

// lane is one direction of a Route.
type lane struct {
	filter   string // at the source
	from, to string // prefixes at the source and at the destination
	qos      broker.QoS
	twoWay   bool
}

// lanes are all lanes of one direction.
type lanes []lane

func lanesOf(routes []Route, d direction) (ls lanes) {
	for _, r := range routes {
		from, to, open := r.LocalPrefix, r.RemotePrefix, r.Out
		if d == in {
			from, to, open = to, from, r.In
		}
		if filter := from + r.Pattern; open && !slices.Contains(ls.filters(), filter) {
			ls = append(ls, lane{filter: filter, from: from, to: to, qos: min(r.QoS, 1), twoWay: r.In && r.Out})
		}
	}
	return ls
}

func (ls lanes) filters() (all []string) {
	for _, l := range ls {
		all = append(all, l.filter)
	}
	return all
}

// find returns the first lane that matches a Topic Name at the source, or nil.
func (ls lanes) find(name string) *lane {
	for i := range ls {
		if topic.Match(ls[i].filter, name) {
			return &ls[i]
		}
	}
	return nil
}

// rename returns the Topic Name at the destination, and whether it is a valid one.
func (l *lane) rename(name string) (string, bool) {
	if rest, ok := strings.CutPrefix(name, l.from); ok {
		name = l.to + rest
	} else { // "a/#" matches "a", too
		name = strings.TrimSuffix(l.to, "/")
	}
	return name, topic.ValidateName(name) == nil && topic.Levels(name) <= maxLevels
}

// wantsRetained reports whether the lane's retained messages cross when a connection begins. Those
// of a two-way lane cross only the first time: later an old message would replace a newer one
// on the other side.
func (l *lane) wantsRetained(firstTime bool) bool { return firstTime || !l.twoWay }
