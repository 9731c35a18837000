"""A client with a password before a real etcd that asks for it, through both faces.

RateLimitedLog about other clients are cited by number: etcd's own unless a repository is named.
"""

from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import grpc
import pytest

from etcd_pinwheel import NotEtcd, PermissionDenied, Unauthenticated, put
from tests.support.real_etcds import CURRENT
from tests.support.secured.etcds import ALICE, Secured, secured

pytestmark = pytest.mark.process

Connect = Callable[..., Any]
POLICIES = ("pinned_multi", "pinned_single", "round_robin", "health_aware")


@pytest.fixture(scope="module", params=["etcd", "bundled"])
def server_kind(request: pytest.FixtureRequest) -> str:
    """Whose server asks for the password."""
    return str(request.param)


@pytest.fixture(scope="module")
def guarded(server_kind: str) -> Iterator[Secured]:
    with secured(server_kind=server_kind) as etcd:
        yield etcd


@pytest.fixture
def alice(guarded: Secured, connect: Connect) -> Any:
    return connect(guarded.endpoints, **ALICE)


def test_every_kind_of_call_works_before_and_after_a_token_is_invalidated(
    guarded: Secured, alice: Any, connect: Connect
) -> None:
    """python-etcd3's 580, 1315 and 2301: "invalid auth token", and every later call fails."""
    for word in ("first", "second"):
        alice.put("a", word)
        assert alice.get("a").value == word.encode()
        assert alice.txn().then(put("a", word)).commit()
        assert alice.delete("a")
        granted = alice.leases.grant(60)
        assert alice.leases.time_to_live(granted.id).granted_ttl == 60
        alice.leases.revoke(granted.id)
        assert len(alice.members.list()) == 1
        assert alice.maintenance.status(guarded.endpoints[0]).leader
        guarded.outdate_tokens()
    revision = alice.put("a", "").revision
    root = connect(guarded.endpoints, username="root", password="root's")
    for call in (
        lambda: alice.get("a"),
        lambda: alice.put("a", ""),
        lambda: alice.txn().then(put("a", "")).commit(),
        lambda: alice.delete("a"),
        lambda: root.compact(revision),  # later releases ask for root
        lambda: alice.leases.grant(60),
    ):
        guarded.outdate_tokens()
        call()


def test_a_token_serves_many_calls(guarded: Secured, alice: Any) -> None:
    before = guarded.authenticates()
    for _ in range(20):
        alice.get("a")
    assert guarded.authenticates() - before == 1


def test_concurrent_callers_share_one_login(guarded: Secured, alice: Any) -> None:
    alice.get("a")
    with ThreadPoolExecutor(50) as pool:
        for _ in range(2):
            guarded.outdate_tokens()
            before = guarded.authenticates()  # root's among them
            list(pool.map(lambda _: alice.put("a", "x"), range(200)))
            assert guarded.authenticates() - before == 1


@pytest.mark.parametrize("policy", POLICIES)
def test_an_invalidated_token_is_renewed_under_each_policy(
    guarded: Secured, connect: Connect, policy: str
) -> None:
    alice = connect(guarded.endpoints, balancer=policy, **ALICE)
    for word in ("first", "second", "third"):
        alice.put("a", word)
        assert alice.get("a").value == word.encode()
        guarded.outdate_tokens()


@pytest.mark.parametrize(
    "who", [{**ALICE, "password": "bob's"}, {"username": "nobody", "password": "x"}]
)
@pytest.mark.parametrize("policy", POLICIES)
def test_a_wrong_password(
    guarded: Secured, connect: Connect, policy: str, who: dict[str, str]
) -> None:
    stranger = connect(guarded.endpoints, balancer=policy, **who)
    for _ in range(2):
        with pytest.raises(Unauthenticated, match="invalid user ID or password") as caught:
            stranger.get("a")
        assert who["password"] not in str(caught.value)
        assert caught.value.attempts == 1


def test_a_password_from_a_file_may_end_with_a_newline(guarded: Secured, connect: Connect) -> None:
    stranger = connect(guarded.endpoints, **{**ALICE, "password": ALICE["password"] + "\n"})
    for _ in range(2):
        with pytest.raises(Unauthenticated, match="the password ends with a newline"):
            stranger.get("a")


def test_permission_denied_is_raised_without_a_new_login(guarded: Secured, alice: Any) -> None:
    alice.get("a")
    before = guarded.authenticates()
    for call in (lambda: alice.get("b"), lambda: alice.put("b", ""), lambda: alice.get_prefix("")):
        with pytest.raises(PermissionDenied):
            call()
    assert guarded.authenticates() == before
    endpoint = guarded.endpoints[0]
    with pytest.raises(PermissionDenied, match="permission denied"):
        alice.maintenance.hash_kv(endpoint)


def test_roots_maintenance_calls_refresh_their_token(guarded: Secured, connect: Connect) -> None:
    """etcd 3.5 uses a different message, with code Unknown."""
    root = connect(guarded.endpoints, username="root", password="root's")
    endpoint = guarded.endpoints[0]
    first = root.maintenance.hash_kv(endpoint)
    guarded.ctl("user", "passwd", "root", "--interactive=false", stdin="root's")
    assert root.maintenance.hash_kv(endpoint).hash == first.hash


def test_a_missing_password_is_reported(guarded: Secured, connect: Connect) -> None:
    nobody = connect(guarded.endpoints)
    with pytest.raises(Unauthenticated, match="user name is empty"):
        nobody.get("a")


@pytest.mark.parametrize("policy", POLICIES)
def test_authentication_is_switched_off_and_on(
    guarded: Secured, server_kind: str, connect: Connect, policy: str
) -> None:
    alice = connect(guarded.endpoints, balancer=policy, **ALICE)
    alice.put("a", "on")
    guarded.disable()
    try:
        alice.put("a", "off")
        assert alice.get("a").value == b"off"
        alice.put("b", "nobody minds")
    finally:
        guarded.enable()
    # These generations took "user name is empty" for final, which they only hear from an old etcd:
    # it rejects the old token while authentication is off, so the calls continue without one
    if policy.startswith("pinned") and server_kind == "etcd" and not CURRENT.is_since("3.5.36"):
        with pytest.raises(Unauthenticated):
            alice.put("a", "on")
    else:
        alice.put("a", "on")
        with pytest.raises(PermissionDenied):
            alice.put("b", "")


def test_a_server_that_has_no_authentication(connect: Connect) -> None:
    server = grpc.server(ThreadPoolExecutor(1))
    port = server.add_insecure_port("127.0.0.1:0")
    server.start()
    try:
        with pytest.raises(NotEtcd, match="Authenticate"):
            connect([f"127.0.0.1:{port}"], **ALICE).get("a")
    finally:
        server.stop(None).wait()
