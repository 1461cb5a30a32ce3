package mosquitto

import (
	"slices"
	"strings"
)

// section holds the options of a listener, of a bridge, or of the whole broker.
type section []*option

// all returns the options with one of the names, which then count as used.
func (s section) all(names ...string) (found []*option) {
	for _, o := range s {
		if slices.Contains(names, o.name) {
			o.used, found = true, append(found, o)
		}
	}
	return found
}

// get returns the last of them, or one without a value.
func (s section) get(names ...string) *option {
	if found := s.all(names...); len(found) > 0 {
		return found[len(found)-1]
	}
	return &option{name: names[0]}
}

// Where options belong. Those of a bridge may also begin with bridge_ or remote_.
var (
	listenerOptions = strings.Fields(`listener protocol certfile keyfile cafile capath require_certificate use_identity_as_username
		use_username_as_clientid max_connections socket_domain`)
	securityOptions = strings.Fields(`allow_anonymous password_file acl_file`)
	bridgeOptions   = strings.Fields(`connection address addresses topic cleansession clientid username password keepalive_interval
		notifications notifications_local_only notification_topic`)
)

// file is a configuration, by sections.
type file struct {
	general   section
	listeners []section // the first is the default listener, which port and bind_address describe
	bridges   []section
}

// divide puts each option into its section. A section does not end where one of the other kind begins.
func (c *converter) divide(options section) *file {
	f := &file{listeners: make([]section, 1)}
	perListener := c.flag(options.get("per_listener_settings"))
	for _, o := range options {
		switch o.name {
		case "listener":
			f.listeners = append(f.listeners, nil)
		case "connection":
			f.bridges = append(f.bridges, nil)
		}
		to := &f.general
		switch {
		case o.name == "port" || o.name == "bind_address":
			to = &f.listeners[0]
		case slices.Contains(listenerOptions, o.name), perListener && slices.Contains(securityOptions, o.name):
			to = &f.listeners[len(f.listeners)-1]
		case slices.Contains(bridgeOptions, o.name), strings.HasPrefix(o.name, "bridge_"), strings.HasPrefix(o.name, "remote_"):
			if len(f.bridges) == 0 {
				c.fault(o, "it must follow a line `connection NAME`")
				continue
			}
			to = &f.bridges[len(f.bridges)-1]
		}
		*to = append(*to, o)
	}
	return f
}
