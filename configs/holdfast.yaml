# holdfast's configuration, with the defaults. Change what you need, remove the rest. Check a file with: holdfast config check FILE
# docs/reference/configuration.md explains each setting. At its end are some more, which are rarely needed.

# Where clients connect: mqtt://HOST:PORT, mqtts://HOST:PORT, ws://HOST:PORT, unix:///PATH. An address that other
# machines can reach needs an authenticator (auth), or allow_anonymous.
listen:
  - mqtt://127.0.0.1:1883

# The directory for Sessions and messages. "memory" keeps them in RAM, until the process ends.
data: holdfast-data

# Certificate and key of the listeners mqtts://, wss:// and auto://, and the authorities that verify clients' certificates.
tls:
  cert: ""
  key: ""
  ca: ""

# Who may connect, and what clients may do: docs/security.md. Without an authenticator everybody may connect.
auth:
  password_file: "" # written by: holdfast passwd
  acl_file: ""
  anonymous: false
  ban_file: ""
  scram_file: ""
  jwt_secret_file: ""
  jwt_key_file: ""
  jwt_keys_url: ""
  jwt_issuer: ""
  jwt_audience: ""
  certificate_user: "" # or cn, ou, san_dns, san_uri, san_email
  certificate_client_id: ""
  http_url: ""
  http_header_file: ""
  http_plain: false
  failures_exempt: [] # gateways whose failed attempts are not counted, as ADDRESS or ADDRESS/BITS
  sys_users: ""

# Permits addresses that other machines can reach, although nobody has to authenticate.
allow_anonymous: false

broker:
  max_queued_messages: 10000 # in the mailbox of one Session
  max_queued_bytes: 16MiB
  mailbox_policy: drop-oldest-when-away # what happens when it is full; or drop-oldest, reject-new
  max_packet_size: 1MiB
  session_expiry_max: 168h # how long clients may be away; 0s is no limit
  presence: 0s # how long a client is connected or away before presence/CLIENT_ID says so; 0s is never
  auto_subscribe: [] # subscriptions of every client, as in "qos=1 devices/%c/in"

# No effect with data: memory.
storage:
  sync: always # before an acknowledgement; interval and never are faster, but a power failure loses messages
  mailbox_age: 168h # after this, a message that nobody fetches is dropped; follows a longer session_expiry_max
  log_messages: 1000 # of broadcast/APP, for clients that are away
  log_bytes: 64MiB

# What is kept of messages that products push, and how many requests they may make.
push:
  keep_receipts: 168h # how long it can be asked what has become of them
  max_receipts: 10000000 # of each App; beyond it, the oldest go early
  key_rate: 10000 # requests a second with one API key; 0 is no limit
  key_requests: 100 # the same, at a time
  group_topics: false # what clients publish to group/NAME goes to the devices of that group

# How many connections there may be, and how fast clients may publish. 0 is no limit.
limits:
  max_connections: 0
  max_per_address: 0
  connect_rate: 0 # new connections a second
  address_rate: 0 # the same, from one address
  allow_file: "" # addresses, one a line
  deny_file: ""
  client_messages: 0 # a second, from one client
  client_bytes: 0
  app_max_connections: 0 # of each App
  app_max_subscriptions: 0
  app_max_queued_messages: 0
  app_max_queued_bytes: 0
  app_messages: 0 # a second, from all clients of an App together
  app_bytes: 0

# Apps with limits of their own, as in {meters: {max_connections: 1000, messages: 500}}.
apps: {}

# Posts what devices publish to your web services, as in
# {orders: {url: https://shop.example/mqtt, topics: [orders/+], secret_file: /etc/holdfast/orders.secret}}.
webhooks: {}

# Links to other MQTT brokers, as in {cloud: {url: mqtts://mqtt.example, topics: [sensors/# out, commands/# in]}}.
bridges: {}

# What the node does when it has too much to do: protect, watch (only show the level) or off.
overload:
  mode: protect

# Several nodes as one broker: see docs/cluster.md. Without listen this is a single node.
cluster:
  node: "" # the host name if empty
  listen: "" # HOST:PORT for gossip; links use the next port
  join: [] # HOST:PORT of the first nodes, this one included
  expect: 0 # how many they are, if one name in join stands for them
  advertise: ""
  certs: "" # a directory from holdfast cluster certs
  plain: false
  name: holdfast
  shards: 16
  timeout: 1.25s
  rebuild_after: 10m
  move_rate: 32MiB

# The operators' HTTP API: HOST:PORT, https://HOST:PORT or off.
api: 127.0.0.1:8088
# The host names under which clients may call it, besides addresses and localhost. Empty allows any name, except below /v1/ on a
# loopback address.
api_hosts: []

log_level: info # debug, info, warn, error
log_format: text # or json
