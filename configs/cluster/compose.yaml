# Three nodes on one machine, to try a cluster out. In this directory:
#   docker compose up --detach
#   docker compose exec n1 /holdfast nodes --wait 1m
# MQTT is on 127.0.0.1, ports 1883, 1884 and 1885. Here all nodes can read the key of the CA. On real machines, give
# each only its own directory.
name: holdfast

x-node: &node
  build: &build {context: ../.., dockerfile: configs/Dockerfile}
  depends_on:
    certs: {condition: service_completed_successfully}
  restart: unless-stopped
  stop_grace_period: 1m
  ulimits: {nofile: 1048576}
  environment:
    HOLDFAST_LISTEN: mqtt://0.0.0.0:1883
    HOLDFAST_ALLOW_ANONYMOUS: "true"
    HOLDFAST_DATA: /data
    HOLDFAST_CLUSTER_JOIN: n1:7946,n2:7946,n3:7946

services:
  certs:
    build: *build
    command: cluster certs --dir /data n1 n2 n3
    volumes: ["certs:/data"]
    healthcheck: {disable: true}
  n1:
    <<: *node
    command: serve --node n1 --cluster n1:7946 --cluster-certs /certs/n1
    volumes: ["n1:/data", "certs:/certs:ro"]
    ports: ["127.0.0.1:1883:1883"]
  n2:
    <<: *node
    command: serve --node n2 --cluster n2:7946 --cluster-certs /certs/n2
    volumes: ["n2:/data", "certs:/certs:ro"]
    ports: ["127.0.0.1:1884:1883"]
  n3:
    <<: *node
    command: serve --node n3 --cluster n3:7946 --cluster-certs /certs/n3
    volumes: ["n3:/data", "certs:/certs:ro"]
    ports: ["127.0.0.1:1885:1883"]

volumes: {certs: {}, n1: {}, n2: {}, n3: {}}
