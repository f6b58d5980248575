# Configuration of the quorate service. All options are described in
# /usr/share/doc/quorate/docs/reference/options.md
# After a change, run `quorate --config /etc/quorate/quorate.yaml --check-config`, then
# `systemctl reload quorate`. Options marked "restart" there need `systemctl restart quorate`.
node: {data_dir: /var/lib/quorate}
# Admin API. As root, run: quoratectl --server unix:/run/quorate/admin.sock node list
admin: {socket: /run/quorate/admin.sock}
# The log goes to the journal. To use a file that /etc/logrotate.d/quorate rotates, uncomment:
# log: {file: /var/log/quorate/quorate.log}
listeners:
  - {url: "tcp://127.0.0.1:1883"}
# A listener on a non-loopback address requires authentication:
# auth: {password_file: /etc/quorate/users}
# or permission for clients to connect without credentials:
# auth: {allow_anonymous: true}
