# Alerts for Prometheus: name this file in rule_files, and scrape each node in a job named holdfast.
# docs/reference/metrics.md explains each metric.
groups:
  - name: holdfast
    rules:
      - alert: HoldfastDown
        expr: up{job="holdfast"} == 0
        for: 1m
        labels: {severity: critical}
        annotations: {summary: "{{ $labels.instance }} does not answer"}
      - alert: HoldfastStoreFull
        expr: holdfast_store_full == 1
        for: 1m
        labels: {severity: critical}
        annotations: {summary: "The disk of {{ $labels.instance }} is full: QoS 1 and 2 are refused"}
      - alert: HoldfastStoreFails
        expr: increase(holdfast_store_errors_total[5m]) > 0
        labels: {severity: critical}
        annotations: {summary: "The store of {{ $labels.instance }} has errors: look at its log"}
      - alert: HoldfastDataDamaged
        expr: holdfast_store_damaged > 0 or increase(holdfast_store_corrupt_total[1h]) > 0 or increase(holdfast_shard_damaged_total[1h]) > 0
        labels: {severity: critical}
        annotations: {summary: "The disk has damaged what {{ $labels.instance }} has stored"}
      - alert: HoldfastOverloaded
        expr: holdfast_overload_level >= 2
        for: 2m
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.instance }} has too much to do, and keeps new clients away"}
      - alert: HoldfastCertificateExpires
        expr: holdfast_certificate_expiry_timestamp_seconds - time() < 14 * 86400
        labels: {severity: warning}
        annotations: {summary: "The certificate of {{ $labels.listener }} at {{ $labels.instance }} expires in less than 14 days"}
      - alert: HoldfastTooFewFileDescriptors
        expr: increase(holdfast_accept_errors_total[5m]) > 0
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.instance }} can't accept connections: its limit of file descriptors is too low"}
      - alert: HoldfastHookPanics
        expr: increase(holdfast_hook_panics_total[5m]) > 0
        labels: {severity: warning}
        annotations: {summary: "A hook of {{ $labels.instance }} has a fault: its log says where"}
      - alert: HoldfastWebhookFails
        expr: holdfast_webhook_working == 0
        for: 5m
        labels: {severity: warning}
        annotations: {summary: "The webhook {{ $labels.webhook }} of {{ $labels.instance }} can't post: GET /v1/webhooks says why"}
      - alert: HoldfastWebhookDeadLetters
        expr: holdfast_webhook_dead_letters > 0
        labels: {severity: warning}
        annotations: {summary: "The webhook {{ $labels.webhook }} of {{ $labels.instance }} has dead letters: replay them within 7 days"}
      - alert: HoldfastShardWithoutLeader
        expr: count without (shard) (holdfast_shard_has_leader == 0 or holdfast_route_reachable == 0)
        for: 1m
        labels: {severity: critical}
        annotations: {summary: "{{ $labels.instance }} reaches no leader of {{ $value }} shards: run holdfast nodes there"}
      - alert: HoldfastClusterNodeDown
        expr: holdfast_cluster_nodes{state="down"} > 0
        for: 5m
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.instance }} misses a node of its cluster: the next failure may stop shards"}
      - alert: HoldfastClusterWithoutCoordinator
        expr: holdfast_cluster_coordinated == 0
        for: 2m
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.instance }} has not joined its cluster, or reaches no majority"}
      - alert: HoldfastShardInTrouble
        expr: count without (shard) (holdfast_shard_trouble == 1)
        for: 2m
        labels: {severity: warning}
        annotations: {summary: "The disk or the clock of {{ $labels.instance }} keeps it from serving {{ $value }} shards"}
      - alert: HoldfastClusterCertificateExpires
        expr: holdfast_cluster_certificate_expiry_timestamp_seconds - time() < 30 * 86400
        for: 1h
        labels: {severity: warning}
        annotations: {summary: "Renew the certificate of {{ $labels.instance }} with holdfast cluster certs --renew"}
