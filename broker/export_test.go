package broker

import (
	"strconv"
	"testing"
)

// MovesForTest returns every allowed move of a Session from one state to another.
func MovesForTest() (all [][2]string) {
	for from := loading; from <= ended; from <<= 1 {
		for to := loading; to <= ended; to <<= 1 {
			if moves[from]&to != 0 {
				all = append(all, [2]string{from.String(), to.String()})
			}
		}
	}
	return all
}

// ForbidMoveForTest removes a move from the table until the test ends.
func ForbidMoveForTest(t *testing.T, move [2]string) {
	for from, next := range moves {
		for to := loading; to <= ended; to <<= 1 {
			if move == [2]string{from.String(), to.String()} {
				moves[from] = next &^ to
				t.Cleanup(func() { moves[from] = next })
			}
		}
	}
}

// WrongMovesForTest returns how many moves of Sessions were not allowed.
func (b *Broker) WrongMovesForTest() int { return int(b.wrongMoves.Load()) }

// FoundForTest returns the Session that a Connect with the Client Identifier finds. It must be
// awake.
func (a *App) FoundForTest(clientID string) *Session { return a.find(clientID) }

// ConnectCleanForTest continues the Connect of a client that wants a clean start and has found s.
func (b *Broker) ConnectCleanForTest(sc *Scratch, s *Session, c *Connect, done func(Connected)) {
	c.App.admit(c.ClientID)
	pendingConnect{c, c.App.dismissing(done)}.replace(sc, s)
}

// HeldForTest returns the number of messages in the queues and mailboxes of Sessions in RAM. It
// must equal the gauge.
func (b *Broker) HeldForTest() (messages int64) {
	for _, s := range b.sessions() {
		s.mu.Lock()
		if s.persistent() {
			messages += int64(s.box.count)
		} else if !s.asleep() && s.backlog != nil {
			messages += int64(s.backlog.queued.Len())
		}
		s.mu.Unlock()
	}
	return messages
}

// LeaveRemovalsForTest leaves space for only the given number of bytes of removals of retained
// messages under way.
func (b *Broker) LeaveRemovalsForTest(bytes int64) { b.removals.Add(maxRemovals - bytes) }

// LeftForTest counts what the broker remembers of clients and publishes apart from the gauges, by
// kind. When no client is left, all counts must be zero.
func (b *Broker) LeftForTest() map[string]int {
	left := make(map[string]int)
	note := func(what string, n int) {
		if n != 0 {
			left[what] += n
		}
	}
	b.deadlines.mu.Lock()
	note("deadlines", len(b.deadlines.heap))
	b.deadlines.mu.Unlock()
	b.wills.mu.Lock()
	note("wills", len(b.wills.kept)+b.wills.bytes)
	b.wills.mu.Unlock()
	b.overflows.mu.Lock()
	note("overflows", len(b.overflows.m))
	b.overflows.mu.Unlock()
	note("removals", int(b.removals.Load()))
	for _, a := range b.allApps() {
		note("admitted", int(a.usage.admitted.Load()))
		note("waiting bytes", int(a.usage.waitingBytes.Load()))
		note("retaining", int(a.retaining.Load()))
	}
	return left
}

// SpendWaitBudgetsForTest makes as many clients of the App use up their wait budgets as the broker
// remembers.
func (a *App) SpendWaitBudgetsForTest() {
	for i := range maxWaitClients {
		a.waitBudgets.spend(strconv.Itoa(i), maxWait, a.broker.deadlines.now())
	}
}

// PickForTest picks a member of a Shared Subscription, as a publisher does. The function that it returns
// offers m to that member.
func (a *App) PickForTest(filter string, m *Message) (offer func(*Scratch) Result) {
	it := item{msg: m, qos: m.QoS, group: a.index.Group(filter)}
	member, _ := pickMember(it.group, &it)
	return func(sc *Scratch) Result {
		return member.Subscriber.offer(&publishing{sc: sc, Publish: Publish{App: a, Message: m}}, &it)
	}
}
