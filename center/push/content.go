package push

import "github.com/holdfast-mqtt/holdfast/broker/mqtt/packet"

// Content returns the payload and the properties of a Request for a message that is no push. The error
// is a *Fault, also if the Request says anything else.
func (r *Request) Content() (payload []byte, properties packet.MessageProperties, err error) {
	for _, f := range []struct {
		name string
		set  bool
	}{
		{"to", r.To.Device != "" || r.To.Devices != nil || r.To.Group != "" || r.To.Topic != "" || r.To.Broadcast},
		{"qos", r.QoS != nil}, {"ttl", r.TTL != 0}, {"retain", r.Retain}, {"collapse_key", r.CollapseKey != ""},
		{"not_before", r.NotBefore != ""}, {"idempotency_key", r.IdempotencyKey != ""},
		{"priority", r.Priority != ""}, {"mode", r.Mode != ""},
	} {
		if f.set {
			return nil, properties, fault(Unknown, f.name, "there is no such field here: write payload or payload_base64, and maybe content_type and properties")
		}
	}
	var p push
	if f := r.checkPayload(&p); f != nil {
		return nil, properties, f
	}
	if f := r.checkProperties(&p); f != nil {
		return nil, properties, f
	}
	return p.message.Payload, packet.ParseMessageProperties(p.message.Properties), nil
}
