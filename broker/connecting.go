package broker

import (
	"cmp"
	"errors"
	"net/netip"

	"github.com/holdfast-mqtt/holdfast/broker/refusal"
)

// Connecting describes a client that has been authenticated and is about to be connected.
type Connecting struct {
	App      string // this and the next two as authentication has determined them
	ClientID string
	User     string         // empty if it has none
	Remote   netip.AddrPort // as in ConnectRequest
	Listener string         // likewise
	Protocol string         // likewise
	Version  uint8          // likewise
	Bridge   bool           // the client says that it is the bridge of another broker, which only MQTT 3 can
}

// ConnectInterceptor has the last word on whether a client may connect. It is asked after
// authentication, for every protocol. Several are asked in the order of Config.Hooks, until one
// refuses.
type ConnectInterceptor interface {
	// OnConnect is called on the client's loop, by several loops at once, and must not block. An
	// error refuses the client before its Session or an older connection is touched: as banned if
	// the error wraps ErrBanned, else as not authorized. c is valid only during the call. A panic
	// refuses the client, too.
	OnConnect(c *Connecting) error
}

// mayEnter asks the ConnectInterceptors about a client. The error is ErrBanned or ErrNotAuthorized.
func (b *Broker) mayEnter(c *Connect) error {
	if b.hooks == nil || len(b.hooks.doors) == 0 {
		return nil
	}
	who := &Connecting{
		App: c.App.name, ClientID: cmp.Or(c.Beside, c.ClientID), User: c.User,
		Remote: c.Remote, Listener: c.Listener, Protocol: c.Protocol, Version: c.Version, Bridge: c.Bridge,
	}
	for _, i := range b.hooks.doors {
		if err := b.askDoor(i, who); err != nil {
			b.rejected.Add(1)
			if errors.Is(err, ErrBanned) {
				b.refused(c, refusal.Ban, err.Error())
				return ErrBanned
			}
			b.refused(c, refusal.Login, "a hook does not let it in: "+err.Error())
			return ErrNotAuthorized
		}
	}
	return nil
}

func (b *Broker) askDoor(i ConnectInterceptor, c *Connecting) (err error) {
	err = ErrHookPanicked
	defer b.contain(HookSession)
	return i.OnConnect(c)
}
