package crash

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// mostPerRule is how many errors of one rule are reported with their history.
const mostPerRule = 5

var kindTexts = map[kind]string{
	sent: "-> PUBLISH", acked: "<- acknowledged", refused: "<- refused", completed: "<- PUBCOMP",
	abandoned: "   given up with the Session", received: "<- PUBLISH, new", repeated: "<- PUBLISH, had it",
	ackSent: "-> acknowledgement", ackSeen: "   acknowledgement read by the server",
	connected: "<- CONNACK", disconnecting: "-> DISCONNECT", cancelled: "   DISCONNECT taken by the server",
}

// willTexts replace kindTexts for a Will.
var willTexts = map[kind]string{sent: "-> CONNECT", acked: "   the connection ends without DISCONNECT"}

// report describes errors, each with the history of its message. It returns "" if there are none.
func (l *ledger) report(faults []fault) string {
	if len(faults) == 0 {
		return ""
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	var b strings.Builder
	slices.SortStableFunc(faults, func(a, b fault) int { return cmp.Compare(a.rule, b.rule) })
	for len(faults) > 0 {
		n := slices.IndexFunc(faults, func(f fault) bool { return f.rule != faults[0].rule })
		if n < 0 {
			n = len(faults)
		}
		fmt.Fprintf(&b, "rule %s: %d fault(s)\n", faults[0].rule, n)
		for _, f := range faults[:min(n, mostPerRule)] {
			fmt.Fprintf(&b, "  %s\n%s", f.text, l.history(f.message))
		}
		if n > mostPerRule {
			fmt.Fprintf(&b, "  and %d more\n", n-mostPerRule)
		}
		faults = faults[n:]
	}
	return b.String()
}

// history lists all events of m, one per line, and the kills between them.
func (l *ledger) history(m *message) string {
	if m == nil || len(m.events) == 0 {
		return ""
	}
	var b strings.Builder
	t := &l.topics[m.key.topic]
	fmt.Fprintf(&b, "    history of %s, topic %s, QoS %d:\n", m.key, t.name, t.qos)
	round := 0
	for round < len(l.kills) && l.kills[round].order < m.events[0].order {
		round++
	}
	for _, e := range m.events {
		for ; round < len(l.kills) && l.kills[round].order < e.order; round++ {
			fmt.Fprintf(&b, "    %9.3f s  SIGKILL ends round %d\n", l.kills[round].at.Seconds(), round)
		}
		text, details, node := kindTexts[e.kind], "", ""
		if t.will {
			text = cmp.Or(willTexts[e.kind], text)
		}
		if e.node > 0 {
			node = fmt.Sprint(" at n", e.node)
		}
		if e.dup {
			details = " DUP"
		}
		if e.id != 0 {
			details += fmt.Sprintf(" (Packet Identifier %d)", e.id)
		}
		fmt.Fprintf(&b, "    %9.3f s  round %-3d client %-3d %s%s%s\n", e.at.Seconds(), e.round, e.client, text, details, node)
	}
	return b.String()
}
