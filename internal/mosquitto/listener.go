package mosquitto

import (
	"cmp"
	"net"
	"slices"
	"strconv"
	"strings"
)

// listeners converts the listeners, and who may use them.
func (c *converter) listeners(f *file) {
	all := f.listeners
	hasDefault := all[0].get("port", "bind_address").value != ""
	localOnly := !hasDefault && len(all) == 1 // mosquitto then lets in everybody on this machine
	if !hasDefault && !localOnly {
		all = all[1:]
	}
	anonymous, certified := 0, 0
	for _, s := range all {
		s = slices.Concat(f.general, s)
		needsCert := c.flag(s.get("require_certificate"))
		c.Listen = append(c.Listen, c.listener(s, localOnly, needsCert))
		c.share(c.Auth, "password_file", s.get("password_file"))
		c.share(c.Auth, "acl_file", s.get("acl_file"))
		allow := s.get("allow_anonymous")
		switch passwords := s.get("password_file").value != ""; {
		case needsCert && c.flag(s.get("use_identity_as_username")):
			c.Auth["certificate_user"] = "cn"
			certified++
			if c.flag(s.get("use_username_as_clientid")) {
				c.Auth["certificate_client_id"] = "cn"
			}
		case c.flag(allow) || localOnly && allow.value == "" && !passwords:
			anonymous++
		case !passwords:
			c.Unresolved = append(c.Unresolved, c.Listen[len(c.Listen)-1]+" has neither users nor anonymous clients: set auth or allow_anonymous")
		}
	}
	if certified > 0 && certified < strings.Count(strings.Join(c.Listen, " "), "client-cert=") {
		c.Unresolved = append(c.Unresolved, "use_identity_as_username differs between listeners: here a certificate lets its client in on all that ask for one")
	}
	switch {
	case anonymous == 0:
	case anonymous+certified < len(all):
		c.Unresolved = append(c.Unresolved, "allow_anonymous differs between listeners: here all have the same users. auth.anonymous would open all of them")
	default:
		c.AllowAnonymous = !localOnly
		set(c.Auth, "anonymous", c.Auth["password_file"] != nil || certified > 0)
	}
}

// listener returns the URL of a listener.
func (c *converter) listener(s section, localOnly, needsCert bool) string {
	o := s.get("listener", "port")
	port, host := cmp.Or(o.word(), "1883"), s.get("bind_address").word()
	if words := strings.Fields(o.value); len(words) > 1 && words[1][0] != '#' {
		host = words[1]
	}
	if _, err := strconv.ParseUint(port, 10, 16); err != nil {
		c.fault(o, "write a port of 0 to 65535, and maybe a space and an address")
	}
	if localOnly {
		host = "127.0.0.1"
	} else if host == "" && s.get("socket_domain").word() == "ipv4" {
		host = "0.0.0.0"
	}
	url := c.scheme(s) + "://" + net.JoinHostPort(host, port)
	if port == "0" {
		url = "unix://" + host
	}
	var query []string
	if s.get("cafile", "capath"); needsCert { // mosquitto needs them only to verify clients
		c.share(c.TLS, "ca", s.get("cafile"))
		query = append(query, "client-cert=required")
	}
	if n := c.number(s.get("max_connections")); n > 0 {
		query = append(query, "max-connections="+strconv.Itoa(n))
	}
	return strings.TrimSuffix(url+"?"+strings.Join(query, "&"), "?")
}

// scheme returns the scheme of a listener's URL, and takes over its certificate.
func (c *converter) scheme(s section) string {
	o := s.get("protocol")
	scheme, ok := map[string]string{"": "mqtt", "mqtt": "mqtt", "websockets": "ws"}[o.word()]
	if !ok {
		c.fault(o, "write mqtt or websockets")
	}
	c.share(c.TLS, "key", s.get("keyfile"))
	if cert := s.get("certfile"); cert.value != "" {
		c.share(c.TLS, "cert", cert)
		return scheme + "s"
	}
	return scheme
}

// share sets a key that all listeners have in common.
func (c *converter) share(section map[string]any, key string, o *option) {
	if had, ok := section[key]; ok && o.value != "" && had != o.value {
		c.unresolved(o, "all listeners have the same one here, and the first was taken: join the files, or run two nodes")
		return
	}
	set(section, key, o.value)
}
