"""The pair of servers for the differential tests: one per module, replaced if a server dies."""

import os
from collections.abc import Callable, Iterator
from contextlib import ExitStack
from functools import partial
from pathlib import Path
from typing import Any

import pytest

from tests.support.lockstep.pair import Pair
from tests.support.lockstep.servers import ETCD, Servers


@pytest.fixture(scope="module")
def start_servers() -> Iterator[Callable[..., Servers]]:
    """Return a function that starts pairs of servers with flags; all stop with the module.

    Session-long pairs would add up: each idle server takes about 1% of a core.
    """
    with ExitStack() as started:

        def start(*flags: str, **flags_of_one: Any) -> Servers:
            servers = Servers(*flags, **flags_of_one)
            started.callback(servers.close)
            return servers

        yield start


@pytest.fixture(scope="module")
def living_servers(start_servers: Callable[..., Servers]) -> Callable[[], Servers]:
    """Return a function for the shared servers; it starts new ones if a test killed one."""
    return _living(start_servers)


@pytest.fixture(scope="module")
def living_etcds(start_servers: Callable[..., Servers]) -> Callable[[], Servers]:
    """The same for two etcds."""
    return _living(partial(start_servers, subject=ETCD))


def _living(start: Callable[[], Servers]) -> Callable[[], Servers]:
    current: list[Servers] = []

    def living() -> Servers:
        if not current or not current[-1].alive:
            current.append(start())
        return current[-1]

    return living


@pytest.fixture(scope="module")
def living_pair(living_servers: Callable[[], Servers]) -> Callable[[], Pair]:
    """The shared pair, for tests that need it many times (hypothesis)."""
    return lambda: living_servers().pair


@pytest.fixture
def servers(living_servers: Callable[[], Servers]) -> Servers:
    """The shared servers, empty and at the same revision."""
    current = living_servers()
    current.pair.reset()
    return current


@pytest.fixture
def pair(servers: Servers) -> Pair:
    """The shared pair, empty and at the same revision."""
    return servers.pair


@pytest.fixture
def etcds(living_etcds: Callable[[], Servers]) -> Pair:
    """Two etcds, empty and at the same revision, to compare programs that talk to them."""
    pair = living_etcds().pair
    pair.reset()
    return pair


@pytest.hookimpl(tryfirst=True)  # before -m selects by marker
def pytest_collection_modifyitems(items: list[pytest.Item]) -> None:
    """Add the markers to all tests of this folder."""
    here = f"{Path(__file__).parent}{os.sep}"
    for item in items:
        if str(item.path).startswith(here):
            item.add_marker(pytest.mark.real_etcd)
            item.add_marker(pytest.mark.process)
