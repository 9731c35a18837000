"""The restores that a watch cache's checks detect, and their cost for etcd."""

import asyncio

import pytest

from etcd_pinwheel import AsyncWatch, WaitTimedOut
from etcd_pinwheel.client.aio.recipes.live_view import CHECK_INTERVAL_SECONDS
from etcd_pinwheel.client.recipes.mirroring import slices
from etcd_pinwheel.client.runtime.flow import Sleep
from etcd_pinwheel.client.watch import progress
from tests.support.client.interceptors import interceptor
from tests.support.client.read_costs import ReadCosts
from tests.support.faults.simulated import PROMPT, RECONNECT, outage, simulated, until

pytestmark = simulated(size=1)

KEYS = 10
SLICE_KEYS = 4


@pytest.fixture(autouse=True)
def small_slices(monkeypatch):
    monkeypatch.setattr(slices, "SLICE_KEYS", SLICE_KEYS)


@pytest.fixture
def no_progress(monkeypatch):
    """Lose the progress requests of caches, as etcd does while a watch is lagging."""
    monkeypatch.setattr(AsyncWatch, "request_progress", lambda _: asyncio.sleep(0))


async def learn_version():
    """Wait until the client knows whether progress is reliable."""
    await asyncio.sleep(max(progress.REFRESH_SECONDS) + PROMPT)


def delay_scans(call, proceed):
    if call.request.min_mod_revision:
        yield Sleep(1)
    return (yield from proceed(call))


async def write(etcd, steps):
    """Apply steps such as ``a/1=x`` (put) and ``a/1`` (delete), with one revision each."""
    for step in steps.split():
        key, is_put, value = step.partition("=")
        await (etcd.put(key, value) if is_put else etcd.delete(key))


async def fill(etcd):
    await write(etcd, " ".join(f"a/{number}=0" for number in range(KEYS)))


async def reconnect(cluster, cache, costs):
    await asyncio.sleep(PROMPT)
    costs.reads.clear()
    with outage(cluster):
        await until(lambda: not cache.synced, PROMPT)
    await until(lambda: cache.synced, RECONNECT)
    await asyncio.sleep(RECONNECT)


@pytest.mark.parametrize(("before", "after"), [("", ""), ("", "x= x="), ("x=", "a/3=1 x= x=")])
async def test_a_reconnect_loads_one_value(cluster, connect, direct, before, after):
    await fill(direct)
    await write(direct, before)
    async with connect(interceptors=[costs := ReadCosts()]).mirror("a/") as mirror:
        await write(direct, after)
        await asyncio.sleep(30)  # progress moves the watch past the other writes
        await reconnect(cluster, mirror, costs)
        assert sum(costs.loaded) == 1


async def test_a_gap_in_the_replay_is_scanned_in_slices_without_values(cluster, connect, direct):
    await fill(direct)
    await write(direct, "x=")
    async with connect(interceptors=[costs := ReadCosts()]).mirror("a/") as mirror:
        await reconnect(cluster, mirror, costs)
        assert costs.loaded == [1, 4, 4, 2]
        assert all(each.keys_only and each.min_mod_revision for each, _ in costs.reads[1:])


@pytest.mark.sampled(cases=6)
@pytest.mark.parametrize("is_compacted", [False, True])
@pytest.mark.parametrize("opens", ["before", "after"])
@pytest.mark.parametrize(
    ("lost", "instead"),
    [
        ("x=", "a/0=new"),
        ("x= x=", "a/4=new x="),
        ("x=", "a/9=new"),
        ("x=", "a/new="),
        ("x=", "a/4"),
        ("x= x=", "a/4 a/new="),
        ("a/4=lost", "x="),
        ("a/9=lost", "x="),
        ("a/4=lost", "a/5=new"),
        ("a/4=lost x=", "x= a/4=new"),
        ("a/4", "x="),
        ("a/4=lost", "a/4=new"),
    ],
)
async def test_a_restore_that_has_caught_up_is_detected(
    cluster, etcd, direct, lost, instead, opens, is_compacted
):
    await fill(direct)
    snapshot = await cluster.snapshot()
    await write(direct, lost if opens == "after" else "")
    async with etcd.mirror("a/") as mirror:
        await write(direct, lost if opens == "before" else "")
        await asyncio.sleep(30)
        with outage(cluster):
            await cluster.restore(snapshot)
            await direct.get("x")
            await write(direct, instead)
            stored = await direct.range("a/", prefix=True)
            if is_compacted:
                await direct.compact(stored.revision)
        expected = {kv.key.decode(): kv.value for kv in stored}
        await mirror.wait_for(lambda keys: dict(keys) == expected, timeout=2 * RECONNECT)


