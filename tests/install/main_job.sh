#!/usr/bin/env bash
# usage: main_job.sh PROGRAM
# With the default options, a message for an offline session survives kill -9.
set -euo pipefail
trap 'echo "failed in line $LINENO: $BASH_COMMAND"' ERR
program=$1
cd "$(mktemp -d)"

start() {
    : >"$1"
    "$program" >>"$1" 2>&1 &
    pid=$!
    timeout 60 grep -q -m 1 'quorate ready' <(tail -n +1 --pid="$pid" -f "$1") ||
        { cat "$1"; return 1; }
}

start first.log
mosquitto_sub -i me -c -q 2 -t 'orders/#' -E
mosquitto_pub -q 2 -t orders/1 -m 'sent before the crash'
kill -KILL "$pid"
wait "$pid" 2>/dev/null || true
start second.log
"${program}ctl" session list | grep -w me >/dev/null
[ "$(mosquitto_sub -i me -c -q 2 -t 'orders/#' -C 1 -W 20)" = 'sent before the crash' ]
kill "$pid"
wait "$pid"
echo "$program does the main job"
