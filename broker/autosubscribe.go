package broker

import (
	"strings"

	"github.com/holdfast-mqtt/holdfast/broker/topic"
)

// AutoSubscription is a subscription that every client gets without asking for it.
type AutoSubscription struct {
	// TopicFilter may hold placeholders: %c is the Client Identifier, %u the User Name, %a the App
	// and %% a percent sign. Clients choose their names, and must not choose topics that way. So a
	// client does not get the subscription if a name in it is empty or holds '+', '#' or '/', or if
	// it would make the first level begin with '$' or be inbox, group or broadcast.
	TopicFilter string
	Options     topic.Options
}

// Validate returns an error if the Topic Filter is not valid, whatever replaces its placeholders.
func (a *AutoSubscription) Validate() error {
	filter, ok := a.expand("x", "x", "x")
	if !ok {
		return topic.ValidateFilter(a.TopicFilter)
	}
	return topic.ValidateFilter(filter)
}

// expand fills in the placeholders. It returns false if the client does not get the subscription.
func (a *AutoSubscription) expand(clientID, user, app string) (filter string, ok bool) {
	if !strings.Contains(a.TopicFilter, "%") {
		return a.TopicFilter, true
	}
	var b strings.Builder
	rest := a.TopicFilter
	for {
		before, after, found := strings.Cut(rest, "%")
		b.WriteString(before)
		if !found {
			break
		}
		value := ""
		switch {
		case strings.HasPrefix(after, "c"):
			value = clientID
		case strings.HasPrefix(after, "u"):
			value = user
		case strings.HasPrefix(after, "a"):
			value = app
		case strings.HasPrefix(after, "%"):
			value = "%"
		}
		if value == "" || strings.ContainsAny(value, "+#/") {
			return "", false
		}
		b.WriteString(value)
		rest = after[1:]
	}
	return b.String(), !a.chosen(b.String())
}

// chosen reports whether a name has turned the first level of the filter into one with a special
// meaning.
func (a *AutoSubscription) chosen(filter string) bool {
	shared := strings.HasPrefix(a.TopicFilter, "$share/") // not the filter: a name may be $share
	was, is := firstLevel(a.TopicFilter, shared), firstLevel(filter, shared)
	if was == is {
		return false
	}
	switch is {
	case "inbox", "group", "broadcast":
		return true
	}
	return strings.HasPrefix(is, "$") && !strings.HasPrefix(was, "$")
}

// firstLevel returns the first level of a filter. If shared is true, it skips $share/ShareName/.
func firstLevel(filter string, shared bool) string {
	levels := strings.SplitN(filter, "/", 4)
	if shared {
		levels = levels[min(2, len(levels)-1):]
	}
	return levels[0]
}

// autoSubscribe makes the subscriptions that every client gets, and those that the front makes for this
// one. Subscriptions that the Session already has stay as they are.
func (p pendingConnect) autoSubscribe(s *Session) {
	auto := p.App.broker.cfg.AutoSubscribe
	if p.Internal {
		auto = nil
	}
	if len(auto)+len(p.Subscriptions) == 0 {
		return
	}
	known := s.lookUp(len(auto) + len(p.Subscriptions))
	add := func(sub Subscribe) {
		if known.find(sub.TopicFilter) < 0 && known.subscribe(sub, -1) == nil && !sub.Fleeting {
			s.recordChanged()
		}
	}
	for i := range auto {
		if filter, ok := auto[i].expand(s.clientID, p.User, s.app.name); ok && topic.ValidateFilter(filter) == nil {
			add(Subscribe{TopicFilter: filter, Options: auto[i].Options})
		}
	}
	for _, sub := range p.Subscriptions {
		add(sub)
	}
}
