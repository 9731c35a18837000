"""The Lease service of a simulated member."""

import asyncio

import pytest

from etcd_pinwheel.protos import rpcs
from etcd_pinwheel.protos.errors import LEASE_EXISTS, LEASE_NOT_FOUND, LEASE_TTL_TOO_LARGE
from tests.support.server_stub.inprocess.served import Served
from tests.support.server_stub.inprocess.simulated import (
    ServedMember,
)

pytestmark = pytest.mark.etcd_simulation


@pytest.fixture
def served(etcd_member) -> Served:
    return ServedMember(etcd_member)


async def sleep_until_expired(served: Served, lease_id: int) -> None:
    """Return after a lease expires, but before the periodic check revokes it."""
    lessor = served.member.lessor
    await asyncio.sleep(lessor.lease(lease_id).expiry - served.member.clock() + 1e-6)
    assert lessor.exists(lease_id)


async def test_leases_are_granted_listed_inspected_and_revoked(served: Served) -> None:
    granted = await served(rpcs.LEASE_LEASE_GRANT, TTL=60)
    assert granted.ID > 0
    assert (granted.TTL, granted.header.revision) == (60, 1)
    await served(rpcs.LEASE_LEASE_GRANT, TTL=30, ID=7)
    listed = await served(rpcs.LEASE_LEASE_LEASES)
    assert [lease.ID for lease in listed.leases] == [7, granted.ID]
    for key in (b"b", b"a"):
        await served.put(key, lease=7)
    looked = await served(rpcs.LEASE_LEASE_TIME_TO_LIVE, ID=7, keys=True)
    assert (looked.grantedTTL, list(looked.keys)) == (30, [b"a", b"b"])
    assert 29 <= looked.TTL <= 30
    assert not (await served(rpcs.LEASE_LEASE_TIME_TO_LIVE, ID=7)).keys
    revoked = await served(rpcs.LEASE_LEASE_REVOKE, ID=7)
    assert revoked.header.revision == 4
    assert (await served(rpcs.KV_RANGE, key=b"a", range_end=b"c")).count == 0
    gone = await served(rpcs.LEASE_LEASE_TIME_TO_LIVE, ID=7)
    assert (gone.TTL, gone.grantedTTL, gone.header.revision) == (-1, 0, 4)


async def test_invalid_lease_requests_are_rejected(served: Served) -> None:
    await served(rpcs.LEASE_LEASE_GRANT, TTL=60, ID=7)
    assert await served.refusal(rpcs.LEASE_LEASE_GRANT, TTL=60, ID=7) is LEASE_EXISTS
    too_long = 9_000_000_001
    assert await served.refusal(rpcs.LEASE_LEASE_GRANT, TTL=too_long) is LEASE_TTL_TOO_LARGE
    assert await served.refusal(rpcs.LEASE_LEASE_REVOKE, ID=8) is LEASE_NOT_FOUND


async def test_new_ids_differ(served: Served) -> None:
    granted = await asyncio.gather(*(served(rpcs.LEASE_LEASE_GRANT, TTL=9) for _ in range(50)))
    assert len({reply.ID for reply in granted}) == 50
    assert all(reply.ID > 0 for reply in granted)


async def test_keep_alive_renews_and_reports_a_missing_lease(served: Served) -> None:
    await served(rpcs.LEASE_LEASE_GRANT, TTL=60, ID=7)
    stream = served.stream(rpcs.LEASE_LEASE_KEEP_ALIVE)
    await asyncio.sleep(40)
    assert (await served(rpcs.LEASE_LEASE_TIME_TO_LIVE, ID=7)).TTL <= 20
    renewed = await stream.ask(ID=7)
    assert (renewed.ID, renewed.TTL, renewed.header.revision) == (7, 60, 1)
    assert (await served(rpcs.LEASE_LEASE_TIME_TO_LIVE, ID=7)).TTL > 55
    unknown = await stream.ask(ID=8)
    assert (unknown.ID, unknown.TTL) == (8, 0)
    stream.half_close()
    with pytest.raises(StopAsyncIteration):
        await stream.next()


async def test_an_expired_lease_is_revoked_with_its_keys(served: Served) -> None:
    await served(rpcs.LEASE_LEASE_GRANT, TTL=60, ID=7)
    watch = served.stream(rpcs.WATCH_WATCH)
    await watch.ask(create_request={"key": b"k"})
    await served.put(b"k", lease=7)
    assert (await watch.next()).events[0].kv.lease == 7
    await sleep_until_expired(served, 7)
    keep_alive = served.stream(rpcs.LEASE_LEASE_KEEP_ALIVE)
    answer = await keep_alive.ask(ID=7)
    assert answer.TTL == 0
    assert (await served(rpcs.KV_RANGE, key=b"k")).count == 0, "answered only once it is revoked"
    assert (await watch.next()).events[0].type == 1


async def test_many_leases_expire(served: Served) -> None:
    for lease_id in range(1, 41):
        await served(rpcs.LEASE_LEASE_GRANT, TTL=60, ID=lease_id)
    await sleep_until_expired(served, 40)
    keep_alive = served.stream(rpcs.LEASE_LEASE_KEEP_ALIVE)
    for lease_id in range(1, 41):
        assert (await keep_alive.ask(ID=lease_id)).TTL == 0
    assert served.member.lessor.leases() == []


async def test_a_restart_renews_the_remaining_leases(served: Served) -> None:
    await served(rpcs.LEASE_LEASE_GRANT, TTL=60, ID=7)
    await served.put(b"k", lease=7)
    await served.restart()
    looked = await served(rpcs.LEASE_LEASE_TIME_TO_LIVE, ID=7, keys=True)
    assert (looked.grantedTTL, list(looked.keys)) == (60, [b"k"])
    assert 60 <= looked.TTL <= 61
