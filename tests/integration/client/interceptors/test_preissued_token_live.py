"""Clients with a pre-issued token, against an etcd that signs its tokens."""

import threading
from collections.abc import Callable, Iterator
from typing import Any

import pytest

from etcd_pinwheel import Client, NotSent, PermissionDenied, Unauthenticated
from etcd_pinwheel.server_stub.local import FaultProxy
from tests.support.secured.etcds import ALICE, Secured, secured
from tests.support.secured.signing import signing_keys

pytestmark = pytest.mark.process

Connect = Callable[..., Any]
WAIT_SECONDS = 20.0


@pytest.fixture(scope="module", params=["etcd", "bundled"])
def server_kind(request: pytest.FixtureRequest) -> str:
    """Whose server asks for the token."""
    return str(request.param)


@pytest.fixture(scope="module")
def signing(server_kind: str, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Secured]:
    with secured(
        "--auth-token", signing_keys(tmp_path_factory.mktemp("keys")), server_kind=server_kind
    ) as etcd:
        yield etcd


def token_of_alice(etcd: Secured) -> str:
    with Client(etcd.endpoints, **ALICE) as alice:
        alice.get("a")
        ((_, token),) = alice._caller.channel.login.session.token.metadata
        return token


def test_a_token_serves_every_kind_of_call(signing: Secured, connect: Connect) -> None:
    token = token_of_alice(signing)
    before = signing.authenticates()
    alice = connect(signing.endpoints, token=token)
    with alice.watch("a", timeout=WAIT_SECONDS) as watch, alice.lease(ttl=60) as lease:
        alice.put("a", "1", lease=lease)
        assert watch.next_event(timeout=WAIT_SECONDS).value == b"1"
    assert alice.maintenance.status(signing.endpoints[0]).leader
    with pytest.raises(PermissionDenied):
        alice.put("b", "")
    assert signing.authenticates() == before


def test_the_token_function_is_called_again_after_a_rejection(
    signing: Secured, connect: Connect
) -> None:
    """Such a token is old after any change of users."""
    given: list[str] = []

    def token() -> str:
        given.append(token_of_alice(signing))
        return given[-1] + "\n"  # as read from a file

    alice = connect(signing.endpoints, token=token)
    assert not given
    with alice.watch("a", prefix=True, timeout=WAIT_SECONDS) as watch:
        for round_ in range(3):
            alice.put("a", str(round_))
            assert watch.next_event(timeout=WAIT_SECONDS).value == str(round_).encode()
            assert len(given) == round_ + 1
            signing.ctl("user", "grant-role", "alice", "root")
            signing.ctl("user", "revoke-role", "alice", "root")


def test_a_slow_token_functions_result_serves_the_next_call(
    signing: Secured, connect: Connect
) -> None:
    present, may_return = token_of_alice(signing), threading.Event()
    asked: list[None] = []

    def token() -> str:
        asked.append(None)
        may_return.wait(WAIT_SECONDS)
        return present

    alice = connect(signing.endpoints, token=token)
    with pytest.raises(NotSent, match="has not returned yet"):
        alice.put("a", "1", timeout=0.1)
    may_return.set()
    alice.put("a", "2")
    assert len(asked) == 1


def test_a_watch_continues_once_the_function_returns_a_new_token(
    signing: Secured, connect: Connect
) -> None:
    """Something else rewrites the file that it reads, some time after the users were changed."""
    old = token_of_alice(signing)
    asked = 0

    def token() -> str:
        nonlocal asked
        asked += 1
        return old if asked < 7 else token_of_alice(signing)

    with FaultProxy(signing.endpoints[0]) as proxy:
        alice = connect([proxy.endpoint], token=token)
        with alice.watch("a", prefix=True, timeout=WAIT_SECONDS) as watch:
            signing.ctl("user", "grant-role", "alice", "root")
            signing.ctl("user", "revoke-role", "alice", "root")
            proxy.cut()
            signing.ctl("put", "a", "missed")
            assert watch.next_event(timeout=WAIT_SECONDS).value == b"missed"
            assert asked == 7


@pytest.mark.parametrize("token", ["no.such.token", "abcdefghijklmnop.12"])
def test_a_rejected_token_without_a_replacement_raises(
    signing: Secured, connect: Connect, token: str
) -> None:
    stranger = connect(signing.endpoints, token=token)
    for _ in range(2):
        with pytest.raises(Unauthenticated, match="invalid auth token") as caught:
            stranger.get("a")
        assert caught.value.endpoint
        assert token not in str(caught.value)
    with pytest.raises(Unauthenticated), stranger.watch("a", timeout=WAIT_SECONDS) as watch:
        watch.next_event(timeout=WAIT_SECONDS)
