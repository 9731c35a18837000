"""Fixtures for the recipe tests: a second server for mirrors, and a fixed date."""

import time
from collections.abc import Callable, Iterator
from typing import Any

import pytest

from etcd_pinwheel import Client
from etcd_pinwheel.server_stub.local import LocalMember
from tests.support.plugins.servers import empty


@pytest.fixture
def other_server(
    server_kind: str,
    members: Callable[[str], LocalMember],
    sweepers: Callable[[LocalMember], Client],
) -> LocalMember:
    """The destination: whichever server implementation the source is not."""
    member = members("bundled" if server_kind == "etcd" else "etcd")
    empty(sweepers(member))
    return member


@pytest.fixture
def copy(other_server: LocalMember) -> Iterator[Client]:
    """A client for inspecting the destination."""
    with Client(other_server.endpoint) as client:
        yield client


@pytest.fixture
def destination(other_server: LocalMember, connect: Callable[..., Any]) -> Any:
    """The client that a mirror writes with."""
    return connect([other_server.endpoint])


@pytest.fixture
def same_day() -> None:
    """Wait for local midnight if it is near, because ``once`` starts a new period then."""
    while time.strftime("%H:%M") == "23:59":
        time.sleep(0.5)
