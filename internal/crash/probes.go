package crash

// tookOver applies the rule single to a request on a connection, made after a newer one with its Client Identifier
// got a CONNACK.
func (l *ledger) tookOver(clientID string, answered bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.takeovers++
	if answered {
		l.violateLocked(ruleSingle, nil, "%s had two connections that were served", clientID)
	}
}

// ackedEnd returns one more than the highest acknowledged number of a topic. The topic must have one publisher.
func (l *ledger) ackedEnd(topic int) uint32 {
	l.mu.Lock()
	defer l.mu.Unlock()
	for k, s := range l.streams {
		if int(k.topic) == topic {
			return s.acked.end()
		}
	}
	return 0
}

// readRetained applies the rule retained to the first message that a new subscription got. ackedEnd is from before
// the SUBSCRIBE.
func (l *ledger) readRetained(k key, ackedEnd uint32) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.readings++
	if k.number+1 < ackedEnd {
		newer := key{k.publisher, k.topic, ackedEnd - 1}
		l.violateLocked(ruleRetained, l.messages[newer], "a new subscription got %s after %s was acknowledged", k, newer)
	}
}
