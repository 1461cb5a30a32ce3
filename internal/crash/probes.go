package crash

import (
	"fmt"
	"time"
)

// takeover is a request on a connection, made after a newer one with its Client Identifier got a CONNACK.
type takeover struct {
	clientID string
	at       time.Duration
	answered bool
}

// reading is the first message that a new subscription got of a topic with retained messages. Such a topic has
// one publisher.
type reading struct {
	key   key
	asked uint64 // order of the last event before the SUBSCRIBE
}

func (l *ledger) tookOver(clientID string, answered bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.takeovers = append(l.takeovers, takeover{clientID, time.Since(l.began), answered})
}

func (l *ledger) readRetained(k key, asked uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.readings = append(l.readings, reading{k, asked})
}

// checkProbes applies the rules single and retained.
func (l *ledger) checkProbes() (faults []fault) {
	for _, t := range l.takeovers {
		if t.answered {
			faults = append(faults, fault{rule: ruleSingle, text: fmt.Sprintf("at %.3f s: %s had two connections that were served", t.at.Seconds(), t.clientID)})
		}
	}
	for _, r := range l.readings {
		if m := l.nextAcked(r.key); m != nil && m.first(acked).order <= r.asked {
			faults = append(faults, fault{ruleRetained, fmt.Sprintf("a new subscription got %s after %s was acknowledged", r.key, m.key), m})
		}
	}
	return faults
}

// nextAcked returns the first acknowledged message that the publisher of k sent to its topic after k, or nil.
func (l *ledger) nextAcked(k key) *message {
	for {
		k.number++
		if m := l.messages[k]; m == nil || m.first(acked) != nil {
			return m
		}
	}
}

// mayBeRefused reports whether the server may have refused m. In MQTT 3, or if the connection broke, that only
// shows in a repetition. Later messages may overtake it then.
func (m *message) mayBeRefused() bool {
	for _, e := range m.events {
		if e.kind == refused || e.kind == sent && e.dup {
			return true
		}
	}
	return false
}
