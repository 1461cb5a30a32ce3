// Package config holds the broker's configuration: one struct, its defaults and its checks. A
// setting can come from four places. The first one that has it wins:
//
//  1. a command-line flag:        --log-level debug
//  2. an environment variable:    HOLDFAST_LOG_LEVEL=debug
//  3. a key of the YAML file:     log_level: debug
//  4. the default.
//
// The name of a setting is its YAML path. Its environment variable is HOLDFAST_ and that path in
// upper case, with an underscore for each dot: broker.max_inflight is HOLDFAST_BROKER_MAX_INFLIGHT.
// Settings with a `usage` tag are flags as well, under the path with dashes or the name in a
// `flag` tag. All three places refuse a name that no setting has.
//
// docs/reference/configuration.md is generated from the comments and tags of [Config]. A setting with
// the tag doc:"first" is among those at the top of the page, and one with example:"VALUE" has an
// example. One with doc:"hidden" has a default that suits nearly everybody. It is read and checked
// like any other, but it is in a table at the end of the page, and not in configs/holdfast.yaml.
package config

import (
	"net/netip"
	"time"
)

//go:generate go test -count=1 -run ReferenceIsCurrent$ -update .

// Config is the configuration of `holdfast serve`. Its zero value is not valid: start from
// [Default] or [Edge].
type Config struct {
	// Listen is the list of listeners, as URLs:
	//
	//   - `mqtt://HOST:PORT` is MQTT over TCP, `mqtts://` the same with TLS. The ports are 1883 and
	//     8883 when left out. Port 0 is any free port. An empty HOST is every address of the machine.
	//   - `ws://HOST:PORT/PATH` is MQTT over WebSocket, `wss://` the same with TLS. The ports are 80
	//     and 443 when left out, and the paths /mqtt and /.
	//   - `auto://` recognises which of these a client speaks. The port is 1883 when left out.
	//   - `unix:///PATH` is MQTT over a Unix socket.
	//   - `ximp://` (1885) and `miop://` (1884) are for devices that speak those protocols, `ximps://`
	//     (8885) and `miops://` (8884) the same with TLS. At `dispatch://` (80) and `dispatchs://` (443)
	//     clients of XIMP ask where to connect. docs/native.md explains them.
	//
	// Options may follow a question mark, with & between them:
	//
	//   - `app=NAME` puts the clients into an App.
	//   - `client-cert=none|optional|required` asks clients for certificates. With `required`, `auto://`
	//     accepts only TLS.
	//   - `proxy=ADDRESS/BITS,…` names the proxies that pass on the client's address by the PROXY
	//     protocol, version 1 or 2.
	//   - `max-connections=N` and `connect-rate=N` limit the listener's connections, and its new
	//     connections a second. The limits of `limits` apply as well.
	//   - `origins=https://HOST,…` names the web sites whose pages may open a WebSocket, for MQTT or
	//     XIMP. All may when it is left out. Clients that send no Origin always may: only browsers do.
	//   - `protocols=mqtt,ximp,miop,dispatch` lists what `auto://`, `ws://` and `wss://` recognise. It is
	//     only MQTT when left out.
	//   - `profile=FILE` names a file of settings for XIMP, MIOP and dispatch.
	//
	// A list given in one place replaces the whole list of the places that come after it. In the
	// environment the URLs are separated by commas; options may contain commas all the same. A
	// listener that other machines can reach is refused if clients need not authenticate, unless
	// allow_anonymous is set.
	Listen []string `yaml:"listen" usage:"listen on this URL: mqtt, mqtts, ws, wss, auto, ximp, ximps, miop, miops, dispatch or dispatchs://HOST:PORT, unix:///PATH (repeatable)" doc:"first" example:"[mqtts://0.0.0.0:8883, unix:///run/holdfast/mqtt.sock]"`

	// Data is the directory that keeps Sessions and messages. It is created if it does not exist.
	// Only one process may use it at a time. `memory` keeps them in RAM, where they are lost when
	// the process ends.
	Data string `yaml:"data" usage:"directory in which Sessions and messages are kept, or memory" doc:"first" example:"/var/lib/holdfast"`

	// TLS names the certificate of the TLS listeners.
	TLS TLS `yaml:"tls"`

	// Auth says who may connect, and what clients may do.
	Auth Auth `yaml:"auth"`

	// AllowAnonymous permits listeners and an API address that other machines can reach although
	// nobody has to authenticate there.
	AllowAnonymous bool `yaml:"allow_anonymous" usage:"permit addresses other machines can reach, without authentication" doc:"first"`

	// Broker holds the limits of Sessions, messages and connections.
	Broker Broker `yaml:"broker"`

	// Storage says how the data directory is written, and how much of it is kept.
	Storage Storage `yaml:"storage"`

	// Push says how long receipts are kept, and how many requests a product may make.
	Push Push `yaml:"push"`

	// Limits says how many connections are accepted, and from where, before a byte is read from
	// them; and how fast clients may publish. SIGHUP reloads limits and apps.
	Limits Limits `yaml:"limits"`

	// Apps overrides limits for single Apps, by name, as in
	// `apps: {meters: {max_connections: 1000}}`. A key that is left out keeps the value from
	// limits; 0 is no limit. The keys `max_connections`, `max_subscriptions`,
	// `max_queued_messages`, `max_queued_bytes`, `messages` and `bytes` replace the settings of
	// limits that begin with `app_`. `client_messages` and `client_bytes` replace those of the same
	// name, and `max_retained` replaces broker.max_retained. Clients without an App of their own
	// are in the App `default`. In the environment it is one line of YAML,
	// `{meters: {max_connections: 1000}}`.
	Apps Apps `yaml:"apps" doc:"first" example:"{meters: {max_connections: 1000}}"`

	// Webhooks posts what devices publish to your web services. Each has a name, the `url`, the
	// `topics` (Topic Filters), the `secret_file` with which requests are signed, and maybe an `app`.
	// `plain: true` permits http://. docs/webhooks.md explains them. In the environment it is one line
	// of YAML, as in the example.
	Webhooks Webhooks `yaml:"webhooks" doc:"first" example:"{orders: {url: https://shop.example/mqtt, topics: [orders/+], secret_file: /etc/holdfast/orders.secret}}"`

	// Bridges links the node to other MQTT brokers. Each has a name, the `url` of the remote broker, and
	// `topics` as mosquitto writes them. docs/bridges.md explains them and has the other keys. In the
	// environment it is one line of YAML, as in the example.
	Bridges Bridges `yaml:"bridges" doc:"first" example:"{cloud: {url: mqtts://mqtt.example, topics: [sensors/# out, commands/# in]}}"`

	// API is the HOST:PORT of the HTTP API, `https://HOST:PORT` for TLS with the certificate of tls, or
	// `off`. Callers on other machines need a key for paths
	// below /v1/, unless there is none and allow_anonymous is set: see `holdfast apikey`.
	API string `yaml:"api" usage:"HOST:PORT or https://HOST:PORT of the HTTP API, or off" doc:"first"`

	// APIHosts are the host names under which clients may call the API, without ports. If the list
	// is not empty, a request that names another host in its Host header is refused, whatever its
	// path. This keeps out web pages that point their own host's name at the node's address.
	// Addresses and `localhost` are always allowed. If the list is empty, the header is checked
	// only for paths below /v1/, and only if the request came to a loopback address. In the
	// environment the names are separated by commas.
	APIHosts []string `yaml:"api_hosts" example:"[node1.example]"`

	// LogLevel is the least severe level that is logged: `debug`, `info`, `warn` or `error`.
	LogLevel string `yaml:"log_level" usage:"debug, info, warn or error" doc:"first"`

	// LogFormat is `text` (key=value) or `json` (one object a line). Logs go to standard error.
	LogFormat string `yaml:"log_format" usage:"text or json"`

	// Overload says when the node counts as overloaded, and what it does then.
	Overload Overload `yaml:"overload"`

	// Cluster makes several nodes one broker. docs/cluster.md explains it.
	Cluster Cluster `yaml:"cluster"`
}

