"""Sources: reading history in chunks, cancellation, and idle timeouts."""

import asyncio

import pytest

from etcd_pinwheel import AsyncClient
from etcd_pinwheel.console.key_range import KeyRange
from etcd_pinwheel.console.notes import Notes
from etcd_pinwheel.console.reader import Reader
from etcd_pinwheel.console.sources.deletions import Deletions
from etcd_pinwheel.console.sources.history import History
from etcd_pinwheel.console.sources.source import Source, SourceCache, together
from etcd_pinwheel.server_stub.local import LocalMember
from tests.support.real_etcds import release


async def test_a_cancellation_that_coincides_with_an_error_is_not_lost():
    """This happens when an application closes its client and exits."""

    async def fail_when_cancelled():
        try:
            await asyncio.Event().wait()
        except asyncio.CancelledError:
            raise OSError("the client is closed") from None

    task = asyncio.ensure_future(together(fail_when_cancelled(), asyncio.Event().wait()))
    for _ in range(2):
        await asyncio.sleep(0)
    task.cancel()
    with pytest.raises(asyncio.CancelledError):
        await task


async def read(past):
    following = asyncio.ensure_future(past.follow())
    while past.progress is not None:
        await past.next_change(10)
    following.cancel()
    await asyncio.wait([following])


@pytest.mark.process
async def test_history_is_read_from_an_etcd_without_progress_responses(monkeypatch):
    # Silence ends the history, so a stalled member must not count as silent
    monkeypatch.setattr("etcd_pinwheel.console.sources.history_source.SILENT_SECONDS", 5)
    with LocalMember(binary=release("3.4").etcd) as member:
        async with AsyncClient(member.endpoint) as etcd:
            await etcd.put("sale/boots", "1")
            revision = (await etcd.delete("sale/boots")).revision
            await etcd.put("other", "1")
            reader, keys = Reader(etcd), KeyRange.prefix(b"sale/")
            assert not await reader.supports_progress()
            await read(deletions := Deletions(reader, Notes(), keys))
    assert deletions.within(keys) == {b"sale/boots": revision}


class ShortHistory(History):
    """A thousandth of the real sizes. It notes what it tells the pages."""

    first_part = 10
    max_versions = 100

    def __init__(self, *arguments):
        super().__init__(*arguments)
        self.told = []

    def changed(self):
        self.told.append((self.progress, self.versions.since))
        super().changed()


async def test_a_long_history_is_read_from_its_end_and_never_whole(etcd_member):
    async with AsyncClient(etcd_member.endpoint) as etcd:
        for _ in range(10):
            puts = await asyncio.gather(*(etcd.put("counter", str(n)) for n in range(100)))
        latest = max(each.revision for each in puts)
        history = ShortHistory(Reader(etcd), Notes(), KeyRange.one(b"counter"))
        await read(history)
    shares = [share for share, _ in history.told[:-1]]
    assert shares == sorted(shares)
    assert 0 == shares[0] < shares[-1] < 1
    revisions = [each.revision for each in history.versions.of(b"counter")]
    assert 100 <= len(revisions) <= 200
    assert revisions == list(range(revisions[0], latest + 1))


class Slow(Source):
    """A source whose first data takes longer than the idle timeout."""

    async def follow(self):
        await asyncio.sleep(0.05)
        self.changed()


class Endless(Source):
    async def follow(self):
        await asyncio.Event().wait()


async def test_only_sources_without_waiters_are_stopped_as_idle(monkeypatch):
    monkeypatch.setattr("etcd_pinwheel.console.sources.source.IDLE_SECONDS", 0.01)
    sources = SourceCache(None, Notes())
    sources.use(Slow)
    await sources.close()
    slow = sources.use(Slow)
    await slow.known(30)
    assert not slow.is_dropped
    forgotten = sources.use(Endless)
    await asyncio.wait([sources._sources[Endless, ()][1]], timeout=30)
    assert forgotten.is_dropped
