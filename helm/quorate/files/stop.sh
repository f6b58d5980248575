#!/bin/bash
# preStop of a pod, before the server gets its SIGTERM. Takes at most STOP_SECONDS, whatever the
# cluster is like, and never fails: a pod that cannot do this in order has to stop all the same.
#
# - A pod beyond the wanted number takes its node out of the cluster: its replicas move away first.
# - Any other waits while a group would lose its quorum without it: a rolling update does not wait
#   for a pod with a lower ordinal that is down. Then it waits until no new connection is sent here.
#   The server does the rest by itself: leaders go first, then clients, at a bearable rate.
set -uo pipefail

config=/etc/quorate
run=/run/quorate
name=$QUORATE_NODE__NAME

# To the log of the container: what a hook prints is lost otherwise.
exec >>"/proc/$(<"$run/pid")/fd/1" 2>&1 || true
say() { printf '%s: preStop: %s\n' "$name" "$*"; }

# Exit code 6 is the cluster's "no". Any other failure means that this node cannot tell.
needed() { # OPTION...
    why=$(quoratectl --timeout 5 node restart-safe "$name" "$@" 2>&1)
    [ $? -eq 6 ]
}

# Whether a pod is ready and not being deleted. If none is, waiting helps nobody: the majority is
# lost anyway, or all pods are to go, as at an uninstall or the deletion of the namespace.
# DNS may repeat that answer for 30 s, so a pod that has just started does not believe it.
others_serve() {
    getent hosts "${name%-*}-ready.${NODES#*.}" >/dev/null ||
        [ -n "$(find "$run/pid" -newermt '35 seconds ago')" ]
}

await_spare() {
    needed && others_serve || return 0
    say "waiting up to $STOP_SECONDS s until it is safe to stop: ${why#quoratectl: }"
    while ((SECONDS < STOP_SECONDS - 10)) && others_serve; do
        if ! needed --wait; then
            say "the other nodes have a quorum without this one; stopping"
            return
        fi
    done
    say "stopping although it may not be safe: ${why#quoratectl: }"
}

if [ -e "$run/left" ]; then exit 0; fi
replicas=$(<"$config/replicas")
if [ "${name##*-}" -lt "$replicas" ]; then
    # With fewer than three copies no node is ever spare.
    if ((replicas >= 3 && ${REPLICATION_FACTOR:-3} >= 3)); then await_spare; fi
    # New connections have nowhere else to go when no pod stays.
    if others_serve; then sleep 3; fi
    exit 0
fi

# The others are asked: this one's service ends with its process.
servers=
for ((k = 0; k < replicas; ++k)); do servers+="${servers:+,}${name%-*}-$k.$NODES:7401"; done
say "leaving the cluster, which is scaling in to $replicas nodes"
if timeout "$STOP_SECONDS" quoratectl --server "$servers" --timeout "$STOP_SECONDS" \
    node remove "$name" --yes --wait --note "scaled in to $replicas"; then
    exit 0
fi
say "could not leave the cluster; keep the volume until \`quoratectl node remove $name\` succeeds"
exit 0
