name: CI
on: [push, pull_request]
permissions:
  contents: read

jobs:
  tests:
    strategy:
      fail-fast: false
      matrix:
        part: [plain, sanitized]
    runs-on: ubuntu-24.04
    container:
      # .ci/run fails for a skip that is not listed, and the list is that of Debian 12.
      image: debian:12
      # The tests make namespaces and mounts.
      options: --init --privileged
    timeout-minutes: 180
    env:
      CCACHE_DIR: /var/cache/ccache
    steps:
      - run: apt-get update && apt-get install -y --no-install-recommends ca-certificates git
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0
      - uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
      - run: deploy/install-toolchain.sh
      - uses: actions/cache@v4
        with:
          path: /var/cache/ccache
          key: ccache-${{ matrix.part }}-${{ github.sha }}
          restore-keys: ccache-${{ matrix.part }}-
      - run: git config --system --add safe.directory "$PWD" && .ci/run ${{ matrix.part }}

  release:
    if: github.ref_type == 'tag'
    needs: tests
    strategy:
      matrix:
        include:
          - {architecture: amd64, runner: ubuntu-24.04}
          - {architecture: arm64, runner: ubuntu-24.04-arm}
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0
      - uses: azure/setup-helm@v4
      - run: sudo apt-get update && sudo apt-get install -y buildah jq
      - run: sudo env "PATH=$PATH" deploy/release.sh
      - uses: actions/upload-artifact@v4
        with:
          name: quorate-${{ matrix.architecture }}
          path: build-release/
          if-no-files-found: error
