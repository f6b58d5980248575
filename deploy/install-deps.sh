#!/usr/bin/env bash
# Installs the packages Quorate needs, on Debian 12 or 13 or a system derived from them, such as
# Ubuntu 24.04. A library of one feature that cannot be installed is skipped with a message.
# GCC 16 and CMake 4.4, and for --tests Node.js 26, must be on PATH: see install-toolchain.sh.
#
#   deploy/install-deps.sh                  what a build and a first try need
#   deploy/install-deps.sh --quick-tests    also what tests/run.sh needs without arguments
#   deploy/install-deps.sh --tests          also what every other suite needs, except `release`
#   deploy/install-deps.sh --release        what the suite `release` needs beyond that
#
# valijson, a header library, is unpacked into build-tools/ instead: its package depends on Qt.
# Prometheus and nginx, for the tests, are unpacked there too: installed, they would be services.
# No test needs the services that --tests installs: `systemctl disable --now ssh pgbouncer`.
# Debian 12 has no open62541, so Debian 13's is unpacked there, for the tests only.
#
# Where micromamba is on PATH, --tests also puts Kubernetes and Helm from conda-forge, and Debian's
# containerd and etcd, into build-kubernetes/ (or QUORATE_KUBERNETES_TOOLS). On Debian 12, which has
# no python3-aioquic, it puts conda-forge's into build-tools/aioquic/ (or QUORATE_AIOQUIC_TOOLS),
# with an OpenSSL that has a QUIC client. conda-forge's asyncua, an OPC UA server, goes into
# build-tools/asyncua/ (or QUORATE_ASYNCUA_TOOLS), and its newest PostgreSQL into
# build-tools/postgresql/.
#
# Does nothing, and needs neither root nor network, where everything is installed already. Messages
# go to standard error. Exit codes: 0 Quorate can be built, 1 a required package is missing.
set -euo pipefail

say() { printf 'install-deps: %s\n' "$*" >&2; }
on_debian_12() { grep -qs '^12\.' /etc/debian_version; }

if ! command -v dpkg-query >/dev/null || ! command -v apt-get >/dev/null; then
    say "this system lacks dpkg or apt, so the libraries for a build cannot be installed."
    say "Use the container image or the tarball instead: see docs/install.md."
    exit 1
fi

# One requirement a word: a package, or alternatives "a|b" of which the first that exists is
# installed, or "cmd:NAME=PACKAGE" for a command that may come from elsewhere.
build_requirements=(
    libc6-dev cmd:ninja=ninja-build 'pkg-config|pkgconf' ccache
    libgrpc++-dev libprotobuf-dev protobuf-compiler protobuf-compiler-grpc
    librocksdb-dev libuv1-dev libssl-dev libspdlog-dev libfmt-dev libyaml-cpp-dev
    nlohmann-json3-dev libcli11-dev libxxhash-dev libwslay-dev libboost-dev
    prometheus-cpp-dev libre2-dev libargon2-dev libcrypt-dev ca-certificates dpkg-dev file
    'libcurl4-openssl-dev|libcurl4-gnutls-dev' mosquitto-clients
)
# What the build leaves out without the package: see deploy/cmake/QuorateFeatures.cmake.
declare -A features=(
    [libpq-dev]='the PostgreSQL connector' [librdkafka-dev]='the Kafka connector'
    [libsqlite3-dev]='SQL in connectors' [libnghttp2-dev]='gRPC in the publish API'
    [libngtcp2-dev]=QUIC [libngtcp2-crypto-gnutls-dev]=QUIC [libgnutls28-dev]=QUIC
    [libjemalloc-dev]=jemalloc [libjs-chart.js]='the charts of the web console'
)
quick_requirements=(
    "${!features[@]}"
    catch2 mold cmd:python3=python3 cmd:openssl=openssl mosquitto python3-paho-mqtt libpaho-mqtt-dev
    python3-grpcio python3-protobuf
    postgresql influxdb kcat python3-pymodbus python3-serial-asyncio
    iproute2 nftables python3-yaml python3-scapy tshark 'clang-format-16|clang-format-19'
)
# The only feature that the tests can do without.
on_debian_12 || features[libopen62541-1.4-dev]='the OPC UA connector'
test_requirements=(
    g++ clang-22 libclang-rt-22-dev clang-tidy-22
    python3-flake8 python3-mypy cmd:shellcheck=shellcheck
)
# What a test is skipped without: a proxy, a large browser, a bare root, a client library.
quick_optional_requirements=(haproxy curl)
optional_requirements=(
    cmd:chromium=chromium debootstrap
    chromium-driver python3-selenium logrotate cmd:systemd-nspawn=systemd-container libmbedtls-dev
    openssh-server cmd:go=golang-go golang-github-eclipse-paho.mqtt.golang-dev
    cmd:javac=default-jdk-headless libmqtt-client-java pgbouncer
)

