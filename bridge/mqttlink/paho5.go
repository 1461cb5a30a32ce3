package mqttlink

import (
	"cmp"
	"context"
	"net"
	"time"

	"github.com/eclipse/paho.golang/packets"
	"github.com/eclipse/paho.golang/paho"

	"github.com/holdfast-mqtt/holdfast/broker"
	"github.com/holdfast-mqtt/holdfast/broker/mqtt/packet"
)

// remoteExpiry is how long the remote broker is asked to keep the Link's Session.
const remoteExpiry = 30 * 24 * time.Hour

// paho5 is the client for MQTT 5.
type paho5 struct {
	conn  *connection
	paho  *paho.Client
	state *state5
}

func (p *paho5) connect(who Credentials) error {
	c, cfg := p.conn, &p.conn.link.cfg
	keepAlive := uint16(cfg.KeepAlive / time.Second)
	p.state = &state5{conn: c.wire, arrive: p.arrive, waiting: make(map[uint16]func(*packets.ControlPacket))}
	p.paho = paho.NewClient(paho.ClientConfig{
		Conn: c.wire, Session: p.state, PacketTimeout: cfg.patience() + connectTimeout, OnClientError: c.fail,
		PingHandler: pinger{paho.NewDefaultPinger(), keepAlive, c.fail},
		OnPublishReceived: []func(paho.PublishReceived) (bool, error){func(r paho.PublishReceived) (bool, error) {
			p.arrive(r.Packet.Packet()) // only QoS 0 comes this way
			return true, nil
		}},
	})
	request := &paho.Connect{
		ClientID: cfg.RemoteClientID, KeepAlive: keepAlive, CleanStart: cfg.CleanStart,
		Username: who.User, UsernameFlag: who.User != "", Password: []byte(who.Password), PasswordFlag: who.Password != "",
		// There is no Maximum Packet Size: the remote broker would drop larger messages, and nobody here would know.
		Properties: &paho.ConnectProperties{ReceiveMaximum: new(cfg.MaxInflight), RequestProblemInfo: true},
	}
	if !cfg.CleanStart {
		request.Properties.SessionExpiryInterval = new(uint32(remoteExpiry / time.Second))
	}
	if cfg.StateTopic != "" {
		request.WillMessage = &paho.WillMessage{Topic: cfg.StateTopic, Payload: []byte("0"), QoS: 1, Retain: true}
	}
	_, err := p.paho.Connect(c.ctx, request)
	return err
}

func (p *paho5) arrive(from *packets.Publish) {
	m := &broker.Message{TopicName: from.Topic, Payload: from.Payload, QoS: broker.QoS(from.QoS), Retain: from.Retain}
	has := cmp.Or(from.Properties, new(packets.Properties))
	props := packet.MessageProperties{ContentType: has.ContentType, ResponseTopic: has.ResponseTopic, CorrelationData: has.CorrelationData}
	if has.PayloadFormat != nil {
		props.PayloadFormat = *has.PayloadFormat
	}
	for _, u := range has.User {
		props.User = append(props.User, packet.UserProperty(u))
	}
	m.Properties = props.Append(nil)
	if has.MessageExpiry != nil {
		m.Expires = p.conn.link.broker.Clock().Now().Add(time.Duration(*has.MessageExpiry) * time.Second)
	}
	p.conn.arrive(incoming{m, func() { p.state.acknowledge(from) }})
}

func (p *paho5) subscribe(l *lane, retained bool) {
	handling := byte(retainedIfNew)
	if retained {
		handling = sendRetained
	}
	granted, err := p.paho.Subscribe(p.conn.ctx, &paho.Subscribe{Subscriptions: []paho.SubscribeOptions{
		{Topic: l.filter, QoS: byte(l.qos), NoLocal: true, RetainAsPublished: true, RetainHandling: handling},
	}})
	if granted == nil {
		p.conn.fail(err)
	}
}

func (p *paho5) unsubscribe(filter string) {
	if ended, err := p.paho.Unsubscribe(p.conn.ctx, &paho.Unsubscribe{Topics: []string{filter}}); ended == nil {
		p.conn.fail(err)
	}
}

func (p *paho5) publish(m *packet.PublishOut) (*answer, error) {
	has := packet.ParseMessageProperties(m.Forward)
	props := &paho.PublishProperties{ContentType: has.ContentType, ResponseTopic: has.ResponseTopic, CorrelationData: has.CorrelationData}
	if has.PayloadFormat != 0 {
		props.PayloadFormat = &has.PayloadFormat
	}
	if m.HasMessageExpiry {
		props.MessageExpiry = &m.MessageExpiry
	}
	for _, u := range has.User {
		props.User.Add(u.Key, u.Value)
	}
	_, err := p.paho.PublishWithOptions(p.conn.ctx,
		&paho.Publish{Topic: m.Topic, Payload: m.Payload, QoS: byte(m.QoS), Retain: m.Retain, Properties: props},
		paho.PublishOptions{Method: paho.PublishMethod_AsyncSend})
	return p.state.latest, err
}

func (p *paho5) close() { _ = p.paho.Disconnect(new(paho.Disconnect)) } // the wire returns no error

// pinger pings at least as often as the Link wants, whatever Keep Alive the remote broker names. A
// missing answer ends the connection with errSilent.
type pinger struct {
	paho.Pinger
	most uint16 // seconds
	fail context.CancelCauseFunc
}

func (p pinger) Run(ctx context.Context, conn net.Conn, keepAlive uint16) error {
	if p.Pinger.Run(ctx, conn, min(cmp.Or(keepAlive, p.most), p.most)) != nil {
		p.fail(errSilent)
	}
	return nil
}
