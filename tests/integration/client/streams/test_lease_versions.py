"""Leases on etcd versions that have no test binary. A fake server emulates their behavior."""

from collections.abc import Callable, Iterator
from typing import Any

import pytest

from etcd_pinwheel import LeaseLost, LossReason, PermissionDenied
from tests.support.faults.lease_server import TTL, LeaseServer, lease_server
from tests.support.waiting import eventually

pytestmark = pytest.mark.process

WAIT_SECONDS = 20.0


@pytest.fixture
def server() -> Iterator[LeaseServer]:
    with lease_server() as server:
        yield server


def test_a_denied_renewal_does_not_end_other_leases(
    server: LeaseServer, connect: Callable[..., Any]
) -> None:
    client = connect(server.endpoint)
    leases = [client.lease(ttl=TTL).open() for _ in range(3)]
    denied = leases[1]
    server.denied.add(denied.id)
    assert denied.lost.wait(WAIT_SECONDS)
    assert denied.lost.reason is LossReason.DENIED
    with pytest.raises(LeaseLost, match="denied") as caught:
        denied.lost.check()
    assert isinstance(caught.value.__cause__, PermissionDenied)
    server.renewals.clear()
    others = [leases[0], leases[2]]
    eventually(lambda: all(server.renewals[each.id] > 1 for each in others), WAIT_SECONDS)
    assert not any(each.lost.is_set() for each in others)


def test_a_denied_single_renewal_raises_at_once(
    server: LeaseServer, connect: Callable[..., Any]
) -> None:
    client = connect(server.endpoint)
    server.denied.add(7)
    with pytest.raises(PermissionDenied):
        client.leases.keep_alive_once(7, timeout=WAIT_SECONDS)
    assert client.leases.keep_alive_once(8, timeout=WAIT_SECONDS) == TTL


def test_a_wrong_time_to_live_from_a_new_leader_is_corrected(
    server: LeaseServer, connect: Callable[..., Any]
) -> None:
    client = connect(server.endpoint)
    assert client.leases.time_to_live(5).ttl == TTL
    server.denied.add(5)
    with client.leases.keep_alive(5) as lease:
        assert lease.lost.wait(WAIT_SECONDS), "the deadline is known before any renewal"
