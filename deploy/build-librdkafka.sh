#!/usr/bin/env bash
# usage: build-librdkafka.sh FOLDER
# Builds librdkafka.so.1 into FOLDER from Debian 13's source package, with one missing null check
# added. Without it, metadata that names a partition which the library does not know crashes the
# process, as when Kafka's brokers restart: https://github.com/confluentinc/librdkafka/issues/4907
# Needs dpkg-dev, g++, python3, libssl-dev, libzstd-dev and zlib1g-dev.
set -euo pipefail
target=$(realpath "$1")
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$work"

# With package lists of its own, so that the system's sources stay as they are.
mkdir -p lists/partial cache
keyring=/usr/share/keyrings/debian-archive-keyring.gpg
printf 'deb-src [signed-by=%s] http://deb.debian.org/%s main\n' "$keyring" 'debian trixie' \
    "$keyring" 'debian-security trixie-security' >sources.list
apt=(apt-get -q -o "Dir::Etc::SourceList=$work/sources.list" -o Dir::Etc::SourceParts=-
    -o "Dir::State::Lists=$work/lists" -o "Dir::Cache=$work/cache")
"${apt[@]}" update
"${apt[@]}" source librdkafka
cd librdkafka-*/

unchecked='else if (leader_epoch < rktp->rktp_leader_epoch)'
if ! grep -qF "$unchecked" src/rdkafka_topic.c; then
    echo "librdkafka's source has changed; check whether it still needs the correction" >&2
    exit 1
fi
sed -i "s/$unchecked/else if (rktp \&\& leader_epoch < rktp->rktp_leader_epoch)/" \
    src/rdkafka_topic.c

eval "$(DEB_BUILD_MAINT_OPTIONS=hardening=+bindnow dpkg-buildflags --export=sh)"
./configure --no-download --enable-ssl --enable-zlib --enable-zstd \
    --disable-gssapi --disable-curl --disable-lz4-ext
make -C src -j"${JOBS:-$(nproc)}" librdkafka.so.1
install -s -m 644 src/librdkafka.so.1 "$target"