// Cluster makes the node one of several that act as one broker.
type Cluster struct {
	// Node is this node's name: letters, digits, dots, dashes and underscores. Each node needs its
	// own, and keeps it. Empty means the machine's host name.
	Node string `yaml:"node" flag:"node" usage:"name of this node in its cluster (default: the host name)" example:"n1"`

	// Listen is the HOST:PORT for gossip, by UDP and TCP. The links between nodes use the TCP port
	// after it. Empty means a single node without a cluster.
	Listen string `yaml:"listen" flag:"cluster" usage:"be a node of a cluster: HOST:PORT for gossip; links use the next port" example:"10.0.0.1:7946"`

	// Join lists the HOST:PORT of nodes. A new cluster is formed when all of them run with the same
	// list, which includes themselves. To join a cluster that exists, one of them must answer.
	// Names are looked up at each attempt, and all their addresses are asked.
	Join []string `yaml:"join" flag:"join" usage:"HOST:PORT of the cluster's first nodes, separated by commas" example:"[10.0.0.1:7946, 10.0.0.2:7946, 10.0.0.3:7946]"`

	// Expect is the number of nodes that a new cluster starts with, from 2 to 64. It is needed to
	// form one from a name in cluster.join that stands for several nodes, and has no effect once
	// the cluster exists. With 0, each entry of cluster.join must be one node.
	Expect int `yaml:"expect" usage:"number of nodes that form a new cluster, if one name in --join stands for them" example:"3"`

	// Advertise is the HOST:PORT at which the other nodes reach this one. Empty means cluster.listen.
	// It is needed if that is every address of the machine. A name that does not resolve yet is waited for.
	Advertise string `yaml:"advertise" usage:"HOST:PORT at which other nodes reach this one, if it is not that of --cluster" example:"n1.example:7946"`

	// Certs is a directory that `holdfast cluster certs` has made for this node, with ca.pem,
	// node.pem, node-key.pem and gossip.key. It is needed unless cluster.listen is a loopback
	// address. Certificates are read again when they change.
	Certs string `yaml:"certs" usage:"directory with this node's files from 'holdfast cluster certs'" example:"/etc/holdfast/cluster"`

	// Plain permits a cluster without certificates on other addresses than loopback. Whoever can
	// reach its ports can then read and change everything.
	Plain bool `yaml:"plain" usage:"permit a cluster without certificates on a network"`

	// Name keeps clusters apart: nodes with different names refuse each other.
	Name string `yaml:"name" usage:"name of the cluster, the same on all its nodes"`

	// Shards is the number of parts into which Sessions are divided, from 1 to 64. It must be the
	// same on all nodes, and cannot change once the cluster is formed.
	Shards int `yaml:"shards"`

	// Timeout is how long the leader of a shard may be silent before another is elected, from 250ms
	// to 1m. Raise it on all nodes if slow disks or busy machines make leaders change.
	Timeout time.Duration `yaml:"timeout"`

	// RebuildAfter is how long a node may be down before its copies are made anew on other nodes,
	// if there are some that have none of that shard. At least 1s.
	RebuildAfter time.Duration `yaml:"rebuild_after"`

	// MoveRate is how many bytes a second this node sends to nodes that need a whole copy of a
	// shard. At least 1MiB.
	MoveRate Size `yaml:"move_rate"`
}

