# The stages of the gate and the areas of `make prove`. The Makefile includes this file.

# Tests of real processes spend most of their time waiting, so there are more workers than cores
WORKERS ?= 5
PYTEST = $(BIN)/python -m pytest $(PYTEST_OPTIONS)
WINE = $(BIN)/python -m tests.support.wine

# $(call two_passes,COMMAND[,MARKERS]): run with $(WORKERS) workers, and the timing tests with two
define two_passes
$(1) --numprocesses $(WORKERS) -m "not timing$(if $(2), and $(2))"
$(1) -m "timing$(if $(2), and $(2))"
endef

STAGES = gate-integration gate-timing gate-oldest gate-smoke gate-windows
AREAS = prove-client prove-releases prove-compat prove-frameworks prove-cli prove-console \
	prove-server prove-mixed prove-kubernetes prove-consistency prove-simulation prove-properties \
	prove-search prove-benchmarks prove-docs prove-packaging prove-types prove-latest \
	prove-windows prove-macos

.PHONY: test-all integration prove combinations soak compile-tests windows-python $(STAGES) $(AREAS)
$(STAGES) $(AREAS) soak compile-tests windows-python: $(STAMP)

test-all: test integration  ## all tests of the gate; needs etcd, Chromium and Wine

integration: $(STAGES)  ## only the part that test-all adds

GATE_TESTS = tests/simulated tests/integration tests/interop/differential tests/promises \
	tests/project

# Collecting first compiles the tests and their imports once, instead of in all workers at once
compile-tests:
	$(BIN)/python -m pytest --collect-only $(GATE_TESTS) | tail -n 1

gate-integration: etcds
	$(PYTEST) --one-variant $(GATE_TESTS) --numprocesses $(WORKERS) -m "not timing and not slow"

# Naming these files saves collecting all tests a second time
TIMING_FILES = $(shell grep -rl --include='test_*.py' mark.timing $(GATE_TESTS))
gate-timing: etcds
	$(PYTEST) --one-variant $(TIMING_FILES) -m "timing and not slow"

gate-oldest: $(OLDEST)/.installed
	PYTHONPATH=$(abspath $(OLDEST)) ETCD_PINWHEEL_TRANSPORT=grpcio COMPARE_WITH=3.4 $(PYTEST) \
		--variant=etcd,grpcio tests/contract tests/unit/protos --numprocesses 4 -m "not timing"

gate-smoke: etcds
	$(PYTEST) tests/platforms/test_smoke.py \
		tests/interop/browser/test_wheel_in_browser.py \
		"tests/interop/mixed/test_mixed_members.py::test_users_are_the_same_everywhere[3.7]" \
		"tests/proofs/consistency/test_histories.py::test_histories_are_strictly_serializable[kill the leader]"

windows-python:
	$(WINE) --prepare

gate-windows:
	$(WINE) -- tests/platforms/test_smoke.py

prove: $(AREAS)  ## all of the following prove-* targets

SHALLOW_AREAS = prove-latest prove-windows prove-macos
$(filter-out $(SHALLOW_AREAS),$(AREAS)): export THOROUGH = 1

prove-client: etcds  ## the client with every server, API and transport
	$(PYTEST) --variant=etcd,grpcio tests/contract
	$(call two_passes,$(PYTEST) tests/integration/client)
	$(PYTEST) tests/promises/test_rolling_upgrade.py tests/promises/test_footprint.py

# Each release gets another client API. The server follows etcd 3.7, so of the differential tests,
# only the command-line comparisons depend on the release.
COMMAND_LINES = tests/interop/differential/test_*command*.py tests/interop/differential/test_etcdctl*.py
ON_3_6 = COMPARE_WITH=3.6 $(PYTEST) --variant=etcd,uvloop,http2 $(COMMAND_LINES)
ON_3_5 = COMPARE_WITH=3.5 ETCD_PINWHEEL_TRANSPORT=grpcio $(PYTEST) --variant=etcd,sync,grpcio
ON_3_4 = COMPARE_WITH=3.4 $(PYTEST) --variant=etcd,async,http2
prove-releases: etcds  ## the client against etcd 3.4 to 3.6
	$(call two_passes,$(ON_3_6) tests/integration/client,real_etcd and not release_independent)
	$(call two_passes,$(ON_3_5) tests/integration/client)
	$(call two_passes,$(ON_3_4) tests/integration/client,per_release)

prove-compat: etcds  ## python-etcd3's interface and its own test suites
	$(PYTEST) tests/integration/compat tests/interop/python_etcd3

RELEASED_PROGRAMS = tests/promises/test_released_programs.py
prove-frameworks: etcds  ## web frameworks, containers, tooz and torchrun
	$(PYTEST) tests/interop/frameworks tests/interop/drivers
	$(PYTEST) $(RELEASED_PROGRAMS) -k integration_page_passes

