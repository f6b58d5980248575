#!/usr/bin/env bash
# Quorate from nothing, on each system that the README names. In a bare root with only git and the
# toolchain, a clone runs deploy/quickstart.sh, the first message, `cmake --install` and cpack.
# The installed programs then do the main job without the checkout, and so does the package in a
# second bare root. On Debian 12, systemd runs the service. On each system, tests/run.sh passes for
# an ordinary user.
#
# Run it by `tests/run.sh clean-root`. Needs root, debootstrap, a Debian mirror (the one of this
# machine's apt sources, or CLEAN_ROOT_MIRROR), about 8 GB in CLEAN_ROOT_DIR (default /var/tmp) and
# up to an hour and a half on two processors. CLEAN_ROOT_SUITE names the systems (default: bookworm
# trixie), CLEAN_ROOT_TESTS the arguments of tests/run.sh (empty: no tests), CLEAN_ROOT_CCACHE a
# compiler cache to lend the root. With CLEAN_ROOT_KEEP=1, the roots stay after a failure.
# Exit codes: 0 proven, 1 not, 77 cannot run here.
set -euo pipefail
project=$(cd "$(dirname "$0")/../.." && pwd)
read -r -a suites <<<"${CLEAN_ROOT_SUITE:-bookworm trixie}"
read -r -a tests <<<"${CLEAN_ROOT_TESTS---seed 1}"
cache=${CLEAN_ROOT_CCACHE:-}

skip() { printf 'skipped: %s\n' "$*"; exit 77; }
say() { printf '%s %s\n' "$(date +%T)" "$*"; }

[ "$(id -u)" -eq 0 ] || skip "needs root"
command -v debootstrap >/dev/null || skip "needs debootstrap"
command -v micromamba >/dev/null || skip "needs micromamba"
git -C "$project" rev-parse HEAD >/dev/null || skip "needs a git repository"

