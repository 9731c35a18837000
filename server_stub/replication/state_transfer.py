"""Sending the whole state to a member that needs more than the log still has, and receiving it.

It travels in etcd's format. Sending converts the backend as it is now; the copy itself says up to
which entry it goes. Both conversions run in threads, while requests are served.

Receiving is safe against a crash at every step:

1. what the transport has received is converted to ``member/snap/<index>.snap.db``, durably;
2. Raft accepts the snapshot and asks to have it installed;
3. the log starts over with the snapshot, in one atomic step: from then on this member has that
   state;
4. the file replaces the backend's.

After a crash before step 3 a restart finds the old log and the old state; after a crash behind it,
:mod:`.member.boot` does step 4.
"""

from __future__ import annotations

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
from typing import BinaryIO, Final, TypeVar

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
from ..storage.directories import sync_directory
from ..storage.etcd_format import NameTooLong, export, export_state, import_state
from ..storage.read_only import ReadOnlyBackend
from ..storage.snapshot import SnapshotFiles
from ..storage.wal import Wal
from .replica import Replica

log = logging.getLogger(__name__)

T = TypeVar("T")

RECEIVED_SUFFIX: Final = ".snap.db"
CATCH_UP_SECONDS: Final = 30.0
"""How long the log is kept at most for a member that has got the state, as in etcd."""
_LOOK_SECONDS: Final = 0.1


def received_path(directory: Path, index: int) -> Path:
    """Return where a received state is kept until it is installed."""
    return directory / f"{index:016x}{RECEIVED_SUFFIX}"


