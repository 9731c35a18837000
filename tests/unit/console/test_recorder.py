"""Recording of revisions and roles while no page is open."""

import asyncio

from etcd_pinwheel import AsyncClient
from etcd_pinwheel.console.notes import Notes
from etcd_pinwheel.console.reader import Reader
from etcd_pinwheel.console.recorder import Recorder
from etcd_pinwheel.console.sources.present import Present
from etcd_pinwheel.console.sources.source import SourceCache


async def test_another_client_takes_over_when_one_is_closed(etcd_member, monkeypatch):
    monkeypatch.setattr("etcd_pinwheel.console.recorder.INTERVAL_SECONDS", 0.01)
    monkeypatch.setattr("etcd_pinwheel.console.sources.present.INTERVAL_SECONDS", 0.01)
    notes, recorder = Notes(), Recorder()
    for _ in range(2):
        async with AsyncClient(etcd_member.endpoint) as etcd:
            sources = SourceCache(Reader(etcd), notes)
            recorder.offer(sources)
            revision = (await etcd.put("key", "value")).revision
            assert (Present, ()) in sources._sources
            while not (notes.roles and notes.latest and notes.latest.revision == revision):
                await sources.use(Present).next_change(1)
        await asyncio.wait_for(recorder._task, 30)
        await sources.close()
    assert [changes[-1].role for changes in notes.roles.values()] == ["leads"]
