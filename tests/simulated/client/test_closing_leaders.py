"""Closing a client never releases a leadership while its function runs."""

import asyncio
from contextlib import suppress

import pytest

from etcd_pinwheel import CallError, ClaimLost, Client, ClientClosed, put
from tests.support.faults.simulated import PROMPT, now, simulated

pytestmark = simulated(size=1)

TTL = 6
ELECTION = "job.once/turn"
RECIPES = {
    "lead": lambda etcd, work: etcd.election(ELECTION).lead(work, ttl=TTL),
    "once": lambda etcd, work: etcd.once("job", work, ttl=TTL),
    "run": lambda etcd, work: etcd.election(ELECTION).run(work, ttl=TTL).open(),
}
each_recipe = pytest.mark.parametrize("recipe", RECIPES)
each_cleanup = pytest.mark.parametrize(
    ("cleanup_seconds", "allowed", "is_in_time"),
    [(0.5, None, True), (1.7, None, True), (2 * TTL, 3 * TTL, True), (3, None, False)],
)
SLACK = 0.5
"""Seconds for a few round trips between preempted threads."""


async def lead_async(recipe, etcd, work):
    async def lead():
        with suppress(ClientClosed):
            await RECIPES[recipe](etcd, work)

    task = asyncio.create_task(lead())
    await asyncio.sleep(PROMPT)
    return task


def lead_blocking(cluster, recipe, etcd, work):
    def lead():
        with suppress(ClientClosed):
            RECIPES[recipe](etcd, work)

    thread = cluster.submit(lead)
    cluster.sleep(1)
    return thread


@each_recipe
@each_cleanup
async def test_the_asyncio_client_waits_within_its_timeout(
    etcd, direct, recipe, cleanup_seconds, allowed, is_in_time
):
    ends = []

    async def work(leadership):
        try:
            await asyncio.Event().wait()
        finally:
            await asyncio.sleep(cleanup_seconds)
            ends.append(now())
            with suppress(ClientClosed):
                await etcd.txn().when(leadership.condition).then(put("saved")).commit()

    await etcd.lock("other").open()
    leading, began = await lead_async(recipe, etcd, work), now()
    await etcd.close(timeout=allowed)
    assert now() - began <= min(cleanup_seconds, allowed or 2) + PROMPT
    assert not await direct.lock("other").locked()
    async with direct.election(ELECTION).campaign(timeout=0 if is_in_time else 1 + SLACK):
        assert ends
    assert bool(await direct.get("saved")) == is_in_time
    await leading


@pytest.mark.sampled(cases=6)
@each_recipe
@each_cleanup
def test_the_blocking_client_waits_within_its_timeout(
    etcd_cluster, etcd_client, recipe, cleanup_seconds, allowed, is_in_time
):
    cluster, etcd, ends = etcd_cluster, Client(), []

    def work(leadership):
        leadership.lost.wait()
        cluster.sleep(cleanup_seconds)
        ends.append(True)

    etcd.lock("other").open()
    leading, began = lead_blocking(cluster, recipe, etcd, work), cluster.timeline.seconds
    etcd.close(timeout=allowed)
    assert cluster.timeline.seconds - began <= min(cleanup_seconds, allowed or 2) + SLACK
    assert not etcd_client.lock("other").locked()
    with etcd_client.election(ELECTION).campaign(timeout=0 if is_in_time else 1 + SLACK):
        assert ends
    assert not etcd_client.count("job.once/done/", prefix=True), "the job may have stopped early"
    leading.result()


@each_recipe
def test_a_function_that_is_blocked_on_a_watch_stops_at_once(etcd_cluster, etcd_client, recipe):
    def work(_):
        with etcd.watch("quiet") as events:
            events.next_event()

    etcd = Client()
    leading = lead_blocking(etcd_cluster, recipe, etcd, work)
    etcd.close()
    assert etcd_client.election(ELECTION).leader() is None
    leading.result()


@each_recipe
async def test_a_coroutine_that_closes_its_client_resigns_after_its_cleanup(etcd, direct, recipe):
    steps = []

    async def work(_):
        try:
            await asyncio.sleep(1)
            await etcd.close()
            steps.append("closed")
            await asyncio.Event().wait()
        finally:
            assert not await direct.lock("other").locked()
            await asyncio.sleep(2)
            steps.append("ended")

    await asyncio.create_task(etcd.lock("other").open())
    leading = await lead_async(recipe, etcd, work)
    async with direct.election(ELECTION).campaign(timeout=3 + PROMPT):
        assert steps == ["closed", "ended"]
    await leading


@each_recipe
def test_a_function_that_closes_its_client_resigns_after_its_cleanup(
    etcd_cluster, etcd_client, recipe
):
    cluster, etcd, steps = etcd_cluster, Client(), []

    def work(leadership):
        etcd.close()
        steps.append(bool(leadership.lost))
        cluster.sleep(2)
        steps.append("ended")

    leading = lead_blocking(cluster, recipe, etcd, work)
    with etcd_client.election(ELECTION).campaign(timeout=1 + 2 * SLACK):
        assert steps == [True, "ended"]
    leading.result()


