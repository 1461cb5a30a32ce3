package node

import (
	"crypto/tls"
	"log/slog"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/holdfast-mqtt/holdfast/broker"
	"github.com/holdfast-mqtt/holdfast/center"
	"github.com/holdfast-mqtt/holdfast/internal/usage"
	"github.com/holdfast-mqtt/holdfast/node/config"
)

// Config configures a Node: the settings that a file can contain, and values that only a Go program
// can give. The zero value is the node that `holdfast serve` starts without flags, but without a
// log. [New] copies the Config. What it points to belongs to the Node until Run has returned.
type Config struct {
	// Settings holds everything that the configuration file can set. Start with [config.Default] or
	// [config.Edge]; nil means config.Default. Do not change it after New.
	Settings *config.Config

	// Log gets the messages for operators; nil discards them. The Node logs from its event loops,
	// so a handler that blocks stops them.
	Log *slog.Logger

	// Hooks observe and change what happens in the broker. They are called in this order, after the
	// file of bans has been checked. The interfaces of package broker say what each may do.
	Hooks []broker.Hook

	// Authenticator decides who may connect, before the authenticators of Settings are asked. If it
	// is set, the listeners may be reachable from other machines. nil means none.
	Authenticator broker.Authenticator

	// Enhanced holds authentication methods of MQTT 5, in addition to that of auth.scram_file. If
	// there is one, the listeners may be reachable from other machines, too.
	Enhanced []broker.EnhancedAuthenticator

	// Authorizer says what clients may do. It replaces auth.acl_file. nil leaves this to Settings.
	Authorizer broker.Authorizer

	// TLS is the configuration of the TLS listeners. It replaces the files of Settings; nil uses
	// the files. A listener's option client-cert overrides ClientAuth and needs ClientCAs.
	TLS *tls.Config

	// Store keeps Sessions and messages. It replaces the data directory. The caller closes it after
	// Run has returned. nil uses the directory, or the memory, that Settings names.
	Store broker.Store

	// Metrics is another registry for the Node's metrics, besides the one that the API shows. They
	// stay in it until Run returns. Two Nodes need two registries, or
	// [prometheus.WrapRegistererWith] and a label. nil means none.
	Metrics prometheus.Registerer

	// LogControl lets operators change the level of Log through the API. With nil they cannot.
	LogControl center.LogControl

	// Version appears in $SYS/broker/version, which clients can read, and in the metrics. Empty
	// means "unknown".
	Version string

	// OwnsProcess lets the Node tune the Go runtime: the number of processors and how eagerly
	// garbage is collected, unless GOMAXPROCS and GOGC are set. Use it only if the process does
	// nothing else and has only one Node. false leaves the runtime alone.
	OwnsProcess bool

	usage *usage.Table // shared by all parts of a node in a cluster; nil for a single node
}

// given replaces the name of a file in checked settings if the program has given its content as a
// value.
const given = "(given by the program)"

// checkable returns a copy of s for the checks of package config. Where the program has given a
// value in c, the copy has a placeholder, so that the checks do not report the setting as missing.
func (c *Config) checkable(s *config.Config) *config.Config {
	filled := *s
	if c.Store != nil {
		filled.Data = config.InMemory // there is no directory
	}
	if c.TLS != nil {
		filled.TLS = config.TLS{Cert: given, Key: given, CA: given}
	}
	if c.Authenticator != nil || len(c.Enhanced) > 0 {
		filled.Auth.PasswordFile = given
	}
	return &filled
}

// withDefaults returns a copy of c with Settings, Log and Version set, and in a cluster with its usage.
func (c Config) withDefaults() Config {
	if c.Settings == nil {
		c.Settings = config.Default()
	}
	if c.Log == nil {
		c.Log = slog.New(slog.DiscardHandler)
	}
	if c.Version == "" {
		c.Version = "unknown"
	}
	if c.Settings.Cluster.Listen != "" {
		c.usage = usage.New()
	}
	if c.Store != nil {
		s := *c.Settings
		s.Data = config.InMemory
		c.Settings = &s
	}
	return c
}

// showTests passes parts of a node, or their configurations, to the hooks of this module's tests. These change what
// no setting can, such as the clocks. It is no promise to other programs.
func (c *Config) showTests(parts ...any) {
	for _, h := range c.Hooks {
		if test, ok := h.(interface{ PartForTest(any) }); ok {
			for _, part := range parts {
				test.PartForTest(part)
			}
		}
	}
}
