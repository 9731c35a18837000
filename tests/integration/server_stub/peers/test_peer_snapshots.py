"""Snapshots between members arrive complete or fail, within a limited time."""

import asyncio
import random
from dataclasses import replace

import pytest

from etcd_pinwheel.protos import raftpb
from etcd_pinwheel.server_stub.peers import PeerLimits, UnusableSnapshot, snapshot_sender
from etcd_pinwheel.server_stub.peers.frames import with_length
from etcd_pinwheel.server_stub.peers.wire import Encoder
from tests.support.server_stub.peers import (
    A,
    B,
    C,
    by_hand,
    heartbeat,
    joined,
    of_etcd,
    request,
    snapshot,
)
from tests.support.waiting import eventually_async

QUICK = PeerLimits(
    connect_seconds=10, stalled_seconds=0.5, rejection_delay_seconds=0, chunk_bytes=16 << 10
)


@pytest.fixture
def database(tmp_path):
    (tmp_path / "copy").write_bytes(b"data" * (1 << 20))
    return tmp_path / "copy"


@pytest.fixture
def small_database(tmp_path):
    """A database that fits in one write, so that its upload cannot trip a short stall timeout."""
    (tmp_path / "copy").write_bytes(b"data")
    return tmp_path / "copy"


def files(member):
    return sorted(path.name for path in member.directory.glob("*"))


class Held:
    """A receiver that takes its time with snapshots."""

    def __init__(self, member):
        self.waiting, self.go_on = 0, asyncio.Event()
        member.receiver.taking = self._take

    async def _take(self, *_):
        self.waiting += 1
        await self.go_on.wait()


@pytest.mark.parametrize("size", [0, 1, 256 << 10, (20 << 20) + 5])
async def test_a_snapshot_arrives_complete(pair, database, size):
    a, b = pair
    data, message = random.Random(size).randbytes(size), snapshot(A, B)
    database.write_bytes(data)
    assert await a.peers.send_snapshot(message, database) is True
    ((arrived, _, contents),) = b.receiver.snapshots
    assert (arrived, contents == data) == (message, True)
    assert files(b) == b.receiver.messages == []
    assert a.receiver.statuses == [(B, True)]
    assert a.peers.traffic[B].sent_snapshots == b.peers.traffic[A].received_snapshots == 1
    assert min(a.peers.traffic[B].sent_bytes, b.peers.traffic[A].received_bytes) >= size


@pytest.mark.timing
async def test_a_slow_receiver_is_awaited_and_shows_in_metrics(new_member, small_database):
    a, b = await joined(await new_member(A, limits=QUICK), await new_member(B))
    held = Held(b)
    sending = asyncio.create_task(a.peers.send_snapshot(snapshot(A, B), small_database))
    await eventually_async(lambda: held.waiting)
    a.peers.send([heartbeat(A, B)])
    await b.receiver.until(lambda: b.receiver.messages)
    assert a.peers.traffic[B].sending_snapshots == b.peers.traffic[A].receiving_snapshots == 1
    assert not (await asyncio.wait([sending], timeout=3 * QUICK.stalled_seconds))[0]
    held.go_on.set()
    assert await sending
    assert a.peers.traffic[B].sending_snapshots == 0


@pytest.mark.timing
async def test_a_transfer_to_a_silent_receiver_is_aborted(new_member, proxy, small_database):
    a, b = await new_member(A, limits=QUICK, election_timeout_seconds=0), await new_member(B)
    proxies, held = (proxy(a), proxy(b)), Held(b)
    await joined(a, b)
    sending = asyncio.create_task(a.peers.send_snapshot(snapshot(A, B), small_database))
    await eventually_async(lambda: held.waiting)
    for each in proxies:
        each.stall()
    assert await sending is False


async def test_a_rejection_is_delayed_and_gives_its_reason(new_member, small_database, caplog):
    a, b = await joined(
        await new_member(A), await new_member(B, limits=PeerLimits(rejection_delay_seconds=1000))
    )

    async def fail(*_):
        raise UnusableSnapshot("no room")

    b.receiver.taking = fail
    sending = asyncio.create_task(a.peers.send_snapshot(snapshot(A, B), small_database))
    await eventually_async(lambda: b.peers.traffic[A].snapshot_receive_failures)
    assert files(b) == []
    assert not (await asyncio.wait([sending], timeout=0.1))[0]
    sending.cancel()
    b.peers._context.limits = QUICK
    assert not await a.peers.send_snapshot(snapshot(A, B), small_database)
    assert "unexpected response: 500 failed to save KV snapshot (no room)" in caplog.text
    assert a.receiver.statuses == [(B, False)], "none for the one that was cancelled"


async def test_a_snapshot_that_cannot_be_sent_or_stored(pair, database):
    a, b = pair
    b.directory.write_text("not a directory")
    assert not await a.peers.send_snapshot(snapshot(A, B), database)
    assert b.peers.traffic[A].snapshot_receive_failures == 1
    assert not await a.peers.send_snapshot(snapshot(A, C), database)
    assert not await a.peers.send_snapshot(snapshot(A, B), database.with_name("missing"))
    await b.peers.close()
    assert not await a.peers.send_snapshot(snapshot(A, B), database)
    assert a.receiver.statuses == [(B, False), (C, False), (B, False), (B, False)]


