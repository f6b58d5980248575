#!/bin/bash
# What a pod runs: the server, and around it what Kubernetes knows and the server does not.
#
# - The first three pods found the cluster, or the only one; all others join it.
# - A node that left its cluster ends its process. Its pod then waits to be deleted, because started
#   again it would come back.
# - The volume of such a node may return with a new pod. Nothing counts on it any more, so it is
#   cleared.
# - With backup.awaitRestore the first pod begins an empty disk only with a backup.
# - With the chart's CA of links, the pod issues its own certificate at each start.
# - After a forced deletion the previous pod may still hold the volume. The server waits for it.
#
# With --check-config, the server only checks what it would start with.
set -uo pipefail

config=/etc/quorate
users=/etc/quorate-users # a file for each user, with the password; or one named password_file
run=/run/quorate # as old as the pod, not as the container
volume=/var/lib/quorate
name=$QUORATE_NODE__NAME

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
founding=(--set "cluster.seeds=[$seeds]" --set "cluster.bootstrap_expect=$founders")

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

# From the pod's label, or from the init container. An empty variable would override the
# configuration file.
choose_zone() {
    if [ -z "${QUORATE_NODE__ZONE:-}" ] && [ -e "$run/zone" ]; then
        export QUORATE_NODE__ZONE
        QUORATE_NODE__ZONE=$(<"$run/zone")
    fi
    if [ -z "${QUORATE_NODE__ZONE:-}" ]; then unset QUORATE_NODE__ZONE; fi
}

# The certificate lasts as long as the CA. The CA is copied, so that a running node keeps the one
# that it started with.
certify_links() {
    local links=$run/links said
    grep -q "$links/" "$config/quorate.yaml" || return 0
    rm -rf "$links"
    if ! said=$({ mkdir -m 700 "$links" && cd "$links" &&
        cat "$config/links/ca.crt" >ca.crt && cat "$config/links/ca.key" >ca.key &&
        quoratectl cert node "$name" --dir . --valid-for 3650d &&
        mv "$name.crt" tls.crt && mv "$name.key" tls.key && rm ca.key; } 2>&1); then
        say "cannot issue the certificate of this node's links: $said"
        exit 2
    fi
}

run_server() {
    if $stopping; then exit 0; fi
    "${server[@]}" "${founding[@]}" 2>"$run/refusal" &
    child=$!
    if $stopping; then kill -TERM "$child"; fi
    await_child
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
    local file=$volume/restore.backup options
    if [ -e "$data/FORMAT" ] && [ ! -e "$data/RESTORING" ]; then
        say "backup.awaitRestore is set, but this volume holds data and is not overwritten." \
            "To restore a backup, uninstall the release and delete its volume claims first"
    else
        say "waiting for the backup $file"
    fi
    while [ -e "$config/await-restore" ] && ! $stopping; do
        if [ -e "$file" ]; then
            options=(--restore "$file")
            if grep -q keep-tokens "$config/await-restore"; then options+=(--keep-tokens); fi
            "${server[@]}" "${options[@]}" ||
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
certify_links
# After a rollback to the chart of 0.6.0 this server reads its quorate.yaml, which names a password
# file instead of the directory.
server=(quorate --config "$config/quorate.yaml" --set node.watch_files=true
    --set "auth.password_file=''" --set "auth.password_dir=$users")
if [ "${1:-}" = --check-config ]; then exec "${server[@]}" "${founding[@]}" "$1"; fi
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
