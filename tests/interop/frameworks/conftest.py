"""A member for the pages' programs, and a folder to run them in."""

from collections.abc import Iterator
from pathlib import Path

import pytest

from etcd_pinwheel import Client
from etcd_pinwheel.server_stub.local import LocalMember
from tests.support.frameworks.programs import Shell


@pytest.fixture
def server_kind() -> str:
    """One server is enough: these tests are about the frameworks."""
    return "bundled"


@pytest.fixture
def etcd(server: LocalMember) -> Iterator[Client]:
    with Client(server.endpoint, timeout=30) as client:
        yield client


@pytest.fixture
def shell(server: LocalMember, tmp_path: Path) -> Shell:
    return Shell(tmp_path, server.endpoint)