// TLS names the files that all TLS listeners use. They are read again when they change.
type TLS struct {
	// Cert is the PEM file of the certificate, followed by the intermediate certificates that lead
	// to the root.
	Cert string `yaml:"cert" usage:"certificate of TLS listeners, a PEM file" doc:"first" example:"/etc/holdfast/cert.pem"`

	// Key is the PEM file of the certificate's private key.
	Key string `yaml:"key" usage:"private key of the certificate, a PEM file" doc:"first" example:"/etc/holdfast/key.pem"`

	// CA is the PEM file of the authorities that verify clients' certificates, on listeners with
	// the option client-cert.
	CA string `yaml:"ca" usage:"certificates that vouch for clients, a PEM file" doc:"first" example:"/etc/holdfast/clients.pem"`
}

// Auth names the authenticators and the rules. The first authenticator that knows a client decides;
// docs/security.md has their order. Without any, everybody may connect. Files are read again when
// they change.
type Auth struct {
	// PasswordFile is a file of users and password hashes, as `holdfast passwd` writes it.
	PasswordFile string `yaml:"password_file" usage:"file of users and password hashes (see holdfast passwd)" doc:"first" example:"/etc/holdfast/users"`

	// ScramFile is a file of users for SCRAM-SHA-256, an authentication method of MQTT 5 that never
	// sends the password. `holdfast passwd --scram` writes it.
	ScramFile string `yaml:"scram_file"`

	// JWTSecretFile is a file with the secret for JSON Web Tokens that are signed with HS256, HS384
	// or HS512. Clients send their token as the password.
	JWTSecretFile string `yaml:"jwt_secret_file"`

	// JWTKeyFile is a PEM file of the public keys for JSON Web Tokens that are signed with RS, PS,
	// ES or EdDSA.
	JWTKeyFile string `yaml:"jwt_key_file"`

	// JWTKeysURL is the URL of a JSON Web Key Set. It is fetched again every ten minutes.
	JWTKeysURL string `yaml:"jwt_keys_url" example:"https://login.example/keys.json"`

	// JWTIssuer is the value that `iss` of a token must have. Empty accepts any.
	JWTIssuer string `yaml:"jwt_issuer"`

	// JWTAudience is a value that `aud` of a token must contain. Empty accepts any.
	JWTAudience string `yaml:"jwt_audience"`

	// CertificateUser is the field of the client's certificate that becomes its User Name: `cn`,
	// `ou`, `san_dns`, `san_uri` or `san_email`. If it is empty, certificates identify nobody.
	CertificateUser string `yaml:"certificate_user" example:"cn"`

	// CertificateClientID is the field of the certificate that becomes the Client Identifier. If it
	// is empty, the client chooses its own. It needs certificate_user, which may name the same
	// field. Otherwise the client would choose its User Name itself, and could take that of
	// somebody whom another authenticator knows.
	CertificateClientID string `yaml:"certificate_client_id"`

	// HTTPURL is the URL of a web service that decides about clients. docs/security.md describes
	// the requests.
	HTTPURL string `yaml:"http_url" doc:"first" example:"https://product.example/mqtt"`

	// HTTPHeaderFile is a file with the value of the Authorization header for that service. Empty
	// sends none.
	HTTPHeaderFile string `yaml:"http_header_file"`

	// HTTPTimeout is how long an answer of the web service http_url may take, 10 ms to 8 s. This
	// includes the time that a request waits for its turn.
	HTTPTimeout time.Duration `yaml:"http_timeout" doc:"hidden"`

	// HTTPPlain permits http:// in http_url and jwt_keys_url. Secrets then cross the network
	// unencrypted.
	HTTPPlain bool `yaml:"http_plain"`

	// Anonymous lets in clients that send no User Name and no password, although there are
	// authenticators.
	Anonymous bool `yaml:"anonymous" usage:"let in clients without user name and password too" doc:"first"`

	// FailuresExempt lists addresses and ADDRESS/BITS whose failed attempts are not counted. After
	// 20 wrong passwords of a user from one address, that user is refused there for a while. List gateways that many devices share, and load balancers that do not pass on the
	// client's address by the PROXY protocol. In the environment they are separated by commas.
	FailuresExempt []string `yaml:"failures_exempt" example:"[192.0.2.1, 198.51.100.0/24]"`

	// BanFile is a file of Client Identifiers and User Names that may not connect, however they
	// authenticate and whatever protocol they speak. docs/security.md explains it. Clients that are
	// already connected stay until they are kicked.
	BanFile string `yaml:"ban_file"`

	// ACLFile is a file of rules that say what clients may publish and subscribe to.
	// docs/security.md explains them. Without it, a node that has authenticators keeps clients away
	// from $SYS and from each other's inboxes.
	ACLFile string `yaml:"acl_file" usage:"file of rules: what clients may do" doc:"first" example:"/etc/holdfast/acl.yaml"`

	// SysUsers are the users who may subscribe to $SYS when there is no acl_file, separated by
	// commas.
	SysUsers string `yaml:"sys_users" example:"\"ops,monitoring\""`

	// ForbiddenPublish says what happens when a client publishes to a topic that it may not use.
	// With `refuse`, nobody gets the message. In MQTT 5, QoS 1 and 2 publishes are answered with
	// 0x87; in MQTT 3 they are acknowledged, because it has no other answer. `disconnect` closes
	// the connection, in MQTT 5 with 0x87.
	ForbiddenPublish string `yaml:"forbidden_publish" doc:"hidden"`
}