# For the suite `kubernetes`, which is skipped without them.
kubernetes_requirements=(cmd:runc=runc containernetworking-plugins iptables conntrack procps)
kubernetes_from_conda=('kubernetes-'{server,node,client}'=1.34.3' 'kubernetes-helm=4.2' coredns)
# Only unpacked: installed, they would run as services, and containerd would displace Docker's.
kubernetes_unpacked=(containerd etcd-server)
project=$(realpath "$(dirname "$0")/..")
kubernetes_tools=${QUORATE_KUBERNETES_TOOLS:-$project/build-kubernetes}
open62541_unpacked=(libopen62541-1.4 libopen62541-1.4-dev libmbedcrypto16 libmbedx509-7)
aioquic_from_conda=('python=3.11' 'aioquic=1.3' 'openssl>=3.5')
aioquic_tools=${QUORATE_AIOQUIC_TOOLS:-$project/build-tools/aioquic}
asyncua_from_conda=('python=3.11' 'asyncua=2.1')
asyncua_tools=${QUORATE_ASYNCUA_TOOLS:-$project/build-tools/asyncua}

installed() { [ "$(dpkg-query -W -f '${db:Status-Status}' "$1" 2>/dev/null)" = installed ]; }
available() { apt-cache show "$1" 2>/dev/null | grep '^Filename:' >/dev/null; }

