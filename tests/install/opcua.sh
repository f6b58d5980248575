#!/usr/bin/env bash
# usage: opcua.sh PROGRAM
# An installed server refuses OPC UA on Debian 12 with advice, and on Debian 13 runs the connector.
set -euo pipefail
trap 'echo "failed in line $LINENO: $BASH_COMMAND"' ERR
program=$1
cd "$(mktemp -d)"
# The loopback is private to this check, and nothing listens on that port.
cat >quorate.yaml <<'END'
connectors:
  press:
    to: plant/press
    opcua:
      url: opc.tcp://127.0.0.1:14840
      security: none
      points: [{name: force, node: "nsu=urn:press;s=Force"}]
END

if grep -q '^12\.' /etc/debian_version; then
    [ "$(ldd "$program" | grep -c open62541)" = 0 ]
    status=0
    "$program" --config quorate.yaml --check-config >log 2>&1 || status=$?
    [ "$status" = 2 ]
    grep -q 'lacks opcua.*container image or the package for Debian 13' log
    echo "$program refuses OPC UA"
    exit 0
fi

: >log
"$program" --config quorate.yaml >>log 2>&1 &
pid=$!
timeout 60 grep -q -m 1 'quorate ready' <(tail -n +1 --pid="$pid" -f log) || { cat log; exit 1; }
# Only a connector that has tried to connect publishes a status with a cause.
mosquitto_sub -t plant/press/status -C 1 -W 30 | grep '"state":"offline".*"error"' >/dev/null
kill "$pid"
wait "$pid"
echo "$program runs an OPC UA connector"
