# Each target creates the virtual environment that it needs. Keep to the syntax of GNU Make 3.81,
# which macOS ships.
PYTHON ?= python3
# The development environment: every feature and tool
VENV ?= .venv
BIN = $(VENV)/bin
STAMP = $(VENV)/.installed
# Small environments, each for one job
DEMO = .venvs/server
BENCH = .venvs/bench
TEST = .venvs/test
DOCS ?= .venvs/docs
OLDEST ?= .venvs/oldest
# Where the real etcd releases are built
export ETCDS ?= $(CURDIR)/.etcds
# Without bytecode files, each worker would compile all tests, and each server the whole package
unexport PYTHONDONTWRITEBYTECODE
# Tests with the timing marker must not run with more than two workers
PYTEST_OPTIONS = --numprocesses 2 --dist worksteal
DEFAULT_TIERS = $(PYTEST_OPTIONS) tests/contract tests/unit
CHECK_PYTHON = $(PYTHON) -c 'import sys; sys.exit(sys.version_info < (3, 15))' || \
	{ echo "etcd-pinwheel needs Python 3.15 or newer: make PYTHON=python3.15 ..."; exit 1; }

.PHONY: help demo test coverage etcds check docs docs-check lint mypy types format clean \
	bench-throughput bench-failover bench-cluster bench-membership bench-startup bench-memory \
	bench-fleet bench-simulation bench-registry bench-store
# Overlapping targets would starve each other's tests
.NOTPARALLEL:

help:  ## list the targets
	@awk -F ':.*## ' '/^[a-z-]+:.*## / { printf "%-19s%s\n", $$1, $$2 }' $(MAKEFILE_LIST)

demo: $(DEMO)/.installed  ## a guided tour, in half a minute
	@$(DEMO)/bin/python examples/demo

test: $(TEST)/.installed  ## unit and contract tests; needs only Python
	REQUIRE_TOOLS=1 $(TEST)/bin/python -m pytest $(DEFAULT_TIERS)

include tests/suites.mk

coverage: $(TEST)/.installed  ## branch coverage of make test, in build/coverage/html
	rm -rf build/coverage
	$(TEST)/bin/coverage run -m pytest -q $(DEFAULT_TIERS)
	$(TEST)/bin/coverage combine --quiet
	$(TEST)/bin/coverage html
	$(TEST)/bin/coverage report

etcds: $(STAMP)  ## build etcd 3.5 to 3.7 with Go, once
	@$(BIN)/python -m benchmarks real-etcd 3.7 3.6 3.5

check: lint mypy test  ## run this before every commit

docs: $(DOCS)/.installed  ## build the guide and the API reference in build/site
	NO_MKDOCS_2_WARNING=1 $(DOCS)/bin/mkdocs build --strict

docs-check: docs $(STAMP)  ## check that the site's tables fit the page
	$(BIN)/python tests/project/docs/site_tables.py build/site

lint: $(STAMP)  ## ruff and import-linter
	$(BIN)/ruff check .
	$(BIN)/ruff format --check .
	$(BIN)/lint-imports --no-cache

mypy: $(STAMP)
	$(BIN)/mypy --num-workers 2

types: mypy  ## mypy and basedpyright
	$(BIN)/basedpyright --pythonpath $(BIN)/python

format: $(STAMP)  ## format and sort imports
	$(BIN)/ruff check --fix .
	$(BIN)/ruff format .

bench-throughput: $(STAMP)  ## CPU time per request and throughput, versus other clients
	$(BIN)/python -m benchmarks throughput

bench-failover: $(BENCH)/.installed  ## compare the balancers under faults; options: ARGS=--help
	@$(BENCH)/bin/python -m benchmarks failover $(ARGS)

bench-cluster: $(STAMP)  ## throughput and latency of three members, versus etcd
	$(BIN)/python -m benchmarks cluster

bench-membership: $(STAMP)  ## write availability while adding a voter or a learner
	$(BIN)/python -m benchmarks membership

bench-startup: $(STAMP)  ## startup time of three members, versus etcd
	$(BIN)/python -m benchmarks startup

bench-fleet: $(STAMP)  ## simulated load of a large fleet during faults
	$(BIN)/python -m benchmarks fleet

bench-simulation: $(STAMP)  ## speed of simulate(); more with ARGS=--help
	$(BIN)/python -m benchmarks simulation $(ARGS)

bench-registry: $(STAMP)  ## service discovery during a full etcd restart
	$(BIN)/python -m benchmarks registry

bench-memory: $(STAMP)  ## memory and startup time with a million keys
	$(BIN)/python -m benchmarks memory

bench-store: $(STAMP)  ## bytes written by compaction and latency of limited reads, versus etcd
	$(BIN)/python -m benchmarks store

clean:  ## remove what the targets above made
	rm -rf $(VENV) .venvs .etcds build dist .mypy_cache .ruff_cache .pytest_cache .hypothesis

$(DEMO)/.installed $(BENCH)/.installed: .venvs/%/.installed: pyproject.toml
	@$(CHECK_PYTHON)
	@echo "Installing the '$*' extra into $(@D). This happens once."
	@$(PYTHON) -m venv $(@D)
	@$(@D)/bin/python -m pip install --quiet --disable-pip-version-check --no-compile --editable '.[$*]'
	@touch $@

$(TEST)/.installed: pyproject.toml constraints.txt
	@$(CHECK_PYTHON)
	@echo "Installing the test dependencies into $(TEST). This happens once."
	@$(PYTHON) -m venv $(TEST)
	@$(TEST)/bin/python -m pip install --quiet --disable-pip-version-check --no-compile \
		--constraint constraints.txt --editable '.[test]'
	@touch $@

$(STAMP): pyproject.toml constraints.txt
	@$(CHECK_PYTHON)
	$(PYTHON) -m venv $(VENV)
	$(BIN)/python -m pip install --quiet --disable-pip-version-check --constraint constraints.txt uv
	$(BIN)/uv --quiet pip install --python $(BIN)/python --constraint constraints.txt \
		--editable '.[dev]'
	@touch $@

# Applications pin protobuf and gRPC. This directory shadows them with their lower bounds.
$(OLDEST)/.installed: $(STAMP)
	rm -rf $(OLDEST)
	$(BIN)/uv --quiet pip install --python $(BIN)/python --target $(OLDEST) \
		$$(sed -nE 's/^ *"(grpcio|grpcio-health-checking|protobuf)>=([0-9.]+).*/\1==\2/p' pyproject.toml)
	@touch $@

$(DOCS)/.installed: pyproject.toml constraints.txt
	@$(CHECK_PYTHON)
	$(PYTHON) -m venv $(DOCS)
	$(DOCS)/bin/python -m pip install --quiet --disable-pip-version-check --constraint constraints.txt uv
	$(DOCS)/bin/uv --quiet pip install --python $(DOCS) --constraint constraints.txt \
		--editable '.[docs]'
	@touch $@
