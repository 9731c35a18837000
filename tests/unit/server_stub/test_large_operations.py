"""A large operation does not block other calls, and is atomic."""

import asyncio
from collections.abc import AsyncIterator, Awaitable, Callable
from pathlib import Path
from typing import Any

import pytest

from etcd_pinwheel.protos import rpcs
from etcd_pinwheel.protos.errors import TIMEOUT_APPLIED_INDEX
from etcd_pinwheel.protos.etcdserverpb import RangeRequest
from etcd_pinwheel.protos.rpc import Rpc
from etcd_pinwheel.server_stub.api import kv
from etcd_pinwheel.server_stub.api.call import Pieces
from etcd_pinwheel.server_stub.api.header import Headers
from etcd_pinwheel.server_stub.apply import leases, ranges, sorting
from etcd_pinwheel.server_stub.member import lifecycle
from etcd_pinwheel.server_stub.mvcc import index, slices
from etcd_pinwheel.server_stub.replication import consensus
from etcd_pinwheel.server_stub.services import lease_renewal
from tests.support.server_stub.inprocess.served import Served
from tests.support.waiting import eventually_async

KEYS = 240
ALL = {"key": b"k", "range_end": b"l"}
LEASE = 7


@pytest.fixture(autouse=True)
def small_slices(monkeypatch: pytest.MonkeyPatch) -> None:
    """Make a few keys take as many slices as a million would, one in each turn of the loop."""
    for module in (index, leases):
        monkeypatch.setattr(module, "KEYS_PER_SLICE", 10)
    for module in (ranges, sorting, kv):
        monkeypatch.setattr(module, "ROWS_PER_SLICE", 16)
    monkeypatch.setattr(consensus, "APPLYING_SECONDS", 0.0)


@pytest.fixture
async def served(tmp_path: Path) -> AsyncIterator[Served]:
    async with Served(tmp_path / "data") as served:
        await fill(served)
        yield served


async def fill(served: Served) -> None:
    """Put all keys, half of them on a lease."""
    await served(rpcs.LEASE_LEASE_GRANT, ID=LEASE, TTL=60)
    for first in range(0, KEYS, 120):
        puts = [
            {"request_put": {"key": b"k%03d" % n, "value": b"%d" % (n * 7 % KEYS), "lease": lease}}
            for n in range(first, first + 120)
            for lease in (LEASE * (n % 2),)
        ]
        await served(rpcs.KV_TXN, success=puts)


async def busy(served: Served) -> None:
    """Return between two slices of an entry."""
    await eventually_async(lambda: served.member.applier.is_busy, interval_seconds=0)


def put(served: Served, key: bytes) -> None:
    """Change a key directly in the store, not through the log."""
    with served.member.store.write() as txn:
        txn.put(key, b"later")


def message(rpc: Rpc[Any, Any], reply: Any) -> Any:
    """Return a reply as its client sees it."""
    if isinstance(reply, Pieces):
        return rpc.reply.FromString(b"".join(reply.parts))
    return reply


