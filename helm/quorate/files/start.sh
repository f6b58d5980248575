#!/bin/bash
# What a pod runs: the server, and around it what Kubernetes knows and the server does not.
#
# - The first three pods found the cluster, or the only one; all others join it.
# - A node that left its cluster ends its process. Its pod then waits to be deleted, because started
#   again it would come back.
# - The volume of such a node may return with a new pod. Nothing counts on it any more, so it is
#   cleared.
# - With backup.awaitRestore the first pod begins an empty disk only with a backup.
# - The server reads its configuration, certificates and users again when they have changed.
set -uo pipefail

config=/etc/quorate
users=/etc/quorate-users # a file for each user, with the password; or one named password_file
run=/run/quorate # as old as the pod, not as the container
data=/var/lib/quorate/data
name=$QUORATE_NODE__NAME

say() { printf '%s: %s\n' "$name" "$*"; }

replicas=$(<"$config/replicas")
founders=$((replicas < 3 ? replicas : 3))
seeds=
for ((k = 0; k < founders; ++k)); do seeds+="${seeds:+, }\"${name%-*}-$k.$NODES:7400\""; done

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
                say "user $user is left out"
                continue
            fi
            printf '%s' "$password" >"$known"
        fi
        lines+=$(<"$run/lines/$user")$'\n'
    done
    printf '%s' "$lines" >"$run/users~" && mv "$run/users~" "$run/users"
)

contents() {
    find -L "$config" "$users" -type f ! -path '*/..*' ! -name replicas -exec cksum {} + | sort
}

reload_on_change() { # PID
    local before now
    before=$(contents)
    while sleep "${RELOAD_SECONDS:-10}" && kill -0 "$1" 2>/dev/null; do
        now=$(contents)
        if [ "$now" != "$before" ]; then
            write_users
            kill -HUP "$1" 2>/dev/null
        fi
        before=$now
    done
}

serve() {
    quorate --config "$config/quorate.yaml" \
        --set "cluster.seeds=[$seeds]" --set "cluster.bootstrap_expect=$founders" \
        2>"$run/refusal" &
    child=$!
    reload_on_change "$child" &
    local watcher=$!
    await_child
    kill "$watcher" 2>/dev/null
    cat "$run/refusal" >&2
}

await_backup() {
    local file=${data%/*}/restore.backup
    [ -e "$data/FORMAT" ] || say "waits for $file"
    while [ -e "$config/await-restore" ] && ! $stopping; do
        if [ -e "$file" ]; then
            quorate --config "$config/quorate.yaml" --restore "$file" || say "it is refused"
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
    say "this node has left its cluster; its pod waits to be deleted"
    if ! $stopping; then
        sleep infinity &
        child=$!
        await_child
    fi
    exit 0
}

echo $$ >"$run/pid"
if [ -e "$run/left" ]; then await_deletion; fi
write_users
if [ -e "$config/await-restore" ] && [ "${name##*-}" = 0 ]; then await_backup; fi
serve
if [ "$status" -eq 3 ] && ! $stopping && grep -q 'was decommissioned' "$run/refusal"; then
    say "this volume is that of a node which left its cluster; it is cleared, the node joins anew"
    rm -rf "$data"
    serve
fi
if [ "$status" -eq 0 ] && ! $stopping; then await_deletion; fi
exit "$status"
