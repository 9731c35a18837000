"""A cluster whose members learn of a new token one after the other, as etcd's do since 3.5.16."""

from collections.abc import Callable, Iterator
from typing import Any

import pytest

from etcd_pinwheel import Client, PermissionDenied, put
from etcd_pinwheel.server_stub.auth.tokens import SimpleTokens
from etcd_pinwheel.server_stub.local import LocalCluster

pytestmark = pytest.mark.process

Connect = Callable[..., Any]
ALICE = {"username": "alice", "password": "secret"}
LAG_SECONDS = 0.1
"""After a login, no member knows its token for so long."""
WAIT_SECONDS = 20.0


@pytest.fixture(scope="module")
def cluster() -> Iterator[LocalCluster]:
    """Three members in this process, so that the test can delay what they know."""
    known_from: dict[str, float] = {}
    known = SimpleTokens.user_of

    def known_later(self: SimpleTokens, token: str, now: float) -> str | None:
        is_known = now >= known_from.setdefault(token, now + LAG_SECONDS)
        return known(self, token, now) if is_known else None

    with pytest.MonkeyPatch.context() as patch, LocalCluster("--bcrypt-cost=4", size=3) as made:
        made.wait_for_leader()
        with Client(made.endpoints) as admin:
            for name in ("root", "alice"):
                admin.auth.add_user(name, "secret")
                admin.auth.add_role(name)
                admin.auth.grant_role(name, name)
            for prefix in ("a/", "__etcd_pinwheel/"):
                admin.auth.grant_permission("alice", prefix, prefix=True)
            admin.auth.enable()
        patch.setattr(SimpleTokens, "user_of", known_later)
        yield made


def watched(etcd: Any) -> bool:
    with etcd.watch("a/", prefix=True, timeout=WAIT_SECONDS) as watch:
        return bool(watch.established)


def kept_alive(etcd: Any) -> bool:
    with etcd.lease(ttl=60, timeout=WAIT_SECONDS) as lease:
        return bool(etcd.leases.keep_alive_once(lease.id, timeout=WAIT_SECONDS))


FIRST_CALLS: dict[str, Callable[[Any], Any]] = {
    "put": lambda etcd: etcd.put("a/1", "x").revision,
    "exactly once": lambda etcd: etcd.put("a/1", "x", retry="exactly_once").revision,
    "transaction": lambda etcd: etcd.txn().then(put("a/1", "x")).commit().succeeded,
    "watch": watched,
    "lease": kept_alive,
    "status": lambda etcd: etcd.maintenance.status().leader,
}
ROOTS_CALLS: dict[str, Callable[[Any], Any]] = {
    "snapshot": lambda etcd: sum(map(len, etcd.maintenance.snapshot_chunks(timeout=WAIT_SECONDS))),
    "a call to one endpoint": lambda etcd: etcd.maintenance.hash_kv(etcd.config.endpoints[0].url),
}


@pytest.mark.sampled(cases=4)
@pytest.mark.parametrize("policy", ["round_robin", "health_aware"])
@pytest.mark.parametrize("name", [*FIRST_CALLS, *ROOTS_CALLS])
def test_the_first_call_succeeds_with_a_new_token(
    cluster: LocalCluster, connect: Connect, policy: str, name: str
) -> None:
    user = ALICE if name in FIRST_CALLS else {**ALICE, "username": "root"}
    etcd = connect(cluster.endpoints, balancer=policy, timeout=WAIT_SECONDS, **user)
    assert {**FIRST_CALLS, **ROOTS_CALLS}[name](etcd)


def test_a_user_without_permission_gets_permission_denied(
    cluster: LocalCluster, connect: Connect
) -> None:
    etcd = connect(cluster.endpoints, timeout=WAIT_SECONDS, **ALICE)
    with pytest.raises(PermissionDenied):
        etcd.put("b", "x")
    with pytest.raises(PermissionDenied), etcd.watch("b", timeout=WAIT_SECONDS):
        raise AssertionError("let in")
