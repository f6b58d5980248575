# Configuration of the quorate service. All options are described in
# /usr/share/doc/quorate/docs/reference/options.md
# After a change, run `quorate --config /etc/quorate/quorate.yaml --check-config`, then
# `systemctl reload quorate`. Options marked "restart" there need `systemctl restart quorate`.
# The user quorate must be able to read the files that this file names.
# To use an example, remove the "#" directly before its lines.

node:
  data_dir: /var/lib/quorate

# Admin API. As root, run: quoratectl node list
admin:
  socket: /run/quorate/admin.sock

# Web console at http://127.0.0.1:9642/. It needs a token: quoratectl token issue NAME --role admin
#console:
#  listen: 127.0.0.1:9642

listeners:
  # Only this machine can connect. A listener on another address, such as 0.0.0.0, needs `auth`.
  - url: tcp://127.0.0.1:1883
  # MQTT over TLS.
#  - url: tls://0.0.0.0:8883
#    tls: {cert: /etc/quorate/server.crt, key: /etc/quorate/server.key}
  # MQTT over WebSocket with TLS, for the pages of one site.
#  - url: wss://0.0.0.0:443/mqtt
#    tls: {cert: /etc/quorate/server.crt, key: /etc/quorate/server.key}
#    origins: ["https://app.example.org"]
  # MQTT over QUIC.
#  - url: quic://0.0.0.0:14567
#    tls: {cert: /etc/quorate/server.crt, key: /etc/quorate/server.key}
  # MQTT-SN has no credentials: it serves everybody in the listed networks.
#  - url: mqttsn://0.0.0.0:1884
#    allow_from: [192.0.2.0/24]
#    auth: {allow_anonymous: true}

# Users and their rights. To add a user: quorate --hash-password NAME >>/etc/quorate/users
# Password and ACL files of mosquitto also work.
#auth:
#  password_file: /etc/quorate/users
#  acl: /etc/quorate/acl.yaml
#  allow_anonymous: false

# Limits, with example values.
#mqtt:
#  max_packet_size: 1MiB
#  max_queued_messages: 100000
#  session_expiry_max: 2w

# The log goes to the journal. This file is rotated by /etc/logrotate.d/quorate:
#log:
#  file: /var/log/quorate/quorate.log

# For MQTT bridges, PostgreSQL, Kafka, HTTP, Modbus, OPC UA and BACnet, see
# /usr/share/doc/quorate/docs/connectors.md

# For three or more nodes, see /usr/share/doc/quorate/docs/cluster.md
