#!/bin/bash
# `helm test`: the cluster is whole; what is published on the last node reaches a subscriber on the
# first, a shared group, and a session that has moved between them; QoS 2 is retained. MQTT 3.1.1
# in bytes and MQTT 5 by quoratectl, so that no other image is needed.
set -euo pipefail

last=$((REPLICAS - 1))
servers=$NAME-0.$NODES:7401
for ((at = 1; at <= last; at++)); do servers+=,$NAME-$at.$NODES:7401; done
export QUORATECTL_SERVER=${QUORATECTL_SERVER:-$servers}

send() { # DESCRIPTOR HEX
    # shellcheck disable=SC2001
    printf "$(sed 's/../\\x&/g' <<<"$2")" >&"$1"
}
expect() { # DESCRIPTOR HEX WHAT
    local got
    got=$(timeout 30 head -c $((${#2} / 2)) <&"$1" | od -An -v -tx1 | tr -d ' \n')
    if [ "$got" != "$2" ]; then
        echo "$3: expected $2, got ${got:-nothing}"
        exit 1
    fi
    echo "$3: as expected"
}
text() { printf '%s' "$1" | od -An -v -tx1 | tr -d ' \n'; }
field() { printf '%04x%s' "${#1}" "$(text "$1")"; }
packet() { # FIRST-BYTE HEX
    local left=$((${#2} / 2))
    printf '%s' "$1"
    for (( ; left > 127; left /= 128)); do printf '%02x' $((left % 128 + 128)); done
    printf '%02x%s' "$left" "$2"
}

# After an install or a scale step, nodes may still be joining and replicas moving.
settled_by=$((SECONDS + ${SETTLE_SECONDS:-30}))
left() { echo $((settled_by > SECONDS ? settled_by - SECONDS : 1)); }
fail() { # WHY
    quoratectl node list || true
    echo "FAILED: $1"
    exit 1
}
quoratectl --quiet --timeout "$(left)" cluster wait --for "nodes=$REPLICAS" || true
verdict=$(quoratectl --timeout "$(left)" check replicas --wait) || fail "$verdict"
echo "$verdict"
quoratectl --timeout "$(left)" cluster wait --for leader || fail "$(quoratectl check leader)"
running=$(quoratectl --no-headers node list | awk '$3 == "active" && $4 == "yes"' | wc -l)
if [ "$running" -lt "$REPLICAS" ]; then
    fail "expected $REPLICAS active nodes to be running, got $running"
fi

user= password=
users=${USERS_FOLDER:-/etc/quorate-users}
for file in "$users/quorate" "$users"/*; do
    if [ -f "$file" ] && [ "${file##*/}" != password_file ]; then
        user=${file##*/} password=$(<"$file")
        break
    fi
done
if [ -z "$user" ]; then
    echo "skipping the message tests: the users Secret has no plain-text password"
    exit 0
fi
credentials=$(field "$user")$(field "$password")
connect=$(field MQTT)04c2003c
topic=helm-test/$RANDOM$RANDOM
for action in publish subscribe; do
    verdict=$(quoratectl acl test "$action" "$topic" "user=$user") && continue
    [[ $verdict == denied* ]] || fail "the ACL could not be tested: $verdict"
    echo "skipping the message tests: the ACL denies user $user access to helm-test/#"
    exit 0
done
exec 3<>"/dev/tcp/$NAME-0.$NODES/$PORT" 4<>"/dev/tcp/$NAME-$last.$NODES/$PORT"
send 3 "$(packet 10 "$connect$(field "helm-test-s$RANDOM")$credentials")"
expect 3 20020000 "CONNACK of $NAME-0"
send 4 "$(packet 10 "$connect$(field "helm-test-p$RANDOM")$credentials")"
expect 4 20020000 "CONNACK of $NAME-$last"
send 3 "$(packet 82 "0001$(field "$topic")00")"
expect 3 9003000100 "SUBACK"
send 4 "$(packet 32 "$(field "$topic")0001$(text hello)")"
expect 4 40020001 "PUBACK"
expect 3 "$(packet 30 "$(field "$topic")$(text hello)")" "message delivery"

if [ "$SHARED" = true ]; then
    send 3 "$(packet 82 "0002$(field "\$share/helm-test/$topic/shared")00")"
    expect 3 9003000200 "SUBACK of a shared subscription"
    send 4 "$(packet 32 "$(field "$topic/shared")0002$(text hello)")"
    expect 4 40020002 "PUBACK"
    expect 3 "$(packet 30 "$(field "$topic/shared")$(text hello)")" "shared subscription delivery"
fi
send 3 e000

mover=$(field "helm-test-m$RANDOM$RANDOM")$credentials
resume=$(packet 10 "$(field MQTT)04c0003c$mover")
exec 3<>"/dev/tcp/$NAME-0.$NODES/$PORT"
send 3 "$resume$(packet 82 "0001$(field "$topic")00")"
expect 3 200200009003000100 "a durable session on $NAME-0"
exec 3<&- 3<>"/dev/tcp/$NAME-$last.$NODES/$PORT"
send 3 "$resume"
expect 3 20020100 "the same session on $NAME-$last"
send 4 "$(packet 32 "$(field "$topic")0003$(text again)")"
expect 4 40020003 "PUBACK"
expect 3 "$(packet 30 "$(field "$topic")$(text again)")" "delivery to the resumed session"
exec 3<&- 3<>"/dev/tcp/$NAME-0.$NODES/$PORT"
send 3 "$(packet 10 "$connect$mover")"
expect 3 20020000 "clean start of that session"
send 3 e000
send 4 e000

on() { # ORDINAL VERB ...
    quoratectl "${@:2}" --qos "$QOS" --broker "tcp://$NAME-$1.$NODES:$PORT" --user "$user" \
        --password-file "$file"
}
if [ "$RETAIN" = true ]; then
    on "$last" publish "$topic" kept --retain
    kept=$(on 0 subscribe "$topic" --count 1 --raw) || true
    on "$last" publish "$topic" "" --retain
    echo "retained at QoS $QOS, MQTT 5: ${kept:-nothing}"
    [ "$kept" = kept ]
fi
