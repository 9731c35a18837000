"""Both servers started with the same flags: what they serve, and where."""

import json
import ssl
import urllib.request
from collections.abc import Iterator
from contextlib import ExitStack
from typing import Any

import pytest

from etcd_pinwheel.server_stub.local import LocalMember, ReservedPorts
from tests.support.certificates import Signed, sign
from tests.support.real_etcds import ETCD, since

GATES = "--feature-gates=AllAlpha=true,AllBeta=false,SetMemberLocalAddr=false"


@pytest.fixture(scope="module")
def signed(tmp_path_factory: pytest.TempPathFactory) -> Signed:
    return sign(tmp_path_factory.mktemp("certificates"), "server")


@pytest.fixture(scope="module")
def members(signed: Signed) -> Iterator[list[LocalMember]]:
    """Start etcd and the bundled server, with http and https on one port, and signed tokens."""
    files = f"pub-key={signed.certificate_file},priv-key={signed.key_file}"
    flags = [
        f"--cert-file={signed.certificate_file}",
        f"--key-file={signed.key_file}",
        f"--auth-token=jwt,sign-method=ES256,{files}",
        GATES,
    ]
    with ExitStack() as started:
        found = []
        for binary in (ETCD, None):
            reserved = ReservedPorts(2)
            started.callback(reserved.release)
            client, peer = reserved.numbers
            both = f"--listen-client-urls=http://127.0.0.1:{client},https://127.0.0.1:{client}"
            member = LocalMember(*flags, both, binary=binary, ports=(client, peer))
            found.append(started.enter_context(member))
        yield found


def fetch(url: str, signed: Signed, body: Any = None, token: str = "") -> Any:
    context = ssl.create_default_context(cafile=signed.certificate_file)
    data = None if body is None else json.dumps(body).encode()
    request = urllib.request.Request(url, data, {"Authorization": token} if token else {})
    tls = context if url.startswith("https") else None
    with urllib.request.urlopen(request, timeout=20, context=tls) as reply:
        return reply.read().decode()


pytestmark = since("3.7")


def test_http_and_https_on_one_port(members: list[LocalMember], signed: Signed) -> None:
    for member in members:
        for scheme in ("http", "https"):
            assert fetch(f"{scheme}://{member.endpoint}/health", signed).startswith('{"health"')


def test_debug_vars(members: list[LocalMember], signed: Signed) -> None:
    etcd, bundled = (
        json.loads(fetch(f"{member.client_url}/debug/vars", signed)) for member in members
    )
    del etcd["memstats"]  # of Go
    assert bundled.keys() == etcd.keys()
    assert GATES in bundled["cmdline"]
    assert GATES in etcd["cmdline"]
    assert bundled["file_descriptor_limit"] == etcd["file_descriptor_limit"]
    status, our_status = etcd["raft.status"], bundled["raft.status"]
    assert our_status.keys() == status.keys()
    for name in ("raftState", "leadtransferee"):
        assert our_status[name] == status[name]
    assert our_status["lead"] == our_status["id"] == our_status["vote"]
    (progress,) = our_status["progress"].values()
    assert progress.keys() == next(iter(status["progress"].values())).keys()
    assert progress["state"] == "StateReplicate"


def test_feature_gates(members: list[LocalMember], signed: Signed) -> None:
    etcd, bundled = (
        [line for line in page.splitlines() if line.startswith("etcd_server_feature_enabled")]
        for page in (fetch(f"{member.client_url}/metrics", signed) for member in members)
    )
    assert bundled == etcd
    assert len({line[-1] for line in etcd}) == 2


def test_tokens_signed_with_the_key_of_a_certificate(
    members: list[LocalMember], signed: Signed
) -> None:
    """Each server takes the other's token, for both have the same keys."""
    login = {"name": "root", "password": "secret"}
    tokens = []
    for member in members:
        url = f"{member.client_url}/v3/auth"
        fetch(f"{url}/user/add", signed, login)
        fetch(f"{url}/role/add", signed, {"name": "root"})
        fetch(f"{url}/user/grant", signed, {"user": "root", "role": "root"})
        fetch(f"{url}/enable", signed, {})
        tokens.append(json.loads(fetch(f"{url}/authenticate", signed, login))["token"])
    for member, token in zip(members, reversed(tokens), strict=True):
        users = fetch(f"{member.client_url}/v3/auth/user/list", signed, {}, token)
        assert json.loads(users)["users"] == ["root"]
