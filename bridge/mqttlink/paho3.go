package mqttlink

import (
	"math"
	"net"
	"net/url"

	mqtt "github.com/eclipse/paho.mqtt.golang"
	"github.com/eclipse/paho.mqtt.golang/packets"

	"github.com/holdfast-mqtt/holdfast/broker"
	"github.com/holdfast-mqtt/holdfast/broker/mqtt/packet"
)

// bridgeBit in the protocol level asks for No Local and Retain As Published, which MQTT 3 lacks.
const bridgeBit = 0x80

// paho3 is the client for MQTT 3.1 and 3.1.1.
type paho3 struct {
	conn       *connection
	paho       mqtt.Client
	connecting mqtt.Token
}

func (p *paho3) connect(who Credentials) error {
	c, cfg := p.conn, &p.conn.link.cfg
	level := uint(c.version)
	if c.private {
		level |= bridgeBit
	}
	o := mqtt.NewClientOptions().SetProtocolVersion(level).
		SetClientID(cfg.RemoteClientID).SetUsername(who.User).SetPassword(string(who.Password)).
		SetCleanSession(cfg.CleanStart).SetKeepAlive(cfg.KeepAlive).
		SetPingTimeout(math.MaxInt64).SetWriteTimeout(math.MaxInt64). // the wire has the deadlines
		SetAutoReconnect(false).SetAutoAckDisabled(true).SetStore(noStore{}).
		SetCustomOpenConnectionFn(func(*url.URL, mqtt.ClientOptions) (net.Conn, error) { return c.wire, nil }).
		SetConnectionLostHandler(func(_ mqtt.Client, err error) { c.fail(err) }).
		SetDefaultPublishHandler(func(_ mqtt.Client, m mqtt.Message) {
			c.arrive(incoming{&broker.Message{TopicName: m.Topic(), Payload: m.Payload(), QoS: broker.QoS(m.Qos()), Retain: m.Retained()}, m.Ack})
		})
	o.Servers = []*url.URL{c.url}
	if cfg.StateTopic != "" {
		o.SetWill(cfg.StateTopic, "0", 1, true)
	}
	p.paho = mqtt.NewClient(o)
	p.connecting = p.paho.Connect()
	if _, err := await(c.ctx, p.connecting.Done()); err != nil {
		return err
	}
	return p.connecting.Error()
}

func (p *paho3) subscribe(l *lane, _ bool) { p.paho.Subscribe(l.filter, byte(l.qos), nil) }

func (p *paho3) unsubscribe(filter string) { p.paho.Unsubscribe(filter) }

func (p *paho3) publish(m *packet.PublishOut) (*answer, error) {
	t := p.paho.Publish(m.Topic, byte(m.QoS), m.Retain, m.Payload)
	return &answer{done: t.Done(), err: t.Error}, nil
}

func (p *paho3) close() {
	p.connecting.Wait()
	const most = 1000 // ms; it takes none, because the wire no longer blocks
	p.paho.Disconnect(most)
}

// noStore is a Store of Paho's that keeps nothing.
type noStore struct{}

func (noStore) Open()                             {}
func (noStore) Put(string, packets.ControlPacket) {}
func (noStore) Get(string) packets.ControlPacket  { return nil }
func (noStore) All() []string                     { return nil }
func (noStore) Del(string)                        {}
func (noStore) Close()                            {}
func (noStore) Reset()                            {}
