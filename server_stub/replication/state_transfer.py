"""Snapshot transfer to and from members that need compacted entries.

Snapshots are sent in etcd's format. The sender exports the current backend, and the export records
its own applied index. Export and import run in threads while the member keeps serving requests.

Receiving is crash-safe at every step:

1. The received file is durably converted to ``member/snap/<index>.snap.db``.
2. Raft accepts the snapshot and asks for it to be installed.
3. The WAL is atomically restarted from the snapshot. This is the commit point.
4. The converted file replaces the backend's file.

After a crash before step 3, the member restarts with its old log and state. After a later crash,
:mod:`.member.boot` completes step 4.
"""

import asyncio
import logging
import threading
import time
from collections.abc import Callable
from concurrent.futures import Executor
from contextlib import suppress
from dataclasses import replace
from functools import partial
from pathlib import Path
from typing import BinaryIO, Final

from ...base.files import move, sync_directory
from ...protos import raftpb
from ...protos.errors import Code, Refusal, Refused
from ..bbolt.reader import BboltDamaged
from ..blocking import in_thread
from ..latencies import COPY_BOUNDS_SECONDS, HASH_BOUNDS_SECONDS, Latencies
from ..mvcc.backend import Rows
from ..mvcc.restoring import Restored, restore
from ..peers import Peers, UnusableSnapshot
from ..raft.core import Ready
from ..raft.messages import Message
from ..storage.backend import BackendError, LmdbBackend
from ..storage.etcd_format import export, export_state, import_state
from ..storage.read_only import ReadOnlyBackend
from ..storage.snapshot import SnapshotFiles
from ..storage.wal import Wal
from .replica import Replica

log = logging.getLogger(__name__)


RECEIVED_SUFFIX: Final = ".snap.db"
CATCH_UP_SECONDS: Final = 30.0
"""The longest that the log is retained for a member catching up after a snapshot, as in etcd."""
_POLL_SECONDS: Final = 0.1


def received_path(directory: Path, index: int) -> Path:
    """Return the path at which a received snapshot is kept until it is installed."""
    return directory / f"{index:016x}{RECEIVED_SUFFIX}"


