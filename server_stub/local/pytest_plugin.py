"""Pytest fixtures for tests that need an etcd; installed as a plugin, so no import is needed.

``etcd_member`` and ``etcd_cluster`` start a new one for each test. The marker ``etcd_options`` sets
their options:

    @pytest.mark.etcd_options("--max-txn-ops=10", size=5, processes=True)
    def test_something(etcd_cluster): ...

``etcd_session_member`` and ``etcd_session_cluster`` are shared by all tests of a session. Override
the fixture ``etcd_session_options`` in a ``conftest.py`` to set their options.

This module imports only pytest, because every run of pytest loads it.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import TYPE_CHECKING, Any

import pytest

if TYPE_CHECKING:
    from .base_member import AnyMember
    from .cluster import LocalCluster

MARKER = "etcd_options"


def pytest_configure(config: pytest.Config) -> None:
    """Register the marker."""
    config.addinivalue_line(
        "markers",
        f"{MARKER}(*flags, size=3, processes=False, binary=None, binaries=None, partitions=False):"
        " options of"
        " etcd_member and etcd_cluster; see LocalCluster",
    )


@pytest.fixture
def etcd_cluster(request: pytest.FixtureRequest) -> Iterator[LocalCluster]:
    """A new cluster for this test, by default of three members."""
    flags, options = _marked(request)
    yield from _cluster(*flags, **options)


@pytest.fixture
def etcd_member(request: pytest.FixtureRequest) -> Iterator[AnyMember]:
    """A new member for this test, alone in its cluster."""
    flags, options = _marked(request)
    yield from _member(*flags, **options)


@pytest.fixture(scope="session")
def etcd_session_options() -> Mapping[str, Any]:
    """The options of the session's fixtures: arguments of ``LocalCluster``, with its flags as
    ``flags``. Override this fixture to change them.
    """
    return {}


@pytest.fixture(scope="session")
def etcd_session_cluster(etcd_session_options: Mapping[str, Any]) -> Iterator[LocalCluster]:
    """A cluster shared by all tests of the session; tests must leave it as it was."""
    options = dict(etcd_session_options)
    yield from _cluster(*options.pop("flags", ()), **options)


@pytest.fixture(scope="session")
def etcd_session_member(etcd_session_options: Mapping[str, Any]) -> Iterator[AnyMember]:
    """A member shared by all tests of the session; tests must leave it as it was."""
    options = dict(etcd_session_options)
    yield from _member(*options.pop("flags", ()), **options)


def _marked(request: pytest.FixtureRequest) -> tuple[tuple[str, ...], dict[str, Any]]:
    """Combine the markers: flags add up, and the marker closest to the test sets an option."""
    flags: tuple[str, ...] = ()
    options: dict[str, Any] = {}
    for marker in request.node.iter_markers(MARKER):
        flags = (*marker.args, *flags)
        options = {**marker.kwargs, **options}
    return flags, options


def _cluster(*flags: str, **options: Any) -> Iterator[LocalCluster]:
    from .cluster import LocalCluster

    with LocalCluster(*flags, **options) as cluster:
        yield cluster


def _member(*flags: str, **options: Any) -> Iterator[AnyMember]:
    for cluster in _cluster(*flags, **{**options, "size": 1}):
        yield cluster[0]
