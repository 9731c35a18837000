"""Servers for the tests of both drivers."""

from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path

import pytest

from etcd_pinwheel import Client, LeaseNotFound
from etcd_pinwheel.server_stub.local import LocalCluster, LocalMember
from tests.support.certificates import sign
from tests.support.drivers.secured import Secured
from tests.support.real_etcds import ETCD


@pytest.fixture(scope="module")
def shared_endpoint() -> Iterator[str]:
    with LocalCluster("--unsafe-no-fsync", size=1) as cluster:
        yield cluster.endpoints[0]


@pytest.fixture
def etcd(shared_endpoint: str) -> Iterator[Client]:
    """A client of the shared member, which has neither keys nor leases."""
    with Client(shared_endpoint) as client:
        for lease_id in client.leases.list():
            with suppress(LeaseNotFound):  # it has just expired
                client.leases.revoke(lease_id)
        client.delete("", prefix=True)
        yield client


@pytest.fixture
def secured(tmp_path: Path) -> Iterator[Secured]:
    authority = sign(tmp_path, "authority")
    own, signed = sign(tmp_path, "member", authority), sign(tmp_path, "client", authority)
    ca = authority.certificate_file
    flags = (
        f"--cert-file={own.certificate_file}",
        f"--key-file={own.key_file}",
        f"--trusted-ca-file={ca}",
        "--bcrypt-cost=4",
        "--unsafe-no-fsync",
    )
    with (
        LocalMember(*flags, binary=ETCD, client_scheme="https") as member,
        Client(member.endpoint, ca=ca, cert=signed.certificate_file, key=signed.key_file) as root,
    ):
        yield Secured(member.endpoint, ca, signed, root)