// Exempt returns the addresses of FailuresExempt. It cannot fail after a successful
// [Config.Validate].
func (a *Auth) Exempt() ([]netip.Prefix, error) {
	var list []netip.Prefix
	for _, text := range a.FailuresExempt {
		p, err := parsePrefix(text)
		if err != nil {
			return nil, err
		}
		list = append(list, p)
	}
	return list, nil
}

// Required reports whether clients have to say who they are.
func (a *Auth) Required() bool { return a.configured() && !a.Anonymous }

// configured reports whether there is an authenticator.
func (a *Auth) configured() bool {
	return a.PasswordFile != "" || a.ScramFile != "" || a.ByToken() || a.HTTPURL != "" || a.ByCertificate()
}

// ByToken reports whether clients can authenticate with a token.
func (a *Auth) ByToken() bool {
	return a.JWTSecretFile != "" || a.JWTKeyFile != "" || a.JWTKeysURL != ""
}

// ByCertificate reports whether certificates identify clients.
func (a *Auth) ByCertificate() bool { return a.CertificateUser != "" || a.CertificateClientID != "" }

// Limits bounds connections, Apps, and how fast clients publish. A connection that exceeds a limit
// of the node, its listener or its address is closed at once, before TLS. 0 is no limit.
type Limits struct {
	// MaxConnections is the largest number of connections to the node.
	MaxConnections int `yaml:"max_connections" doc:"first"`

	// MaxPerAddress is the largest number of connections from one address. All IPv6 addresses of a
	// /64 count as one.
	MaxPerAddress int `yaml:"max_per_address" doc:"first"`

	// ConnectRate is how many new connections the node accepts a second. The same number may arrive
	// at once.
	ConnectRate int `yaml:"connect_rate"`

	// AddressRate is how many new connections one address may make a second. The same number may
	// arrive at once.
	AddressRate int `yaml:"address_rate"`

	// AllowFile is a file of addresses and ADDRESS/BITS, one a line. Only these may connect. It is
	// read again when it changes.
	AllowFile string `yaml:"allow_file"`

	// DenyFile is a file in the same format. These addresses may not connect.
	DenyFile string `yaml:"deny_file"`

	// ClientMessages is how many messages one client may publish a second. The same number may
	// arrive at once after a pause. A faster client is slowed down but loses nothing: the broker
	// stops reading from it, and its messages wait in the network.
	ClientMessages int `yaml:"client_messages" doc:"first"`

	// ClientBytes is how many bytes of PUBLISH packets one client may send a second. The same
	// number may arrive at once.
	ClientBytes Size `yaml:"client_bytes" example:"64KiB"`

	// AppMaxConnections is the largest number of connected clients of one App. Further ones get
	// 0x97, in MQTT 3 return code 3. A client may always take over its own connection. Like the
	// settings below that begin with `app_`, this one applies to each App that has no value of its
	// own in apps.
	AppMaxConnections int `yaml:"app_max_connections"`

	// AppMaxSubscriptions is the largest number of subscriptions that all Sessions of an App have
	// together. Further ones get 0x97, in MQTT 3 0x80.
	AppMaxSubscriptions int `yaml:"app_max_subscriptions"`

	// AppMaxQueuedMessages is the largest number of QoS 1 and 2 messages in the queues and
	// mailboxes of all Sessions of an App together. Beyond it, the oldest messages are dropped from
	// the mailboxes of clients that are away. If another Session would have to keep a message, the
	// message is refused: with 0x97, in MQTT 3 by closing the connection after a while.
	// docs/security.md says what is counted.
	AppMaxQueuedMessages int `yaml:"app_max_queued_messages"`

	// AppMaxQueuedBytes limits the bytes of the same messages. Each message counts for 64 B more
	// than its size. The setting is at least broker.max_packet_size and these 64 B; otherwise the
	// largest message could never be kept.
	AppMaxQueuedBytes Size `yaml:"app_max_queued_bytes"`

	// AppMessages is how many messages all clients of an App together may publish a second. The
	// same number may arrive at once.
	AppMessages int `yaml:"app_messages"`

	// AppBytes is how many bytes of PUBLISH packets all clients of an App together may send a
	// second. The same number may arrive at once.
	AppBytes Size `yaml:"app_bytes"`
}

