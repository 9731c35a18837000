"""Three simulated members: what a cluster survives, and how members catch up."""

import asyncio
from typing import Any

import pytest

from etcd_pinwheel.protos import raftpb, rpcs
from etcd_pinwheel.protos.errors import BAD_LEADER_TRANSFEREE, NO_LEADER, STOPPED, Refused
from etcd_pinwheel.server_stub.apply.applier import Applier
from etcd_pinwheel.server_stub.local.errors import LocalMemberError
from etcd_pinwheel.server_stub.raft import large_data
from etcd_pinwheel.server_stub.storage.backend import BackendError, LmdbBackend
from etcd_pinwheel.server_stub.storage.large_entries import LargeEntries
from etcd_pinwheel.server_stub.storage.snapshot import SnapshotFiles
from etcd_pinwheel.server_stub.storage.wal import Wal
from tests.support.server_stub.inprocess.served import WAIT_SECONDS, Stream
from tests.support.server_stub.inprocess.simulated import (
    SHORT_LOG,
    ServedCluster,
    ServedMember,
)
from tests.support.waiting import eventually_async

pytestmark = pytest.mark.etcd_simulation(deadline_seconds=60)


@pytest.fixture
def cluster(etcd_cluster) -> ServedCluster:
    return ServedCluster(etcd_cluster)


async def test_any_member_takes_writes_and_all_read_them(cluster: ServedCluster) -> None:
    for number, served in enumerate(cluster.all):
        assert await served.put(b"k%d" % number, served.host.name.encode()) == number + 2
        for reader in cluster.all:
            found = await reader(rpcs.KV_RANGE, key=b"k%d" % number)
            assert [kv.value for kv in found.kvs] == [served.host.name.encode()]
    await cluster.converged()
    members = (await cluster.all[0](rpcs.CLUSTER_MEMBER_LIST)).members
    assert sorted((each.name, *each.clientURLs) for each in members) == [
        (each.host.name, each.host.client_url) for each in cluster.all
    ]


async def test_many_writers_at_once(cluster: ServedCluster) -> None:
    async with asyncio.timeout(WAIT_SECONDS):
        revisions = await asyncio.gather(
            *(cluster.all[n % 3].put(b"k%d" % n, b"v" * 100) for n in range(600))
        )
    assert sorted(revisions) == list(range(2, 602))
    await cluster.converged()


@pytest.mark.sampled(cases=6)
@pytest.mark.etcd_simulation("--election-timeout=5000", seeds=12)
async def test_initial_members_elect_a_leader_without_a_timeout(cluster: ServedCluster) -> None:
    assert {served.member.raft.term for served in cluster.all} == {2}
    assert (await cluster.settled()).member.id == min(served.member.id for served in cluster.all)


@pytest.mark.etcd_simulation("--election-timeout=5000")
async def test_a_leader_that_stops_transfers_its_leadership(cluster: ServedCluster) -> None:
    leader = await cluster.settled()
    await leader.put(b"k", b"1")
    term = leader.member.raft.term
    await leader.stop()
    assert await cluster.settled() != leader
    assert {served.member.raft.term for served in cluster.up} == {term + 1}, "no further election"
    for served in cluster.up:
        assert (await served(rpcs.KV_RANGE, key=b"k")).kvs[0].value == b"1"
    await cluster.followers[0].put(b"k", b"2")
    await leader.start()
    assert (await leader(rpcs.KV_RANGE, key=b"k")).kvs[0].value == b"2"
    await cluster.converged()


async def test_a_leader_that_fails_is_replaced(cluster: ServedCluster) -> None:
    leader = await cluster.settled()
    await leader.put(b"k", b"1")
    await leader.crash()
    assert await cluster.settled() != leader
    assert await cluster.followers[0].put(b"k", b"2") == 3
    await leader.start()
    assert (await leader(rpcs.KV_RANGE, key=b"k")).kvs[0].value == b"2"
    await cluster.converged()