class StateTransfer:
    """Sends, receives and installs states, and copies this member's for clients."""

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
        """``backend_file`` is held while the backend's file is copied or replaced.

        ``log_thread`` is a single thread, for all work on ``wal``.
        """
        self._replica = replica
        self._backend = backend
        self._backend_file = backend_file
        self._wal = wal
        self._directory = directory
        self.copy_durations = Latencies(COPY_BOUNDS_SECONDS)
        self.hash_durations = Latencies(HASH_BOUNDS_SECONDS)
        """Of reading a whole copy, which only Hash does."""
        self._log_thread = log_thread
        self._peers = peers
        self._sending: set[asyncio.Task[None]] = set()
        self.installed = asyncio.Event()
        """Set for a moment when a state was installed."""

    # Sending

    def send(self, message: Message) -> None:
        """Begin to send the state to a member, instead of the snapshot that `message` names.

        The transport reports to Raft how that ends.
        """
        task = asyncio.create_task(self._send(message))
        self._sending.add(task)
        task.add_done_callback(self._sending.discard)

    async def stop(self) -> None:
        """Cancel what is being sent."""
        for task in self._sending:
            task.cancel()
        if self._sending:
            await asyncio.wait(self._sending)

    async def _send(self, message: Message) -> None:
        self._replica.begin_transfer()
        try:
            if await self._send_copy(message):
                await self._until_caught_up(message.to)
        except Exception as error:  # above all a full disk: Raft must know of it
            log.error("cannot send the state to a member: %s", error)
            self._replica.raft.report_snapshot(message.to, ok=False)
        finally:
            self._replica.end_transfer()

    async def _send_copy(self, message: Message) -> bool:
        snapshot = raftpb.Snapshot()

        def write(store: Rows, file: BinaryIO) -> None:
            snapshot.CopyFrom(export_state(store, file))

        copy = await self._copied(partial(self._backend.write_to, write=write))
        try:
            said = {"to": f"{message.to:x}", "index": snapshot.metadata.index}
            log.info("sending the state to a member", extra=said)
            return await self._peers.send_snapshot(replace(message, snapshot=snapshot), copy)
        finally:
            copy.unlink(missing_ok=True)

    async def _until_caught_up(self, member_id: int) -> None:
        """Wait until a member has what was written during the transfer, but not for long."""
        raft = self._replica.raft
        wanted = raft.log.last_index
        for _ in range(round(CATCH_UP_SECONDS / _LOOK_SECONDS)):
            progress = raft.progress.get(member_id) if raft.is_leader else None
            if progress is None or progress.match >= wanted:
                return
            await asyncio.sleep(_LOOK_SECONDS)

    # Copies

    async def copy(self) -> Path:
        """Copy everything that is applied by now to a file, which the caller deletes.

        Raises ``Refused`` with the reason if there is no space for it.
        """
        return await self._copied(self._backend.snapshot)

    async def export(self) -> Path:
        """Copy everything to a file in etcd's format; else as :meth:`copy`."""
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
                while not copying.done():  # until then the file is in use, however often this ends
                    with suppress(asyncio.CancelledError):
                        await asyncio.wait([copying])
                raise

    async def read_copy(self, read: Callable[[Rows], T]) -> T:
        """Return what `read` returns for a copy of everything applied by now; it runs in a thread.

        Raises as :meth:`copy` does.
        """
        path = await self.copy()
        try:
            with self.hash_durations.timed():
                return await asyncio.to_thread(_read, path, read)
        finally:
            path.unlink()

    # Receiving

    def needs(self, message: Message) -> bool:
        """Return whether Raft may need a state.

        It does not need one that is being installed, which counts as committed already. The leader
        sends that again if it does not know that it has arrived.
        """
        assert message.snapshot is not None
        index: int = message.snapshot.metadata.index
        return index > self._replica.raft.commit_index

    async def arrived(self, message: Message, path: Path, step: Callable[[Message], None]) -> None:
        """Convert a state that is on the disk, and offer it to Raft; delete it if that declines.

        ``step`` gives Raft a message. Only for a state that was needed when it began to arrive.
        Raises ``UnusableSnapshot`` if the file is not that state, ``OSError``.
        """
        assert message.snapshot is not None
        metadata, stop = message.snapshot.metadata, threading.Event()
        received = received_path(self._directory, metadata.index)
        try:
            await in_thread(partial(_convert, path, received, metadata, stop), cancelled=stop)
            step(message)
        except (BackendError, BboltDamaged, ValueError) as error:
            raise UnusableSnapshot(f"its database cannot be used: {error}") from error
        except NameTooLong as error:
            raise UnusableSnapshot(f"it has {error}: delete that user or role") from error
        finally:
            if self._replica.raft.log.snapshot is not message.snapshot:
                await in_thread(partial(received.unlink, missing_ok=True))

    async def install(self, ready: Ready) -> None:
        """Replace this member's state by a received one: log, backend, and what is read from it.

        Reading a large state takes a while. That happens in a thread, from the received file, while
        requests are still answered from the old state. The log starts over only with a state that
        could be read, as there is no way back. Raises ``WalFailed``, ``BackendError``, ``OSError``;
        the member cannot go on then.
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
        log.info("installed the state of another member", extra={"index": index})
        self.installed.set()
        self.installed.clear()

    def _begin_log(self, ready: Ready) -> None:
        """Start the log over with the snapshot; in the thread of the log."""
        assert ready.snapshot is not None
        metadata = ready.snapshot.metadata
        SnapshotFiles(self._directory).save(raftpb.Snapshot(metadata=metadata))
        self._wal.install_snapshot(
            ready.hard_state, metadata.index, metadata.term, metadata.conf_state
        )
        self._wal.save(None, ready.entries)


def _delete_copy(copying: asyncio.Future[Path]) -> None:
    """Delete a copy that nobody waits for, unless it has failed."""
    if not copying.cancelled() and copying.exception() is None:
        copying.result().unlink(missing_ok=True)


def _restored(path: Path) -> Restored:
    return _read(path, restore)


def _read(path: Path, read: Callable[[Rows], T]) -> T:
    with ReadOnlyBackend(path) as copy:
        return read(copy)


def _convert(
    source: Path, target: Path, metadata: raftpb.SnapshotMetadata, stop: threading.Event
) -> None:
    """Make the store ``target`` of a bbolt file, which is in a directory of its own."""
    beside = source.with_name(target.name)
    import_state(source, beside, metadata, lambda: not stop.is_set())
    beside.replace(target)
    sync_directory(target.parent)


def remove_received(directory: Path, up_to: int) -> None:
    """Delete received states that are not needed, because the backend is at `up_to` or later."""
    for path in directory.glob(f"*{RECEIVED_SUFFIX}"):
        try:
            index = int(path.name.removesuffix(RECEIVED_SUFFIX), 16)
        except ValueError:
            continue
        if index <= up_to:
            path.unlink(missing_ok=True)
