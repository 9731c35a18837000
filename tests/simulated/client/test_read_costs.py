"""The number of values that reads make etcd load. See test_cache_checks.py for watch caches."""

import asyncio

import pytest

from etcd_pinwheel import WaitTimedOut
from etcd_pinwheel.client.aio.recipes import mirror_copy
from etcd_pinwheel.client.watch import progress
from tests.support.client.read_costs import ReadCosts
from tests.support.faults.simulated import PROMPT, outage, simulated

pytestmark = simulated(size=1)

KEYS = 12


async def fill(etcd, prefix):
    await etcd.put_many((f"{prefix}{number:02}", "") for number in range(KEYS))


@pytest.mark.parametrize("options", [{"sort_by": "key"}, {"order": "ascend"}])
async def test_the_default_order_keeps_the_limit(connect, options):
    etcd = connect(interceptors=[costs := ReadCosts()])
    await fill(etcd, "a/")
    found = await etcd.range("a/", prefix=True, limit=2, **options)
    assert ([kv.key for kv in found], found.more) == ([b"a/00", b"a/01"], True)
    assert costs.loaded == [3]


async def test_the_history_loads_only_the_releases_that_it_lists(connect):
    etcd = connect(interceptors=[costs := ReadCosts()])
    releases = etcd.releases("billing")

    async def numbers(limit):
        return [each.number for each in await releases.history(limit=limit)]

    for size in range(6):
        await releases.publish({"size": size})
    costs.reads.clear()
    assert await numbers(2) == [6, 5]
    assert sum(costs.loaded) == 2
    assert await numbers(0) == await numbers(None) == await numbers(7) == [6, 5, 4, 3, 2, 1]
    await etcd.delete("settings/billing/default/releases/0000000005")
    assert await numbers(2) == [6, 4]
    await etcd.put_many((f"settings/billing/default/releases/-{n}", "") for n in range(5))
    assert await numbers(2) == [6, 4]


async def test_a_mirror_maker_syncs_without_loading_the_source(connect, direct):
    etcd = connect(interceptors=[costs := ReadCosts()])
    await fill(etcd, "a/")
    async with etcd.make_mirror(direct, prefix="a/", dest_prefix="b/") as mirror:
        await mirror.sync()
        await etcd.put("a/00", "new")
        costs.reads.clear()
        await mirror.sync()
        assert max(costs.loaded) == 2
        assert (await direct.get("b/00")).value == b"new"


async def test_a_mirror_maker_checks_the_destination_in_pages(connect, direct, monkeypatch):
    monkeypatch.setattr(mirror_copy, "PAGE_KEYS", 3)
    await fill(direct, "b/")
    etcd = connect(interceptors=[costs := ReadCosts()])
    async with direct.make_mirror(etcd, prefix="a/", dest_prefix="b/", overwrite=True):
        assert max(costs.loaded) == 4


@pytest.mark.sampled(cases=1)
@pytest.mark.parametrize("resets", [False, True])
async def test_an_outage_before_a_mirror_makers_scan_only_delays_sync(
    cluster, connect, direct, monkeypatch, resets
):
    monkeypatch.setattr(progress, "answers_in_order", lambda _: False)
    etcd = connect(timeout=2)
    await fill(etcd, "a/")
    async with etcd.make_mirror(direct, prefix="a/", dest_prefix="b/") as mirror:
        await mirror.sync()
        await etcd.put("x")
        patient = asyncio.create_task(mirror.sync())
        hurried = asyncio.create_task(mirror.sync(timeout=5))
        await asyncio.sleep(PROMPT)
        with outage(cluster, resets=resets):
            with pytest.raises(WaitTimedOut):
                await hurried
            assert not patient.done()
        await patient
