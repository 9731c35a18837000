"""Members whose peer transports are connected over loopback."""

import asyncio
import gc
import os
import stat
import threading
from collections.abc import AsyncIterator, Callable, Iterator, Sequence
from contextlib import AsyncExitStack, ExitStack, asynccontextmanager, suppress
from pathlib import Path
from typing import Any

import psutil
import pytest

from etcd_pinwheel.protos import raftpb
from etcd_pinwheel.protos.etcdserverpb import LeaseTimeToLiveResponse
from etcd_pinwheel.server_stub.acceptor import ProtocolServer, bind
from etcd_pinwheel.server_stub.cluster.membership import ClusterMember
from etcd_pinwheel.server_stub.local import FaultProxy, ReservedPorts
from etcd_pinwheel.server_stub.mvcc.hashing import KVHash
from etcd_pinwheel.server_stub.peers import ClusterInfo, PeerLimits, Peers
from etcd_pinwheel.server_stub.raft.messages import Message
from tests.support.waiting import eventually_async

CLUSTER = 0xC1
A, B, C = 0xA, 0xB, 0xC
WAIT_SECONDS = 30


class Until:
    """Waits for a condition, which is checked after every ``change``."""

    def __init__(self) -> None:
        self._changed = asyncio.Event()

    def change(self) -> None:
        self._changed.set()

    async def until(self, condition: Callable[[], Any]) -> None:
        async with asyncio.timeout(WAIT_SECONDS):
            while not condition():
                self._changed.clear()
                await self._changed.wait()


class FakeReceiver(Until):
    """A member that records the calls of its transport."""

    def __init__(self) -> None:
        super().__init__()
        self.messages: list[Message] = []
        self.lost: list[int] = []
        self.statuses: list[tuple[int, bool]] = []
        self.snapshots: list[tuple[Message, Path, bytes]] = []
        self.questions: list[tuple[Any, ...]] = []
        self.batches: list[int] = []
        self.removed_ids: set[int] = set()
        self.removed_calls = 0
        self.answering: Callable[[], Any] | None = None
        self.taking: Callable[[Message, Path], Any] | None = None
        self.needed = True

    def step(self, message: Message) -> None:
        self.messages.append(message)
        self.change()

    def unreachable(self, member_id: int) -> None:
        self.lost.append(member_id)
        self.change()

    def snapshot_status(self, member_id: int, ok: bool) -> None:
        self.statuses.append((member_id, ok))
        self.change()

    async def _answer(self, *question: Any) -> None:
        self.questions.append(question)
        self.change()
        if self.answering is not None:
            await self.answering()

    async def renew_lease(self, lease_id: int) -> int:
        await self._answer("renew", lease_id)
        return lease_id + 1

    async def renew_leases(self, lease_ids: Sequence[int]) -> Sequence[int]:
        self.batches.append(len(lease_ids))
        return [each + 1 if each >= 1000 else 0 for each in lease_ids]

    async def time_to_live(self, request: Any) -> LeaseTimeToLiveResponse:
        await self._answer("look", request.ID)
        return LeaseTimeToLiveResponse(ID=request.ID, TTL=5, keys=[bytes(1 << 20)] * request.keys)

    async def hash_kv(self, revision: int, *, recompute: bool) -> KVHash:
        await self._answer("hash", revision, recompute)
        return KVHash(77, -1, revision, 12)

    async def check_root(self, token: str) -> None:
        await self._answer("root", token)

    async def promote(self, learner: int) -> Sequence[ClusterMember]:
        await self._answer("promote", learner)
        return self.cluster_info().members

    async def is_downgrading(self) -> bool:
        return True

    def needs_snapshot(self, message: Message) -> bool:
        return self.needed

    async def snapshot_arrived(self, message: Message, path: Path) -> None:
        if self.taking is not None:
            await self.taking(message, path)
        self.snapshots.append((message, path, path.read_bytes()))  # noqa: ASYNC240
        self.change()

    def is_removed(self, member_id: int) -> bool:
        return member_id in self.removed_ids

    def removed(self) -> None:
        self.removed_calls += 1
        self.change()

    def cluster_info(self) -> ClusterInfo:
        members = (ClusterMember(A, ("http://a:1",), "a"), ClusterMember(B, ("http://b:1",)))
        return ClusterInfo(CLUSTER, members, "3.6.0")


