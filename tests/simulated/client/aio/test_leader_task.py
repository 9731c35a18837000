"""The managed leader of the asyncio client, across errors, outages and shutdowns."""

import asyncio
import gc
from itertools import pairwise

import pytest
from prometheus_client import CollectorRegistry

from etcd_pinwheel import InvalidArgument, PermissionDenied, put
from tests.support.effort import scaled
from tests.support.faults.simulated import PROMPT, now, outage, simulated, until

pytestmark = simulated(size=1)

TTL = 4


async def forever(_):
    await asyncio.Event().wait()


def logged(cluster, name):
    return [event.fields for event in cluster.timeline if event.name == name]


@pytest.mark.etcd_simulation(size=3, seeds=scaled(1, 5), deadline_seconds=600)
async def test_a_function_that_calls_etcd_leads_again_after_each_outage(cluster, connect, direct):
    def start(etcd):
        async def sweep(leadership):
            while True:
                write = etcd.txn().when(leadership.condition).then(put("swept", "yes"))
                await write.commit(retry="exactly_once")
                await asyncio.sleep(1)

        return etcd.election("sweeper").run(sweep)

    async with start(connect()) as first, start(connect()) as second:
        for _ in range(2):
            await asyncio.sleep(30)
            for member in cluster.members[:2]:
                member.kill()
            await asyncio.sleep(20)
            assert not first.is_leader
            assert not second.is_leader
            await cluster.start()
            await asyncio.sleep(30)
            assert first.is_leader != second.is_leader
            await direct.delete("swept")
            await until(lambda: direct.get("swept"), 1 + PROMPT)


@pytest.mark.parametrize("error", [None, ValueError("bug"), asyncio.CancelledError()])
async def test_a_function_that_ends_gives_way_to_the_next_candidate(cluster, connect, error):
    async def work(_):
        await asyncio.sleep(1)
        if error:
            raise error

    async with connect().election("job").run(work) as task:
        async with connect().election("job").run(forever) as other:
            await until(lambda: other.is_leader, 1 + PROMPT)
            await asyncio.sleep(5)
            assert task.last_error == (repr(error) if error else "")
            assert len(logged(cluster, f"leader_work_{'failed' if error else 'doubtful'}")) == 1
        await until(lambda: task.is_leader, PROMPT)
        assert task.last_error == ""


@pytest.mark.sampled(cases=1)
@pytest.mark.parametrize("work", [lambda _: 1 / 0, lambda _: None, lambda own: own.resign()])
async def test_the_backoff_grows_while_the_function_keeps_ending(etcd, work):
    starts = []
    async with etcd.election("job").run(lambda own: starts.append(now()) or work(own)):
        await asyncio.sleep(200)
    gaps = [after - before for before, after in pairwise(starts)]
    assert 0.25 <= gaps[0] <= 0.5 + PROMPT
    assert 15 <= gaps[-1] <= 30 + PROMPT


async def test_a_lost_leadership_cancels_the_function_and_is_no_error(cluster, etcd, direct):
    fences = []
    async with etcd.election("job").run(
        lambda own: fences.append(own.fence) or forever(own)
    ) as task:
        await direct.delete("job/", prefix=True)
        await until(lambda: len(fences) == 2, 1)
        assert fences[0] < fences[1]
        assert (task.last_error, logged(cluster, "leader_work_failed")) == ("", [])


@pytest.mark.parametrize("is_interrupted", [False, True])
async def test_closing_renews_the_lease_until_a_slow_cleanup_ends(
    cluster, etcd, direct, is_interrupted
):
    async def work(leadership):
        try:
            await forever(leadership)
        finally:
            assert leadership.lost
            await asyncio.sleep(3 * TTL)
            await etcd.txn().when(leadership.condition).then(put("saved")).commit()

    task = await etcd.election("job").run(work, ttl=TTL).open()
    await asyncio.sleep(PROMPT)
    closing = asyncio.create_task(task.close())
    if is_interrupted:
        asyncio.get_running_loop().call_later(1, closing.cancel)
    async with direct.election("job").campaign(timeout=3 * TTL + PROMPT):
        assert await direct.get("saved")
    await asyncio.wait([closing])
    assert bool(logged(cluster, "leader_work_doubtful")) != is_interrupted


async def test_an_error_in_the_cleanup_is_reported(etcd):
    async def work(leadership):
        try:
            await forever(leadership)
        finally:
            raise ValueError("bug")

    async with etcd.election("job").run(work) as task:
        await asyncio.sleep(PROMPT)
    assert task.last_error == "ValueError('bug')"


async def test_the_function_can_close_its_own_task(etcd, direct):
    async def work(_):
        await asyncio.sleep(1)
        await task.close()

    task = await etcd.election("job").run(work).open()
    await asyncio.sleep(5)
    assert (await direct.election("job").leader(), task.last_error) == (None, "")


async def test_opening_during_an_outage_returns_and_campaigns_later(cluster, connect):
    with outage(cluster):
        task = await connect(timeout=1).election("job").run(forever).open()
        assert task.last_error
        assert await until(lambda: "no endpoint" in task.last_error, 1)
    await until(lambda: task.is_leader, 10)
    assert task.last_error == ""


async def test_a_missing_permission_is_raised_at_first_and_shown_later(connect):
    registry, root = CollectorRegistry(), connect()
    await root.auth.add_role("app")
    for name in ("root", "app"):
        await root.auth.add_user(name, "secret")
        await root.auth.grant_role(name, name)
    await root.auth.enable()
    root = connect(username="root", password="secret")
    election = connect(username="app", password="secret", metrics=registry).election("job")

    def metric(name, **labels):
        return registry.get_sample_value(f"etcd_client_{name}", {"election": "job", **labels})

    with pytest.raises(PermissionDenied):
        await election.run(forever).open()
    await root.auth.grant_permission("app", "job/", prefix=True)
    async with election.run(forever, ttl=TTL) as task:
        await until(lambda: metric("leaders") == 1, PROMPT)
        await root.auth.revoke_permission("app", "job/", prefix=True)
        assert "permission denied" in await until(lambda: task.last_error, 3 * TTL)
        assert metric("leaders") == 0
        assert metric("leader_errors_total", stage="campaign") > 1
        await root.auth.grant_permission("app", "job/", prefix=True)
        await until(lambda: task.is_leader and not task.last_error, 30 + TTL)
    assert metric("leaders") is None


async def test_misuse_is_reported_at_once(etcd):
    election = etcd.election("job")
    for arguments in ({"work": None}, {"ttl": 0}, {"value": 7.5}):
        with pytest.raises(InvalidArgument):
            election.run(**{"work": forever} | arguments)
    async with election.run(forever) as task:
        with pytest.raises(InvalidArgument, match="only be opened once"):
            await task.open()
    with pytest.warns(RuntimeWarning, match="never opened"):  # noqa: PT031
        election.run(forever)
        gc.collect()