async def test_without_a_quorum_nothing_is_written_and_old_data_is_read(
    cluster: ServedCluster,
) -> None:
    a, b, c = cluster.all
    await a.put(b"k", b"1")
    await cluster.converged()
    await b.crash()
    await c.crash()
    await eventually_async(lambda: not a.member.raft.leader)
    waiting = asyncio.create_task(a.put(b"k", b"2"))
    stale = await a(rpcs.KV_RANGE, key=b"k", serializable=True)
    assert stale.kvs[0].value == b"1"
    status = await a(rpcs.MAINTENANCE_STATUS)
    assert list(status.errors) == [NO_LEADER.text]
    assert not waiting.done()
    await b.start()
    assert await waiting == 3
    await c.start()
    await cluster.converged()


async def test_a_whole_cluster_restarts(cluster: ServedCluster) -> None:
    for number in range(30):
        await cluster.all[number % 3].put(b"k%d" % (number % 7), b"%d" % number)
    await asyncio.gather(*(each.stop() for each in cluster.all))
    await asyncio.gather(*(each.start() for each in cluster.all))
    assert (await cluster.all[1](rpcs.KV_RANGE, key=b"k", range_end=b"l")).count == 7
    assert await cluster.all[2].put(b"k") == 32
    await cluster.converged()


async def test_a_member_that_was_down_catches_up_by_the_log(cluster: ServedCluster) -> None:
    away = cluster.followers[0]
    await away.stop()
    for number in range(100):
        await cluster.leader.put(b"k%d" % number)
    await away.start()
    await cluster.converged()


async def watched(stream: Stream, count: int) -> list[tuple[bytes, int]]:
    """Read `count` events of a watch; return keys and revisions."""
    told: list[tuple[bytes, int]] = []
    while len(told) < count:
        reply = await stream.next()
        told += [(event.kv.key, event.kv.mod_revision) for event in reply.events]
    return told


@pytest.mark.sampled(cases=1)
@pytest.mark.parametrize("is_restarted", [True, False])
@pytest.mark.etcd_simulation(*SHORT_LOG)
async def test_a_member_that_was_down_for_long_gets_a_snapshot(
    cluster: ServedCluster, is_restarted: bool
) -> None:
    await cluster.all[0](rpcs.LEASE_LEASE_GRANT, ID=7, TTL=1000)
    await cluster.all[0].put(b"leased", lease=7)
    away = cluster.followers[0]
    await away.stop()
    for number in range(200):
        await cluster.leader.put(b"k%d" % (number % 50), b"x" * 100)
    await eventually_async(lambda: cluster.leader.member.raft.log.first_index > 150)
    await away.start()
    await cluster.converged()
    index = away.member.raft.log.compacted[0]
    assert index > 150, "it was not sent the log"
    if is_restarted:
        await away.restart()
        await cluster.converged()
    assert list(away.member.lessor.lease(7).keys) == [b"leased"]
    assert not list(away.settings.snap_path.glob("*.snap.db*"))
    await away.put(b"goes on")
    await cluster.converged()


@pytest.mark.parametrize("leader_restarts", [False, True])
async def test_a_member_that_was_down_gets_large_values_from_the_log(
    cluster: ServedCluster, monkeypatch: pytest.MonkeyPatch, leader_restarts: bool
) -> None:
    """The leader does not have them in memory any more, but still in its log."""
    monkeypatch.setattr(large_data, "MAX_BYTES_IN_MEMORY", 100_000)
    read_back, read = [], LargeEntries.read

    def noted(self: LargeEntries, index: int) -> raftpb.Entry:
        read_back.append(index)
        return read(self, index)

    monkeypatch.setattr(LargeEntries, "read", noted)
    away = cluster.followers[0]
    await away.stop()
    for number in range(20):
        await cluster.leader.put(b"k%d" % number, bytes([number]) * 50_000)
    if leader_restarts:
        await cluster.leader.restart()
        await cluster.settled()
    await away.start()
    await cluster.converged()
    assert len(read_back) >= 15
    assert away.member.raft.log.compacted == (0, 0), "it was sent the log"


STEPS: list[tuple[type, str]] = [
    (SnapshotFiles, "save"),
    (Wal, "install_snapshot"),
    (LmdbBackend, "replace_by"),
    (Applier, "reload"),
]


