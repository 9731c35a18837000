# Each target creates the virtual environment that it needs.
PYTHON ?= python3
# The development environment: every extra, and the test, lint and interop groups
VENV ?= .venv
BIN = $(VENV)/bin
STAMP = $(VENV)/.installed
# Small environments, each for one job
DEMO = .venvs/server
BENCH = .venvs/bench
TEST = .venvs/test
DOCS ?= .venvs/docs
# Every extra except bench, whose matplotlib would double the size of the test environment
FEATURES = cli,console,metrics,server,settings,srv,tracing
# Where the real etcd releases are built
export ETCDS ?= $(CURDIR)/.etcds
# Without bytecode files, each worker would compile all tests, and each server the whole package
unexport PYTHONDONTWRITEBYTECODE
# Tests of real processes spend most of their time waiting, so there are more workers than cores
WORKERS ?= 6
PYTEST = $(BIN)/python -m pytest --numprocesses $(WORKERS) --dist worksteal
DEFAULT_TIERS = --numprocesses 3 --dist worksteal tests/contract tests/unit
RELEASES = release-3.6 release-3.4
CHECK_PYTHON = $(PYTHON) -c 'import sys; sys.exit(sys.version_info < (3, 11))' || \
	{ echo "etcd-pinwheel needs Python 3.11 or newer: make PYTHON=python3.11 ..."; exit 1; }

.PHONY: help demo test test-all prove proofs releases versions combinations coverage etcds check fast \
	integration docs docs-check soak lint mypy types format clean bench-throughput bench-failover \
	bench-cluster bench-membership bench-startup bench-memory bench-fleet bench-registry \
	bench-store $(RELEASES)

help:  ## list the targets
	@grep -E '^[a-z-]+:.*##' Makefile | sed -E 's/:.*## /\t/' | expand -t 20

demo: $(DEMO)/.installed  ## a guided tour, in half a minute
	@$(DEMO)/bin/python examples/demo

test: $(TEST)/.installed  ## unit and contract tests; needs only Python
	REQUIRE_TOOLS=1 $(TEST)/bin/python -m pytest $(DEFAULT_TIERS)

test-all: test integration  ## also real etcds, browsers, frameworks and old releases

integration: $(STAMP) etcds  ## only the part that test-all adds
	$(PYTEST) -q tests/contract --variant=etcd,grpcio
	THOROUGH=1 $(PYTEST) tests/integration tests/interop tests/promises tests/project

prove: versions releases proofs soak  ## the long runs: versions, releases, proofs and soak

proofs: $(STAMP) etcds  ## tests/proofs, and all examples of the random unit tests
	THOROUGH=1 $(PYTEST) --numprocesses 2 -q tests/unit -m "hypothesis or scaled"
	THOROUGH=1 $(PYTEST) tests/proofs

# These runs mostly wait for timeouts, so they run side by side. `make versions` covers etcd 3.5.
releases: $(STAMP) etcds  ## test the client against etcd 3.6 and 3.4
	@$(MAKE) --no-print-directory --jobs --keep-going --output-sync $(RELEASES)

# Each release gets another client API or transport. The server follows etcd 3.7, so of the
# differential tests, only the command-line comparisons depend on the release.
COMMAND_LINES = tests/interop/differential/test_*command*.py tests/interop/differential/test_etcdctl*.py
release-3.6: TESTS = -m "real_etcd and not release_independent" --variant=etcd,uvloop,http2 $(COMMAND_LINES)
release-3.4: TESTS = -m per_release --variant=etcd,async,http2
$(RELEASES): WORKERS = 5
$(RELEASES): release-%:
	COMPARE_WITH=$* $(PYTEST) -q $(TESTS) tests/integration/client

versions: $(STAMP) etcds  ## test with the oldest allowed dependencies and etcd 3.5
	$(BIN)/python -m tests.support.oldest_dependencies

combinations: $(STAMP) etcds  ## every server, API, transport and balancer; takes hours
	$(PYTEST) --all-combinations tests/integration tests/interop

coverage: $(TEST)/.installed  ## branch coverage of make test, in build/coverage/html
	rm -rf build/coverage
	$(TEST)/bin/coverage run -m pytest -q $(DEFAULT_TIERS)
	$(TEST)/bin/coverage combine --quiet
	$(TEST)/bin/coverage html
	$(TEST)/bin/coverage report

etcds: $(STAMP)  ## build etcd 3.5 to 3.7 with Go, once
	@$(BIN)/python benchmarks/real_etcd.py 3.7 3.6 3.5