class Member:
    """One member's transport, its receiver and its address."""

    def __init__(self, own_id: int, directory: Path, **options: Any) -> None:
        self.id = own_id
        self.receiver = FakeReceiver()
        self.directory = directory
        options.setdefault("limits", PeerLimits(connect_seconds=10, rejection_delay_seconds=0))
        self.peers = Peers(
            own_id,
            options.pop("cluster_id", CLUSTER),
            snapshot_dir=directory,
            **options,
        )
        self.peers.start(self.receiver)
        self._reserved = ReservedPorts(1)
        self.host, self.port = "127.0.0.1", self._reserved.numbers[0]
        self.url = ""

    async def listen(self, scheme: str = "http") -> None:
        self.url = f"{scheme}://{self.host}:{self.port}"
        assert await self.peers.listen([self.url]) == [(self.host, self.port)]

    async def close(self) -> None:
        await self.peers.close()
        self._reserved.release()

    def know(self, *others: Member) -> None:
        self.peers.set_members({each.id: [each.url] for each in others} | {self.id: [self.url]})

    def writers(self, other: int) -> dict[str, Any]:
        return self.peers._peers[other]._writers

    def readers(self, other: int) -> dict[str, Any]:
        """Return the connection of each incoming stream, or None if it is not open."""
        return {kind: each.connection for kind, each in self.peers._peers[other]._readers.items()}

    async def connected(self, other: int) -> None:
        """Wait until the stream to another member is connected."""
        async with asyncio.timeout(WAIT_SECONDS):
            await self.peers.until_connected([other], 1)

    async def disconnected(self, other: int) -> None:
        """Wait until the stream to another member is disconnected."""
        async with asyncio.timeout(WAIT_SECONDS):
            await self.peers.until_disconnected(other)


def heartbeat(sender: int, to: int, commit: int = 0) -> Message:
    return Message(type=raftpb.MsgHeartbeat, to=to, sender=sender, term=1, commit=commit)


def append(sender: int, to: int, entries: Sequence[raftpb.Entry] = (), index: int = 0) -> Message:
    return Message(
        type=raftpb.MsgApp, to=to, sender=sender, term=1, index=index, entries=list(entries) or ()
    )


def snapshot(sender: int, to: int, index: int = 7) -> Message:
    metadata = raftpb.SnapshotMetadata(index=index, term=1)
    return Message(
        type=raftpb.MsgSnap,
        to=to,
        sender=sender,
        term=1,
        snapshot=raftpb.Snapshot(metadata=metadata),
    )


def open_sockets() -> set[Any]:
    """Identify this process's sockets, and its open files that are deleted or partial."""
    found = {file.path for file in psutil.Process().open_files() if ".partial" in file.path}
    for descriptor in range(1024):  # a new descriptor gets the lowest free number
        with suppress(OSError):
            status = os.fstat(descriptor)
            if stat.S_ISSOCK(status.st_mode) or (
                stat.S_ISREG(status.st_mode) and not status.st_nlink
            ):
                found.add((descriptor, status.st_ino))
    return found


NewMember = Callable[..., Any]


@pytest.fixture
async def new_member(tmp_path: Path) -> AsyncIterator[NewMember]:
    """Provide a member factory, and fail on a leaked task, socket, thread or file."""
    before, threads = open_sockets(), set(threading.enumerate())
    members: list[Member] = []

    async def new_member(own_id: int, *, scheme: str = "http", **options: Any) -> Member:
        member = Member(own_id, tmp_path / f"{own_id:x}", **options)
        members.append(member)
        await member.listen(scheme)
        return member

    async with AsyncExitStack() as stack:

        async def close() -> None:
            await asyncio.gather(*(each.close() for each in members))

        stack.push_async_callback(close)
        yield new_member
    tasks = asyncio.all_tasks() - {asyncio.current_task()}
    assert not {task for task in tasks if "peers" in repr(task.get_coro())}, "tasks are left"
    gc.collect()
    assert open_sockets() <= before, "sockets are left"
    extra = {each for each in set(threading.enumerate()) - threads if "asyncio" not in each.name}
    assert not extra


