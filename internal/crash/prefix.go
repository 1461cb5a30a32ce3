package crash

import (
	"fmt"
	"math"
	"slices"
)

// checkPrefix checks the messages that were acknowledged in one round before its kill. All messages
// that survived must have arrived. cutBytes is the number of bytes cut off the log. most is the
// largest number of messages that may have been under way at once, and so in one commit.
//
// The log is a sequence. If one message was acknowledged before another was sent, it comes first in
// the log, so it must not be missing while the other one exists. Each missing message accounts for
// at least its payload in the cut bytes, except for those in the commit that was cut in two.
func (l *ledger) checkPrefix(round uint16, cutBytes int64, most int) (faults []fault, missing int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	var gone []*message
	lastKept := event{}
	var lastKeptMessage *message
	size := int64(0)
	for _, m := range l.messages {
		if !m.settledIn(round) {
			continue
		}
		if !l.streamLocked(m.key).lacks(m.key.number) {
			if s := m.first(sent); s.order > lastKept.order {
				lastKept, lastKeptMessage = *s, m
			}
			continue
		}
		gone = append(gone, m)
		size += int64(len(m.key.payload()))
	}
	for _, m := range gone {
		if a := m.first(acked); a.order < lastKept.order {
			faults = append(faults, fault{rulePrefix, fmt.Sprintf(
				"%s is missing, acknowledged at %.3f s; %s is there, sent at %.3f s",
				m.key, a.at.Seconds(), lastKeptMessage.key, lastKept.at.Seconds()), m})
		}
	}
	slices.SortFunc(gone, func(a, b *message) int { return b.key.size() - a.key.size() })
	for _, m := range gone[:min(most, len(gone))] { // leaves out the commit that was cut in two, at its largest possible size
		size -= int64(m.key.size())
	}
	if size > cutBytes {
		faults = append(faults, fault{rulePrefix, fmt.Sprintf(
			"%d messages of round %d are missing, their payloads are %d bytes longer than the %d bytes that were cut",
			len(gone), round, size-cutBytes, cutBytes), nil})
	}
	return faults, len(gone)
}

// size is the length of the payload in bytes.
func (k key) size() int { return headerBytes + k.fillerBytes() }

// settledIn reports whether m was sent exactly once, in the given round, and acknowledged in that
// round.
func (m *message) settledIn(round uint16) bool {
	sends, ack := 0, uint16(math.MaxUint16)
	for _, e := range m.events {
		switch e.kind {
		case sent:
			sends++
		case acked:
			ack = e.round
		}
	}
	return sends == 1 && ack == round && m.events[0].round == round
}

// ackedBytesLocked returns the total size of the payloads acknowledged in a round.
func (l *ledger) ackedBytesLocked(round uint16) (bytes int) {
	for _, m := range l.messages {
		if m.settledIn(round) {
			bytes += m.key.size()
		}
	}
	return bytes
}
