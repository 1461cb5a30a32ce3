package mosquitto

import (
	"cmp"
	"net"
	"regexp"
	"strings"

	"github.com/holdfast-mqtt/holdfast/node/config"
)

var (
	notInName = regexp.MustCompile(`[^\w-]`)
	// shortTopic matches a topic without a QoS: its pattern, and maybe its direction.
	shortTopic = regexp.MustCompile(`^("[^"]*"|[^"\s]\S*)(?:\s+(\S+))?$`)
	versions   = map[string]string{"mqttv31": "3.1", "mqttv311": "3.1.1", "mqttv50": "5"}
)

// bridge converts a connection.
func (c *converter) bridge(s section) {
	head, version := s.get("connection"), s.get("bridge_protocol_version")
	b := config.Bridge{
		ClientID: s.get("remote_clientid", "clientid").value,
		User:     s.get("remote_username", "username").value, Password: s.get("remote_password", "password").value,
		CA: s.get("bridge_cafile").value, Cert: s.get("bridge_certfile").value, Key: s.get("bridge_keyfile").value,
		ALPN: s.get("bridge_alpn").value, Version: versions[version.word()],
		KeepAlive: c.seconds(s.get("keepalive_interval")), CleanStart: c.flag(s.get("cleansession")),
		MaxPacketSize: config.Size(c.number(s.get("bridge_max_packet_size"))),
	}
	if b.Version == "" && version.value != "" {
		c.fault(version, "write mqttv31, mqttv311 or mqttv50")
	}
	if b.ClientID == "" {
		c.note(head, "the bridge gets a new Client Identifier. To keep its remote Session, set client_id to mosquitto's: HOSTNAME.NAME")
	}
	for _, o := range s.all("topic") {
		b.Topics = append(b.Topics, c.topic(o))
	}
	b.StateTopic = c.stateTopic(s, b.ClientID)
	urls := c.addresses(s)
	name := notInName.ReplaceAllString(head.word(), "_")
	switch _, taken := c.Bridges[name]; {
	case len(urls) == 0 || len(b.Topics) == 0:
		c.fault(head, "it needs an address and a topic")
	case taken:
		c.fault(head, "there is another one of this name")
	default:
		b.URL, b.FallbackURLs = urls[0], urls[1:]
		c.Bridges[name] = b
	}
}

// addresses returns the URLs of a bridge.
func (c *converter) addresses(s section) (urls []string) {
	scheme := "mqtt://"
	if c.flag(s.get("bridge_tls_use_os_certs")) || s.get("bridge_cafile", "bridge_capath").value != "" {
		scheme = "mqtts://"
	}
	for _, o := range s.all("bridge_capath") {
		c.note(o, "without ca, the system's authorities are trusted. For others, join their files and set ca")
	}
	list, _, _ := strings.Cut(s.get("address", "addresses").value, "#")
	for host := range strings.FieldsSeq(list) {
		port := "1883"
		if at := strings.LastIndexByte(host, ':'); at >= 0 { // an IPv6 address always has a port
			host, port = host[:at], host[at+1:]
		}
		urls = append(urls, scheme+net.JoinHostPort(strings.Trim(host, "[]"), port))
	}
	return urls
}

// topic returns a topic with its QoS, whose default is 0 in mosquitto.
func (c *converter) topic(o *option) string {
	line := o.value
	if at := strings.Index(line, " #"); at >= 0 { // only the first word can be a wildcard
		line = strings.TrimSpace(line[:at])
	}
	if m := shortTopic.FindStringSubmatch(line); m != nil {
		line = m[1] + " " + cmp.Or(m[2], "out") + " 0"
	}
	switch t, err := config.ParseBridgeTopic(line); {
	case err != nil: // validate reports it
	case t.QoS == 0:
		c.note(o, "with QoS 0 nothing is kept while the bridge is down: write 1 for that")
	case t.QoS == 2:
		c.note(o, "QoS 2 crosses as QoS 1: a message may arrive twice")
	}
	return line
}

// stateTopic returns the topic at which mosquitto tells the remote broker of the bridge's state.
func (c *converter) stateTopic(s section, clientID string) string {
	on, name := s.get("notifications"), s.get("notification_topic").value
	if c.flag(s.get("notifications_local_only")) || on.value != "" && !c.flag(on) {
		return ""
	}
	if name == "" && clientID != "" {
		return "$SYS/broker/connection/" + clientID + "/state"
	}
	return name
}