// Overload says when the node counts as overloaded. The load is measured once a second, and each
// measurement has three thresholds, for the levels elevated, high and critical. docs/operations.md
// says what happens at each level.
type Overload struct {
	// Mode says what the node does about overload. `protect` takes the steps of the level. `watch`
	// takes none, but still shows the level in the metrics, in the log and as a warning of /readyz.
	// `off` measures nothing.
	Mode string `yaml:"mode"`

	// LoopLag is how late the event loops are, as three durations, or `off`. A level needs two
	// measurements in a row.
	LoopLag string `yaml:"loop_lag" doc:"hidden"`

	// Memory is how much memory is in use and cannot be reclaimed, as three percentages, or `off`.
	// The percentages refer to whichever limit is nearest: that of the cgroup or of one above it,
	// GOMEMLIMIT, or the machine's memory.
	Memory string `yaml:"memory" doc:"hidden"`

	// CommitTime is how long a commit of the store takes, as three durations, or `off`. A level
	// needs two measurements in a row. With data in memory there are no commits.
	CommitTime string `yaml:"commit_time" doc:"hidden"`

	// Quiet is how long the measurements must stay lower before the node goes down to the next
	// lower level, 1 s to 1 h.
	Quiet time.Duration `yaml:"quiet" doc:"hidden"`

	// CloseSlowest is how many connections are closed a second at the level critical. Those whose
	// clients have the most unread data go first. 0 closes none.
	CloseSlowest int `yaml:"close_slowest" doc:"hidden"`
}

// InMemory is the Data of a broker that keeps nothing on disk. DefaultData is the directory when no
// other is configured.
const (
	InMemory    = "memory"
	DefaultData = "holdfast-data"
)

// The values of Mode, ForbiddenPublish, MailboxPolicy and Sync.
const (
	Protect    = "protect"
	Watch      = "watch"
	Off        = "off"
	Refuse     = "refuse"
	Disconnect = "disconnect"
	RejectNew  = "reject-new"
	DropOldest = "drop-oldest"

	DropOldestWhenAway = "drop-oldest-when-away"

	SyncAlways   = "always"
	SyncInterval = "interval"
	SyncNever    = "never"
)

