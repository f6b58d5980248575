#!/usr/bin/env bash
# In a bare root, with the clone in /srv/quorate: the quickstart, the README's first message, the
# installation below a prefix, and the package, which is left in /srv.
set -euo pipefail
trap 'echo "failed in line $LINENO: $BASH_COMMAND"' ERR
checks=$(dirname "$0")
cd /srv/quorate

[ "$(dpkg-query -W | grep -c -E '^(lib)?qt')" = 0 ]
[ -z "$(deploy/install-deps.sh 2>&1)" ]

TIMEFORMAT='the quickstart took %0R s, with %0U s of user and %0S s of system CPU time'
time ./deploy/quickstart.sh --detach >/tmp/pid 2>/tmp/log || { tail -n 60 /tmp/log; exit 1; }
grep 'minutes' /tmp/log
if grep -A 20 'warning:' /tmp/log; then exit 1; fi
mosquitto_pub -t hello/world -m 'first message' -r
[ "$(mosquitto_sub -t 'hello/#' -v -C 1 -W 20)" = 'hello/world first message' ]
kill "$(cat /tmp/pid)"
timeout 30 tail --pid="$(cat /tmp/pid)" -f /dev/null

cmake --install build --prefix /opt/quorate >/dev/null
[ ! -e /etc/quorate ]
(cd build && cpack >/dev/null && mv quorate_*.deb /srv)

cd /
mv /srv/quorate /srv/hidden
"$checks/main_job.sh" /opt/quorate/bin/quorate
"$checks/opcua.sh" /opt/quorate/bin/quorate
mv /srv/hidden /srv/quorate
