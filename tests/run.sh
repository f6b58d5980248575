#!/usr/bin/env bash
# Installs what the tests need, builds, and runs them. The last line is
# `N passed, N failed, N skipped`; the exit code is 0 only if none failed.
#
#   tests/run.sh                    style, unit tests, simulations, system and cluster tests
#   tests/run.sh sample [NAME ...]  jobs that CI omits, drawn by the seed; all suites, or these
#   tests/run.sh all [PART ...]     everything with new seeds, or these parts of it
#   tests/run.sh NAME ...           these suites or jobs: unit asan/cluster 'system/test_auth*'
#
#   --list           print the parts, the jobs and how long they take; run nothing
#   --seed N         the seed of the random tests; default 1, and a new one for `sample` and `all`
#   --minutes N      how long the jobs of `sample` take, after their builds; default 45
#   --repeat N       run each job N times
#   --strict         fail for a compiler warning, or a skip that runner/skips.txt does not list
#   --ci             add the rest of CI, in CI's order and with its deadline; with NAME, run only
#                    CI's part plain or sanitized, or these jobs as CI runs them
#   --record-times   write the jobs' times to tests/runner/times.txt
#
# Each job's output is in build/test-logs/. docs/testing.md lists the suites and the variables.
set -euo pipefail
cd "$(dirname "$0")/.."
case "${1:-}" in
    -h | --help)
        sed -n '2,19s/^# \{0,1\}//p' "$0"
        exit 0
        ;;
esac
packages=--quick-tests
for argument in "$@"; do
    case "$argument" in
        --ci) packages=--tests ;;
        -* | [0-9]* | style | unit* | sim* | seeds*) ;;
        *) packages=--tests ;;
    esac
done
deploy/install-deps.sh "$packages"
PATH+=:$PWD/build-tools/prometheus/usr/bin
exec /usr/bin/python3 tests/runner/main.py --elapsed "$SECONDS" "$@"
