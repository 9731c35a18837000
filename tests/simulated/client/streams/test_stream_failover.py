"""The policies that move a watch or a lease away from a faulted member."""

import asyncio

import pytest

from etcd_pinwheel import LossReason, WaitTimedOut
from tests.support.faults.kinds import (
    BLACK_HOLE,
    FAULTS,
    KILL_LEADER,
    PARTITION,
    PAUSE,
    SILENT_FAULTS,
    STOP,
)
from tests.support.faults.live_cluster import PINNED
from tests.support.faults.simulated import (
    PROMPT,
    RECONNECT,
    assign_role,
    inject,
    pinned,
    recover,
    simulated,
    streaming,
    until,
    warm,
)

pytestmark = simulated

TTL = 9
STUCK_WATCHES = {
    PAUSE: (*PINNED, "round_robin"),
    BLACK_HOLE: (*PINNED, "round_robin"),
    PARTITION: PINNED,  # "no leader" ends the stream, but they reopen it on the pin
}
"""The policies whose watch gets no events during a fault, without pings or other calls."""
WATCH_FAILOVER_SECONDS = 7
"""A partitioned member takes up to six election timeouts to end its streams."""


async def inject_on_stream(fault, cluster, client):
    """Fault the member that serves the client's stream, and return that member."""
    (member,) = await until(lambda: streaming(cluster, client), TTL)
    await assign_role(cluster, member, fault)
    assert streaming(cluster, client) == [member]
    await inject(cluster, member, fault)
    return member


@pytest.fixture
def write(cluster, connect):
    """Provide a function that writes numbers through the current leader."""

    async def write_numbers(numbers):
        async with connect(cluster.leader().endpoint) as writer:
            for number in numbers:
                await writer.put("n", str(number))

    return write_numbers


async def expect(watch, numbers, seconds):
    async with asyncio.timeout(seconds):
        assert [int((await watch.next_event()).value) for _ in numbers] == list(numbers)


@pytest.mark.parametrize("fault", FAULTS, ids=str)
async def test_a_watch_delivers_each_event_once_across_a_fault(
    cluster, connect, write, policy, fault
):
    client = await warm(connect(balancer=policy, keepalive_time=None))
    async with client.watch("n") as watch:
        await write(range(3))
        await expect(watch, range(3), PROMPT)
        member = await inject_on_stream(fault, cluster, client)
        await write(range(3, 8))
        if is_stuck := policy in STUCK_WATCHES.get(fault, ()):
            with pytest.raises(WaitTimedOut):
                await watch.next_event(WATCH_FAILOVER_SECONDS)
            assert streaming(cluster, client) in ([], [member])
        else:
            await expect(
                watch, range(3, 8), WATCH_FAILOVER_SECONDS if fault in SILENT_FAULTS else 0.5
            )
            assert member not in streaming(cluster, client)
        await recover(cluster)
        await write(range(8, 13))
        await expect(watch, range(3 if is_stuck else 8, 13), RECONNECT)


async def test_pings_move_a_watch_away_from_a_paused_member(cluster, connect, write, policy):
    client = await warm(connect(balancer=policy, keepalive_time=5, keepalive_timeout=1))
    async with client.watch("n") as watch:
        member = await inject_on_stream(PAUSE, cluster, client)
        await write(range(5))
        await expect(watch, range(5), 5 + 1 + 0.5)
        assert member not in (*streaming(cluster, client), pinned(cluster, client))
        await recover(cluster)
        await write(range(5, 10))
        await expect(watch, range(5, 10), PROMPT)


@pytest.mark.parametrize("fault", [KILL_LEADER, STOP, *SILENT_FAULTS], ids=str)
async def test_a_lease_survives_unless_it_is_pinned_to_a_silent_member(
    cluster, connect, policy, fault
):
    client = await warm(connect(balancer=policy, keepalive_time=None))
    async with client.lease(TTL) as lease:
        member = await inject_on_stream(fault, cluster, client)
        if policy in PINNED and fault in SILENT_FAULTS:
            assert await lease.lost.wait(TTL)
            assert lease.lost.reason is LossReason.UNANSWERED
            await recover(cluster)
        else:
            assert not await lease.lost.wait(TTL + 2)
            assert member not in streaming(cluster, client)
            await recover(cluster)
            await client.put("leased", "v", lease=lease)
            assert not lease.lost.is_set()


async def test_a_stream_that_closed_for_lack_of_watches_returns_to_the_others(cluster, connect):
    etcd = await warm(connect())
    view = etcd.with_options(metadata={"x-request-id": "1"})
    async with etcd.watch("a"):
        async with view.watch("b") as first:
            hosts = streaming(cluster, etcd)
        async with view.watch("b", start_revision=first.revision + 1):
            assert streaming(cluster, etcd) == hosts