Write = Callable[[Served], Awaitable[Any]]
WRITES: dict[str, tuple[Write, int]] = {
    "delete": (lambda served: served(rpcs.KV_DELETE_RANGE, **ALL), 0),
    "delete, with what was there": (
        lambda served: served(rpcs.KV_DELETE_RANGE, prev_kv=True, **ALL),
        0,
    ),
    "txn that deletes": (
        lambda served: served(rpcs.KV_TXN, success=[{"request_delete_range": ALL}]),
        0,
    ),
    "revocation": (lambda served: served(rpcs.LEASE_LEASE_REVOKE, ID=LEASE), KEYS // 2),
}


@pytest.mark.parametrize("name", WRITES)
async def test_small_calls_are_served_from_the_previous_state(served: Served, name: str) -> None:
    write, left = WRITES[name]
    await served(rpcs.LEASE_LEASE_GRANT, ID=LEASE + 1, TTL=60)
    before = served.member.store.revision
    writing = asyncio.ensure_future(write(served))
    answered = 0
    while not writing.done():
        if served.member.applier.is_busy:
            one = await served(rpcs.KV_RANGE, key=b"k001")
            assert (one.count, one.header.revision) == (1, before)
            assert ranges.read_range(served.member.store, RangeRequest(**ALL)).count == KEYS
            assert await served.member.lease_renewal.renew(LEASE + 1) == 60
            answered += 1
        await asyncio.sleep(0)
    assert answered > 5
    assert (await writing).header.revision == before + 1
    assert (await served(rpcs.KV_RANGE, count_only=True, **ALL)).count == left


async def test_the_keys_of_a_lease_are_consistent(
    served: Served, monkeypatch: pytest.MonkeyPatch
) -> None:
    async def keys() -> int:
        return len((await served(rpcs.LEASE_LEASE_TIME_TO_LIVE, ID=LEASE, keys=True)).keys)

    assert await keys() == KEYS // 2
    deletion = asyncio.ensure_future(served(rpcs.KV_DELETE_RANGE, **ALL))
    await busy(served)
    monkeypatch.setattr(lease_renewal, "CATCH_UP_SECONDS", 0.0)
    refusal = await served.refusal(rpcs.LEASE_LEASE_TIME_TO_LIVE, ID=LEASE, keys=True)
    assert refusal is TIMEOUT_APPLIED_INDEX
    assert (await served(rpcs.LEASE_LEASE_TIME_TO_LIVE, ID=LEASE)).grantedTTL == 60
    await deletion
    assert await keys() == 0


async def test_leases_are_listed_in_slices(served: Served, monkeypatch: pytest.MonkeyPatch) -> None:
    await asyncio.gather(*(served(rpcs.LEASE_LEASE_GRANT, TTL=60) for _ in range(40)))
    monkeypatch.setattr(slices, "KEYS_PER_SLICE", 2)
    listing = asyncio.ensure_future(served(rpcs.LEASE_LEASE_LEASES))
    turns = 0
    while not listing.done():
        turns += 1
        await asyncio.sleep(0)
    assert turns > 20
    listed = [lease.ID for lease in (await listing).leases]
    assert listed == [lease.id for lease in served.member.lessor.leases()]


@pytest.mark.parametrize("ending", ["kill", "stop"])
async def test_a_stop_during_a_large_entry(tmp_path: Path, ending: str) -> None:
    """The log has the entry, so the next start applies it completely."""
    hashes = []
    for is_ended in (True, False):
        served = Served(tmp_path / str(is_ended))
        await served.start()
        await fill(served)
        deletion = asyncio.ensure_future(served(rpcs.KV_DELETE_RANGE, **ALL))
        if is_ended:
            await busy(served)
            served.member.proposals.abort()  # no caller waits for it any more
            assert not deletion.done()
            with pytest.raises(Exception, match="stopped"):
                await deletion
            end = lifecycle.abandon if ending == "kill" else lifecycle.stop
            await end(served.member)
            await served.start()
        else:
            await deletion
        assert (await served(rpcs.KV_RANGE, count_only=True, **ALL)).count == 0
        found = await served(rpcs.MAINTENANCE_HASH_KV)
        hashes.append((found.hash, found.hash_revision))
        await served.stop()
    assert hashes[0] == hashes[1]


async def test_partly_applied_entries_are_not_written(served: Served) -> None:
    backend = served.member.backend
    await backend.commit_async()
    deletion = asyncio.ensure_future(served(rpcs.KV_DELETE_RANGE, **ALL))
    await busy(served)
    commit = asyncio.ensure_future(backend.commit_async())
    backend.start_commit()
    ended = []
    for each in (deletion, commit):
        each.add_done_callback(ended.append)
    await asyncio.gather(deletion, commit)
    assert ended == [deletion, commit]


READS: dict[str, dict[str, Any]] = {
    "in key order": {},
    "by value": {"sort_target": RangeRequest.VALUE, "sort_order": RangeRequest.DESCEND},
    "keys only": {"keys_only": True},
    "filtered": {"min_mod_revision": 3},
    "limited": {"limit": 100},
    "from the past": {"revision": 2},
}


@pytest.mark.parametrize("name", READS)
async def test_a_large_range_does_not_block_writes(served: Served, name: str) -> None:
    request = RangeRequest(**ALL, **READS[name])
    expected = ranges.read_range(served.member.store, request)
    member = served.member
    Headers(member.cluster_id, member.raft, member.store).fill(expected.header)
    reading = asyncio.ensure_future(served(rpcs.KV_RANGE, **ALL, **READS[name]))
    await asyncio.sleep(0)
    written = 0
    while not reading.done():
        put(served, b"k%03d" % written)
        written += 1
        await asyncio.sleep(0)
    assert written > 5
    assert message(rpcs.KV_RANGE, await reading) == expected


async def test_a_large_read_restarts_after_a_compaction(served: Served) -> None:
    txn = {"success": [{"request_range": ALL}], "compare": [{**ALL, "version": 1}]}
    reads = [
        asyncio.ensure_future(served(rpcs.KV_RANGE, **ALL)),
        asyncio.ensure_future(served(rpcs.KV_TXN, **txn)),
    ]
    compactions = 0
    while not all(read.done() for read in reads):
        put(served, b"other")
        served.member.store.compact(served.member.store.revision)
        compactions += 1
        await asyncio.sleep(0)
    assert compactions > kv.READ_ATTEMPTS
    found, answer = await asyncio.gather(*reads)
    assert message(rpcs.KV_RANGE, found).count == KEYS
    answer = message(rpcs.KV_TXN, answer)
    assert answer.succeeded
    assert len(answer.responses[0].response_range.kvs) == KEYS