// Broker holds the limits. A client may lower some of them for itself (Receive Maximum, Maximum
// Packet Size, Keep Alive); these settings are the upper ends.
type Broker struct {
	// Loops is the number of event loops. 0 means one for each CPU.
	Loops int `yaml:"loops" doc:"hidden"`

	// MaxInflight is the largest number of QoS 1 and 2 messages that one client has been sent and
	// has not yet acknowledged, 1 to 65,535. If the client's Receive Maximum is lower, that one
	// applies. A Session that ends with its connection needs one byte for each message in flight.
	MaxInflight int `yaml:"max_inflight" doc:"hidden"`

	// MaxQueuedMessages is the largest number of QoS 1 and 2 messages in the mailbox of one
	// Session, which is on disk. It may be exceeded by a sixteenth for a moment. mailbox_policy
	// says what happens when the mailbox is full. A Session that ends with its connection has a
	// queue in RAM instead. The same limit applies to it, or 1,000 if this setting has its default.
	MaxQueuedMessages int `yaml:"max_queued_messages" doc:"first"`

	// MaxQueuedBytes limits the bytes of the same messages. Each message counts for 64 B more than
	// its size. The setting is at least max_packet_size; otherwise a message of the largest size
	// could never be queued. The same limit applies to the queue in RAM, or 1 MiB if this setting
	// has its default.
	MaxQueuedBytes Size `yaml:"max_queued_bytes" doc:"first" example:"64MiB"`

	// MailboxPolicy says what happens to a message for a Session whose queue or mailbox is full:
	//
	//   - `drop-oldest-when-away` drops the oldest messages while the client is not connected, so that
	//     no publisher waits or is refused because of it. While it is connected, publishers wait until it
	//     has taken some.
	//   - `drop-oldest` drops the oldest messages in both cases.
	//   - `reject-new` makes publishers wait while the client is connected, and refuses them otherwise. A
	//     client that stays away then stops everybody who publishes to its topics.
	//
	// Dropped messages are counted. Messages to `inbox/CLIENT_ID` are never dropped: when they fill
	// the mailbox, their publisher is refused.
	MailboxPolicy string `yaml:"mailbox_policy"`

	// MaxWaitingMessages is the largest number of publishes, from all publishers together, that may
	// wait for one Session whose queue is full. Further ones are refused: an MQTT 5 publisher gets
	// 0x97, and the connection of an MQTT 3 publisher is paused and then closed without an
	// acknowledgement.
	MaxWaitingMessages int `yaml:"max_waiting_messages" doc:"hidden"`

	// MaxWaitingBytes limits the bytes of the same publishes. It is at least max_packet_size.
	MaxWaitingBytes Size `yaml:"max_waiting_bytes" doc:"hidden"`

	// MaxRetained is the largest number of retained messages.
	MaxRetained int `yaml:"max_retained" doc:"hidden"`

	// MaxSubscriptions is the largest number of subscriptions of one Session. Their Topic Filters
	// may have 512 KiB together. Home automation needs some 3,000. Further subscriptions get 0x97,
	// in MQTT 3 0x80, and the log names the client.
	MaxSubscriptions int `yaml:"max_subscriptions" doc:"hidden"`

	// MaxPacketSize is the largest MQTT Control Packet that the broker accepts from a client, 1 KiB
	// to 256 MiB. MQTT 5 clients are told the value. Until CONNECT has been accepted, the limit is
	// always 64 KiB.
	MaxPacketSize Size `yaml:"max_packet_size" doc:"first" example:"4MiB"`

	// ReceiveMaximum is how many QoS 1 and 2 messages of one MQTT 5 client may be unacknowledged at
	// a time, 1 to 65,535.
	ReceiveMaximum int `yaml:"receive_maximum" doc:"hidden"`

	// TopicAliasMaximum is the number of Topic Aliases in each direction of an MQTT 5 connection, 0
	// to 65,535. 0 means none. They take memory only when they are used.
	TopicAliasMaximum int `yaml:"topic_alias_maximum" doc:"hidden"`

	// MaxKeepAlive is the longest Keep Alive that a client may ask for, in whole seconds up to
	// 65,535 s. MQTT 5 clients that ask for a longer one, or for none, are told to use this one. 0
	// means no limit.
	MaxKeepAlive time.Duration `yaml:"max_keep_alive" doc:"hidden" example:"15m"`

	// SessionExpiryMax is the longest time that a Session is kept after its connection has ended,
	// in whole seconds. Sessions of MQTT 3.1 and 3.1.1 clients that connect with Clean Session 0
	// are kept this long. 0 means no limit: a client that never comes back leaves its Session for
	// ever.
	SessionExpiryMax time.Duration `yaml:"session_expiry_max" doc:"first" example:"720h"`

	// FlashTimeout is how long a Session that outlives its connection stays in RAM after the
	// connection is lost, so that a client that soon returns needs nothing from the disk. 0 means
	// not at all.
	FlashTimeout time.Duration `yaml:"flash_timeout" doc:"hidden"`

	// FlashSessions is the largest number of such Sessions in RAM at a time, 1 to 10,000,000.
	// Further ones leave RAM at once.
	FlashSessions int `yaml:"flash_sessions" doc:"hidden"`

	// FlashBytes limits the memory of all these Sessions together: the Sessions themselves, their
	// subscriptions, messages and places in queues. A message that waits for several of them counts
	// for each.
	FlashBytes Size `yaml:"flash_bytes" doc:"hidden"`

	// InboxExpiry is how long messages to `inbox/CLIENT_ID` are kept for a device that has no
	// Session, in whole seconds. storage.mailbox_age applies as well if it is shorter. If this
	// setting has its default and session_expiry_max is longer, they are kept that long.
	InboxExpiry time.Duration `yaml:"inbox_expiry" doc:"hidden"`

	// AutoSubscribe lists subscriptions that every client gets when it connects, as in
	// `qos=1 devices/%c/in`: options first, then the Topic Filter, which is the rest. The options
	// are `qos=0` to `qos=2` (0 when left out), `no_local`, `retain_as_published` and
	// `retain_handling=0` to `retain_handling=2` (0 when left out).
	//
	// In the Topic Filter, `%c` stands for the Client Identifier, `%u` for the User Name, `%a` for
	// the App and `%%` for a percent sign. A client does not get the subscription if it lacks one
	// of these names, if the name contains a wildcard or a slash, or if the name makes the first
	// level begin with `$` or be inbox, group or broadcast.
	//
	// A client may replace such a subscription by one of its own, or end it until it connects
	// again. In the environment the items are separated by commas.
	AutoSubscribe Subscriptions `yaml:"auto_subscribe" usage:"subscription of every client, as in 'qos=1 devices/%c/in' (repeatable)" doc:"first" example:"[qos=1 devices/%c/in]"`

	// Presence is how long a client must have been connected, or away, until a message says so:
	// `online` or `offline` to `presence/CLIENT_ID`, with QoS 1. A client that comes back sooner was
	// never away. After a restart clients have a minute to come back. 0 publishes nothing; otherwise it
	// is at least 1 s.
	Presence time.Duration `yaml:"presence" example:"5s"`

	// SysInterval is the time between two publications of the $SYS topics that have changed, at
	// least 1 s. 0 publishes none. Each of the first 100 Apps gets figures about itself; the
	// default App also gets the node's memory use.
	SysInterval time.Duration `yaml:"sys_interval" doc:"hidden"`

	// SlowConsumerTimeout is how long a client may hold up publishers without taking any message,
	// at least 1 s. Then its connection is closed.
	SlowConsumerTimeout time.Duration `yaml:"slow_consumer_timeout" doc:"hidden"`
}

