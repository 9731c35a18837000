"""The calls that each policy loses when one of three members fails."""

import asyncio
from functools import partial

import pytest

from etcd_pinwheel import CallError
from tests.support.faults.kinds import CLOSING_FAULTS, SILENT_FAULTS
from tests.support.faults.simulated import (
    PROMPT,
    assign_role,
    inject,
    others,
    pinned,
    recover,
    simulated,
    until,
    view_of,
    warm,
)

pytestmark = simulated

WRITES = 6


async def inject_on_stream(fault, cluster, connect, policy):
    """Return a client, and the faulted member. Pings are off, so the policy must detect faults."""
    client = await warm(connect(balancer=policy, keepalive_time=None))
    member = pinned(cluster, client) or cluster[0]
    await assign_role(cluster, member, fault)
    await warm(client)
    await inject(cluster, member, fault)
    await asyncio.sleep(0.001)  # for a FIN to reach the client
    return client, member


async def failed_writes(client, member):
    """Write several times, and return the positions of the writes that failed on the member."""
    errors = {}
    for number in range(WRITES):
        try:
            await client.put("k", str(number), timeout=1)
        except CallError as error:
            errors[number] = error
    assert {error.endpoint for error in errors.values()} <= {member.client_url}
    return list(errors)


async def check_recovery(cluster, client):
    await recover(cluster)
    await client.put("recovered", "v", timeout=PROMPT)
    assert (await client.get("recovered", timeout=PROMPT)).text == "v"


@pytest.mark.sampled(cases=3)
@pytest.mark.parametrize("fault", CLOSING_FAULTS, ids=str)
async def test_no_call_fails_after_a_member_exits(cluster, connect, policy, fault):
    client, member = await inject_on_stream(fault, cluster, connect, policy)
    assert await failed_writes(client, member) == []
    for _ in range(WRITES):
        assert await client.get("k", timeout=PROMPT)
    assert pinned(cluster, client) is not member
    await check_recovery(cluster, client)


@pytest.mark.parametrize("fault", SILENT_FAULTS, ids=str)
class TestSilentMember:
    async def test_pinned_multi_loses_every_write(self, cluster, connect, fault):
        client, member = await inject_on_stream(fault, cluster, connect, "pinned_multi")
        assert await failed_writes(client, member) == list(range(WRITES))
        assert pinned(cluster, client) is member
        await check_recovery(cluster, client)

    async def test_pinned_single_loses_the_first_write(self, cluster, connect, fault):
        client, member = await inject_on_stream(fault, cluster, connect, "pinned_single")
        assert await failed_writes(client, member) == [0]
        assert pinned(cluster, client) in others(cluster, member)
        await check_recovery(cluster, client)

    async def test_round_robin_loses_every_third_write(self, cluster, connect, fault):
        client, member = await inject_on_stream(fault, cluster, connect, "round_robin")
        assert await failed_writes(client, member) in ([0, 3], [1, 4], [2, 5])
        assert pinned(cluster, client) is None
        await check_recovery(cluster, client)

    async def test_health_aware_loses_no_write_after_the_ejection(self, cluster, connect, fault):
        probing = partial(connect, balancer_options={"probe_interval": 1})
        client, member = await inject_on_stream(fault, cluster, probing, "health_aware")
        assert len(await failed_writes(client, member)) <= 2
        await until(lambda: not view_of(client, member).status.eligible, 4)
        assert await failed_writes(client, member) == []
        assert pinned(cluster, client) is None
        await check_recovery(cluster, client)