def test_a_blocking_task_waits_for_its_function_and_survives_its_exit(etcd_cluster, etcd_client):
    cluster, runs = etcd_cluster, []

    def work(leadership):
        runs.append(leadership.fence)
        if len(runs) == 1:
            raise SystemExit(1)
        leadership.lost.wait()
        cluster.sleep(3 * TTL)
        etcd_client.txn().when(leadership.condition).then(put("saved")).commit()

    with etcd_client.election("job").run(work, ttl=TTL) as task:
        cluster.sleep(2)
        assert (len(runs), task.is_leader) == (2, True)
    assert etcd_client.get("saved")
    assert etcd_client.election("job").leader() is None


def test_lead_raises_only_after_the_client_has_released_its_locks(etcd_cluster, etcd_client):
    """The error often ends the process."""
    etcd = Client()
    for number in range(20):
        etcd_cluster.submit(etcd.lock(f"other/{number}").open).result()
    with pytest.raises(ClientClosed):
        etcd.election("job").lead(lambda own: (etcd_cluster.submit(etcd.close), own.lost.wait()))
    assert etcd_client.count("other/", prefix=True) == 0


def test_nested_leaderships_are_all_released(etcd_cluster, etcd_client):
    def work(_):
        etcd_cluster.submit(etcd.once, "inner", lambda own: own.lost.wait()).result()

    etcd = Client()
    leading = lead_blocking(etcd_cluster, "run", etcd, work)
    etcd.close()
    assert etcd_client.count("", prefix=True) == 0
    leading.result()


async def stubborn(_):
    try:
        await asyncio.Event().wait()
    finally:
        await asyncio.sleep(3 * TTL)


async def test_the_lease_of_a_function_that_does_not_stop_expires(etcd, direct):
    leading = await lead_async("lead", etcd, stubborn)
    await etcd.close()
    assert await direct.election(ELECTION).leader()
    async with direct.election(ELECTION).campaign(timeout=TTL):
        assert not leading.done()
    await leading


async def test_a_second_close_does_not_cut_a_longer_one_short(etcd, direct):
    leading = await lead_async("lead", etcd, stubborn)
    first = asyncio.create_task(etcd.close(timeout=4 * TTL))
    await asyncio.sleep(PROMPT)
    await etcd.close()
    assert first.done()
    assert await direct.election(ELECTION).leader() is None
    await leading


async def test_canceling_close_ends_its_wait(etcd, direct):
    leading, began = await lead_async("lead", etcd, stubborn), now()
    with pytest.raises(TimeoutError):
        await asyncio.wait_for(etcd.close(timeout=4 * TTL), 1)
    assert now() - began < 1 + PROMPT
    assert await direct.election(ELECTION).leader()
    await leading


@pytest.mark.parametrize("closes_at_once", [False, True], ids=["open", "closed"])
async def test_resigning_does_not_cut_the_cleanup_of_a_task_short(etcd, closes_at_once):
    steps = []

    async def work(leadership):
        steps.append("start")
        try:
            await leadership.resign()
            await asyncio.Event().wait()
        finally:
            await asyncio.sleep(2)
            steps.append("end")

    async with etcd.election(ELECTION).run(work):
        await asyncio.sleep(PROMPT if closes_at_once else 4)
    assert steps == ["start", "end"] * (1 if closes_at_once else 2)


def test_a_blocking_task_waits_for_a_function_that_has_resigned(cluster):
    steps = []

    def work(leadership):
        steps.append("start")
        leadership.resign()
        cluster.sleep(8)
        etcd.put("saved", "yes")
        steps.append("end")

    with Client(cluster.endpoints) as etcd, etcd.election(ELECTION).run(work):
        cluster.sleep(12)
    assert steps == ["start", "end"] * 2


@each_recipe
async def test_the_asyncio_client_waits_for_a_function_that_has_resigned(etcd, direct, recipe):
    async def work(leadership):
        try:
            await leadership.resign()
            await asyncio.Event().wait()
        finally:
            await asyncio.sleep(0.5)
            await etcd.put("saved", "yes")

    leading = await lead_async(recipe, etcd, work)
    await etcd.close()
    assert await direct.get("saved")
    with suppress(ClaimLost):  # from once()
        await leading


@each_recipe
def test_the_blocking_client_waits_for_a_function_that_has_resigned(
    etcd_cluster, etcd_client, recipe
):
    def work(leadership):
        leadership.resign()
        etcd_cluster.sleep(1.5)
        etcd.put("saved", "yes")

    etcd = Client()
    leading = lead_blocking(etcd_cluster, recipe, etcd, work)
    etcd.close()
    assert etcd_client.get("saved")
    with suppress(ClaimLost):  # from once()
        leading.result()


def test_a_term_that_outlives_its_client_repeats_a_failed_resignation(etcd_cluster, etcd_client):
    def work(leadership):
        etcd_cluster[0].kill()
        with suppress(CallError):
            leadership.resign(timeout=0.3)
        etcd_cluster[0].start()
        etcd_cluster.sleep(4)

    etcd = Client()
    task = etcd.election(ELECTION).run(work).open()
    etcd_cluster.sleep(1)
    etcd.close()
    task.close()
    assert etcd_client.election(ELECTION).leader() is None
