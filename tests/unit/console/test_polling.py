"""The load that the polling sources put on etcd."""

from etcd_pinwheel import AsyncClient
from etcd_pinwheel.console.key_range import ALL_KEYS
from etcd_pinwheel.console.notes import Notes
from etcd_pinwheel.console.reader import Reader
from etcd_pinwheel.console.sources.claims import Claims
from etcd_pinwheel.console.sources.present import Present
from etcd_pinwheel.console.sources.source import SourceCache
from tests.support.client.read_costs import ReadCosts
from tests.support.waiting import eventually_async


async def test_polls_of_an_idle_store_walk_no_range(etcd_member, monkeypatch):
    monkeypatch.setattr("etcd_pinwheel.console.sources.present.INTERVAL_SECONDS", 0.01)
    monkeypatch.setattr("etcd_pinwheel.console.sources.claims.POLL_SECONDS", 0.01)
    monkeypatch.setattr("etcd_pinwheel.console.sources.claims.MAX_SCAN_SHARE", 1)
    async with AsyncClient(etcd_member.endpoint, interceptors=[costs := ReadCosts()]) as etcd:
        sources = SourceCache(Reader(etcd), Notes())
        try:
            sources.use(Present)
            sources.use(Claims, ALL_KEYS)

            def last_reads_are_of_single_keys():
                last = [request for request, _ in costs.reads[-50:]]
                return len(last) == 50 and not any(each.range_end for each in last)

            await eventually_async(last_reads_are_of_single_keys, 30)
        finally:
            await sources.close()
