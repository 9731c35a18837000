"""A server starts despite the ``ETCD_*`` variables of a Kubernetes service named etcd."""

from pathlib import Path

import pytest

from etcd_pinwheel.server_stub.local import LocalMember
from tests.support.real_etcds import ETCD

OF_A_SERVICE = {
    "ETCD_SERVICE_HOST": "10.0.0.7",
    "ETCD_SERVICE_PORT": "2379",
    "ETCD_SERVICE_PORT_CLIENT": "2379",
    "ETCD_PORT": "tcp://10.0.0.7:2379",
    "ETCD_PORT_2379_TCP": "tcp://10.0.0.7:2379",
    "ETCD_PORT_2379_TCP_PROTO": "tcp",
    "ETCD_PORT_2379_TCP_PORT": "2379",
    "ETCD_PORT_2379_TCP_ADDR": "10.0.0.7",
}


@pytest.mark.process
@pytest.mark.parametrize("binary", [None, ETCD], ids=["bundled", "etcd"])
def test_the_variables_of_a_service_are_reported_and_ignored(binary: Path | None) -> None:
    with LocalMember(binary=binary, environment=OF_A_SERVICE) as member:
        assert all(name in member.output for name in OF_A_SERVICE)
