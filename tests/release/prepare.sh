#!/usr/bin/env bash
# usage: prepare.sh artifacts|system
# The steps of the suite `release` that need a Debian mirror. No image is pulled.
#   artifacts  runs deploy/release.sh into QUORATE_RELEASE, on a base image from debootstrap
#   system     makes QUORATE_RELEASE-system, a root with systemd and the package of 0.6.0
# The base image and that root are kept for later runs.
set -euo pipefail
cd "$(dirname "$0")/../.."
[ "$(id -u)" -eq 0 ] || { echo 'ERROR: the suite release needs root'; exit 1; }
mkdir -p "$QUORATE_RELEASE"
work=$(mktemp -d "$QUORATE_RELEASE.XXXXXX")
trap 'rm -rf --one-file-system "$work"' EXIT

# usage: bare_root SUITE [OPTION...]
bare_root() {
    unshare --mount debootstrap --variant=minbase "${@:2}" "$1" "$work/root" \
        ${CLEAN_ROOT_MIRROR:+"$CLEAN_ROOT_MIRROR"}
}

artifacts() {
    local base=localhost/quorate-test-debian:13 container
    deploy/install-deps.sh --release
    if ! buildah inspect --type image "$base" >/dev/null 2>&1; then
        bare_root trixie
        # The root uses this machine's mirror, so it follows this machine's policy for a mirror
        # that is a snapshot. Signatures are verified either way.
        apt-config dump Acquire::Check-Valid-Until >"$work/root/etc/apt/apt.conf.d/50snapshot"
        container=$(buildah from scratch)
        buildah add "$container" "$work/root" /
        buildah config --env PATH=/usr/sbin:/usr/bin "$container"
        buildah commit --rm "$container" "$base"
    fi
    install -D "$(command -v micromamba)" "$work/micromamba/bin/micromamba"
    BUILDAH_ISOLATION=chroot deploy/release.sh "$work/out" --pull-never --from "$base" \
        --build-context "mambaorg/micromamba:2.9.0=$work/micromamba"
    rm -rf "$QUORATE_RELEASE"
    mv "$work/out" "$QUORATE_RELEASE"
}

# Of this machine's Debian release, since the old package uses the system's libraries.
system() {
    local previous=21d7cad5 build
    [ ! -e "$QUORATE_RELEASE-system/srv/$previous.deb" ] || return 0
    rm -rf --one-file-system "$QUORATE_RELEASE-system"
    if [ -n "${QUORATE_PREVIOUS_BIN_DIR:-}" ]; then
        build=$QUORATE_PREVIOUS_BIN_DIR/..
    else
        build=${QUORATE_BUILD_DIR:-build}/previous/$previous/build
        /usr/bin/python3 tests/upgrade/releases.py "$previous"
        cmake --build "$build" --target quoratectl
    fi
    (cd "$build" && cpack -B "$work")
    bare_root "$(sed -n 's/^VERSION_CODENAME=//p' /etc/os-release)"
    echo '127.0.0.1 localhost' >"$work/root/etc/hosts"
    mv "$work"/quorate_0.6.0_*.deb "$work/root/srv/$previous.deb"
    DEBIAN_FRONTEND=noninteractive unshare --pid --fork --mount-proc="$work/root/proc" \
        chroot "$work/root" apt-get install -y -q --no-install-recommends "/srv/$previous.deb" \
        iproute2 logrotate mosquitto-clients sudo systemd
    mv "$work/root" "$QUORATE_RELEASE-system"
}

case ${1:-} in
    artifacts) artifacts ;;
    system) system ;;
    *) exit 2 ;;
esac