prove-cli: etcds  ## the command line with every server
	$(PYTEST) tests/integration/cli tests/integration/test_extras_hint.py

prove-console: etcds  ## the console, in a browser too
	$(PYTEST) tests/integration/console tests/interop/browser tests/project/console

SERVER_TESTS = tests/integration/server_stub tests/interop/differential tests/proofs/differential \
	tests/interop/test_etcd3aio.py tests/promises/test_cluster_upgrade.py \
	tests/promises/test_legacy_apply_rules.py tests/promises/test_lock_across_releases.py \
	tests/promises/test_stored_promotion.py
prove-server: etcds  ## the bundled server under faults, and versus etcd
	$(call two_passes,$(PYTEST) $(SERVER_TESTS))

prove-mixed: etcds  ## clusters of bundled servers and etcd 3.5 to 3.7
	$(PYTEST) tests/interop/mixed

prove-kubernetes:  ## Kubernetes' storage tests against the bundled server
	$(PYTEST) tests/proofs/kubernetes

prove-consistency: etcds  ## linearizability and recipe guarantees under faults
	$(PYTEST) tests/proofs/consistency

prove-simulation: soak  ## the Raft simulation and its mutants
	$(PYTEST) tests/proofs/simulation

prove-properties:  ## the randomized unit tests with all their examples
	$(PYTEST) tests/unit -m "hypothesis or scaled"

prove-search:  ## the simulated client: more seeds, and the bug search
	$(PYTEST) tests/simulated tests/proofs/search tests/project/support

prove-benchmarks: etcds  ## a short run of each benchmark
	$(call two_passes,$(PYTEST) tests/integration/benchmarks tests/proofs/benchmarks)

prove-docs: etcds docs-check  ## runbooks, examples and comparisons with other clients
	$(PYTEST) tests/project/docs tests/interop/operations
	$(PYTEST) $(RELEASED_PROGRAMS) -k released_example

prove-packaging:  ## every way to install or bundle the package
	$(PYTEST) tests/project/test_wheel.py tests/proofs/packaging

prove-types: types  ## both type checkers, on the source and on its callers
	$(PYTEST) tests/project/test_types.py tests/promises/test_surface.py

# The tests of the code that is closest to other libraries. The environment is new each time, because
# new releases appear without any change here.
LATEST ?= .venvs/latest
LATEST_PYTEST = $(LATEST)/bin/python -m pytest $(PYTEST_OPTIONS)
LIBRARY_TESTS = tests/project/test_private_names.py tests/simulated/server_stub/simulation \
	tests/integration/server_stub/local/test_simulation_marker.py \
	tests/integration/server_stub/local/test_isolation.py tests/integration/client/integrations \
	tests/integration/client/transport/test_gevent.py \
	tests/integration/client/transport/test_eventlet.py \
	tests/integration/client/transport/test_tracing.py \
	tests/interop/frameworks/test_web_framework_pages.py
prove-latest: etcds  ## the newest dependencies, without constraints.txt
	$(PYTHON) -m venv --clear --without-pip $(LATEST)
	$(BIN)/uv --quiet pip install --python $(LATEST) --upgrade --editable '.[test,interop]'
	$(LATEST_PYTEST) tests/contract tests/unit
	ETCD_PINWHEEL_TRANSPORT=grpcio $(LATEST_PYTEST) --variant=bundled,grpcio \
		tests/contract/test_kv.py tests/contract/test_watch.py
	$(LATEST_PYTEST) --one-variant $(LIBRARY_TESTS) -m "not slow"

# Under Wine, a benchmark that shares two cores with other tests rejects its run as overloaded
BENCHMARK_RUNS = tests/platforms/test_benchmark_and_demo.py
TESTING_TOOLS = tests/simulated/server_stub/simulation/test_threads.py \
	tests/integration/server_stub/local/test_isolation.py::test_clients_are_redirected_and_the_store_is_reset
prove-windows:  ## the contract and platform tests under Wine
	$(BIN)/mypy --platform win32 --cache-dir .mypy_cache/win32
	$(PYTEST) tests/platforms
	$(WINE) -- $(BENCHMARK_RUNS)
	$(WINE) -- $(PYTEST_OPTIONS) tests/contract tests/platforms $(TESTING_TOOLS) \
		--ignore $(BENCHMARK_RUNS)

prove-macos:  ## make test with the restrictions of macOS, on Linux
	$(BIN)/mypy --platform darwin
	$(BIN)/python -m tests.support.macos $(DEFAULT_TIERS)

SEEDS ?= 2000
FIRST ?= 0
soak:  ## simulate SEEDS clusters from seed FIRST on (0: no end)
	$(BIN)/python -m tests.support.raft_simulator --first $(FIRST) --seeds $(SEEDS)

combinations: etcds  ## every server, API, transport and balancer; takes hours
	$(call two_passes,$(PYTEST) --all-combinations tests/integration tests/interop)
