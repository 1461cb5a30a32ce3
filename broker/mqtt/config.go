package mqtt

import (
	"log/slog"
	"time"

	"github.com/holdfast-mqtt/holdfast/broker"
	"github.com/holdfast-mqtt/holdfast/broker/login"
	"github.com/holdfast-mqtt/holdfast/broker/refusal"
	"github.com/holdfast-mqtt/holdfast/internal/usage"
)

// Config holds the settings of a Server. Zero fields take the default.
type Config struct {
	// Broker is where Sessions live. Required.
	Broker *broker.Broker
	// Logger gets what operators must know. nil discards it.
	Logger *slog.Logger
	// Refusals records what clients are refused. nil records nothing.
	Refusals *refusal.Recorder
	// Authenticator decides who may connect. nil accepts everybody.
	Authenticator broker.Authenticator
	// Enhanced lists the authentication methods of MQTT 5, which clients name in CONNECT.
	Enhanced []broker.EnhancedAuthenticator
	// Logins runs authentication outside the loops. If it has no space, clients are told that the
	// server is busy. The caller must stop it, after the Server. nil means that the Server has its
	// own pool.
	Logins *login.Pool
	// Authorizer decides what clients may publish and subscribe to, unless their own Permissions
	// do. nil allows everything, except publishing below $SYS/, which nobody may.
	Authorizer broker.Authorizer
	// DisconnectForbidden disconnects a client that publishes something it may not publish, in MQTT
	// 5 with Reason Code 0x87. Otherwise only the message is refused: with 0x87 in MQTT 5, while in
	// MQTT 3 it is acknowledged and discarded.
	DisconnectForbidden bool
	// ConnectTimeout is how long a client may take to send CONNECT. Default 10 s.
	ConnectTimeout time.Duration
	// MaxPacketSize bounds packets from clients, in bytes. Default 1 MiB.
	MaxPacketSize int
	// ReceiveMaximum is how many QoS 1 and 2 publishes of one client may be unanswered. MQTT 5
	// clients are told, and are disconnected if they exceed it. Default 1,024.
	ReceiveMaximum int
	// TopicAliasMaximum is how many Topic Aliases a connection may have in each direction. Default
	// 32; negative means none.
	TopicAliasMaximum int
	// MaxKeepAlive bounds the Keep Alive of MQTT 5 clients, which are told. 0 means no bound.
	MaxKeepAlive time.Duration
	// MaxTopicLevels bounds the levels of Topic Names and Topic Filters. Default 256.
	MaxTopicLevels int
	// MaxDeferredBytes bounds the bytes of one client's publishes that wait for slow subscribers.
	// Beyond it further publishes of the client wait, too. Default 256 KiB.
	MaxDeferredBytes int
	// RefusePause is how long an MQTT 3 connection is paused before it is closed, after the broker
	// could not accept a message. Default 5 s.
	RefusePause time.Duration
	// SysInterval is the time between two updates of the topics below $SYS. Default 10 s; negative
	// turns these topics off.
	SysInterval time.Duration
	// Version is shown in $SYS/broker/version.
	Version string
	// Usage is set by a node of a cluster. The topics below $SYS then have the figures of the whole cluster. Other
	// programs leave it nil.
	Usage *usage.Table

	pingWait time.Duration // replaces maxPingWait in tests; negative means none
}

func (c Config) withDefaults() Config {
	def := func(p *int, v int) {
		if *p == 0 {
			*p = v
		}
	}
	if c.Logger == nil {
		c.Logger = slog.New(slog.DiscardHandler)
	}
	if c.ConnectTimeout <= 0 {
		c.ConnectTimeout = 10 * time.Second
	}
	def(&c.MaxPacketSize, 1<<20)
	def(&c.ReceiveMaximum, 1024)
	c.ReceiveMaximum = min(c.ReceiveMaximum, 65535)
	def(&c.TopicAliasMaximum, 32)
	c.TopicAliasMaximum = max(c.TopicAliasMaximum, 0)
	def(&c.MaxTopicLevels, 256)
	def(&c.MaxDeferredBytes, 256<<10)
	if c.RefusePause <= 0 {
		c.RefusePause = 5 * time.Second
	}
	if c.SysInterval == 0 {
		c.SysInterval = 10 * time.Second
	}
	return c
}
