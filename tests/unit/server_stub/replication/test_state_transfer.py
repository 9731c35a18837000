"""States received from other members: what happens to their files."""

import asyncio
import os
import shutil
import tempfile
from dataclasses import dataclass, field
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest

from etcd_pinwheel.protos import raftpb
from etcd_pinwheel.server_stub.bbolt.writer import BboltWriter
from etcd_pinwheel.server_stub.local.errors import LocalMemberError
from etcd_pinwheel.server_stub.mvcc.backend import RULES_KEY, RULES_UPGRADED, Bucket
from etcd_pinwheel.server_stub.peers import UnusableSnapshot
from etcd_pinwheel.server_stub.raft.messages import Message
from etcd_pinwheel.server_stub.replication import state_transfer
from etcd_pinwheel.server_stub.replication.state_transfer import StateTransfer
from etcd_pinwheel.server_stub.storage.backend import BackendError
from etcd_pinwheel.server_stub.storage.read_only import ReadOnlyBackend
from tests.support.server_stub.inprocess.simulated import (
    SHORT_LOG,
    ServedCluster,
    ServedMember,
)
from tests.support.waiting import eventually_async

# What is offered to Raft


@dataclass
class Log:
    snapshot: raftpb.Snapshot | None = None


@dataclass
class Core:
    """Raft, which takes a state or not."""

    commit_index: int = 10
    takes: bool = True
    log: Log = field(default_factory=Log)
    stepped: list[Message] = field(default_factory=list)

    def step(self, message: Message) -> None:
        self.stepped.append(message)
        if self.takes and message.snapshot is not None:
            self.log.snapshot = message.snapshot
            self.commit_index = message.snapshot.metadata.index


def write_store(path: Path, index: int, length: int) -> None:
    with path.open("wb") as file:
        writer = BboltWriter(file)
        writer.add_bucket(b"meta", [(b"consistent_index", index.to_bytes(8))])
        writer.add_bucket(b"authUsers", [(b"ann", b"")])
        writer.finish()
        file.truncate(length)


class Offered:
    """A member that gets states; the test decides which entry their files end with."""

    def __init__(self, directory: Path) -> None:
        self.core = Core()
        self.raft = self.core
        self.sender_is_bundled = True
        self._directory = directory
        nothing: Any = None
        self.transfer = StateTransfer(
            self,  # type: ignore[arg-type]
            nothing,
            nothing,
            nothing,
            nothing,
            SimpleNamespace(is_bundled=lambda _: self.sender_is_bundled),
            directory,
        )

    async def arrives(self, index: int, says: int | None = None, length: int = 1 << 16) -> Message:
        metadata = raftpb.SnapshotMetadata(index=index, term=2)
        snapshot = raftpb.Snapshot(metadata=metadata)
        message = Message(raftpb.MsgSnap, 1, 2, 2, snapshot=snapshot)
        with tempfile.TemporaryDirectory(dir=self._directory) as own:
            path = Path(own, "bbolt")
            write_store(path, says or index, length)
            await self.transfer.arrived(message, path, self.core.step)
        return message

    @property
    def files(self) -> list[int]:
        return sorted(int(path.name.partition(".")[0], 16) for path in self._directory.iterdir())


@pytest.fixture
def offered(tmp_path: Path) -> Offered:
    return Offered(tmp_path)


async def test_a_snapshot_that_raft_accepts_is_kept(offered: Offered) -> None:
    message = await offered.arrives(20)
    assert offered.core.stepped == [message]
    assert offered.files == [20]
    assert not offered.transfer.needs(message), "it is being installed"


@pytest.mark.parametrize(("is_bundled", "rules"), [(True, None), (False, RULES_UPGRADED)])
async def test_only_the_snapshot_of_an_etcd_selects_etcds_rules(
    offered, tmp_path, is_bundled, rules
):
    offered.sender_is_bundled = is_bundled
    await offered.arrives(20)
    with ReadOnlyBackend(state_transfer.received_path(tmp_path, 20)) as received:
        assert received.get(Bucket.CLUSTER, RULES_KEY) == rules


@pytest.mark.parametrize("commit_index", [10, 25], ids=["for its own reasons", "it has that much"])
async def test_a_snapshot_that_raft_ignores_is_deleted(offered: Offered, commit_index: int) -> None:
    """And only that one: the state that is being installed may be older."""
    await offered.arrives(20)
    offered.core.takes = False
    offered.core.commit_index = commit_index
    await offered.arrives(25)
    assert len(offered.core.stepped) == 2
    assert offered.files == [20]


