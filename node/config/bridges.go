package config

import (
	"errors"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/holdfast-mqtt/holdfast/broker/topic"
)

// Bridges maps the name of a bridge to its settings.
type Bridges map[string]Bridge

// Bridge links the node to another MQTT broker. Zero fields take the defaults in docs/bridges.md.
type Bridge struct {
	// URL is the remote broker: mqtt://, mqtts://, ws:// or wss://.
	URL string `yaml:"url"`
	// FallbackURLs are tried in their order when URL cannot be reached.
	FallbackURLs []string `yaml:"fallback_urls,omitempty"`
	// Topics say which messages cross, each as [ParseBridgeTopic] reads it.
	Topics BridgeTopics `yaml:"topics"`
	// App is the App whose messages cross.
	App string `yaml:"app,omitempty"`

	// ClientID is the Client Identifier at the remote broker.
	ClientID string `yaml:"client_id,omitempty"`
	// User is the User Name there.
	User string `yaml:"user,omitempty"`
	// Password is the user's password.
	Password string `yaml:"password,omitempty"`
	// PasswordFile is a file with the password, in place of Password.
	PasswordFile string `yaml:"password_file,omitempty"`
	// CA is the PEM file of the authorities that verify the remote broker.
	CA string `yaml:"ca,omitempty"`
	// Cert is the PEM file of the bridge's own certificate.
	Cert string `yaml:"cert,omitempty"`
	// Key is the PEM file of its private key.
	Key string `yaml:"key,omitempty"`
	// ServerName is the name in the remote broker's certificate, if that is not the host of the URL.
	ServerName string `yaml:"server_name,omitempty"`
	// ALPN is the protocol to ask for in the TLS handshake.
	ALPN string `yaml:"alpn,omitempty"`

	// Version is the version of MQTT: 5, 3.1.1 or 3.1.
	Version string `yaml:"version,omitempty"`
	// KeepAlive is the Keep Alive, in whole seconds.
	KeepAlive time.Duration `yaml:"keep_alive,omitempty"`
	// CleanStart makes the remote broker keep nothing between connections.
	CleanStart bool `yaml:"clean_start,omitempty"`
	// StateTopic is a Topic Name at the remote broker that says whether the bridge is connected.
	StateTopic string `yaml:"state_topic,omitempty"`

	// MaxQueuedMessages bounds the messages that wait for the remote broker.
	MaxQueuedMessages int `yaml:"max_queued_messages,omitempty"`
	// MaxQueuedBytes bounds the same in bytes.
	MaxQueuedBytes Size `yaml:"max_queued_bytes,omitempty"`
	// MaxInflight bounds the unacknowledged messages in each direction.
	MaxInflight int `yaml:"max_inflight,omitempty"`
	// MaxPacketSize is the largest packet that the remote broker takes.
	MaxPacketSize Size `yaml:"max_packet_size,omitempty"`
	// KeepRefused repeats a message that the remote broker forbids, instead of dropping it.
	KeepRefused bool `yaml:"keep_refused,omitempty"`
	// LoopWindow is how long fingerprints of messages are remembered. nil is the default, 0 not at all.
	LoopWindow *time.Duration `yaml:"loop_window,omitempty"`
}

const (
	maxBridges        = 100
	maxBridgeTopics   = 1000
	maxBridgeInflight = 10_000
	maxBridgeMessages = 100_000_000
	maxBridgeBytes    = 2 << 30
)

// URLs returns URL and FallbackURLs. It cannot fail after a successful [Config.Validate].
func (b *Bridge) URLs() (all []*url.URL, err error) {
	for _, raw := range append([]string{b.URL}, b.FallbackURLs...) {
		u, err := parseBridgeURL(raw)
		if err != nil {
			return nil, fmt.Errorf("%q: %w", redactURL(raw), err)
		}
		all = append(all, u)
	}
	return all, nil
}

