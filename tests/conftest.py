"""Settings and plugins for all test tiers."""

import gc
import os
import signal
import sys
from importlib.metadata import version

import pytest
from hypothesis import HealthCheck, settings

pytest.register_assert_rewrite("tests.support")

from tests.support.effort import THOROUGH, scaled  # noqa: E402
from tests.support.real_etcds import CURRENT  # noqa: E402

pytest_plugins = [
    "pytester",
    "tests.support.plugins.builds",
    "tests.support.plugins.clients",
    "tests.support.plugins.matrix",
    "tests.support.plugins.programs",
    "tests.support.plugins.scheduling",
    "tests.support.plugins.servers",
    "tests.support.plugins.skips",
]

if signal.getsignal(signal.SIGINT) is signal.SIG_IGN:
    # Shells start background jobs with SIGINT ignored, and child processes would inherit that.
    signal.signal(signal.SIGINT, signal.default_int_handler)

# A slow example says something about the machine, not about the product. The quick run always
# generates the same examples, so its result depends only on the code.
settings.register_profile(
    "untimed",
    settings(),
    deadline=None,
    suppress_health_check=[HealthCheck.too_slow],
    max_examples=scaled(15, 100),
    **({} if THOROUGH else {"derandomize": True, "database": None}),
)
settings.load_profile("untimed")


def no_forks():
    """Fail a test that forks the pytest process. It must fork in a subprocess instead.

    grpcio stops its threads before a fork and restarts them afterward, in both processes. On a busy
    machine a channel may not survive that, and other tests share some channels. ``subprocess``
    triggers this only when it is given a ``preexec_fn``.
    """
    raise AssertionError("a test must not fork the process that it shares with others")


if hasattr(os, "register_at_fork"):
    os.register_at_fork(before=no_forks)


def pytest_report_header():
    packages = ("grpcio", "protobuf", "structlog", "tenacity")
    versions = ", ".join(f"{package} {version(package)}" for package in packages)
    return f"{versions}; real etcd: {CURRENT.version if CURRENT.etcd.exists() else 'none'}"


def pytest_itemcollected(item):
    if hasattr(item, "callspec") and item.callspec.params.get("server_kind") == "etcd":
        item.add_marker(pytest.mark.real_etcd)


def pytest_runtest_setup(item):
    if item.get_closest_marker("real_etcd") and not CURRENT.etcd.exists():
        pytest.skip("no etcd is installed: run `make etcds`")


@pytest.hookimpl(wrapper=True)
def pytest_collection():
    """Exempt the collected tests from garbage collection, since they live as long as the run.

    Scanning them takes a third of the collection time, and half a second in each ``gc.collect()``.
    """
    gc.disable()
    try:
        return (yield)
    finally:
        gc.freeze()
        gc.set_threshold(10_000)  # most of a test's objects are gone before the next collection
        gc.enable()


@pytest.fixture
def default_transport(monkeypatch):
    """Ignore the transport that a make target selects, because grpcio cannot be simulated."""
    monkeypatch.delenv("ETCD_PINWHEEL_TRANSPORT", raising=False)


@pytest.fixture(autouse=True)
def default_transport_in_simulations(request):
    if request.node.get_closest_marker("etcd_simulation"):
        request.getfixturevalue("default_transport")


@pytest.fixture(autouse=True)
def no_resolved_secrets():
    """Forget the secrets of earlier tests, because another test may publish the same text."""
    if module := sys.modules.get("etcd_pinwheel.client.recipes.configuration.resolved_secrets"):
        module.RESOLVED.clear()
