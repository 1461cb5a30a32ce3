package push

import (
	"cmp"
	"context"
	"strings"
	"time"

	"github.com/holdfast-mqtt/holdfast/broker"
	"github.com/holdfast-mqtt/holdfast/broker/topic"
)

// MaxMembers is the largest number of devices in a group.
const MaxMembers = 100_000

// Group lists devices of a group.
type Group struct {
	Name    string   `json:"name"`
	Devices []string `json:"devices" doc:"Client Identifiers, sorted."`
	Next    string   `json:"next,omitempty" doc:"Value of the parameter after for further devices."`
}

func groupPrefix(name string) string { return "g/" + name + "\x00" }

func checkGroup(field, name string) *Fault {
	if err := topic.ValidateName("group/" + name); name == "" || err != nil || len(name) > maxKey {
		return fault(Wrong, field, "%q is not a name for a group: it must have 1 to %d bytes, without + and #", name, maxKey)
	}
	return nil
}

// Bind adds a device to a group, or removes it. The device need not be known yet. It blocks until this
// is on disk.
func (s *Service) Bind(ctx context.Context, app, group, device string, member bool) error {
	if f := checkGroup("group", group); f != nil {
		return f
	}
	if f := checkDevice("device", device); f != nil {
		return f
	}
	var value []byte
	if member {
		value = []byte{}
	}
	written := make(written, 1)
	s.cfg.Store.SetValue(app, groupPrefix(group)+device, value, time.Time{}, written)
	if f := written.wait(ctx); f != nil {
		return f
	}
	return nil
}

// written is a Commit with room for its one result.
type written chan error

// Committed implements broker.Commit.
func (w written) Committed(err error) { w <- err }

// wait blocks until the value is on disk.
func (w written) wait(ctx context.Context) *Fault {
	select {
	case err := <-w:
		return storeFault(err)
	case <-ctx.Done():
		return fault(Failed, "", "the store has not answered: %v", context.Cause(ctx))
	}
}

// Group lists the devices of a group after the given one, at most limit. It blocks.
func (s *Service) Group(ctx context.Context, app, name, after string, limit int) (*Group, error) {
	if f := checkGroup("group", name); f != nil {
		return nil, f
	}
	g := &Group{Name: name, Devices: []string{}}
	prefix := groupPrefix(name)
	if after != "" {
		after = prefix + after
	}
	f := s.loadAll(ctx, app, prefix, after, func(v broker.Value) bool {
		if len(g.Devices) == limit {
			g.Next = g.Devices[limit-1]
			return false
		}
		g.Devices = append(g.Devices, strings.TrimPrefix(v.Key, prefix))
		return true
	})
	if f != nil {
		return nil, f
	}
	return g, nil
}

// members returns all devices of a group. If there are more than most, it returns one more than that.
func (s *Service) members(ctx context.Context, app, name string, most int) ([]string, *Fault) {
	var ids []string
	prefix := groupPrefix(name)
	f := s.loadAll(ctx, app, prefix, "", func(v broker.Value) bool {
		ids = append(ids, strings.TrimPrefix(v.Key, prefix))
		return len(ids) <= most
	})
	if f = cmp.Or(f, checkMembers(name, len(ids))); f != nil {
		return nil, f
	}
	return ids, nil
}

// checkMembers returns why a group of that size cannot be sent to at once, or nil.
func checkMembers(name string, size int) *Fault {
	switch {
	case size == 0:
		return fault(NotFound, "to.group", "group %q has no devices", name)
	case size > MaxMembers:
		return fault(TooLarge, "to.group", "group %q has more than %d devices", name, MaxMembers)
	}
	return nil
}
