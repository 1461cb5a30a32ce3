package mqttlink

import "time"

const (
	trialRounds = 3
	trialLaps   = 6               // the length of a pause, in the times between two copies
	trialPause  = time.Second     // but at least this
	trialRest   = 5 * time.Minute // from the beginning of a trial to that of the next
	proofLasts  = trialRest
)

// trial tells a circle from a device behind another broker that repeats itself. Both make equal
// messages arrive again and again. The Link pauses: a device goes on, but a circle falls silent
// and begins again when the Link does. If that happens three times, there is a circle.
type trial struct {
	suspect fingerprint
	round   int // 0 while there is no trial
	pause   time.Duration
	resume  time.Time // the end of this round's pause

	next   time.Time // no trial begins earlier
	proven time.Time // until then a circle is taken for granted
}

// begin begins a trial, unless there has just been one. lap is the time between two copies.
func (t *trial) begin(f fingerprint, now time.Time, lap time.Duration) {
	if now.Before(t.next) || now.Before(t.proven) {
		return
	}
	pause := max(trialLaps*lap, trialPause)
	*t = trial{suspect: f, round: 1, pause: pause, resume: now.Add(pause), next: now.Add(trialRest)}
}

// observe notes a message like one that was sent. arrived may be by the clock of another node, which may
// be behind by an eighth of the pause.
func (t *trial) observe(f fingerprint, arrived, now time.Time) {
	switch late := arrived.Sub(t.resume); {
	case t.round == 0 || f != t.suspect:
	case late < -t.pause/2: // it was on its way when the pause began
	case late < -t.pause/8 || late > t.pause/2: // it does not depend on the Link
		t.round = 0
	case t.round < trialRounds:
		// Pauses differ, so that no device can keep step with them.
		t.round++
		t.pause += t.pause / 3
		t.resume = now.Add(t.pause)
	default:
		t.round, t.proven = 0, now.Add(proofLasts)
	}
}
