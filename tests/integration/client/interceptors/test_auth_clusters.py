"""A client with a password on real clusters: restarts, elections, learners, and signed tokens."""

from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import pytest

from etcd_pinwheel import EtcdError, PermissionDenied, Unauthenticated
from tests.support.secured.etcds import ALICE, Secured, secured
from tests.support.secured.signing import signing_keys
from tests.support.waiting import eventually

pytestmark = pytest.mark.process

Connect = Callable[..., Any]
POLICIES = ("pinned_multi", "pinned_single", "round_robin", "health_aware")
OLD = "revision (in header|of auth store) is old"
"""In the words of etcd 3.5.1, or of later releases."""
WAIT_SECONDS = 20.0
TTL = 10


@pytest.fixture(scope="module", params=["etcd", "bundled"])
def server_kind(request: pytest.FixtureRequest) -> str:
    """Whose server asks for the password."""
    return str(request.param)


@pytest.fixture(scope="module")
def three(server_kind: str) -> Iterator[Secured]:
    """Three members with a long election timeout, since an unplanned election fails writes."""
    with secured("--election-timeout=2000", size=3, server_kind=server_kind) as etcds:
        etcds.cluster.wait_for_leader()
        yield etcds


def keys_of(watch: Any, count: int) -> list[str]:
    return [watch.next_event(timeout=WAIT_SECONDS).key.decode() for _ in range(count)]


@pytest.mark.slow
@pytest.mark.parametrize("policy", POLICIES)
def test_all_members_forget_the_token(three: Secured, connect: Connect, policy: str) -> None:
    alice = connect(three.endpoints, balancer=policy, timeout=WAIT_SECONDS, **ALICE)
    with alice.watch("a", prefix=True) as watch, alice.lease(ttl=TTL) as lease:
        for round_ in range(3):
            three.outdate_tokens()
            before = three.authenticates()
            for call in range(6):  # to each member twice, where they go to all
                alice.put(f"a/{round_}/{call}", "", lease=lease)
            asked = three.authenticates() - before
            assert asked <= 1  # none if a probe of the policy has asked first
        expected = [f"a/{round_}/{call}" for round_ in range(3) for call in range(6)]
        assert keys_of(watch, len(expected)) == expected
        lease.lost.check()


@pytest.mark.parametrize("policy", POLICIES)
def test_each_member_restarts_and_forgets_the_token(
    three: Secured, connect: Connect, policy: str
) -> None:
    """Simple tokens are in each member's memory only; the others still know this one."""
    alice = connect(three.endpoints, balancer=policy, timeout=WAIT_SECONDS, **ALICE)
    with alice.watch("a", prefix=True) as watch, alice.lease(ttl=3 * TTL) as lease:
        expected = []
        for round_, member in enumerate(three.cluster):
            alice.put(f"a/{round_}/before", "", lease=lease)
            member.stop()
            member.restart()
            eventually(lambda: three.cluster.leader() is not None, message="a leader")
            for call in range(4):
                written(alice, f"a/{round_}/{call}")
            expected += [f"a/{round_}/before", *(f"a/{round_}/{call}" for call in range(4))]
        seen: list[str] = []
        while expected[-1] not in seen:
            seen += keys_of(watch, 1)
        assert list(dict.fromkeys(seen)) == expected
        lease.lost.check()


def written(client: Any, key: str) -> None:
    """Retry a put, which fails if its member stops. An authentication failure is not retried."""

    def put():
        try:
            return client.put(key, "")
        except Unauthenticated as error:
            pytest.fail(f"the put was rejected: {error}")

    eventually(put, WAIT_SECONDS, ignoring=EtcdError)


@pytest.mark.parametrize("policy", POLICIES)
def test_the_leader_dies_with_a_watch_open(connect: Connect, server_kind: str, policy: str) -> None:
    with secured(size=3, server_kind=server_kind) as etcds:
        leader = etcds.cluster.wait_for_leader()
        alice = connect(etcds.endpoints, balancer=policy, timeout=WAIT_SECONDS, **ALICE)
        with alice.watch("a", prefix=True) as watch:
            alice.put("a/0", "")
            leader.kill()
            written(alice, "a/1")
            eventually(lambda: etcds.cluster.leader() is not None, message="another leader")
            etcds.outdate_tokens()
            written(alice, "a/2")
            with alice.watch("a/3", timeout=WAIT_SECONDS) as another:
                written(alice, "a/3")
                assert keys_of(another, 1) == ["a/3"]
            seen: list[str] = []
            while "a/3" not in seen:
                seen += keys_of(watch, 1)
            assert list(dict.fromkeys(seen)) == ["a/0", "a/1", "a/2", "a/3"]


@pytest.mark.slow
@pytest.mark.parametrize("policy", ["round_robin", "health_aware"])
def test_a_login_rejected_by_a_learner_moves_to_another_member(
    connect: Connect, server_kind: str, policy: str
) -> None:
    with secured(size=1, server_kind=server_kind) as etcds:
        etcds.disable()
        learner = etcds.cluster.add_learner()
        etcds.enable()
        endpoints = [learner.endpoint, etcds.cluster[0].endpoint]
        for _ in range(4):  # wherever it begins
            alice = connect(endpoints, balancer=policy, timeout=WAIT_SECONDS, **ALICE)
            alice.put("a", "")
            assert alice.get("a").value == b""
            assert alice.endpoints[f"http://{endpoints[1]}"].calls


@pytest.mark.parametrize("policy", POLICIES)
def test_signed_tokens_are_invalidated_by_any_user_change(
    connect: Connect, server_kind: str, tmp_path: Path, policy: str
) -> None:
    """clientv3 learnt the words for it with 3.4, but not those that 3.5 has for writes."""
    with secured("--auth-token", signing_keys(tmp_path), server_kind=server_kind) as etcd:
        alice = connect(etcd.endpoints, balancer=policy, **ALICE)
        with alice.watch("a", prefix=True) as watch:
            alice.put("a/0", "")
            for round_ in range(1, 3):
                etcd.ctl("role", "add", f"another-{round_}")
                if policy.startswith("pinned"):
                    with pytest.raises(Unauthenticated, match=OLD):
                        alice.put(f"a/{round_}", "")
                    with pytest.raises(Unauthenticated, match=OLD):
                        alice.get("a/0")
                    return
                alice.put(f"a/{round_}", "")
                assert alice.get(f"a/{round_}")
                with alice.watch(f"a/{round_}/", prefix=True, timeout=WAIT_SECONDS) as another:
                    alice.put(f"a/{round_}/x", "")
                    assert keys_of(another, 1) == [f"a/{round_}/x"]
            assert keys_of(watch, 5) == ["a/0", "a/1", "a/1/x", "a/2", "a/2/x"]
            with pytest.raises(PermissionDenied), alice.watch("b", timeout=WAIT_SECONDS):
                raise AssertionError("let in")
