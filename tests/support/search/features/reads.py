"""Scans, bulk reads, serializable reads and watch caches."""

import asyncio
from contextlib import suppress
from unittest import mock

from etcd_pinwheel.client.streams import scan as scans

from ..ledger import RECIPE_KEYS, SMALL
from ..recipes import EXPECTED
from .rounds import checks, feature

_STREAMED_PAGE_SIZE = 2


def streaming_small_scans():
    """Let a scan of a few keys use a stream, which otherwise takes thousands."""
    return mock.patch.multiple(scans, MIN_STREAMED_PAGE=_STREAMED_PAGE_SIZE, CHEAP_COUNT=0)


@feature(pause_seconds=1)
async def scan(_, this):
    revision, items = 0, []
    size, is_serializable = this.random.choice([1, _STREAMED_PAGE_SIZE]), this.random.random() < 0.3
    options = {"prefix": True, "page_size": size, "serializable": is_serializable}
    async for page in this.root.pages(SMALL, **options):
        revision = revision or page.revision
        items += [(kv.key, kv.value) for kv in page]
        await asyncio.sleep(this.random.random())
    this.note((SMALL, revision, items))


@feature(apps=1)
async def bulk_read(etcd, this):
    """Read keys one by one, while the last of them is written."""
    prefix = f"many/{this.app.name}/"
    keys = [f"{prefix}{number}" for number in range(4)]

    async def write():
        with suppress(*EXPECTED):
            await etcd.put(keys[-1], this.id)

    this.random.shuffle(keys)
    async with asyncio.TaskGroup() as group:
        group.create_task(write())
        with suppress(*EXPECTED):
            found = await etcd.get_many(keys, batch_size=1, concurrency=1)
            items = sorted((RECIPE_KEYS + kv.key, kv.value) for kv in found.values())
            this.note((RECIPE_KEYS + prefix.encode(), found.revision, items))


@feature(apps=1)
async def synced_cache(_, this):
    async with this.root.mirror(SMALL) as cache:
        for _ in range(10):
            await asyncio.sleep(this.random.uniform(1, 3))
            started_at = this.world.now
            await cache.sync()
            this.note((started_at, sorted((k.encode(), v) for k, v in cache.snapshot().items())))


@checks("safety.scan", scan, bulk_read)
def _keys_are_from_one_revision(record, note):
    prefix, revision, items = note.subject
    stored = _items(record.ledger.states(note.start, prefix).at_revision(revision))
    return items != stored and f"read {items} at revision {revision}, not {stored}"


@checks("safety.cache_sync", synced_cache)
def _snapshot_is_current(record, note):
    started_at, items = note.subject
    history = record.ledger.states(note.start, SMALL).between(started_at, note.end)
    return items not in map(_items, history) and f"has {items}, not {_items(history[0])}"


def _items(state):
    return sorted((key, each.value) for key, each in state.values.items())


@feature(pause_seconds=1.5)
async def read_back(etcd, this):
    """Read a write at once, while the followers still lag. safety.py checks the revisions."""
    written = await etcd.put(key := f"read-back/{this.app.name}", this.id)
    found = await etcd.range(key, serializable=True)
    this.note((written.header.revision, found.header.revision))
