#!/bin/bash
# What a pod runs: the server, and around it what Kubernetes knows and the server does not.
#
# - The first three pods found the cluster, or the only one; all others join it.
# - A node that left its cluster ends its process. Its pod then waits to be deleted, because started
#   again it would come back.
# - The volume of such a node may return with a new pod. Nothing counts on it any more, so it is
#   cleared.
# - With backup.awaitRestore the first pod begins an empty disk only with a backup.
# - After a forced deletion the previous pod may still hold the volume. The server waits for it.
# - The server reads its configuration, certificates and users again when they have changed.
set -uo pipefail

config=/etc/quorate
users=/etc/quorate-users # a file for each user, with the password; or one named password_file
run=/run/quorate # as old as the pod, not as the container
volume=/var/lib/quorate
name=$QUORATE_NODE__NAME
options=$config/quorate.yaml

# The data lies at the root of the volume. An image without QUORATE_NODE__DATA_DIR has put it into
# data/ under earlier versions of this chart; there it stays.
data=$volume
if [ ! -e "$volume/FORMAT" ] && [ -e "$volume/data/FORMAT" ]; then data=$volume/data; fi
export QUORATE_NODE__DATA_DIR=$data

say() { printf '%s: %s\n' "$name" "$*"; }

# A line for each founder. A founder leaves itself out: not every network lets a pod reach itself
# through a Service.
founders=0 seeds=
while read -r seed; do
    [ "$founders" = "${name##*-}" ] || seeds+="${seeds:+, }\"$seed\""
    founders=$((founders + 1))
done <"$config/seeds"

child= stopping=false interrupted=false
trap 'stopping=true; interrupted=true; [ -z "$child" ] || kill -TERM "$child" 2>/dev/null' TERM INT

# Sets `status` to the exit code of `child`. A signal interrupts `wait`.
await_child() {
    while true; do
        interrupted=false status=0
        wait "$child" || status=$?
        $interrupted || return 0
    done
}

# The server's password file. The line of a user stays while the password does, because who has a
# new line is disconnected.
write_users() (
    umask 077
    mkdir -p "$run/passwords" "$run/lines"
    lines=
    for file in "$users"/*; do
        user=${file##*/}
        password=$(<"$file")
        if [ "$user" = password_file ]; then
            lines+=$password$'\n'
            continue
        fi
        known=$run/passwords/$user
        if [ ! -e "$known" ] || [ "$password" != "$(<"$known")" ]; then
            if ! quorate --hash-password "$user" <<<"$password" >"$run/lines/$user"; then
                say "skipping user $user: cannot hash the password"
                continue
            fi
            printf '%s' "$password" >"$known"
        fi
        lines+=$(<"$run/lines/$user")$'\n'
    done
    printf '%s' "$lines" >"$run/users~" && mv "$run/users~" "$run/users"
)

# A server that does not know the dual-stack host `*` listens on IPv6 only.
write_options() {
    if grep -q '\*:9641' "$config/quorate.yaml" &&
        ! quorate --print-config-reference | grep -F '*:PORT' >/dev/null; then
        options=$run/quorate.yaml
        sed 's/\*:\([0-9]\)/[::]:\1/' "$config/quorate.yaml" >"$options"
    fi
}

# From the pod's label, or from the init container. An empty variable would override the
# configuration file, and a server that does not know the option would refuse it.
choose_zone() {
    if [ -z "${QUORATE_NODE__ZONE:-}" ] && [ -e "$run/zone" ]; then
        export QUORATE_NODE__ZONE
        QUORATE_NODE__ZONE=$(<"$run/zone")
    fi
    if [ -z "${QUORATE_NODE__ZONE:-}" ] ||
        ! quorate --print-config-reference | grep -F 'node.zone' >/dev/null; then
        unset QUORATE_NODE__ZONE
    fi
}

contents() {
    find -L "$config" "$users" -type f ! -path '*/..*' ! -name replicas ! -name seeds \
        -exec cksum {} + | sort
}

reload_on_change() { # PID
    local before now
    before=$(contents)
    while sleep "${RELOAD_SECONDS:-10}" && kill -0 "$1" 2>/dev/null; do
        now=$(contents)
        if [ "$now" != "$before" ]; then
            write_users
            write_options
            kill -HUP "$1" 2>/dev/null
        fi
        before=$now
    done
}

run_server() {
    if $stopping; then exit 0; fi
    quorate --config "$options" \
        --set "cluster.seeds=[$seeds]" --set "cluster.bootstrap_expect=$founders" \
        2>"$run/refusal" &
    child=$!
    if $stopping; then kill -TERM "$child"; fi
    reload_on_change "$child" &
    local watcher=$!
    await_child
    kill "$watcher" 2>/dev/null
}

refused() { # WORDS
    [ "$status" -eq 3 ] && grep -q "$1" "$run/refusal"
}

serve() {
    local end=$((SECONDS + 600))
    run_server
    while refused 'is used by another process' && ((SECONDS < end)); do
        say "the previous pod still uses the volume; trying again"
        sleep 1
        run_server
    done
}

# The marker makes the next start finish the job if this one is interrupted.
clear_volume() {
    touch "$volume/CLEARING" &&
        find "$volume" -mindepth 1 -maxdepth 1 ! -name lost+found ! -name CLEARING \
            -exec rm -rf {} + &&
        rm "$volume/CLEARING" || exit 3
    data=$volume QUORATE_NODE__DATA_DIR=$volume
}

await_backup() {
    local file=$volume/restore.backup
    if [ -e "$data/FORMAT" ] && [ ! -e "$data/RESTORING" ]; then
        say "backup.awaitRestore is set, but this volume holds data and is not overwritten." \
            "To restore a backup, uninstall the release and delete its volume claims first"
    else
        say "waiting for the backup $file"
    fi
    while [ -e "$config/await-restore" ] && ! $stopping; do
        if [ -e "$file" ]; then
            quorate --config "$options" --restore "$file" ||
                say "restore failed; upload another backup"
            rm "$file"
        elif [ -e "$data/FORMAT" ] && [ ! -e "$data/RESTORING" ]; then
            break
        else
            sleep 1
        fi
    done
    if $stopping; then exit 0; fi
}

await_deletion() {
    touch "$run/left"
    say "this node has left its cluster; waiting for pod deletion. A new pod joins as a new node"
    if ! $stopping; then
        sleep infinity &
        child=$!
        await_child
    fi
    exit 0
}

echo $$ >"$run/pid"
if [ -e "$run/left" ]; then await_deletion; fi
if [ -e "$volume/CLEARING" ]; then clear_volume; fi
choose_zone
write_users
write_options
if [ -e "$config/await-restore" ] && [ "${name##*-}" = 0 ]; then await_backup; fi
serve
if ! $stopping && refused 'was decommissioned'; then
    say "this volume belongs to a removed node; clearing it and joining as a new node"
    clear_volume
    serve
fi
cat "$run/refusal" >&2
if [ "$status" -eq 0 ] && ! $stopping; then await_deletion; fi
exit "$status"