@pytest.fixture
async def pair(new_member: NewMember) -> tuple[Member, Member]:
    """Two members that are connected both ways."""
    return await joined(await new_member(A), await new_member(B))


async def joined(a: Member, b: Member) -> tuple[Member, Member]:
    """Return two members once they have all four streams."""
    a.know(b)
    b.know(a)
    await eventually_async(lambda: len(a.writers(b.id)) == len(b.writers(a.id)) == 2)
    await eventually_async(lambda: all(a.readers(b.id).values()) and all(b.readers(a.id).values()))
    return a, b


@pytest.fixture
def proxy() -> Iterator[Callable[[Member], FaultProxy]]:
    """Put a proxy in front of a member, for peers that learn its URL afterward."""
    with ExitStack() as proxies:

        def before(member: Member) -> FaultProxy:
            made = proxies.enter_context(FaultProxy(f"127.0.0.1:{member.port}"))
            member.url = f"http://{made.endpoint}"
            return made

        yield before


def of_etcd(sender: int = B, **changes: str) -> dict[str, str]:
    """Return the headers that an etcd sends."""
    return {
        "X-Server-From": f"{sender:x}",
        "X-Server-Version": "3.5.21",
        "X-Min-Cluster-Version": "3.0.0",
        "X-Etcd-Cluster-ID": f"{CLUSTER:x}",
        "X-Raft-To": f"{A:x}",
        **{name.replace("_", "-"): value for name, value in changes.items()},
    }


def request(line: str, headers: dict[str, str] | None = None, body: bytes = b"") -> bytes:
    fields = {"Host": "h", "Connection": "close", "Content-Length": len(body), **(headers or {})}
    head = "".join(f"{name}: {value}\r\n" for name, value in fields.items() if value != "")
    return f"{line} HTTP/1.1\r\n{head}\r\n".encode() + body


@asynccontextmanager
async def calling(member: Member) -> AsyncIterator[tuple[asyncio.StreamReader, Any]]:
    reader, writer = await asyncio.open_connection(member.host, member.port)
    try:
        async with asyncio.timeout(WAIT_SECONDS):
            yield reader, writer
    finally:
        writer.transport.abort()


async def ended(reader: asyncio.StreamReader) -> bytes:
    """Return what arrives until the connection is closed."""
    with suppress(ConnectionResetError):
        return await reader.read()
    return b""


async def by_hand(member: Member, data: bytes) -> tuple[int, str]:
    """Send a raw request, and return the response's status and body."""
    async with calling(member) as (reader, writer):
        writer.write(data)
        head, _, body = (await ended(reader)).partition(b"\r\n\r\n")
    return int(head[9:12] or 0), body.decode("latin-1").strip()


@asynccontextmanager
async def answering(answer: Callable[[bytes], bytes], *, stays: bool = False) -> AsyncIterator[str]:
    """Run a server that responds to the first bytes of each connection, and yield its URL."""
    transports = []

    class Answering(asyncio.Protocol):
        def connection_made(self, transport: Any) -> None:
            self.transport = transport
            transports.append(transport)

        def data_received(self, data: bytes) -> None:
            self.transport.write(answer(data))
            if not stays:
                self.transport.close()

    server = ProtocolServer(Answering)
    listener = await bind("127.0.0.1", 0)
    server.serve(listener)
    try:
        yield f"http://127.0.0.1:{listener.getsockname()[1]}"
    finally:
        await server.close()
        for transport in transports:
            transport.abort()


def warnings(caplog: pytest.LogCaptureFixture) -> list[str]:
    """Return each message with its reason."""
    found = [each for each in caplog.records if each.levelname == "WARNING"]
    return [f"{each.getMessage()}: {vars(each).get('error', '')}" for each in found]