@pytest.mark.sampled(cases=1)
@pytest.mark.parametrize("fault", ["cut", "stall", "shrink", "change"])
async def test_an_interrupted_transfer(new_member, proxy, database, monkeypatch, fault):
    limits = replace(QUICK, stalled_seconds=4)  # also applies to the transfer that must succeed
    a, b = await new_member(A, limits=limits), await new_member(B, limits=limits)
    before = proxy(b)
    await joined(a, b)
    faults = {
        "cut": before.cut,
        "stall": before.stall,
        "shrink": lambda: database.write_bytes(b""),
        "change": lambda: database.write_bytes(b"date" * (1 << 20)),
    }
    in_thread, reads = snapshot_sender.in_thread, iter(range(10_000))

    async def faulty(work):
        if next(reads) == 100:
            faults[fault]()
        return await in_thread(work)

    monkeypatch.setattr(snapshot_sender, "in_thread", faulty)
    assert not await a.peers.send_snapshot(snapshot(A, B), database)
    await eventually_async(lambda: b.peers.traffic[A].snapshot_receive_failures)
    assert files(b) == b.receiver.snapshots == []
    before.heal()
    assert await a.peers.send_snapshot(snapshot(A, B), database)


def upload(message, data=b"data"):
    """Return a request as etcd sends it: in chunks, and without a digest."""
    body = b"".join(with_length(Encoder(), message)) + data if message else data
    chunks = b"".join(b"1\r\n%c\r\n" % byte for byte in body) + b"0\r\n\r\n"
    headers = {**of_etcd(), "Content-Length": "", "Transfer-Encoding": "chunked"}
    return request("POST /raft/snapshot", headers, chunks)


@pytest.mark.parametrize(
    ("asked", "reason"),
    [
        (upload(None, b"abc"), "a snapshot without a message"),
        (upload(None, b"\xff" * 8), "a snapshot with a message of 18446744073709551615 bytes"),
        (upload(snapshot(C, A)), "a message on behalf of member c"),
        (upload(replace(snapshot(B, A), type=raftpb.MsgApp)), "message is not a MsgSnap"),
        (upload(replace(snapshot(B, A), snapshot=None)), "message is not a MsgSnap"),
    ],
    ids=lambda value: value if isinstance(value, str) else "",
)
async def test_snapshots_of_etcd(new_member, asked, reason):
    a = await new_member(A)
    status, text = await by_hand(a, asked)
    assert status == 400
    assert reason in text
    assert await by_hand(a, upload(snapshot(B, A))) == (204, "")
    assert [contents for _, _, contents in a.receiver.snapshots] == [b"data"]


async def test_concurrent_transfers_are_limited(new_member, database):
    limits = PeerLimits(max_snapshots=2, rejection_delay_seconds=0)
    a, b, c = (
        await new_member(A, limits=limits),
        await new_member(B, limits=limits),
        await new_member(C),
    )
    a.know(b, c)
    c.know(b)
    held = Held(b)
    first = asyncio.create_task(a.peers.send_snapshot(snapshot(A, B, 1), database))
    await eventually_async(lambda: held.waiting)
    assert not await c.peers.send_snapshot(snapshot(C, B, 1), database), "the same one"
    second = asyncio.create_task(a.peers.send_snapshot(snapshot(A, B, 2), database))
    await eventually_async(lambda: held.waiting == 2)
    assert not await a.peers.send_snapshot(snapshot(A, C), database), "the sender's bound"
    assert not await c.peers.send_snapshot(snapshot(C, B, 3), database), "the receiver's"
    held.go_on.set()
    assert await asyncio.gather(first, second) == [True, True]


async def test_only_the_message_of_an_unneeded_snapshot_is_used(pair, database):
    a, b = pair
    b.receiver.needed = False
    assert await a.peers.send_snapshot(snapshot(A, B), database)
    assert (b.receiver.snapshots, b.receiver.messages) == ([], [snapshot(A, B)])


async def test_a_receiver_that_closes_leaves_nothing(pair, database):
    a, b = pair
    held = Held(b)
    sending = asyncio.create_task(a.peers.send_snapshot(snapshot(A, B), database))
    await eventually_async(lambda: held.waiting)
    await b.peers.close()
    assert (await sending, files(b)) == (False, [])


async def test_files_left_by_an_earlier_process_are_deleted(new_member, tmp_path):
    (tmp_path / "b" / "tmp1.snap.db.partial").mkdir(parents=True)
    for name in ("tmp1.snap.db.partial/bbolt", "01.snap.db.partial", "02.snap.db"):
        (tmp_path / "b" / name).write_text("data")
    assert files(await new_member(B)) == ["02.snap.db"]