// Storage says how the data directory is used. It has no effect when Data is [InMemory].
type Storage struct {
	// Sync says when written data is forced onto the disk:
	//
	//   - `always`: before it is acknowledged, so that it survives a power failure.
	//   - `interval`: every 100 ms. Acknowledged data survives if the process ends at any moment, but a
	//     power failure loses the last 100 ms.
	//   - `never`: when the operating system decides, some 30 s later.
	Sync string `yaml:"sync" usage:"when writes are forced onto the disk: always, interval or never" doc:"first"`

	// SyncEvery is the time between two syncs when sync is `interval`, 1 ms to 1 h.
	SyncEvery time.Duration `yaml:"sync_every" doc:"hidden"`

	// CommitDelay is how long a write may wait so that others can be written with it, 0 to 1 s. A
	// message that its device acknowledges within this time is never written. Publishers wait as
	// long for their acknowledgements.
	CommitDelay time.Duration `yaml:"commit_delay" doc:"hidden"`

	// MaxPending is how many bytes may wait to be written, at least 1 MiB and at least
	// broker.max_packet_size. Publishes beyond it are refused, which limits the memory used when
	// the disk is slow.
	MaxPending Size `yaml:"max_pending" doc:"hidden"`

	// MinFree is how much of the disk is left free, at least 128 MiB. When less is free, QoS 1 and
	// 2 publishes are refused until an eighth more than this is free. QoS 0 and stored messages are
	// still delivered. Set at least 512 MiB if others write to the same disk too: with less, a full
	// disk may end the process.
	MinFree Size `yaml:"min_free" doc:"hidden"`

	// MailboxAge is how long a message is kept for a Session that does not fetch it, in whole
	// seconds from one minute to 10 years. Messages to `broadcast/APP` are kept as long. If this
	// setting has its default and broker.session_expiry_max is longer, they are kept that long.
	MailboxAge time.Duration `yaml:"mailbox_age"`

	// LogMessages is how many messages to `broadcast/APP` are kept for Sessions that are away.
	// Beyond it the oldest are dropped.
	LogMessages int `yaml:"log_messages"`

	// LogBytes limits the bytes of the same messages. It is at least broker.max_packet_size.
	LogBytes Size `yaml:"log_bytes"`
}

