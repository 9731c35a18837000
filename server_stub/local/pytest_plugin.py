"""Pytest fixtures that start local members and clusters. Pytest loads this plugin automatically.

``etcd_member`` and ``etcd_cluster`` are created for each test. Configure them with the
``etcd_options`` marker:

    @pytest.mark.etcd_options("--max-txn-ops=10", size=5, processes=True)
    def test_something(etcd_cluster): ...

``etcd_session_member`` and ``etcd_session_cluster`` are shared by all tests of a session. Configure
them by overriding the ``etcd_session_options`` fixture in a ``conftest.py``.

In a test with the ``etcd_simulation`` marker, ``etcd_member`` and ``etcd_cluster`` are simulated,
and ``etcd_options`` does not apply.

This module imports only pytest, because every pytest run loads it.
"""

from collections.abc import Iterator, Mapping
from typing import TYPE_CHECKING, Any

import pytest

from ... import server_stub

if TYPE_CHECKING:  # pytest reads every attribute of a plugin, which would resolve a lazy import
    from .base_member import AnyMember
    from .cluster import LocalCluster

MARKER = "etcd_options"

pytest_plugins = [f"{server_stub.__name__}.simulation.pytest_plugin"]


def pytest_configure(config: pytest.Config) -> None:
    """Register the marker."""
    config.addinivalue_line(
        "markers",
        f"{MARKER}(*flags, size=3, processes=False, binary=None, binaries=None, partitions=False,"
        " tls=False): LocalCluster arguments for the etcd_member and etcd_cluster fixtures",
    )


@pytest.fixture
def etcd_cluster(request: pytest.FixtureRequest) -> "Iterator[LocalCluster]":
    """Start a cluster for this test, with three members by default."""
    if request.node.get_closest_marker("etcd_simulation"):
        yield request.getfixturevalue("_etcd_simulation").cluster
        return
    flags, options = _marked(request)
    yield from _cluster(*flags, **options)


@pytest.fixture
def etcd_member(request: pytest.FixtureRequest) -> "Iterator[AnyMember]":
    """Start a single-member cluster for this test, and return the member."""
    if request.node.get_closest_marker("etcd_simulation"):
        yield request.getfixturevalue("_etcd_simulation").cluster[0]
        return
    flags, options = _marked(request)
    yield from _member(*flags, **options)


@pytest.fixture(scope="session")
def etcd_session_options() -> Mapping[str, Any]:
    """Return the ``LocalCluster`` arguments for the session-scoped fixtures.

    Override this fixture to change them. Put etcd flags under the ``flags`` key.
    """
    return {}


@pytest.fixture(scope="session")
def etcd_session_cluster(etcd_session_options: Mapping[str, Any]) -> "Iterator[LocalCluster]":
    """Start a cluster that all tests share. Tests must undo their changes to it."""
    options = dict(etcd_session_options)
    yield from _cluster(*options.pop("flags", ()), **options)


@pytest.fixture(scope="session")
def etcd_session_member(etcd_session_options: Mapping[str, Any]) -> "Iterator[AnyMember]":
    """Start a member that all tests share. Tests must undo their changes to it."""
    options = dict(etcd_session_options)
    yield from _member(*options.pop("flags", ()), **options)


def _marked(request: pytest.FixtureRequest) -> tuple[tuple[str, ...], dict[str, Any]]:
    """Merge a test's markers. Flags accumulate, and the closest marker wins for each option."""
    flags: tuple[str, ...] = ()
    options: dict[str, Any] = {}
    for marker in request.node.iter_markers(MARKER):
        flags = (*marker.args, *flags)
        options = {**marker.kwargs, **options}
    return flags, options


def _cluster(*flags: str, **options: Any) -> "Iterator[LocalCluster]":
    from .cluster import LocalCluster

    with LocalCluster(*flags, **options) as cluster:
        yield cluster


def _member(*flags: str, **options: Any) -> "Iterator[AnyMember]":
    for cluster in _cluster(*flags, **{**options, "size": 1}):
        yield cluster[0]
