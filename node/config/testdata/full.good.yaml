listen:
  - mqtt://0.0.0.0:1883
  - mqtt://[::1]
  - unix:///run/holdfast.sock
api: 127.0.0.1:9000
api_hosts: [node.example]
data: memory
log_level: debug
log_format: json
allow_anonymous: true
auth: {failures_exempt: [10.1.0.0/16, "2001:db8::1"]}
overload:
  mode: watch
  loop_lag: 10ms 20ms 30ms
  memory: off
  commit_time: 1s 2s 3s
  quiet: 1m
  close_slowest: 0
broker:
  loops: 4
  max_inflight: 20
  max_queued_messages: 500
  max_queued_bytes: 2MiB
  max_waiting_messages: 70
  max_waiting_bytes: 3MiB
  max_retained: 10
  max_subscriptions: 5
  max_packet_size: 65536
  receive_maximum: 100
  topic_alias_maximum: 0
  max_keep_alive: 10m
  session_expiry_max: 24h
  sys_interval: 0s
  slow_consumer_timeout: 5s
  mailbox_policy: drop-oldest
  flash_timeout: 0s
  flash_sessions: 7
  flash_bytes: 1MiB
  inbox_expiry: 1h
  presence: 5s
  auto_subscribe:
    - qos=1 devices/%c/in
    - retain_handling=2 qos=2 no_local retain_as_published a b/%u
storage:
  sync: interval
  sync_every: 1s
  commit_delay: 0s
  max_pending: 2MiB
  min_free: 1GiB
  mailbox_age: 1h
  log_messages: 9
  log_bytes: 3MiB
push:
  keep_receipts: 2h
  max_receipts: 2000
  key_rate: 0
  key_requests: 3
  group_topics: true
apps:
  meters: {max_connections: 1000, max_queued_bytes: 1GiB, client_messages: 0}
webhooks:
  orders: {url: "http://127.0.0.1:9/", plain: true, topics: [orders/+], secret_file: secret, app: shop}
bridges:
  cloud:
    url: mqtt://127.0.0.1:9
    version: 5
    topics:
      - sensors/# out 1 "" site/
