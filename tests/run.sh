#!/usr/bin/env bash
# Installs what the tests need, builds, and runs every test: a line per suite and at the end
# `N passed, N failed, N skipped`. Exit code 0 only if none failed.
#
#   tests/run.sh                    every suite: style lint unit seeds sim compile asan tsan system
#                                   cluster cluster-conformance quic-conformance interop helm
#                                   kubernetes chaos fuzz
#   tests/run.sh unit system ...    only these
#   tests/run.sh clean-root         installation in bare Debian 12 and 13; needs root and a mirror
#   tests/run.sh search             every state of small Raft groups, in wider scopes than `sim` has
#   tests/run.sh attacks            each attack for 60 s; needs a machine that does nothing else
#
# Each suite's output is in build/test-logs/. FUZZ_SECONDS (default 10) is the time of one fuzz
# target; QUORATE_BUILD_DIR (default build) is where the server and the unit tests are built.
# QUORATE_SKIP names suites to leave out; each counts as one skipped. QUORATE_SCENARIOS names the
# scenarios of `kubernetes` to run (tests/helm/README.md).
set -euo pipefail
cd "$(dirname "$0")/.."
case "${1:-}" in
    -h | --help)
        sed -n '2,16s/^# \{0,1\}//p' "$0"
        exit 0
        ;;
esac
deploy/install-deps.sh --tests
exec /usr/bin/python3 tests/suites.py "$@"
