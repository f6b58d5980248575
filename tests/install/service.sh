#!/usr/bin/env bash
# Run by systemd in a container with the package: the service is enabled, reloads, takes port 443,
# keeps retrying until its address is up, and has its admin socket with the files of `cluster init`.
set -euo pipefail
exec >/srv/service.log 2>&1
trap 'echo "failed in line $LINENO: $BASH_COMMAND"; journalctl -u quorate -n 30 --no-pager' ERR

await() {
    local deadline=$((SECONDS + 60))
    until "$@" >/dev/null 2>&1; do
        [ "$SECONDS" -lt "$deadline" ]
        sleep 0.1
    done
}
logged() { journalctl -u quorate --no-pager | grep "$1"; }
restarts() { [ "$(systemctl show quorate -P NRestarts)" -ge "$1" ]; }

await mosquitto_pub -q 1 -r -t hello -m world
quoratectl --server unix:/run/quorate/admin.sock node list
systemctl reload quorate
await logged reloaded

address=192.0.2.1
sed -i "s#tcp://127.0.0.1:1883#tcp://$address:443#" /etc/quorate/quorate.yaml
echo 'auth: {allow_anonymous: true}' >>/etc/quorate/quorate.yaml
systemctl restart quorate
await restarts 7
ip address add "$address/32" dev lo
await mosquitto_pub -h "$address" -p 443 -t up -n
[ "$(mosquitto_sub -h "$address" -p 443 -t hello -C 1 -W 20)" = world ]

export HOME=/srv
quoratectl cluster init node.test --dir /srv/secure
install -o quorate -g quorate -m 600 /srv/secure/node.test/* /etc/quorate/
echo '127.0.0.1 node.test' >>/etc/hosts
systemctl restart quorate
await quoratectl --server unix:/run/quorate/admin.sock backup create --to /srv
echo 'the service works'
