#!/bin/sh
# The init container of zoneLookup: writes the zone of this pod's host for start.sh. It never keeps
# the pod from starting, because a node that reports no zone keeps its recorded one.
set -u

account=${ACCOUNT_FOLDER:-/var/run/secrets/zone-lookup}
file=${ZONE_FILE:-/run/quorate/zone}
label=topology.kubernetes.io/zone

if [ -n "${POD_ZONE:-}" ]; then exit 0; fi

server=$KUBERNETES_SERVICE_HOST
case $server in *:*) server="[$server]" ;; esac
if ! host=$(printf 'Authorization: Bearer %s\n' "$(cat "$account/token")" |
    curl --silent --show-error --fail --max-time 5 --retry 3 --retry-connrefused \
        --cacert "$account/ca.crt" --header @- \
        "https://$server:$KUBERNETES_SERVICE_PORT/api/v1/nodes/$HOST_NAME"); then
    echo "cannot read the Node $HOST_NAME; the node keeps its recorded zone, if it has one"
    exit 0
fi
zone=$(printf '%s\n' "$host" | sed -n "s|.*\"$label\": *\"\([^\"]*\)\".*|\1|p" | head -n 1)
if [ -z "$zone" ]; then
    echo "the Node $HOST_NAME has no label $label"
    exit 0
fi
printf '%s' "$zone" >"$file"
echo "the Node $HOST_NAME is in zone $zone"