class StateTransfer:
    """The service that sends, receives and installs snapshots, and makes copies for clients."""

    def __init__(
        self,
        replica: Replica,
        backend: LmdbBackend,
        backend_file: asyncio.Lock,
        wal: Wal,
        log_thread: Executor,
        peers: Peers,
        directory: Path,
    ) -> None:
        """Create the service.

        ``backend_file`` is held while the backend's file is copied or replaced. ``log_thread`` is
        the single thread that does all work on ``wal``.
        """
        self._replica = replica
        self._backend = backend
        self._backend_file = backend_file
        self._wal = wal
        self._directory = directory
        self.copy_durations = Latencies(COPY_BOUNDS_SECONDS)
        self.hash_durations = Latencies(HASH_BOUNDS_SECONDS)
        """The durations of reading a whole copy, which only the Hash RPC does."""
        self._log_thread = log_thread
        self._peers = peers
        self._sending: set[asyncio.Task[None]] = set()
        self.installed = asyncio.Event()
        """Pulsed after a snapshot is installed."""

    # Sending

    def send(self, message: Message) -> None:
        """Start sending the current state, in place of the snapshot that `message` describes.

        The transport reports the outcome to Raft.
        """
        task = asyncio.create_task(self._send(message))
        self._sending.add(task)
        task.add_done_callback(self._sending.discard)

    async def stop(self) -> None:
        """Cancel the outgoing transfers."""
        for task in self._sending:
            task.cancel()
        if self._sending:
            await asyncio.wait(self._sending)

    async def _send(self, message: Message) -> None:
        self._replica.begin_transfer()
        try:
            if await self._send_copy(message):
                await self._until_caught_up(message.to)
        except Exception as error:  # typically a full disk; Raft must learn of any failure
            log.error("cannot send a snapshot to a member: %s", error)
            self._replica.raft.report_snapshot(message.to, ok=False)
        finally:
            self._replica.end_transfer()

    async def _send_copy(self, message: Message) -> bool:
        snapshot = raftpb.Snapshot()
        with_rules = self._peers.is_bundled(message.to)

        def write(store: Rows, file: BinaryIO) -> None:
            snapshot.CopyFrom(export_state(store, file, with_rules=with_rules))

        copy = await self._copied(partial(self._backend.write_to, write=write))
        try:
            fields = {"to": f"{message.to:x}", "index": snapshot.metadata.index}
            log.info("sending a snapshot to a member", extra=fields)
            return await self._peers.send_snapshot(replace(message, snapshot=snapshot), copy)
        finally:
            copy.unlink(missing_ok=True)

    async def _until_caught_up(self, member_id: int) -> None:
        """Wait up to ``CATCH_UP_SECONDS`` for the member to get the writes since the snapshot."""
        raft = self._replica.raft
        wanted = raft.log.last_index
        for _ in range(round(CATCH_UP_SECONDS / _POLL_SECONDS)):
            progress = raft.progress.get(member_id) if raft.is_leader else None
            if progress is None or progress.match >= wanted:
                return
            await asyncio.sleep(_POLL_SECONDS)

    # Copies

    async def copy(self) -> Path:
        """Copy the applied state to a file, which the caller must delete.

        Raises ``Refused`` with the reason if the copy fails, for example on a full disk.
        """
        return await self._copied(self._backend.snapshot)

    async def export(self) -> Path:
        """Copy the applied state like :meth:`copy`, but in etcd's format."""
        return await self._copied(partial(self._backend.write_to, write=export))

    async def _copied(self, copy: Callable[[Path], Path]) -> Path:
        async with self._backend_file:
            await self._backend.commit_async()
            began = time.perf_counter()
            loop = asyncio.get_running_loop()
            copying = loop.run_in_executor(None, copy, self._directory)
            try:
                copied = await asyncio.shield(copying)
                self.copy_durations.observe(time.perf_counter() - began)
                return copied
            except BackendError as error:
                raise Refused(Refusal(Code.INTERNAL, f"etcdserver: {error}")) from error
            except asyncio.CancelledError:
                copying.add_done_callback(_delete_copy)
                # The file is still in use, so ignore further cancellations.
                while not copying.done():
                    with suppress(asyncio.CancelledError):
                        await asyncio.wait([copying])
                raise

    async def read_copy[T](self, read: Callable[[Rows], T]) -> T:
        """Run `read` in a thread on a copy of the applied state, and return its result.

        Raises the same errors as :meth:`copy`.
        """
        path = await self.copy()
        try:
            with self.hash_durations.timed():
                return await in_thread(partial(_read, path, read))
        finally:
            path.unlink()

    # Receiving

    def needs(self, message: Message) -> bool:
        """Return whether Raft may need this snapshot.

        A snapshot that is being installed already counts as committed, so it is not needed again.
        The leader resends a snapshot if it does not know that it arrived.
        """
        assert message.snapshot is not None
        index: int = message.snapshot.metadata.index
        return index > self._replica.raft.commit_index

    async def arrived(self, message: Message, path: Path, step: Callable[[Message], None]) -> None:
        """Convert a received snapshot and offer it to Raft. Delete it if Raft declines.

        Call this only if :meth:`needs` was true when the transfer started. ``step`` passes a
        message to Raft. Raises ``UnusableSnapshot`` if the file is invalid or does not match the
        message, or ``OSError``.
        """
        assert message.snapshot is not None
        metadata, stop = message.snapshot.metadata, threading.Event()
        received = received_path(self._directory, metadata.index)
        from_etcd = not self._peers.is_bundled(message.sender)
        try:
            convert = partial(_convert, path, received, metadata, stop, from_etcd=from_etcd)
            await in_thread(convert, cancelled=stop)
            step(message)
        except (BackendError, BboltDamaged, ValueError) as error:
            raise UnusableSnapshot(f"the snapshot's database is unusable: {error}") from error
        finally:
            if self._replica.raft.log.snapshot is not message.snapshot:
                await in_thread(partial(received.unlink, missing_ok=True))

    async def install(self, ready: Ready) -> None:
        """Replace the log, the backend and the in-memory state with a received snapshot.

        Loading a large snapshot takes a while, so a thread reads the received file while requests
        are still served from the old state. The WAL is restarted only after the snapshot has
        loaded, because that step cannot be undone. Raises ``WalFailed``, ``BackendError`` or
        ``OSError``, all of which are fatal to the member.
        """
        assert ready.snapshot is not None
        index = ready.snapshot.metadata.index
        received = received_path(self._directory, index)
        async with self._backend_file:
            restored = await asyncio.to_thread(_restored, received)
            loop = asyncio.get_running_loop()
            await loop.run_in_executor(self._log_thread, self._begin_log, ready)
            self._backend.replace_by(received)
            self._replica.installed(restored)
        remove_received(self._directory, index)
        log.info("installed a snapshot from another member", extra={"index": index})
        self.installed.set()
        self.installed.clear()

    def _begin_log(self, ready: Ready) -> None:
        """Restart the WAL from the snapshot. Runs on the WAL thread."""
        assert ready.snapshot is not None
        metadata = ready.snapshot.metadata
        SnapshotFiles(self._directory).save(raftpb.Snapshot(metadata=metadata))
        self._wal.install_snapshot(
            ready.hard_state, metadata.index, metadata.term, metadata.conf_state
        )
        self._wal.save(None, ready.entries)


def _delete_copy(copying: asyncio.Future[Path]) -> None:
    """Delete the file of a canceled copy, unless the copy failed."""
    if not copying.cancelled() and copying.exception() is None:
        copying.result().unlink(missing_ok=True)


def _restored(path: Path) -> Restored:
    return _read(path, restore)


def _read[T](path: Path, read: Callable[[Rows], T]) -> T:
    with ReadOnlyBackend(path) as copy:
        return read(copy)


def _convert(
    source: Path,
    target: Path,
    metadata: raftpb.SnapshotMetadata,
    stop: threading.Event,
    *,
    from_etcd: bool,
) -> None:
    """Convert a bbolt file to the store ``target``, using the file's directory for scratch."""
    staged = source.with_name(target.name)
    import_state(source, staged, metadata, lambda: not stop.is_set(), from_etcd=from_etcd)
    move(staged, target)
    sync_directory(target.parent)


def remove_received(directory: Path, up_to: int) -> None:
    """Delete the received snapshots up to index `up_to`, which the backend has reached."""
    for path in directory.glob(f"*{RECEIVED_SUFFIX}"):
        try:
            index = int(path.name.removesuffix(RECEIVED_SUFFIX), 16)
        except ValueError:
            continue
        if index <= up_to:
            path.unlink(missing_ok=True)
