# /etc/holdfast/holdfast.yaml for the first of three nodes. On the others, change cluster.node and cluster.listen.
# docs/cluster.md has the steps.
cluster:
  node: n1
  listen: 10.0.0.1:7946 # open 7946 (UDP and TCP) and 7947 (TCP) to the other nodes only
  join: [10.0.0.1:7946, 10.0.0.2:7946, 10.0.0.3:7946]
  certs: /etc/holdfast/cluster # this node's directory from: holdfast cluster certs n1 n2 n3

# All other settings, and the files that they name, must be the same on all nodes.
listen: [mqtt://0.0.0.0:1883]
auth:
  password_file: /etc/holdfast/users # holdfast passwd writes it
