package broker

// Pipeline is the place of a publish among those that its client has sent without waiting for answers. In a
// cluster they travel together. If one is refused, the Router refuses those behind it, so that they do not
// overtake its repetition. The zero value means that the publish is behind no other.
type Pipeline struct {
	ID uint64 // random, and not 0
	// Number counts the publishes that get an answer. One with QoS 0 has the number of the next.
	Number uint64
	// Oldest is the number of the first publish that has no answer yet, at most Number. This publish is behind
	// those from Oldest to Number-1.
	Oldest uint64
	// Stops means that a refusal ends the connection, as in MQTT 3.
	Stops bool
}

// RefusesAll reports whether the refusal of a publish applies to all those behind it. Otherwise it applies to
// those with the same Topic Name: one full mailbox must not keep a publisher from reaching others.
func (p Pipeline) RefusesAll(why Result) bool { return p.Stops || why == StoreFailed }
