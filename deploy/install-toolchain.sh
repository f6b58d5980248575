#!/usr/bin/env bash
# Installs GCC 16, CMake 4.4 and Node.js 26, which Debian 12 and 13 lack, from conda-forge into
# /opt/quorate-toolchain. It makes them the machine's defaults: their commands go into
# /usr/local/bin, and all programs then load the C++ runtime of that compiler.
# Needs root and micromamba. Run it before deploy/install-deps.sh.
set -euo pipefail
if [ $# -ne 0 ] || [ "$(id -u)" -ne 0 ] || ! command -v micromamba >/dev/null; then
    sed -n '2,5s/^# //p' "$0" >&2
    exit 2
fi
prefix=/opt/quorate-toolchain
machine=$(uname -m)
gcc=$prefix/gcc/bin/$machine-conda-linux-gnu
create() { micromamba create -y -q -p "$prefix/$1" --override-channels -c conda-forge "${@:2}"; }

# The compiler has a folder of its own, or the linker would prefer the other tools' libraries to
# Debian's.
create gcc "gxx_impl_linux-${machine/x86_64/64}=16"
create tools cmake=4.4 nodejs=26

for tool in c++ cc g++ gcc; do
    printf '#!/bin/sh\nexec %s --sysroot=/ "$@"\n' "$gcc-$tool" |
        install -m 755 /dev/stdin "/usr/local/bin/$tool"
done
for tool in gcc-ar gcc-ranlib; do
    ln -sf "$gcc-$tool" "/usr/local/bin/$tool"
done
ln -sf "$prefix"/tools/bin/{cmake,cpack,ctest,node,npm,npx} /usr/local/bin

# The loader takes the first folder that has a library, so this file must sort before Debian's.
echo "$prefix/gcc/lib" >/etc/ld.so.conf.d/00-quorate-toolchain.conf
ldconfig

# clang and clang-tidy would otherwise take the headers of Debian's older GCC.
mkdir -p /usr/lib/llvm-22/bin
for vendor in pc unknown; do
    echo "--gcc-install-dir=$(dirname "$(/usr/local/bin/g++ -print-libgcc-file-name)")" \
        >"/usr/lib/llvm-22/bin/$machine-$vendor-linux-gnu.cfg"
done