check: lint mypy test  ## run this before every commit

fast: test # the former name of the quick tests

docs: $(DOCS)/.installed  ## build the guide and the API reference in build/site
	NO_MKDOCS_2_WARNING=1 $(DOCS)/bin/mkdocs build --strict

docs-check: docs $(STAMP)  ## check that the site's tables fit the page
	$(BIN)/python tests/project/docs/site_tables.py build/site

SEEDS ?= 2000
FIRST ?= 0
soak: $(STAMP)  ## simulate SEEDS clusters from seed FIRST on (0: no end)
	$(BIN)/python -m tests.support.simulation --first $(FIRST) --seeds $(SEEDS)

lint: $(STAMP)  ## ruff and import-linter
	$(BIN)/ruff check .
	$(BIN)/ruff format --check .
	$(BIN)/lint-imports --no-cache

mypy: $(STAMP)
	$(BIN)/mypy

types: mypy  ## mypy and basedpyright
	$(BIN)/basedpyright --pythonpath $(BIN)/python

format: $(STAMP)  ## format and sort imports
	$(BIN)/ruff check --fix .
	$(BIN)/ruff format .

bench-throughput: $(STAMP)  ## CPU time per request and throughput, versus other clients
	$(BIN)/python -m benchmarks.throughput

bench-failover: $(BENCH)/.installed  ## compare the balancers under faults; options: ARGS=--help
	@$(BENCH)/bin/python -m benchmarks.failover $(ARGS)

bench-cluster: $(STAMP)  ## throughput and latency of three members, versus etcd
	$(BIN)/python -m benchmarks.cluster

bench-membership: $(STAMP)  ## write availability while adding a voter or a learner
	$(BIN)/python -m benchmarks.membership

bench-startup: $(STAMP)  ## startup time of three members, versus etcd
	$(BIN)/python -m benchmarks.startup

bench-fleet: $(STAMP)  ## simulated load of 10,000 clients during faults
	$(BIN)/python -m benchmarks.fleet

bench-registry: $(STAMP)  ## service discovery during a full etcd restart
	$(BIN)/python -m benchmarks.registry

bench-memory: $(STAMP)  ## memory and startup time with a million keys
	$(BIN)/python -m benchmarks.memory

bench-store: $(STAMP)  ## bytes written by compaction and latency of limited reads, versus etcd
	$(BIN)/python -m benchmarks.store

clean:  ## remove what the targets above made
	rm -rf $(VENV) .venvs .etcds build dist .mypy_cache .ruff_cache .pytest_cache .hypothesis

$(DEMO)/.installed $(BENCH)/.installed: .venvs/%/.installed: pyproject.toml
	@$(CHECK_PYTHON)
	@echo "Installing the '$*' extra into $(@D). This happens once."
	@$(PYTHON) -m venv $(@D)
	@$(@D)/bin/python -m pip install --quiet --disable-pip-version-check --no-compile --editable '.[$*]'
	@touch $@

# pip 25.1 added --group
$(TEST)/.installed: pyproject.toml constraints.txt
	@$(CHECK_PYTHON)
	@echo "Installing the test dependencies into $(TEST). This happens once."
	@$(PYTHON) -m venv $(TEST)
	@$(TEST)/bin/python -m pip install --quiet --disable-pip-version-check --no-compile 'pip>=25.1'
	@$(TEST)/bin/python -m pip install --quiet --disable-pip-version-check --no-compile \
		--constraint constraints.txt --group test --editable '.[$(FEATURES)]'
	@touch $@

$(STAMP): pyproject.toml constraints.txt
	@$(CHECK_PYTHON)
	$(PYTHON) -m venv $(VENV)
	$(BIN)/python -m pip install --quiet --disable-pip-version-check --constraint constraints.txt uv
	$(BIN)/uv --quiet pip install --python $(BIN)/python --constraint constraints.txt \
		--group test --group lint --group interop --editable '.[bench,$(FEATURES)]'
	@touch $@

$(DOCS)/.installed: pyproject.toml constraints.txt
	@$(CHECK_PYTHON)
	$(PYTHON) -m venv $(DOCS)
	$(DOCS)/bin/python -m pip install --quiet --disable-pip-version-check --constraint constraints.txt uv
	$(DOCS)/bin/uv --quiet pip install --python $(DOCS) --constraint constraints.txt \
		--group docs --editable .
	@touch $@