// Push says what is kept of messages that products push, and how many requests they may make.
// docs/push.md explains them.
type Push struct {
	// KeepReceipts is how long it can be asked what has become of a push, in whole seconds from one hour
	// to a year. After that, the push can't be withdrawn either.
	KeepReceipts time.Duration `yaml:"keep_receipts"`

	// MaxReceipts is how many receipts of one App are kept, at least 1000. There is one for each
	// message and device, and it takes some 300 B. Beyond it, the oldest are removed early.
	MaxReceipts int `yaml:"max_receipts"`

	// KeyRate is how many requests a second may be made with one API key. The same number may arrive at
	// once. Further ones get 429. 0 is no limit.
	KeyRate int `yaml:"key_rate"`

	// KeyRequests is how many requests one API key may have at a time. Further ones get 429. 0 is no
	// limit. Other machines can have 120 connections to the HTTP API in all.
	KeyRequests int `yaml:"key_requests"`

	// GroupTopics makes `group/NAME` the address of a group of devices: what a client publishes there goes
	// to their inboxes, and to no subscription. Only clients that auth.acl_file or their login allows to
	// publish there may do so, unless nobody has to authenticate. Without it, these are topics like all
	// others.
	GroupTopics bool `yaml:"group_topics"`
}

// Default returns the configuration of a broker without any settings: MQTT and API on loopback,
// data in ./holdfast-data. Each call returns its own copy.
func Default() *Config {
	return &Config{
		Listen:    []string{"mqtt://127.0.0.1:1883"},
		API:       "127.0.0.1:8088",
		APIHosts:  []string{},
		Data:      DefaultData,
		LogLevel:  "info",
		LogFormat: "text",
		Apps:      Apps{},
		Webhooks:  Webhooks{},
		Bridges:   Bridges{},
		Auth:      Auth{HTTPTimeout: 2 * time.Second, FailuresExempt: []string{}, ForbiddenPublish: Refuse},
		Cluster:   defaultCluster(),
		Overload: Overload{
			Mode:       Protect,
			LoopLag:    "250ms 1s 4s",
			Memory:     "80% 90% 95%",
			CommitTime: "250ms 1s 4s",
			Quiet:      10 * time.Second,

			CloseSlowest: 10,
		},
		Broker: Broker{
			MaxInflight:         32768,
			MaxQueuedMessages:   10_000,
			MaxQueuedBytes:      16 << 20,
			MaxWaitingMessages:  65536,
			MaxWaitingBytes:     64 << 20,
			MaxRetained:         1_000_000,
			MaxSubscriptions:    5000,
			MaxPacketSize:       1 << 20,
			ReceiveMaximum:      1024,
			TopicAliasMaximum:   32,
			SessionExpiryMax:    7 * 24 * time.Hour,
			SysInterval:         10 * time.Second,
			SlowConsumerTimeout: 20 * time.Second,
			MailboxPolicy:       DropOldestWhenAway,
			FlashTimeout:        30 * time.Second,
			FlashSessions:       100_000,
			FlashBytes:          64 << 20,
			InboxExpiry:         7 * 24 * time.Hour,
			AutoSubscribe:       Subscriptions{},
		},
		Storage: Storage{
			Sync:        SyncAlways,
			SyncEvery:   100 * time.Millisecond,
			CommitDelay: time.Millisecond,
			MaxPending:  64 << 20,
			MinFree:     512 << 20,
			MailboxAge:  7 * 24 * time.Hour,
			LogMessages: 1000,
			LogBytes:    64 << 20,
		},
		Push: Push{KeepReceipts: 7 * 24 * time.Hour, MaxReceipts: 10_000_000, KeyRate: 10_000, KeyRequests: 100},
	}
}

// Edge returns the preset for a small machine at the edge of the network that holds very many
// mostly idle connections. It has smaller windows, queues and packets than the defaults, and
// publishes the $SYS topics less often.
func Edge() *Config {
	c := Default()
	c.Broker.MaxInflight = 1024
	c.Broker.MaxQueuedMessages = 200
	c.Broker.MaxQueuedBytes = 256 << 10
	c.Broker.MaxWaitingMessages = 4096
	c.Broker.MaxWaitingBytes = 4 << 20
	c.Broker.MaxRetained = 100_000
	c.Broker.MaxPacketSize = 128 << 10
	c.Broker.ReceiveMaximum = 64
	c.Broker.TopicAliasMaximum = 8
	c.Broker.SysInterval = time.Minute
	c.Broker.SlowConsumerTimeout = 10 * time.Second
	c.Broker.FlashSessions = 10_000
	c.Broker.FlashBytes = 8 << 20
	c.Storage.MaxPending = 16 << 20
	c.Storage.LogMessages = 200
	c.Storage.LogBytes = 8 << 20
	return c
}