@pytest.mark.parametrize(
    ("wrong", "text"),
    [
        ({"says": 19}, "ends with entry 19, not 20"),
        ({"length": 9000}, "is outside the file"),
    ],
)
async def test_an_unusable_snapshot_is_rejected(offered: Offered, wrong, text) -> None:
    with pytest.raises(UnusableSnapshot, match=text):
        await offered.arrives(20, **wrong)
    assert offered.core.stepped == offered.files == []


# While one is being installed


class Slow:
    """Makes members take long to read a received state, as if it were large."""

    def __init__(self, monkeypatch: pytest.MonkeyPatch) -> None:
        self.is_reading, self._go_on = asyncio.Event(), asyncio.Event()
        self._to_thread = asyncio.to_thread
        monkeypatch.setattr(asyncio, "to_thread", self._delayed)

    async def _delayed(self, function: Any, *args: Any, **kwargs: Any) -> Any:
        if function is state_transfer._restored:
            self.is_reading.set()
            await self._go_on.wait()
        return await self._to_thread(function, *args, **kwargs)

    def go_on(self) -> None:
        self._go_on.set()


class Sent:
    """The last state that a leader has sent, to be sent again."""

    def __init__(self, leader: ServedMember, kept: Path) -> None:
        self._peers = leader.member.peers
        self._kept = kept
        self.message: Message | None = None
        self.is_acknowledged = False
        self._send = self._peers.send_snapshot
        self._peers.send_snapshot = self._sending  # type: ignore[method-assign]

    async def _sending(self, message: Message, database: Path) -> bool:
        shutil.copy(database, self._kept)
        self.message = message
        self.is_acknowledged = await self._send(message, database)
        return self.is_acknowledged

    async def again(self, *, is_cut_short: bool) -> bool:
        assert self.message is not None
        if is_cut_short:
            os.truncate(self._kept, 9000)
        return await self._send(self.message, self._kept)


@pytest.fixture
def cluster(etcd_cluster) -> ServedCluster:
    return ServedCluster(etcd_cluster)


async def left_behind(cluster: ServedCluster) -> tuple[ServedMember, ServedMember]:
    """Stop a follower until it needs the state; return the leader and that follower."""
    leader = await cluster.settled()
    away = cluster.followers[0]
    await away.stop()
    for number in range(100):
        await leader.put(b"k%d" % (number % 50), b"x" * 1000)
    await eventually_async(lambda: leader.member.raft.log.first_index > 50)
    return leader, away


@pytest.mark.parametrize("is_cut_short", [False, True], ids=["whole", "cut short"])
@pytest.mark.etcd_simulation(*SHORT_LOG)
async def test_a_snapshot_may_arrive_again_during_its_installation(
    cluster: ServedCluster, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, is_cut_short: bool
) -> None:
    """As when the acknowledgement is lost: the leader sends it again."""
    leader, away = await left_behind(cluster)
    sent, slow = Sent(leader, tmp_path / "sent"), Slow(monkeypatch)
    starting = asyncio.create_task(away.start())
    try:
        # Until it has responded to the first transfer, the member rejects a second one.
        await eventually_async(lambda: slow.is_reading.is_set() and sent.is_acknowledged)
        is_accepted = await leader.run(sent.again(is_cut_short=is_cut_short))
        assert is_accepted, "it is not needed, so not looked at"
    finally:
        slow.go_on()
        await starting
    await cluster.converged()
    await away.restart()
    await cluster.converged()
    assert not list(away.settings.snap_path.glob("*.snap.db*"))


@pytest.mark.etcd_simulation(*SHORT_LOG)
async def test_the_log_does_not_start_with_an_unreadable_state(
    cluster: ServedCluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The next start continues from the old state."""
    _, away = await left_behind(cluster)

    def lost(path: Path) -> Any:
        path.unlink()
        raise BackendError(path, "cannot be read")

    with monkeypatch.context() as patched:
        patched.setattr(state_transfer, "_restored", lost)
        with pytest.raises(LocalMemberError, match="cannot be read"):
            await away.start()
    await away.start()
    await cluster.converged()