@pytest.mark.sampled(cases=2)
@pytest.mark.parametrize(("owner", "step"), STEPS, ids=[step for _, step in STEPS])
@pytest.mark.parametrize("is_done", [False, True], ids=["before", "after"])
@pytest.mark.etcd_simulation(*SHORT_LOG)
async def test_a_member_survives_a_crash_during_snapshot_installation(
    cluster: ServedCluster, monkeypatch: pytest.MonkeyPatch, owner: type, step: str, is_done: bool
) -> None:
    """At every step, the next start finds the old state or the new one, and continues."""
    real, away = getattr(owner, step), cluster.followers[0]

    def crash(self: Any, *given: Any) -> None:
        directory = getattr(self, "directory", away.settings.data_dir)
        is_elsewhere = away.settings.data_dir not in (directory, *directory.parents)
        if is_done or is_elsewhere:
            real(self, *given)
        if not is_elsewhere:
            raise BackendError(directory, "no power")

    leader = await cluster.settled()
    await away.put(b"k", b"before")
    await away.stop()
    for number in range(100):
        await leader.put(b"k%d" % (number % 50), b"x" * 100)
    await eventually_async(lambda: leader.member.raft.log.first_index > 50)
    with monkeypatch.context() as patched:
        patched.setattr(owner, step, crash)
        with pytest.raises(LocalMemberError, match="no power"):
            await away.start()
    await away.start()
    await cluster.converged()
    assert not list(away.settings.snap_path.glob("*.snap.db*"))


@pytest.mark.etcd_simulation(*SHORT_LOG)
async def test_a_watch_continues_across_a_snapshot_installation(cluster: ServedCluster) -> None:
    """No event is lost and none comes twice: for watchers the state is more history."""
    leader = await cluster.settled()
    away = cluster.followers[0]
    stream = away.stream(rpcs.WATCH_WATCH)
    await stream.ask(create_request={"key": b"k", "range_end": b"l"})
    await leader.put(b"k", b"before")
    assert await watched(stream, 1) == [(b"k", 2)]
    cluster.isolate(away, resets=True)
    for number in range(200):
        await leader.put(b"k%d" % number)
    await eventually_async(lambda: leader.member.raft.log.first_index > 150)
    cluster.heal(away)
    assert await watched(stream, 200) == [(b"k%d" % n, n + 3) for n in range(200)]
    await away.put(b"k", b"after")
    assert await watched(stream, 1) == [(b"k", 203)]
    await cluster.converged()


async def test_leadership_is_transferred_to_the_requested_voter(cluster: ServedCluster) -> None:
    leader = await cluster.settled()
    target = cluster.followers[0]
    await leader.run(leader.member.leader_transfer.transfer(target.member.id, WAIT_SECONDS))
    assert await cluster.settled() == target
    with pytest.raises(Refused) as caught:
        await target.run(target.member.leader_transfer.transfer(77, WAIT_SECONDS))
    assert caught.value.refusal is BAD_LEADER_TRANSFEREE


async def test_writes_continue_during_leader_transfers(cluster: ServedCluster) -> None:
    async def write(served: ServedMember, count: int) -> list[int]:
        return [await served.put(b"k") for _ in range(count)]

    async with asyncio.timeout(WAIT_SECONDS):
        writers = [asyncio.create_task(write(served, 100)) for served in cluster.all]
        for _ in range(3):
            leader = await cluster.settled()
            target = cluster.followers[0]
            await leader.run(leader.member.leader_transfer.transfer(target.member.id, WAIT_SECONDS))
        revisions = [each for writer in writers for each in await writer]
    assert len(revisions) == len(set(revisions)) == 300


async def test_a_start_without_a_quorum_can_be_canceled(cluster: ServedCluster) -> None:
    await asyncio.gather(*(each.stop() for each in cluster.all))
    starting = asyncio.create_task(cluster.all[0].start())
    await asyncio.sleep(3)
    assert not starting.done()
    await cluster.all[0].stop()  # cancels Server.start
    with pytest.raises(LocalMemberError, match="it was stopped"):
        await starting
    await asyncio.gather(*(each.start() for each in cluster.all))


async def test_a_stop_without_a_quorum_ends(cluster: ServedCluster) -> None:
    a, b, c = cluster.all
    await b.crash()
    await c.crash()
    waiting = asyncio.create_task(a.put(b"k"))
    await asyncio.sleep(0)
    await a.stop()
    with pytest.raises(Refused) as caught:
        await waiting
    assert caught.value.refusal is STOPPED