async def test_sync_of_a_current_cache_does_not_scan(connect, direct):
    await fill(direct)
    async with connect(interceptors=[costs := ReadCosts()]).mirror("a/") as mirror:
        await learn_version()
        costs.reads.clear()
        await mirror.sync()
        assert costs.loaded == [2]
        await write(direct, "x=")
        await mirror.sync()
        assert max(costs.loaded) == SLICE_KEYS


@pytest.mark.parametrize("reason", ["small cache", "unreliable progress"])
async def test_sync_takes_one_read_if_slices_gain_nothing(connect, direct, monkeypatch, reason):
    if reason == "small cache":
        monkeypatch.setattr(slices, "SLICE_KEYS", KEYS)
    else:
        monkeypatch.setattr(progress, "answers_in_order", lambda _: False)
    await fill(direct)
    async with connect(interceptors=[costs := ReadCosts()]).mirror("a/") as mirror:
        await learn_version()
        await write(direct, "x=")
        costs.reads.clear()
        await mirror.sync()
        assert len(costs.reads) == 1


@pytest.mark.parametrize("is_sliced", [False, True])
@pytest.mark.parametrize("steps", ["a/0=1 x=", "a/9=1 a/0=1 x=", "a/4 a/new= x=", "a/4 x="])
@pytest.mark.usefixtures("no_progress")
async def test_sync_waits_for_events_that_are_held_up(etcd, direct, monkeypatch, steps, is_sliced):
    await fill(direct)
    mirror = etcd.mirror("a/")
    apply_next = mirror._apply_next

    async def slowly(watch):
        await asyncio.sleep(1)
        return await apply_next(watch)

    monkeypatch.setattr(mirror, "_apply_next", slowly)
    async with mirror:
        if is_sliced:
            await learn_version()
            await write(direct, "a/1=1")  # ends the current wait, so the next events are held up
        await write(direct, steps)
        await mirror.sync()
        assert dict(mirror) == {kv.key.decode(): kv.value for kv in await direct.get_prefix("a/")}


@pytest.mark.usefixtures("no_progress")
async def test_sync_survives_a_compaction_during_its_scan(connect, direct):
    await fill(direct)
    async with connect(interceptors=[interceptor(intercept=delay_scans)]).mirror("a/") as mirror:
        await learn_version()
        await write(direct, "x=")
        syncing = asyncio.create_task(mirror.sync())
        await asyncio.sleep(PROMPT)
        await direct.compact((await direct.put("x")).revision)
        assert not syncing.done()
        await syncing


async def test_sync_of_a_quiet_cache_ends_with_the_watch_progress(connect, direct):
    await fill(direct)
    interceptors = [costs := ReadCosts(), interceptor(intercept=delay_scans)]
    async with connect(interceptors=interceptors).mirror("a/") as mirror:
        await learn_version()
        for _ in range(3):
            await write(direct, "x=")
            costs.reads.clear()
            await mirror.sync()
            await asyncio.sleep(10)  # the progress must not start a check either
            assert len(costs.reads) == 2


@pytest.mark.etcd_simulation(size=1, deadline_seconds=3 * CHECK_INTERVAL_SECONDS)
async def test_a_cache_still_checks_periodically_after_a_sync(connect, direct):
    await fill(direct)
    async with connect(interceptors=[costs := ReadCosts()]).mirror("a/") as mirror:
        await learn_version()
        await write(direct, "x=")
        await mirror.sync()
        costs.reads.clear()
        await asyncio.sleep(2.3 * CHECK_INTERVAL_SECONDS)
        assert any(request.min_mod_revision for request, _ in costs.reads)


@pytest.mark.usefixtures("no_progress")
async def test_a_large_scan_has_few_slices_and_covers_every_key(connect, direct):
    keys = [b"a/" + first + b"%d" % n for first in (b"", b"\xc3", b"\xc3\xa9") for n in range(40)]
    await direct.put_many((key, "") for key in [b"a/", *keys])
    async with connect(interceptors=[costs := ReadCosts()]).mirror("a/") as mirror:
        await learn_version()
        await write(direct, "x=")
        costs.reads.clear()
        await mirror.sync()
        assert len(costs.reads) == 1 + slices.MAX_SLICES
        assert sum(costs.loaded[1:]) == len(mirror)


@pytest.mark.usefixtures("no_progress")
@pytest.mark.parametrize("resets", [False, True])
async def test_sync_raises_wait_timed_out_during_its_scan(cluster, connect, direct, resets):
    await fill(direct)
    async with connect(interceptors=[interceptor(intercept=delay_scans)]).mirror("a/") as mirror:
        await learn_version()
        await write(direct, "x=")
        syncing = asyncio.create_task(mirror.sync(timeout=2))
        await asyncio.sleep(PROMPT)
        with outage(cluster, resets=resets), pytest.raises(WaitTimedOut):
            await syncing
