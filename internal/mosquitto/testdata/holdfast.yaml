# testdata/mosquitto.conf:3: persistence: mosquitto's stored messages are not taken over. Set data to a directory for holdfast's
# testdata/conf.d/cloud.conf:9: topic: QoS 2 crosses as QoS 1: a message may arrive twice
# testdata/conf.d/cloud.conf:10: topic: with QoS 0 nothing is kept while the bridge is down: write 1 for that
# testdata/mosquitto.conf:4: log_dest: left out: the log goes to standard error
listen:
  - mqtt://127.0.0.1:1883
  - unix:///run/mqtt.sock
  - mqtts://:8883?client-cert=required
  - ws://[::1]:9001?max-connections=50
tls:
  ca: /etc/mosquitto/ca.pem
  cert: /etc/mosquitto/cert.pem
  key: /etc/mosquitto/key.pem
auth:
  acl_file: /etc/mosquitto/acl
  certificate_user: cn
  password_file: /etc/mosquitto/passwd
broker:
  max_queued_messages: 5000
  session_expiry_max: 336h
bridges:
  cloud_eu:
    url: mqtts://mqtt.example:8883
    fallback_urls:
      - mqtts://[2001:db8::1]:8883
    topics:
      - sensors/# out 1 "" plant7/
      - '# in 2 commands/ plant7/commands/'
      - '"hall 1/#" out 0'
    client_id: plant7
    user: plant7
    password: 'not # a comment'
    ca: /etc/mosquitto/cloud.pem
    keep_alive: 1m0s
    state_topic: $SYS/broker/connection/plant7/state
