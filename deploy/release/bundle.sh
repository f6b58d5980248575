#!/usr/bin/env bash
# usage: bundle.sh ROOT PROGRAM...
# Copies the programs into ROOT/usr/bin and all that they load into ROOT/usr/lib. For each Debian
# package that contributes, it adds the licence and a record in the form that scanners read.
set -euo pipefail
root=$1
shift
unpacked=$(dirname "$0")/../../build-tools
records=$root/var/lib/dpkg/status.d
# The loader does not know of these.
compiled_in=(/usr/include/{boost/beast.hpp,CLI/CLI.hpp,nlohmann/json.hpp,valijson/validator.hpp}
    /usr/share/javascript/chart.js/chart.min.js)

declare -A copies # by the real path of the original
copy() {
    install -D "$1" "$root/$2"
    copies[$(realpath "$1")]=$2
}

for program in "$@"; do copy "$program" "usr/bin/${program##*/}"; done
needed=$(ldd "$@")
if grep 'not found' <<<"$needed" >&2; then exit 1; fi
while read -r library; do
    copy "$library" "usr/lib/${library##*/}"
done < <(awk '$2 == "=>" { print $3 }' <<<"$needed" | sort -u)
loader=$(awk '$1 ~ /\/ld-linux/ { print $1; exit }' <<<"$needed")
copy "$loader" "${loader#/}"

# iconv loads this for input files in UTF-16.
gconv=$(dirname "$(realpath "$loader")")/gconv
copy "$gconv/UTF-16.so" "${gconv#/}/UTF-16.so"
grep -w 'UTF-16' "$gconv/gconv-modules" >"$root$gconv/gconv-modules"

install -D -m 644 /etc/os-release "$root/etc/os-release"
install -d "$records" "$root/usr/share"
cp -r /usr/share/common-licenses "$root/usr/share"

# Debian 12 lists some files without /usr. Quorate's own programs have no package.
files=("${!copies[@]}" "${compiled_in[@]}")
while read -r owner file; do
    package=${owner%%:*}
    if [ ! -e "$records/$package" ]; then
        dpkg-query --status "${owner%:}" >"$records/$package"
        install -D -m 644 {,"$root"}"/usr/share/doc/$package/copyright"
    fi
    copied=${copies[/usr${file#/usr}]:-}
    [ -z "$copied" ] || (cd "$root" && md5sum "$copied") >>"$records/$package.md5sums"
done < <(dpkg-query --search "${files[@]}" "${files[@]#/usr}" 2>/dev/null | grep -v '^diversion ')

# usage: record PACKAGE SOURCE VERSION
record() {
    printf '%s\n' "Package: $1" 'Status: install ok installed' "Source: $2" \
        "Architecture: $(dpkg --print-architecture)" "Version: $3" >"$records/$1"
}

# dpkg does not know the runtime that install-toolchain.sh brings. Debian's has the same licence.
for pair in libstdc++6:libstdc++.so.6 libgcc-s1:libgcc_s.so.1; do
    package=${pair%:*}
    [ ! -e "$records/$package" ] || continue
    record "$package" gcc-16 "$(g++ -dumpfullversion)"
    install -D -m 644 {,"$root"}"/usr/share/doc/$package/copyright"
    (cd "$root" && md5sum "usr/lib/${pair#*:}") >"$records/$package.md5sums"
done

# install-deps.sh unpacks this one, so dpkg does not know it.
if [ ! -e "$records/libvalijson-dev" ]; then
    record libvalijson-dev valijson "$(<"$unpacked/libvalijson-dev.version")"
    install -D -m 644 {"$unpacked","$root"}/usr/share/doc/libvalijson-dev/copyright
fi
