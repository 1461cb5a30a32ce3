package mosquitto

import (
	"cmp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/holdfast-mqtt/holdfast/node/config"
)

// general converts the options of the whole broker.
func (c *converter) general(s section) {
	if o := s.get("persistence"); c.flag(o) {
		c.note(o, "mosquitto's stored messages are not taken over. Set data to a directory for holdfast's")
	} else if o.value != "" {
		c.Data = config.InMemory
	}
	set(c.Broker, "max_packet_size", c.packetSize(s))
	set(c.Broker, "max_inflight", c.number(s.get("max_inflight_messages")))
	set(c.Broker, "max_keep_alive", c.seconds(s.get("max_keepalive")))
	for _, o := range s.all("max_queued_messages", "max_queued_bytes") {
		if n := c.number(o); n > 0 {
			c.Broker[o.name] = n
		} else {
			c.note(o, "every queue has a bound here: see broker."+o.name)
		}
	}
	for _, o := range s.all("sys_interval") {
		c.Broker["sys_interval"] = c.seconds(o)
	}
	for _, o := range s.all("persistent_client_expiration") {
		word := o.word()
		hours := map[byte]uint64{'h': 1, 'd': 24, 'w': 7 * 24, 'm': 30 * 24, 'y': 365 * 24}[word[len(word)-1]]
		n, err := strconv.ParseUint(word[:len(word)-1], 10, 32)
		if err != nil || hours == 0 || n*hours > 100*365*24 {
			c.fault(o, "write a number and h, d, w, m or y, 100 years at most")
			continue
		}
		c.Broker["session_expiry_max"] = strconv.FormatUint(n*hours, 10) + "h"
	}
}

// packetSize returns the lower of mosquitto's limits for packets and for payloads, or 0 if there is none.
func (c *converter) packetSize(s section) config.Size {
	const headroom, largest = 1 << 10, 1<<28 - 1
	o := s.get("message_size_limit")
	size := c.number(s.get("max_packet_size"))
	if payload := c.number(o); payload > 0 {
		c.note(o, "only whole packets are bounded here, so up to 1 KiB was added for topic and properties")
		size = min(cmp.Or(size, largest), min(payload, largest)+headroom)
	} else if o.value != "" && size == 0 {
		c.note(o, "every packet has a bound here: see broker.max_packet_size")
	}
	return config.Size(size)
}

func (c *converter) seconds(o *option) time.Duration { return time.Duration(c.number(o)) * time.Second }

// needless are the options that tune what holdfast does by itself, or that are part of another one.
var needless = strings.Fields(`autosave_interval autosave_on_changes persistence_file persistence_location pid_file set_tcp_nodelay
	connection_messages log_facility log_timestamp log_timestamp_format websockets_log_level websockets_headers_size dhparamfile
	try_private restart_timeout bridge_attempt_unsubscribe local_clientid local_password socket_domain`)

// restrictions are the options that keep somebody out, with what to do instead.
var restrictions = map[string]string{
	"plugin":                   "there are no such plugins: see auth.http_url and auth.acl_file",
	"auth_plugin":              "there are no such plugins: see auth.http_url and auth.acl_file",
	"global_plugin":            "there are no such plugins: see auth.http_url and auth.acl_file",
	"psk_hint":                 "there is no TLS-PSK, so this listener would not encrypt: give it a certificate",
	"bridge_psk":               "there is no TLS-PSK, so this bridge would not encrypt: use mqtts://",
	"crlfile":                  "revoked certificates would be accepted: list their users in auth.ban_file",
	"mount_point":              "give the listener the option app=NAME, which keeps its clients apart",
	"bind_interface":           "write the interface's address into the listener's URL",
	"clientid_prefixes":        "all Client Identifiers would be accepted: see auth.acl_file",
	"use_subject_as_username":  "choose one field of the certificate with auth.certificate_user",
	"use_username_as_clientid": "clients would choose their identifiers: write %u in place of %c in the rules",
	"local_username":           "rules do not apply to bridges here: narrow the bridge's topics",
	"password_file":            "it belongs to no listener: see auth.password_file",
	"acl_file":                 "it belongs to no listener: see auth.acl_file",
}

// advice says what to do instead of other options.
var advice = map[string]string{
	"log_dest":            "the log goes to standard error",
	"log_type":            "see log_level",
	"user":                "start holdfast as that user",
	"memory_limit":        "set the variable GOMEMLIMIT",
	"queue_qos0_messages": "only messages of QoS 1 and 2 are kept",
	"bridge_insecure":     "the name in the certificate is always checked: set server_name to it",
	"round_robin":         "the bridge always tries url first",
	"start_type":          "the bridge is always connected",
}

// leftOver deals with an option that was not converted.
func (c *converter) leftOver(o *option) {
	known := restrictions[o.name] != "" || advice[o.name] != ""
	switch {
	case slices.Contains(needless, o.name), known && o.word() == "false":
	case restrictions[o.name] != "":
		c.unresolved(o, restrictions[o.name])
	default:
		c.note(o, "left out: "+cmp.Or(advice[o.name], "holdfast has no such setting"))
	}
}
