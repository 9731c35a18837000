"""The pinned policies when the pinned member stops responding."""

import pytest

from etcd_pinwheel import TimedOut
from tests.support.faults.kinds import KILL, PARTITION, PAUSE
from tests.support.faults.live_cluster import PINNED
from tests.support.faults.simulated import (
    PROMPT,
    assign_role,
    inject,
    others,
    pinned,
    raises_after,
    recover,
    settle,
    simulated,
    streaming,
    view_of,
    warm,
)

pytestmark = simulated

LONG_HOLD = {"dial_timeout_seconds": 60}
"""Options of pinned_single that keep an endpoint on the unhealthy list until the test ends."""


@pytest.fixture(params=[PAUSE, PARTITION], ids=str)
def time_out(request, cluster):
    """Provide a function that faults and returns the pinned member, and times out a read."""

    async def read_during_the_fault(client):
        member = pinned(cluster, client)
        await inject(cluster, member, request.param)
        with raises_after(0.25, TimedOut):
            await client.get("k", timeout=0.25)
        return member

    return read_during_the_fault


async def test_multi_keeps_its_pin_after_timeouts(cluster, connect, time_out):
    client = await warm(connect(balancer="pinned_multi"))
    member = pinned(cluster, client)
    for _ in range(3):
        await time_out(client)
        assert pinned(cluster, client) is member
    await recover(cluster)
    assert (await client.get("k", timeout=PROMPT)).text == "v"
    assert [each for each in cluster if view_of(client, each).calls] == [member]


async def test_multi_switches_after_a_timeout_if_configured(cluster, connect, time_out):
    client = await warm(connect(balancer="pinned_multi", balancer_options={"on_error": "switch"}))
    member = await time_out(client)
    assert pinned(cluster, client) in others(cluster, member)
    await settle(cluster, without=member)
    assert (await client.get("k", timeout=PROMPT)).text == "v"


async def test_single_switches_after_a_timeout(cluster, connect, time_out):
    client = await warm(connect(balancer="pinned_single", balancer_options=LONG_HOLD))
    member = await time_out(client)
    assert view_of(client, member).status.reason == "unhealthy"
    await settle(cluster, without=member)
    assert (await client.get("k", timeout=PROMPT)).text == "v"
    assert pinned(cluster, client) in others(cluster, member)


async def test_single_avoids_a_recovered_member_during_the_hold_time(cluster, connect, time_out):
    client = await warm(connect(balancer="pinned_single", balancer_options=LONG_HOLD))
    member = await time_out(client)
    await recover(cluster)
    assert (await client.get("k", timeout=PROMPT)).text == "v"
    assert pinned(cluster, client) in others(cluster, member)
    assert view_of(client, member).status.reason == "unhealthy"


async def test_single_leaves_a_watch_on_the_old_connection_after_a_switch(
    cluster, connect, time_out
):
    """clientv3 behaves the same way (etcd#9212)."""
    client = await warm(connect(balancer="pinned_single"))
    async with client.watch("k") as watch:
        assert streaming(cluster, client) == [pinned(cluster, client)]
        member = await time_out(client)
        await recover(cluster)
        await client.put("k", "new")
        assert pinned(cluster, client) is not member
        assert (await watch.next_event(PROMPT)).value == b"new"
        assert view_of(client, pinned(cluster, client)).streams == 0


@pytest.mark.parametrize("policy", PINNED)
async def test_calls_and_watches_leave_a_killed_pin(cluster, connect, policy):
    options = LONG_HOLD if policy == "pinned_single" else {}
    client = await warm(connect(balancer=policy, balancer_options=options))
    member = pinned(cluster, client)
    await assign_role(cluster, member, KILL)
    async with client.watch("k") as watch:
        member.kill()
        assert (await client.get("k", timeout=PROMPT)).text == "v"
        assert pinned(cluster, client) in others(cluster, member)
        await client.put("k", "new", timeout=PROMPT)
        assert (await watch.next_event(PROMPT)).value == b"new"
    status = view_of(client, member).status
    assert not status.connected
    assert (status.ejected_until is not None) == (policy == "pinned_single")
