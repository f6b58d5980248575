#!/usr/bin/env bash
# usage: image-root.sh BIN ROOT
# Collects all files of the container image below ROOT: the programs of BIN, their libraries, one
# user, the system's CAs. There is no distribution in it, and nothing that installs.
set -euo pipefail
bin=$1 root=$2

# What the chart's scripts and its runbook call. `kubectl cp` needs tar and test.
tools=(awk bash cat curl find getent grep head mkdir mv od openssl rm sed sh sleep sort tar
    test timeout touch tr wc)
programs=("$bin/quorate" "$bin/quoratectl")
[ ! -e "$bin/quorate-bench" ] || programs+=("$bin/quorate-bench")
for tool in "${tools[@]}"; do programs+=("$(type -P "$tool")"); done
"$(dirname "$0")/release/bundle.sh" "$root" "${programs[@]}"

install -d "$root"/{etc/quorate,etc/ssl/certs,usr/lib/ssl}
install -d -m 1777 "$root/tmp"
ln -s usr/bin "$root/bin"
install -m 644 /etc/ssl/certs/ca-certificates.crt "$root/etc/ssl/certs"
# libcurl reads that file. The bridge, librdkafka and quoratectl read OpenSSL's default.
ln -s ../../../etc/ssl/certs/ca-certificates.crt "$root/usr/lib/ssl/cert.pem"
dpkg-query --status ca-certificates >"$root/var/lib/dpkg/status.d/ca-certificates"
install -D -m 644 {,"$root"}/usr/share/doc/ca-certificates/copyright
echo 'quorate:x:10001:10001::/var/lib/quorate:/bin/sh' >"$root/etc/passwd"
echo 'quorate:x:10001:' >"$root/etc/group"
echo 'hosts: files dns' >"$root/etc/nsswitch.conf"