# Prints the package to install for a requirement, nothing if it is met.
missing_package() {
    local requirement=$1 alternative
    if [[ $requirement == cmd:* ]]; then
        local pair=${requirement#cmd:}
        command -v "${pair%%=*}" >/dev/null || printf '%s\n' "${pair#*=}"
        return
    fi
    local alternatives
    IFS='|' read -ra alternatives <<<"$requirement"
    for alternative in "${alternatives[@]}"; do
        if installed "$alternative"; then return; fi
    done
    for alternative in "${alternatives[@]}"; do
        if apt-cache show "$alternative" >/dev/null 2>&1; then
            printf '%s\n' "$alternative"
            return
        fi
    done
    printf '%s\n' "${alternatives[-1]}"
}

missing_packages() {
    local requirement
    for requirement in "$@"; do missing_package "$requirement"; done
}

installable_features() {
    local package
    for package in "${!features[@]}"; do
        if ! installed "$package" && available "$package"; then printf '%s\n' "$package"; fi
    done
}

finish() {
    local package
    for package in "${!features[@]}"; do
        installed "$package" ||
            say "cannot install $package here; the build leaves out ${features[$package]}"
    done
    exit 0
}

as_root=()
if [ "$(id -u)" -ne 0 ]; then as_root=(sudo); fi

apt_install() {
    "${as_root[@]}" env DEBIAN_FRONTEND=noninteractive \
        apt-get install -y -q --no-install-recommends "$@" >&2
}

has_valijson() {
    installed libvalijson-dev || [ -s "$project/build-tools/libvalijson-dev.version" ]
}

unpack_valijson() (
    mkdir -p "$project/build-tools" && cd "$project/build-tools" && rm -f libvalijson-dev_*.deb &&
        apt-get download -q -o APT::Sandbox::User="$(id -un)" libvalijson-dev &&
        dpkg-deb -x libvalijson-dev_*.deb . &&
        dpkg-deb -f libvalijson-dev_*.deb Version >libvalijson-dev.version &&
        rm libvalijson-dev_*.deb
)

has_prometheus() (
    PATH+=:$project/build-tools/prometheus/usr/bin
    command -v prometheus >/dev/null && command -v promtool >/dev/null
)

# Debian 13 has promtool in a package of its own.
unpack_prometheus() (
    local archive packages=(prometheus)
    on_debian_12 || packages+=(promtool)
    mkdir -p "$project/build-tools" && cd "$project/build-tools" &&
        rm -rf prometheus prometheus.new && mkdir prometheus.new && cd prometheus.new &&
        apt-get download -q -o APT::Sandbox::User="$(id -un)" "${packages[@]}" || exit 1
    for archive in *.deb; do dpkg-deb -x "$archive" . && rm "$archive" || exit 1; done
    cd .. && mv prometheus.new prometheus
)

has_nginx() {
    command -v nginx >/dev/null || "$project/build-tools/nginx/usr/sbin/nginx" -v 2>/dev/null
}

unpack_nginx() (
    mkdir -p "$project/build-tools" && cd "$project/build-tools" &&
        rm -rf nginx nginx.new && mkdir nginx.new && cd nginx.new &&
        apt-get download -q -o APT::Sandbox::User="$(id -un)" nginx &&
        dpkg-deb -x nginx_*.deb . && rm nginx_*.deb && usr/sbin/nginx -v &&
        cd .. && mv nginx.new nginx
)

has_open62541() {
    installed libopen62541-1.4-dev || [ -s "$project/build-tools/open62541/version" ]
}

# From Debian 13, by way of this system's mirror. apt gets lists of its own, so that the system's
# stay as they are, and checks their signature.
unpack_open62541() (
    local archive mirror options
    # shellcheck disable=SC2016  # apt expands it
    mirror=$(apt-get indextargets --format '$(REPO_URI)' 'Label: Debian' 'Codename: bookworm')
    mkdir -p "$project/build-tools" && cd "$project/build-tools" &&
        rm -rf open62541 open62541.new && mkdir -p open62541.new/apt/{lists/partial,parts} &&
        cd open62541.new || exit 1
    printf 'deb [signed-by=%s] %s trixie main\n' /usr/share/keyrings/debian-archive-keyring.gpg \
        "${mirror%%$'\n'*}" >apt/sources.list
    options=(-q -o APT::Sandbox::User="$(id -un)" -o Dir::Etc::SourceList="$PWD/apt/sources.list"
        -o Dir::Etc::SourceParts="$PWD/apt/parts" -o Dir::State::Lists="$PWD/apt/lists"
        -o Dir::Cache="$PWD/apt" -o Acquire::Languages=none)
    apt-get "${options[@]}" update && apt-get "${options[@]}" download "${open62541_unpacked[@]}" ||
        exit 1
    dpkg-deb -f libopen62541-1.4_*.deb Version >version || exit 1
    for archive in *.deb; do dpkg-deb -x "$archive" . && rm "$archive" || exit 1; done
    rm -r apt && cd .. && mv open62541.new open62541
)

has_kubernetes_tools() {
    grep -qsxF "${kubernetes_from_conda[*]} ${kubernetes_unpacked[*]}" "$kubernetes_tools/installed"
}

install_kubernetes_tools() (
    local archive
    mkdir -p "$kubernetes_tools" && cd "$kubernetes_tools" && rm -rf installed conda debian &&
        micromamba create -y -q -p "$PWD/conda" --override-channels -c conda-forge \
            "${kubernetes_from_conda[@]}" &&
        mkdir debian && cd debian &&
        apt-get download -q -o APT::Sandbox::User="$(id -un)" "${kubernetes_unpacked[@]}" || exit 1
    for archive in *.deb; do dpkg-deb -x "$archive" . && rm "$archive" || exit 1; done
    echo "${kubernetes_from_conda[*]} ${kubernetes_unpacked[*]}" >../installed
)

# usage: provide_from_conda NAME FOLDER PACKAGE...
provide_from_conda() (
    local name=$1 folder=$2
    shift 2
    if ! command -v micromamba >/dev/null || grep -qsxF "$*" "$folder/installed"; then exit 0; fi
    say "installing: $name"
    mkdir -p "$folder" && cd "$folder" && rm -rf installed conda &&
        micromamba create -y -q -p "$PWD/conda" --override-channels -c conda-forge "$@" >&2 &&
        echo "$*" >installed && exit 0
    say "could not install $name into $folder; tests that need it are skipped"
)

# usage: require_version NAME MINIMUM COMMAND...
require_version() {
    local found=none major minor
    [[ $("${@:3}" 2>/dev/null) =~ ([0-9]+)\.([0-9]+) ]] && found=${BASH_REMATCH[0]}
    IFS=. read -r major minor <<<"$2"
    if [ "$found" != none ] &&
        ((BASH_REMATCH[1] > major || (BASH_REMATCH[1] == major && BASH_REMATCH[2] >= minor))); then
        return
    fi
    say "$1 $2 or later must be on PATH; found $found. deploy/install-toolchain.sh installs it."
    exit 1
}

require_version GCC 16 g++ -dumpfullversion
require_version CMake 4.4 cmake --version
[ "${1:-}" != --tests ] || require_version Node.js 26 node --version

tools=()
case "${1:-}" in
    '') required=("${build_requirements[@]}") optional=() ;;
    --quick-tests)
        required=("${build_requirements[@]}" "${quick_requirements[@]}")
        optional=("${quick_optional_requirements[@]}")
        ;;
    --tests)
        required=("${build_requirements[@]}" "${quick_requirements[@]}" "${test_requirements[@]}")
        optional=("${quick_optional_requirements[@]}" "${optional_requirements[@]}")
        if command -v micromamba >/dev/null; then
            optional+=("${kubernetes_requirements[@]}")
            has_kubernetes_tools || tools=(kubernetes)
        fi
        if ! on_debian_12; then
            optional+=(python3-aioquic)
        elif ! installed python3-aioquic; then
            provide_from_conda aioquic "$aioquic_tools" "${aioquic_from_conda[@]}"
        fi
        provide_from_conda asyncua "$asyncua_tools" "${asyncua_from_conda[@]}"
        provide_from_conda PostgreSQL "$project/build-tools/postgresql" 'postgresql>=18'
        ;;
    --release)
        required=(aardvark-dns buildah busybox-static debootstrap iptables cmd:jq=jq netavark podman
            podman-compose python3-matplotlib cmd:runc=runc systemd-container) optional=()
        provide_from_conda 'actionlint, Helm and Syft' "$project/build-tools/release" \
            actionlint kubernetes-helm=4.2 syft
        ;;
    *) say "expected no argument, --quick-tests, --tests or --release, got $1"; exit 2 ;;
