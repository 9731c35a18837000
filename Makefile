# Everything sets itself up: a virtual environment in .venv with the package and its tools.
PYTHON ?= python3
VENV ?= .venv
BIN = $(VENV)/bin
STAMP = $(VENV)/.installed
# Small environments, each with one extra and none of the development tools
DEMO = .venvs/server
BENCH = .venvs/bench
DOCS ?= .venvs/docs
# Real etcds to compare with, built once
export ETCDS ?= $(CURDIR)/.etcds
# Without compiled files, each worker would compile all tests, and each server all of the package
unexport PYTHONDONTWRITEBYTECODE
# Tests of real processes wait more than they work, so there are more workers than cores
PYTEST = $(BIN)/python -m pytest --numprocesses 6 --dist worksteal
CHECK_PYTHON = $(PYTHON) -c 'import sys; sys.exit(sys.version_info < (3, 11))' || \
	{ echo "etcd-pinwheel needs Python 3.11 or newer: make PYTHON=python3.11 ..."; exit 1; }

.PHONY: help demo docs docs-check test etcds releases prove combinations check fast soak lint mypy types format versions clean \
	bench-throughput bench-failover bench-cluster bench-membership bench-startup bench-memory bench-fleet \
	bench-registry

help:  ## list the targets
	@grep -E '^[a-z-]+:.*##' Makefile | sed -E 's/:.*## /\t/' | expand -t 20

demo: $(DEMO)/.installed  ## a guided tour, in half a minute
	@$(DEMO)/bin/python examples/demo

test: $(STAMP)  ## run the tests, also against a real etcd
	@$(BIN)/python benchmarks/real_etcd.py --if-possible 3.7
	$(PYTEST) -m "not exhaustive"

etcds: $(STAMP)  ## build etcd 3.5 to 3.7 to compare with: a minute each, once
	@$(BIN)/python benchmarks/real_etcd.py 3.7 3.6 3.5

releases: $(STAMP) etcds  ## test with etcd 3.4, 3.5 and 3.6, too
	$(BIN)/python tests/releases.py

prove: $(STAMP) versions releases  ## all seeds and faults, each client and balancer; oldest libraries
	$(PYTEST) -m "exhaustive and not combination"

combinations: $(STAMP)  ## every client with every server, balancer and transport: an hour
	$(PYTEST) -m combination

check:  ## lint, mypy and the fast tests: before every commit
	@$(MAKE) --no-print-directory --jobs=3 lint mypy fast

# Fewer workers than elsewhere: these tests wait for nothing, and lint and mypy run beside them
fast: $(STAMP)
	$(PYTEST) --numprocesses 3 -q -m "not process and not differential and not slow and not exhaustive" \
		--hypothesis-profile=quick

docs: $(DOCS)/.installed  ## build the guide and the API reference in build/site
	NO_MKDOCS_2_WARNING=1 $(DOCS)/bin/mkdocs build --quiet --strict

docs-check: docs $(STAMP)  ## check that the site's tables fit the page
	$(BIN)/python tests/docs/site_tables.py build/site

SEEDS ?= 2000
FIRST ?= 0
soak: $(STAMP)  ## simulate SEEDS clusters from seed FIRST on (0: for ever)
	$(BIN)/python -m tests.simulation --first $(FIRST) --seeds $(SEEDS)

lint: $(STAMP)
	$(BIN)/ruff check .
	$(BIN)/ruff format --check .

mypy: $(STAMP)
	$(BIN)/mypy

types: mypy  ## mypy and basedpyright
	$(BIN)/basedpyright --pythonpath $(BIN)/python

format: $(STAMP)  ## format and sort imports
	$(BIN)/ruff check --fix .
	$(BIN)/ruff format .

versions: $(STAMP)  ## test the client with its oldest libraries
	$(BIN)/python tests/versions.py

bench-throughput: $(STAMP)  ## what a call costs, beside other clients and beside etcd
	$(BIN)/python -m benchmarks.throughput

bench-failover: $(BENCH)/.installed  ## compare the balancers while a member fails; options: ARGS=--help
	@$(BENCH)/bin/python -m benchmarks.failover $(ARGS)

bench-cluster: $(STAMP)  ## what a cluster of three does a second, beside etcd's
	$(BIN)/python -m benchmarks.cluster

bench-membership: $(STAMP)  ## what adding a member does to a cluster: voter or learner
	$(BIN)/python -m benchmarks.membership

bench-startup: $(STAMP)  ## how long three members take to start, beside etcd's
	$(BIN)/python -m benchmarks.startup

bench-fleet: $(STAMP)  ## what ten thousand simulated clients do to a cluster
	$(BIN)/python -m benchmarks.fleet

bench-registry: $(STAMP)  ## how services find each other while etcd restarts
	$(BIN)/python -m benchmarks.registry

bench-memory: $(STAMP)  ## what a store of a million keys takes
	$(BIN)/python -m benchmarks.memory

clean:  ## remove what the targets above made
	rm -rf $(VENV) .venvs .etcds build dist .mypy_cache .ruff_cache .pytest_cache .hypothesis

$(DEMO)/.installed $(BENCH)/.installed: .venvs/%/.installed: pyproject.toml
	@$(CHECK_PYTHON)
	@echo "Installing the '$*' extra into $(@D). This happens once."
	@$(PYTHON) -m venv $(@D)
	@$(@D)/bin/python -m pip install --quiet --disable-pip-version-check --no-compile --editable '.[$*]'
	@touch $@

$(DOCS)/.installed: pyproject.toml
	$(PYTHON) -m venv $(DOCS)
	$(DOCS)/bin/python -m pip install --quiet --disable-pip-version-check --editable '.[docs]'
	@touch $@

$(STAMP): pyproject.toml
	@$(CHECK_PYTHON)
	$(PYTHON) -m venv $(VENV)
	$(BIN)/python -m pip install --quiet --disable-pip-version-check --upgrade pip
	$(BIN)/python -m pip install --quiet --disable-pip-version-check --editable '.[dev]'
	@touch $(STAMP)
