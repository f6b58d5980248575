#!/bin/bash
# Before an upgrade or a rollback to REPLICAS pods: takes the nodes out of the cluster that will
# have no pod, and waits until their replicas have moved away. A refusal ends the upgrade or
# rollback before a pod is deleted.
#
# The hook of a rollback was rendered long before it runs, and Argo CD renders without a cluster. So
# the present number of pods is read from the release's ConfigMap, or is PODS if that is more.
set -uo pipefail

applied=/etc/quorate-release/replicas
# Longer than the 30 s for which CoreDNS may answer with a pod's previous address.
patience=45

refuse() { # EXIT-CODE LINE...
    printf '%s\n' "${@:2}"
    exit "$1"
}

pods=$PODS
if [ -e "$applied" ] && (($(<"$applied") > pods)); then pods=$(<"$applied"); fi
if ((pods == 0)); then
    echo "the release is not installed yet: there is no node to remove"
    exit 0
fi

servers=
for ((k = 0; k < REPLICAS && k < pods; ++k)); do servers+="${servers:+,}$NAME-$k.$NODES:7401"; done
export QUORATECTL_SERVER=$servers

# Sets `surplus` to a line "ORDINAL ID STATE" for each member beyond REPLICAS, the last first.
list_surplus() { # SECONDS-TO-TRY
    local end=$((SECONDS + $1))
    until nodes=$(quoratectl --no-headers -o csv node list); do
        ((SECONDS < end)) || return 1
        sleep 1
    done
    surplus=$(awk -F, -v name="$NAME-" -v wanted="$REPLICAS" '
        index($2, name) == 1 && $3 != "gone" {
            ordinal = substr($2, length(name) + 1)
            if (ordinal ~ /^[0-9]+$/ && ordinal + 0 >= wanted + 0) print ordinal, $1, $3
        }' <<<"$nodes" | sort -rn)
}

# Marks all surplus nodes before it waits for any, so that no replica moves twice.
begun=() # over all calls, with requests that got no answer; a refusal takes them back
begin_removals() {
    local ordinal id state code options=(--yes --note "scaled in to $REPLICAS")
    if [ "$FORCE" = true ]; then options+=(--force); fi
    while read -r ordinal id state; do
        if [ "$state" = leaving ]; then continue; fi
        echo "removing $NAME-$ordinal"
        quoratectl --quiet node remove "$id" "${options[@]}" </dev/null
        code=$?
        if ((code == 0 || code == 5)); then
            begun+=("$id")
        elif ((code == 6)); then
            for id in "${begun[@]}"; do
                quoratectl --quiet node undrain "$id" </dev/null ||
                    echo "could not cancel the removal of node $id; see quoratectl node list"
            done
            refuse 6 "Refused: too few running nodes would remain without $NAME-$ordinal." \
                "No pod was deleted." \
                "If a pod is down, repair it first. To accept fewer replicas of the shards, run" \
                "helm upgrade with --set replicas=$REPLICAS --set scaleIn.force=true."
        else
            exit "$code"
        fi
    done <<<"$surplus"
}

# A surplus pod whose server runs and is no member yet is about to become one.
joining() {
    local ordinal
    for ((ordinal = REPLICAS; ordinal < pods; ++ordinal)); do
        timeout 2 bash -c ": <>/dev/tcp/$NAME-$ordinal.$NODES/7401" 2>/dev/null && return 0
    done
    return 1
}

if ((pods <= REPLICAS)) && ! list_surplus 0; then
    echo "no node answers; continuing because no pod will be deleted"
    exit 0
fi

last_removal=$SECONDS
while true; do
    list_surplus "$patience" ||
        refuse 5 "Refused: no node answers, so the nodes beyond $REPLICAS pods cannot be removed." \
            "Repair the cluster first. To delete the pods although shards may stop until they are" \
            "back, upgrade with --set scaleIn.job=never, or roll back with --no-hooks."
    if [ -n "$surplus" ]; then
        begin_removals
        last_removal=$SECONDS
    elif ((SECONDS > last_removal + patience)) || ! joining; then
        break
    fi
    # Before Kubernetes ends the job, which would delete this log.
    ((SECONDS < TIMEOUT_SECONDS - 15)) ||
        refuse 5 "Not finished within scaleIn.timeoutSeconds ($TIMEOUT_SECONDS):" "$nodes" \
            "The removal continues. Repeat the command, or raise scaleIn.timeoutSeconds."
    sleep 1
done
echo "no surplus nodes remain for replicas=$REPLICAS"
