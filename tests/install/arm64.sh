#!/usr/bin/env bash
# Cross-builds the server of HEAD for arm64, and runs arm64_test.py against it under qemu-user.
#
#   tests/install/arm64.sh FOLDER
#
# Needs Debian on amd64 with qemu-user, GCC 16 as aarch64-linux-gnu-g++, and the native server in
# build/ (or QUORATE_BIN). The arm64 packages are only unpacked, into FOLDER, for later runs too.
# No suite runs this: it takes a compilation of its own.
set -euo pipefail
project=$(realpath "$(dirname "$0")/../..")
mkdir -p "${1:?expected a folder to build in}"
cd "$1"
root=$PWD/root

if [ ! -d root ]; then
    mkdir -p apt/{lists,archives}/partial root.new/usr/lib
    ln -sfn usr/lib root.new/lib
    : >apt/status
    apt=(apt-get -qq -o APT::Architecture=arm64 -o APT::Architectures=arm64
        -o APT::Sandbox::User="$(id -un)" -o Dir::State="$PWD/apt" -o Dir::Cache="$PWD/apt"
        -o Dir::State::Status="$PWD/apt/status" -o Acquire::Languages=none)
    "${apt[@]}" update
    "${apt[@]}" install --download-only --no-install-recommends protobuf-compiler{,-grpc} \
        lib{grpc++,protobuf,rocksdb,uv1,ssl,spdlog,yaml-cpp,cli11,xxhash,jemalloc,wslay,boost}-dev \
        lib{re2,argon2,curl4-openssl,pq,rdkafka,sqlite3,nghttp2,ngtcp2{,-crypto-gnutls}}-dev \
        libgnutls28-dev nlohmann-json3-dev prometheus-cpp-dev libjs-chart.js
    for archive in apt/archives/*.deb; do
        dpkg-deb --fsys-tarfile "$archive" | tar -x --keep-directory-symlink -C root.new
    done
    find root.new/usr/lib -lname '/*' -printf "$root%l\0%p\0" | xargs -0rn2 ln -sfn
    sed -i "s|\"/usr|\"$root/usr|" root.new/usr/lib/aarch64-linux-gnu/cmake/*/*.cmake
    # The generators run during the build, so they are this machine's.
    ln -sf /usr/bin/{protoc,grpc_cpp_plugin} root.new/usr/bin/
    mv root.new root
fi

rm -rf source && mkdir source
git -C "$project" archive HEAD | tar -x -C source
ln -s "$project/build-tools" source/
# A build type without flags: optimizing would take most of the time.
PKG_CONFIG_SYSROOT_DIR=$root \
    PKG_CONFIG_LIBDIR=$root/usr/lib/aarch64-linux-gnu/pkgconfig:$root/usr/share/pkgconfig \
    cmake -S source -B build -G Ninja -DCMAKE_BUILD_TYPE=None -DQUORATE_TESTS=OFF \
    -DCMAKE_SYSTEM_NAME=Linux -DCMAKE_SYSTEM_PROCESSOR=aarch64 -DCMAKE_SYSROOT="$root" \
    -DCMAKE_CXX_COMPILER=aarch64-linux-gnu-g++ -DCMAKE_FIND_ROOT_PATH_MODE_PROGRAM=NEVER
cmake --build build --target quorate
cp --remove-destination "$(aarch64-linux-gnu-g++ -print-file-name=libstdc++.so.6)" \
    "$root/usr/lib/aarch64-linux-gnu/"

QEMU_LD_PREFIX=$root QUORATE_ARM64_BIN=$PWD/build/bin/quorate PYTHONPATH=$project/tests/system \
    /usr/bin/python3 "$project/tests/install/arm64_test.py" -v
