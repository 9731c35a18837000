"""A member, and python-etcd3's clients of it."""

from collections.abc import Iterator

import pytest

from etcd_pinwheel.compat import etcd3
from etcd_pinwheel.server_stub.local import LocalMember
from tests.support.plugins.servers import empty


@pytest.fixture(scope="session")
def long_lived_member() -> Iterator[LocalMember]:
    with LocalMember("--unsafe-no-fsync") as member:
        yield member


@pytest.fixture
def member(long_lived_member: LocalMember) -> LocalMember:
    """A member without keys."""
    with etcd3.client(long_lived_member.endpoint) as etcd:
        empty(etcd.pinwheel)
    return long_lived_member


@pytest.fixture
def etcd(member: LocalMember) -> Iterator[etcd3.Etcd3Client]:
    with etcd3.client(member.endpoint, timeout=30) as client:
        yield client
