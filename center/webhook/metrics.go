package webhook

import "github.com/holdfast-mqtt/holdfast/broker/metric"

// Measure implements [metric.Source].
func (s *Service) Measure(set *metric.Set) {
	messages := set.Counter("webhook_messages_total", "Messages for webhooks by result: taken, dead (put to the dead letters) or lost (QoS 0 that the product did not take, and dead letters beyond the limit).", "webhook", "result")
	failures := set.Counter("webhook_failures_total", "Requests of webhooks that the product did not take, and other failures.", "webhook")
	working := set.Gauge("webhook_working", "Whether the latest request of a webhook was taken: 1 or 0.", "webhook")
	dead := set.Gauge("webhook_dead_letters", "Messages that the product has not taken and that wait for an operator.", "webhook")
	for _, own := range *s.senders.Load() {
		own.letters.mu.Lock()
		lost := own.letters.lost
		own.letters.mu.Unlock()
		own.mu.Lock()
		st := own.state
		own.mu.Unlock()
		name := own.rule().Name
		messages.Count(st.taken, name, "taken")
		messages.Count(st.died, name, "dead")
		messages.Count(st.lost+lost, name, "lost")
		failures.Count(st.failures, name)
		works := 0.0
		if st.err == nil {
			works = 1
		}
		working.Add(works, name)
		dead.Add(float64(own.letters.count()), name)
	}
}
