# Runs the gate and every area of `make prove`, each on its own machine.
name: Prove

on:
  schedule:
    - cron: "17 3 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  prove:
    name: ${{ matrix.target }}
    runs-on: ubuntu-latest
    timeout-minutes: 90
    container:
      image: python:3.15-bookworm # Debian 12 has etcd 3.4 and Wine 8
      options: --init --privileged # tests create network and mount namespaces
    strategy:
      fail-fast: false
      matrix:
        target:
          - test-all
          - prove-client
          - prove-releases
          - prove-compat
          - prove-frameworks
          - prove-cli
          - prove-console
          - prove-server
          - prove-mixed
          - prove-kubernetes
          - prove-consistency
          - prove-simulation
          - prove-properties
          - prove-search
          - prove-benchmarks
          - prove-docs
          - prove-packaging
          - prove-types
          - prove-latest
          - prove-windows
          - prove-macos
    env:
      REQUIRE_TOOLS: "1"
    steps:
      - uses: actions/checkout@v6
        with:
          fetch-depth: 0 # tests run the servers of earlier releases
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version: "1.27"
          cache-dependency-path: tests/proofs/kubernetes/go.sum
      - uses: actions/setup-node@v6
        with:
          node-version: "26"
      - uses: actions/setup-java@v5
        with:
          distribution: temurin
          java-version: "25"
      - uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - run: .ci/install /opt/tools
      - run: PATH="$PATH:/opt/tools/bin" make ${{ matrix.target }}
