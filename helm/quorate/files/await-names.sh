#!/bin/bash
# Runs before `helm test` and a backup. After a pod's start, DNS may answer for 30 s from its cache:
# with "no such name" or the previous address. Waits until every pod's name leads to a node. A pod
# that is down is for the script that follows to judge.
for ((ordinal = 0; ordinal < REPLICAS; ++ordinal)); do
    until ((SECONDS > 35)) ||
        timeout 2 bash -c ": <>/dev/tcp/$NAME-$ordinal.$NODES/7401" 2>/dev/null; do
        sleep 1
    done
done
# That time counts towards the wait for the cluster to settle.
export SETTLE_SECONDS=$((SECONDS > 20 ? 10 : 30 - SECONDS))