func parseBridgeURL(raw string) (*url.URL, error) {
	u, err := url.Parse(raw)
	if err != nil || u.Hostname() == "" || !slices.Contains([]string{"mqtt", "mqtts", "ws", "wss"}, u.Scheme) {
		return nil, errors.New("write mqtt://HOST:PORT, mqtts://HOST:PORT, ws://HOST:PORT/PATH or wss://HOST:PORT/PATH")
	}
	switch port, err := strconv.ParseUint(u.Port(), 10, 16); {
	case u.Port() != "" && (err != nil || port == 0):
		return nil, errors.New("the port is not within 1 and 65535")
	case u.User != nil:
		return nil, errors.New("write the credentials as user and password_file")
	case strings.HasPrefix(u.Scheme, "mqtt") && (len(u.Path) > 1 || u.RawQuery != ""):
		return nil, errors.New("only ws:// and wss:// have a path or a query")
	}
	return u, nil
}

func (all Bridges) check(f *faults) {
	within(f, "bridges", len(all), 0, maxBridges)
	for _, name := range slices.Sorted(maps.Keys(all)) {
		if !hookName.MatchString(name) {
			f.add("bridges", "%q: a name of 1 to 64 letters, digits, - and _", name)
		}
		at, b := "bridges."+name+".", all[name]
		b.checkRemote(f, at)
		b.checkTopics(f, at)
		b.checkBounds(f, at)
	}
}

func (b *Bridge) checkRemote(f *faults, at string) {
	urls, err := b.URLs()
	secure := slices.ContainsFunc(urls, func(u *url.URL) bool { return u.Scheme == "mqtts" || u.Scheme == "wss" })
	if err != nil {
		f.add(at+"url", "%w", err)
	} else if !secure && b.CA+b.Cert+b.ServerName+b.ALPN != "" {
		f.add(at+"url", "there are settings for TLS: write mqtts:// or wss://")
	}
	if (b.Cert == "") != (b.Key == "") {
		f.add(at+"cert", "set both cert and key, or neither")
	}
	if b.Password != "" && b.PasswordFile != "" {
		f.add(at+"password", "set only one of password and password_file")
	}
	if b.Password+b.PasswordFile != "" && b.User == "" {
		f.add(at+"user", "there is a password, and no user for it")
	}
	if b.Version != "" {
		f.oneOf(at+"version", b.Version, "5", "3.1.1", "3.1")
	}
}

func (b *Bridge) checkTopics(f *faults, at string) {
	if len(b.Topics) == 0 || len(b.Topics) > maxBridgeTopics {
		f.add(at+"topics", `list 1 to %d topics, as in [sensors/# out]`, maxBridgeTopics)
	}
	for i, line := range b.Topics {
		if _, err := ParseBridgeTopic(line); err != nil {
			f.add(fmt.Sprintf("%stopics[%d]", at, i), "%q: %w", line, err)
		}
	}
	if err := topic.ValidateName(b.StateTopic); err != nil && b.StateTopic != "" {
		f.add(at+"state_topic", "%w", err)
	}
	if err := checkApp(b.App); err != nil && b.App != "" {
		f.add(at+"app", "%w", err)
	}
}

func (b *Bridge) checkBounds(f *faults, at string) {
	within(f, at+"keep_alive", b.KeepAlive, 0, 65535*time.Second)
	f.wholeSeconds(at+"keep_alive", b.KeepAlive)
	within(f, at+"max_queued_messages", b.MaxQueuedMessages, 0, maxBridgeMessages)
	within(f, at+"max_queued_bytes", b.MaxQueuedBytes, 0, maxBridgeBytes)
	within(f, at+"max_inflight", b.MaxInflight, 0, maxBridgeInflight)
	within(f, at+"max_packet_size", b.MaxPacketSize, 0, 256<<20)
	if b.LoopWindow != nil {
		within(f, at+"loop_window", *b.LoopWindow, 0, time.Hour)
	}
}

// redacted returns a copy without secrets.
func (all Bridges) redacted() Bridges {
	shown := maps.Clone(all)
	for name, b := range shown {
		b.URL, b.FallbackURLs = redactURL(b.URL), slices.Clone(b.FallbackURLs)
		for i, u := range b.FallbackURLs {
			b.FallbackURLs[i] = redactURL(u)
		}
		if b.Password != "" {
			b.Password = hidden
		}
		shown[name] = b
	}
	return shown
}