esac

mapfile -t missing < <(missing_packages "${required[@]}")
mapfile -t wanted < <(missing_packages ${optional[@]+"${optional[@]}"}; installable_features)
# The package lists are usually good enough, and then this needs no root.
has_valijson || unpack_valijson >/dev/null 2>&1 || missing+=(libvalijson-dev)
[ -z "${1:-}" ] || has_prometheus || unpack_prometheus >/dev/null 2>&1 || tools+=(prometheus)
[ -z "${1:-}" ] || has_nginx || unpack_nginx >/dev/null 2>&1 || tools+=(nginx)
# For the quick tests too, so that one build serves all suites.
if [ -n "${1:-}" ] && on_debian_12; then
    has_open62541 || unpack_open62541 >/dev/null 2>&1 || tools+=(open62541)
fi
if [ ${#missing[@]} -eq 0 ] && [ ${#wanted[@]} -eq 0 ] && [ ${#tools[@]} -eq 0 ]; then finish; fi
if [ ${#as_root[@]} -ne 0 ] && ! command -v sudo >/dev/null; then
    say "missing: ${missing[*]} ${wanted[*]} ${tools[*]}; run this as root or install sudo"
    [ ${#missing[@]} -eq 0 ] || exit 1
    finish
fi

say "installing: ${missing[*]} ${wanted[*]} ${tools[*]}"
if ! "${as_root[@]}" apt-get update -q >&2; then say "apt-get update failed; using old lists"; fi
# With fresh lists an alternative may have turned up.
mapfile -t missing < <(missing_packages "${required[@]}")
if [ ${#missing[@]} -gt 0 ] && ! apt_install "${missing[@]}"; then
    say "could not install: ${missing[*]}"
    exit 1
fi
if ! has_valijson && ! unpack_valijson >&2; then
    say "could not unpack libvalijson-dev into $project/build-tools"
    exit 1
fi
mapfile -t wanted < <(missing_packages ${optional[@]+"${optional[@]}"}; installable_features)
if [ ${#wanted[@]} -gt 0 ] && ! apt_install "${wanted[@]}"; then
    for package in "${wanted[@]}"; do
        apt_install "$package" || [ -n "${features[$package]:-}" ] ||
            say "could not install $package; tests that need it are skipped"
    done
fi
if [[ ${tools[*]} == *prometheus* ]] && ! unpack_prometheus >&2; then
    say "could not unpack Prometheus into $project/build-tools; tests that need it are skipped"
fi
if [[ ${tools[*]} == *nginx* ]] && ! unpack_nginx >&2; then
    say "could not unpack nginx into $project/build-tools; tests that need it are skipped"
fi
if [[ ${tools[*]} == *open62541* ]] && ! unpack_open62541 >&2; then
    say "could not unpack open62541 into $project/build-tools; the tests of OPC UA are skipped"
fi
if [[ ${tools[*]} == *kubernetes* ]] && ! install_kubernetes_tools >&2; then
    say "could not install Kubernetes into $kubernetes_tools; tests that need it are skipped"
fi
finish
