"""Passwords and tokens are in no log, error or file; a storm of logins stops nobody else."""

import asyncio
import json
import urllib.error
import urllib.request
from pathlib import Path

import grpc.aio
import pytest

from etcd_pinwheel import Client, Unauthenticated
from etcd_pinwheel.protos.etcdserverpb import AuthenticateRequest
from etcd_pinwheel.protos.rpcs import AUTH_AUTHENTICATE
from etcd_pinwheel.server_stub.local import LocalMember, LocalMemberError
from tests.support.secured.etcds import ROOT, secured

pytestmark = pytest.mark.process

PASSWORDS = ("open sesame", "another secret", "a wrong guess")
LOGINS = 60


def post(url: str, fields: dict[str, str], token: str = "") -> dict[str, str]:
    headers = {"authorization": token} if token else {}
    request = urllib.request.Request(url, json.dumps(fields).encode(), headers)
    with urllib.request.urlopen(request, timeout=20) as answer:
        found: dict[str, str] = json.load(answer)
    return found


def test_no_secret_is_logged(tmp_path: Path) -> None:
    """With the most talkative log, over gRPC and as JSON."""
    log = tmp_path / "log"
    flags = ("--log-level=debug", f"--log-outputs=stderr,{log}", "--bcrypt-cost=4")
    with LocalMember(*flags, data_dir=tmp_path / "member") as member:
        first, second, wrong = PASSWORDS
        with Client(member.endpoint) as etcd:
            etcd.auth.add_user("root", first)
            etcd.auth.grant_role("root", "root")
            etcd.auth.enable()
        with Client(member.endpoint, username="root", password=first) as etcd:
            etcd.auth.set_password("root", second)
        with (
            pytest.raises(Unauthenticated) as refused,
            Client(member.endpoint, username="root", password=wrong) as etcd,
        ):
            etcd.get("a")
        assert wrong not in repr(refused.value)
        login = {"name": "root", "password": second}
        token = post(f"{member.client_url}/v3/auth/authenticate", login)["token"]
        assert post(f"{member.client_url}/v3/kv/range", {"key": "YQ=="}, token)["header"]
        with pytest.raises(urllib.error.HTTPError, match="401") as rejected:
            post(f"{member.client_url}/v3/kv/range", {"key": "YQ=="}, token + "0")
        rejected.value.close()
    files = [path for path in tmp_path.rglob("*") if path.is_file()]
    written = {path.name: path.read_bytes() for path in files}
    assert b"Authenticate" in written["log"] or b"ready to serve" in written["log"]
    for secret in PASSWORDS:
        assert not [name for name, content in written.items() if secret.encode() in content]
    assert token.encode() not in written["log"]


def test_a_missing_token_key_is_reported(tmp_path: Path) -> None:
    missing = tmp_path / "missing.pem"
    with (
        pytest.raises(LocalMemberError, match=f"cannot read priv-key {missing}") as refused,
        LocalMember(f"--auth-token=jwt,sign-method=RS256,priv-key={missing}"),
    ):
        pass
    assert "Traceback" not in str(refused.value)


async def storm(endpoint: str) -> int:
    """Guess a password many times at once; return how many guesses were refused as wrong."""
    async with grpc.aio.insecure_channel(endpoint) as channel:
        rpc = AUTH_AUTHENTICATE
        log_in = channel.unary_unary(rpc.path, rpc.request.SerializeToString, rpc.reply.FromString)
        guesses = (
            log_in(AuthenticateRequest(name="root", password="guess")) for _ in range(LOGINS)
        )
        answers = await asyncio.gather(*guesses, return_exceptions=True)
    return sum("authentication failed" in str(each) for each in answers)


@pytest.mark.timing
def test_a_storm_of_logins_does_not_stop_heartbeats() -> None:
    """Each takes tens of milliseconds of a processor, so the leader is busy for seconds."""
    with secured(
        "--bcrypt-cost=10", "--election-timeout=3000", size=3, server_kind="bundled"
    ) as cluster:
        cluster.cluster.statuses(20)  # logs in, which may outlast the polls of wait_for_leader
        leader = cluster.cluster.wait_for_leader()
        terms = {status.term for status in cluster.cluster.statuses(20).values()}
        done = asyncio.run(storm(leader.endpoint))
        assert done == LOGINS
        assert {status.term for status in cluster.cluster.statuses(20).values()} == terms
        name, password = ROOT.split(":", 1)
        with Client(leader.endpoint, username=name, password=password) as etcd:
            assert etcd.put("still", "here").revision > 1
