package mqttclient

import (
	"context"
	"errors"
	"fmt"
	"net"

	"github.com/holdfast-mqtt/holdfast/broker/mqtt/packet"
	"github.com/holdfast-mqtt/holdfast/client/conn"
)

var errNoAck = fmt.Errorf("no acknowledgement within %v", Timeout)

// session implements Client.
type session struct {
	*finish
	o     Options
	link  *conn.Conn
	inbox *conn.Inbox
}

func connect(ctx context.Context, o Options, nc net.Conn) (Client, error) {
	s := &session{finish: newFinish(), o: o, inbox: conn.NewInbox()}
	var err error
	if s.link, err = conn.Open(ctx, nc, conn.Options{Connect: connectPacket(o), Inbox: s.inbox, Timeout: Timeout}); err != nil {
		if refused, ok := errors.AsType[*RefusedError](explainRefusal(o, err)); ok {
			return nil, refused
		}
		return nil, explainConnect(o, err)
	}
	// Both end with the connection. Close does not wait for them, because OnMessage may be stuck on
	// a full pipe.
	go s.receive()
	go func() {
		<-s.link.Done()
		s.inbox.End(s.link.Err())
	}()
	return s, nil
}

// receive passes on messages up to the last one wanted, or to the end of the connection.
func (s *session) receive() {
	var err error
	for last := false; !last && err == nil; {
		err = s.inbox.Next(context.Background(), func(p *packet.Publish) error {
			last = s.o.OnMessage != nil && s.o.OnMessage(messageOf(p, s.o.Version))
			return nil
		})
	}
	s.inbox.Close() // answers must still get through
	if errors.Is(err, conn.ErrSilent) {
		err = fmt.Errorf("%w: %w", ErrConnectionLost, err)
	}
	s.with(explainRefusal(s.o, err))
}

func (s *session) Publish(ctx context.Context, m Message) error {
	ctx, cancel := context.WithTimeoutCause(ctx, Timeout, errNoAck)
	defer cancel()
	return explainRefusal(s.o, s.link.Publish(ctx, publishPacket(m)))
}

func (s *session) Subscribe(ctx context.Context, filters []string, qos byte) (granted []byte, err error) {
	ctx, cancel := context.WithTimeoutCause(ctx, Timeout, errNoAck)
	defer cancel()
	p := value(s.o.Subscribing)
	request := packet.Subscribe{SubscriptionID: uint32(value(p.SubscriptionIdentifier)), UserProperties: p.User}
	for _, f := range filters {
		request.Filters = append(request.Filters, packet.Filter{
			TopicFilter: f, QoS: packet.QoS(qos), RetainAsPublished: s.o.RetainAsPublished && s.o.Version == V5,
		})
	}
	codes, err := s.link.Subscribe(ctx, request)
	for _, code := range codes {
		granted = append(granted, byte(code))
	}
	return granted, explainRefusal(s.o, err)
}

func (s *session) Unsubscribe(ctx context.Context, filters []string) error {
	ctx, cancel := context.WithTimeoutCause(ctx, Timeout, errNoAck)
	defer cancel()
	return explainRefusal(s.o, s.link.Unsubscribe(ctx, packet.Unsubscribe{Filters: filters, UserProperties: value(s.o.Unsubscribing).User}))
}

func (s *session) Close() {
	s.inbox.Close()
	p := value(s.o.Disconnect)
	s.link.Close(&packet.Disconnect{
		HasSessionExpiry: p.SessionExpiryInterval != nil, SessionExpiry: value(p.SessionExpiryInterval),
		Explanation: packet.Explanation{User: p.User},
	})
}
