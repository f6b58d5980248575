# shellcheck shell=bash
# What quickstart.sh and trial-cluster.sh need for the web console. They source this file.

# trial_console_port DEFAULT OFFSET: QUICKSTART_CONSOLE_PORT or the default, plus the offset.
# A default port that is in use becomes 0, any free port, so that it cannot fail a start.
trial_console_port() {
    local port=$((${QUICKSTART_CONSOLE_PORT:-$1} + $2)) listening
    listening=$(printf ':%04X 0+:0000 0A ' "$port")
    if [ -z "${QUICKSTART_CONSOLE_PORT:-}" ] && grep -Eqs "$listening" /proc/net/tcp{,6}; then
        port=0
    fi
    printf '%s\n' "$port"
}

# trial_console_token QUORATECTL SERVER: a new admin token. It replaces that of the last start.
trial_console_token() (
    unset "${!QUORATECTL_@}"
    ctl=("$1" --server "$2")
    # No saved context may add its credentials.
    export XDG_CONFIG_HOME=/nonexistent
    "${ctl[@]}" token revoke quickstart >/dev/null 2>&1 || true
    # The node may not have applied the revocation yet.
    for _ in {1..20}; do
        if "${ctl[@]}" token issue quickstart --role admin --for 7d 2>/dev/null; then return; fi
        sleep 0.1
    done
    "${ctl[@]}" token issue quickstart --role admin --for 7d
)

# trial_console_link LOG TOKEN: the link that logs in at the node with this log.
trial_console_link() {
    local address
    address=$(sed -n 's/^quorate ready.* console=\([^ ]*\).*/\1/p' "$1")
    printf 'http://%s/%s\n' "$address" "${2:+#token=$2}"
}
