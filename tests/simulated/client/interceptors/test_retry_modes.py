"""The guarantees of each retry mode when the leader is killed."""

import asyncio

import pytest

from etcd_pinwheel import EtcdError, OutcomeUnknown, Txn, put, version
from tests.support.faults.simulated import ELECTION, simulated, warm

pytestmark = simulated


@pytest.mark.sampled(cases=1)
@pytest.mark.parametrize("retry", ["safe", "at_least_once", "exactly_once"])
async def test_writes_in_flight_are_applied_as_often_as_the_mode_allows(
    cluster, connect, direct, retry
):
    client = await warm(connect(retry=retry, timeout=30))
    calls = {}

    async def start_writes():
        for number in range(40):
            key = f"w/{len(calls)}"
            txn = Txn().when(version(key) == 0).then(put(key, "1")).otherwise(put(key, "2"))
            calls[key] = asyncio.create_task(
                client.put(key, "v") if number % 2 else client.commit(txn)
            )
            await asyncio.sleep(0.0005)

    await start_writes()
    assert not all(call.done() for call in calls.values())
    cluster.leader().kill()
    await start_writes()
    await cluster.wait_for_leader(ELECTION)
    await start_writes()
    await asyncio.wait(calls.values())

    versions = {kv.key.decode(): kv.version for kv in await direct.get_prefix("w/")}
    for key, call in calls.items():
        applied = versions.get(key, 0)
        if error := call.exception():
            assert retry == "safe"
            assert isinstance(error, EtcdError)
            assert applied <= isinstance(error, OutcomeUnknown)
        else:
            assert applied >= 1 if retry == "at_least_once" else applied == 1


async def test_a_long_timeout_does_not_make_a_write_wait_for_the_servers_timeout(
    cluster, connect, logged
):
    """A follower that forwards a write to a dead leader responds only after seven seconds."""
    client = connect(timeout=600, retry="exactly_once")
    await client.put("k", "1")
    cluster.leader().kill()
    async with asyncio.timeout(ELECTION):
        assert (await client.put("k", "2")).revision
        assert (await client.leases.grant(60)).id
    assert [line for line in logged if "request timed out" in str(line)] == []
    assert (await client.get("k")).version == 2
