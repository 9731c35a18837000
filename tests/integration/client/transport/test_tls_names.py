"""Each endpoint uses its own TLS server name, even after a failover (etcd#11180)."""

import socket
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import pytest

from etcd_pinwheel import Endpoint, NotSent, Tls
from etcd_pinwheel.client.balancing import BUILT_IN
from etcd_pinwheel.server_stub.local import LocalMember
from tests.support.certificates import Signed, sign
from tests.support.plugins.servers import BINARIES, QUICK
from tests.support.waiting import eventually

pytestmark = pytest.mark.process

Connect = Callable[..., Any]
NAMES = ("one.example", "two.example")
WAIT_SECONDS = 20.0


@pytest.fixture
def authority(tmp_path: Path) -> Signed:
    return sign(tmp_path, "authority")


@pytest.fixture
def pair(server_kind: str, authority: Signed, tmp_path: Path) -> Iterator[list[LocalMember]]:
    """Two members whose certificates have different DNS names and no IP address."""
    members = []
    try:
        for name in NAMES:
            own = sign(tmp_path, name, authority, dns=name)
            files = (f"--cert-file={own.certificate_file}", f"--key-file={own.key_file}")
            member = LocalMember(QUICK, *files, binary=BINARIES[server_kind], client_scheme="https")
            members.append(member)
            member.start()
        yield members
    finally:
        for member in members:
            member.close()


def endpoints(pair: list[LocalMember], authority: Signed, *names: str) -> list[Endpoint]:
    ca = authority.certificate_file
    return [
        Endpoint(f"https://{member.endpoint}", Tls(ca=ca, server_name=name))
        for member, name in zip(pair, names, strict=True)
    ]


# The pair are separate clusters, which health_aware would not mix
@pytest.mark.parametrize("policy", [name for name in BUILT_IN if name != "health_aware"])
def test_a_failover_uses_the_other_members_name(
    policy: str, pair: list[LocalMember], authority: Signed, connect: Connect
) -> None:
    client = connect(endpoints(pair, authority, *NAMES), balancer=policy, timeout=WAIT_SECONDS)
    for gone, stays in (pair, reversed(pair)):
        gone.kill()
        client.count("k")  # a read, which is retried if it was in flight when the member died
        eventually(lambda url=stays.endpoint: ready(client) == [f"https://{url}"])
        gone.start()


def ready(client: Any) -> list[str]:
    return [url for url, view in client.endpoints.items() if view.state.value == "ready"]


def test_a_name_is_changed_at_run_time(
    pair: list[LocalMember], authority: Signed, connect: Connect
) -> None:
    """A member rejects another member's name, so clientv3's single name for all would fail."""
    client = connect(
        endpoints(pair, authority, NAMES[1], NAMES[0]), timeout=1.0, balancer="round_robin"
    )
    with pytest.raises(NotSent):
        client.put("k", "v")
    client.set_endpoints(endpoints(pair, authority, *NAMES))
    client.put("k", "v", timeout=WAIT_SECONDS)


@pytest.mark.parametrize("transport_name", ["http2", "grpcio"])
def test_an_absolute_name_is_verified_without_its_dot(
    pair, authority, connect, monkeypatch, transport_name
):
    look_up, name = socket.getaddrinfo, f"{NAMES[0]}."
    monkeypatch.setattr(socket, "getaddrinfo", lambda _, *a, **k: look_up("127.0.0.1", *a, **k))
    port = pair[0].endpoint.rpartition(":")[2]
    settings = {
        "ca": authority.certificate_file,
        "transport": transport_name,
        "timeout": WAIT_SECONDS,
    }
    connect([f"https://{name}:{port}"], **settings).put("k", "v")
    assert connect([pair[0].endpoint], server_name=name, **settings).get("k").text == "v"
