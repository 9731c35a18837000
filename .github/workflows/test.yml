name: Test

on:
  push:
    branches: [main]
  pull_request:
  workflow_call:

permissions:
  contents: read

jobs:
  test:
    name: Test on ${{ matrix.os }}
    runs-on: ${{ matrix.os }}
    timeout-minutes: 20
    strategy:
      fail-fast: false
      matrix:
        os: [ubuntu-latest, macos-latest, windows-latest]
        include:
          - os: ubuntu-latest
            tests: tests/contract tests/unit
          - os: macos-latest
            tests: tests/contract tests/unit tests/platforms
          # The other unit tests use POSIX signals, forks and file modes
          - os: windows-latest
            tests: >-
              tests/contract tests/platforms tests/unit/balancers tests/unit/client/error_handler
              tests/unit/client/lease tests/unit/client/streams tests/unit/client/watch
    env:
      PYTHONUTF8: "1"
      REQUIRE_TOOLS: "1"
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - uses: actions/setup-python@v6
        with:
          python-version: "3.15"
      # Not editable: that needs symlinks, which Git does not create on Windows
      - run: python -m pip install --constraint constraints.txt ".[bench,test]"
      - run: python -m pytest --numprocesses 2 --dist worksteal ${{ matrix.tests }}

  static:
    name: Lint, types and docs
    runs-on: ubuntu-latest
    timeout-minutes: 20
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - uses: actions/setup-python@v6
        with:
          python-version: "3.15"
      - run: make lint types docs
