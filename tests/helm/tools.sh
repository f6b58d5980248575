#!/usr/bin/env bash
# usage: tools.sh DIR
# Installs what the suite `helm` needs: the types of the Kubernetes API from npm, and Helm in
# DIR/bin if the machine has none. Without micromamba, the tests that need Helm are skipped.
set -euo pipefail
cd "$(dirname "$0")"
[ node_modules/.package-lock.json -nt package-lock.json ] || npm ci --ignore-scripts
# The suite `kubernetes` runs Helm 4.
if ! command -v helm >/dev/null && [ ! -x "$1/bin/helm" ] && command -v micromamba >/dev/null; then
    rm -rf "$1"
    micromamba create -y -q -p "$1" --override-channels -c conda-forge kubernetes-helm=3.15.4
fi
