# Configuration of the service `quorate`. All options:
# /usr/share/doc/quorate/docs/reference/options.md
# After a change: `quorate --config /etc/quorate/quorate.yaml --check-config`, then
# `systemctl reload quorate`, or `restart` for options that the reference marks so.
node: {data_dir: /var/lib/quorate}
# For root: quoratectl --server unix:/run/quorate/admin.sock node list
admin: {socket: /run/quorate/admin.sock}
# The log goes to the journal; or to this file, which /etc/logrotate.d/quorate rotates:
# log: {file: /var/log/quorate/quorate.log}
listeners:
  - {url: "tcp://127.0.0.1:1883"}
# Others can reach the broker as soon as a listener has another address. Then this has to be said:
# auth: {allow_anonymous: false}
