#!/usr/bin/env bash
# usage: optimize.sh BUILD
# Builds the programs of a configured build directory with profile-guided and link-time
# optimization: once to count, during the loads of bench/train.py, and once to use the counts.
set -euo pipefail
build=$(realpath "$1")
project=$(realpath "$(dirname "$0")/../..")

# usage: build_with generate|use TARGET...
build_with() {
    cmake -S "$project" -B "$build" -DQUORATE_PROFILE="$1"
    cmake --build "$build" --parallel "$(nproc)" --target "${@:2}"
}

build_with generate quorate quorate-bench
find "$build" -name '*.gcda' -delete
# A compiler does not run again for new counts alone, but it does for the other flags.
python3 "$project/bench/train.py" "$build/bin"
build_with use quorate quoratectl quorate-bench