mirror_of_apt() {
    grep -rhoE 'https?://[^ ]*/debian/?( |$)' /etc/apt/sources.list /etc/apt/sources.list.d \
        2>/dev/null | head -n 1 | tr -d ' '
}
mirror=${CLEAN_ROOT_MIRROR:-$(mirror_of_apt || true)}
mirror=${mirror:-http://deb.debian.org/debian}

work=$(mktemp -d "${CLEAN_ROOT_DIR:-/var/tmp}/quorate-clean-root.XXXXXX")
clean_up() {
    if [ "$1" -ne 0 ] && [ -n "${CLEAN_ROOT_KEEP:-}" ]; then
        say "the roots are in $work"
    else
        rm -rf --one-file-system "$work"
    fi
}
trap 'clean_up $?' EXIT

# inside ROOT COMMAND...: its mounts and processes end with the command.
inside() {
    local root=$1 lent=()
    shift
    [ -z "$cache" ] || lent=(CCACHE_DIR=/var/cache/lent CCACHE_BASEDIR=/srv/quorate
        CCACHE_NOHASHDIR=1 CCACHE_SLOPPINESS=time_macros)
    # shellcheck disable=SC2016  # the inner shell expands them
    unshare --mount --pid --fork --kill-child bash -ec '
        mount --bind "$1" "$1"
        mount -t proc proc "$1/proc"
        mount --mkdir -t tmpfs shm "$1/dev/shm"
        mount --mkdir -t devpts -o newinstance,ptmxmode=666 pts "$1/dev/pts"
        [ -z "$2" ] || mount --mkdir --bind "$2" "$1/var/cache/lent"
        chroot "$1" "${@:3}"' inside "$root" "$cache" \
        env -i PATH=/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin HOME=/root LANG=C.UTF-8 \
        DEBIAN_FRONTEND=noninteractive ${lent[@]+"${lent[@]}"} "$@"
}

# isolated ROOT COMMAND...: with a loopback of its own, so that the default ports are free.
isolated() {
    unshare --net bash -c "$(declare -f inside; declare -p cache)"'
        ip link set lo up && inside "$@"' isolated "$@"
}

bare_root() {
    local suite=$1 root=$2
    say "debootstrap $suite from $mirror"
    debootstrap --variant=minbase "$suite" "$root" "$mirror" >"$work/log" 2>&1 ||
        { tail -n 5 "$work/log"; skip "debootstrap failed"; }
    # Every installation has it; debootstrap leaves it to the installer.
    printf '127.0.0.1 localhost\n::1 localhost ip6-localhost\n' >"$root/etc/hosts"
    cp -r "$project/tests/install" "$root/srv/checks"
    # The package of cpack needs the compiler's runtime, so both roots get the toolchain.
    apt_install "$root" ca-certificates
    cp "$(command -v micromamba)" "$project/deploy/install-toolchain.sh" "$root/usr/local/bin"
    inside "$root" install-toolchain.sh
}

apt_install() {
    inside "$1" apt-get install -y -q --no-install-recommends "${@:2}" >"$work/log" 2>&1 ||
        { tail -n 20 "$work/log"; return 1; }
}

from_source() {
    local suite=$1 root=$2
    apt_install "$root" git
    git clone --quiet --bare --no-hardlinks "file://$project" "$root/srv/origin.git"
    inside "$root" git clone --quiet file:///srv/origin.git /srv/quorate
    say "packages for $(git -C "$project" rev-parse --short HEAD)"
    inside "$root" /srv/quorate/deploy/install-deps.sh >"$work/log" 2>&1 ||
        { tail -n 20 "$work/log"; return 1; }
    say "quickstart, installation and package, without a network"
    isolated "$root" /srv/checks/from_source.sh
    if [ ${#tests[@]} -gt 0 ]; then
        apt_install "$root" sudo
        inside "$root" useradd --create-home tester
        echo 'tester ALL=NOPASSWD: ALL' >"$root/etc/sudoers.d/tester"
        # As a container image has it: a package must not start its service.
        printf '#!/bin/sh\nexit 101\n' | install -m 755 /dev/stdin "$root/usr/sbin/policy-rc.d"
        [ ! -d "$root/root/.cache" ] || mv "$root/root/.cache" "$root/home/tester"
        inside "$root" chown -R tester: /srv/quorate /home/tester
        say "tests/run.sh ${tests[*]}"
        # A lent cache belongs to root.
        inside "$root" runuser -u tester -- env PATH=/usr/local/bin:/usr/bin:/bin \
            ${cache:+CCACHE_READONLY=1 CCACHE_NOSTATS=1 CCACHE_TEMPDIR=/tmp} \
            /srv/quorate/tests/run.sh "${tests[@]}" >"$work/log" 2>&1 ||
            { tail -n 200 "$work/log"; return 1; }
        tail -n 2 "$work/log"
    fi
}

from_package() {
    local suite=$1 root=$2
    say "the package"
    apt_install "$root" /srv/quorate.deb
    inside "$root" quorate --config /etc/quorate/quorate.yaml --check-config
    apt_install "$root" mosquitto-clients
    isolated "$root" /srv/checks/main_job.sh /usr/bin/quorate
    isolated "$root" /srv/checks/opcua.sh /usr/bin/quorate
    # The systemd of Debian 13 does not start on a host with cgroup v1.
    if [ "$suite" != bookworm ] || ! command -v systemd-nspawn >/dev/null; then return; fi
    say "the service under systemd"
    apt_install "$root" systemd iproute2
    timeout 180 systemd-nspawn --quiet --register=no --keep-unit --private-network --boot \
        --console=pipe --directory "$root" systemd.unit=multi-user.target \
        systemd.wants=kernel-command-line.service systemd.run=/srv/checks/service.sh \
        systemd.run_success_action=poweroff systemd.run_failure_action=poweroff \
        </dev/null >"$work/log" 2>&1 || true
    cat "$root/srv/service.log" || tail -n 40 "$work/log"
    grep -qx 'the service works' "$root/srv/service.log"
}

for suite in "${suites[@]}"; do
    bare_root "$suite" "$work/source"
    cp -a "$work/source" "$work/package"
    from_source "$suite" "$work/source"
    cp "$work/source"/srv/quorate_*.deb "$work/package/srv/quorate.deb"
    from_package "$suite" "$work/package"
    rm -rf --one-file-system "$work/source" "$work/package"
    say "proven on $suite"
done
