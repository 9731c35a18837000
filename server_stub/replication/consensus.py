"""The Raft driver: ticks, messages, log persistence and the apply loop.

All work happens in *turns* (:meth:`Consensus._turn`). Inputs request a turn with
:meth:`Consensus.wake`, and those that arrive together share it. A turn has five steps:

1. Pass the queued proposals and reads to Raft.
2. Send messages. A leader sends its appends before it has saved them itself.
3. Hand the next batch to the log thread, unless a save is in flight. Everything that arrives during
   a save forms the next batch, with one fsync (group commit).
4. Apply committed and saved entries, and complete their callers. After a few milliseconds, the rest
   is left for the next turn, even in the middle of an entry.
5. Deliver the results of ReadIndex requests.

Raft holds back votes and acknowledgments until the save that they depend on completes. Other
messages, such as heartbeats and read indexes, never wait for the disk.
"""

import asyncio
import logging
import time
from collections.abc import Callable
from concurrent.futures import Executor, Future
from dataclasses import replace
from functools import partial
from typing import Final

from ...protos import raftpb
from ..apply.applied_entry import AppliedEntry
from ..apply.requests import UnknownRequest
from ..lease.clock import LeaseClock
from ..peers import Peers
from ..raft.core import LogLost, Raft, Ready, Role
from ..raft.messages import NO_MEMBER, Message
from ..storage.backend import BackendError
from ..storage.wal import Wal, WalFailed
from .apply_times import SLOW_APPLY_SECONDS, ApplyTimes
from .raft_events import RaftEvents
from .replica import Replica
from .state_transfer import StateTransfer

log = logging.getLogger(__name__)

APPLIED_PER_TURN: Final = 100
APPLYING_SECONDS: Final = 0.005
"""The limits on entries and time for applying in one turn."""
_APPLIED_AT_ONCE: Final = 4
"""The number of entries to apply between two checks of the clock."""
GATHERING_SECONDS: Final = 0.01
"""The time limit for batching proposals, so that a stalled disk or member delays no other."""
_CLOCK_RESOLUTION: Final = time.get_clock_info("monotonic").resolution
"""The time by which an asyncio timer may fire early."""
_EXPECTED: Final = (BackendError, LogLost, WalFailed, UnknownRequest)
MAX_WAITING: Final = 1024
"""The maximum number of queued proposal messages from peers. Raft may drop the excess."""
MAX_WAITING_SECONDS: Final = 2.0
"""The maximum age of a queued proposal. Older ones are of no use to their callers."""


class Consensus:
    """The only writer of a member's log and state.

    Invariant: at most one save is in flight. Entries are applied in log order, each only after
    it is durable on this member.
    """

    def __init__(
        self,
        replica: Replica,
        wal: Wal,
        log_thread: Executor,
        state_transfer: StateTransfer,
        peers: Peers,
        clock: Callable[[], float],
        *,
        lease_clock: LeaseClock,
        tick_seconds: float,
        slow_apply_seconds: float = SLOW_APPLY_SECONDS,
    ) -> None:
        """Create the driver. ``log_thread`` must be the single thread that accesses the WAL.

        Entries that take longer than ``slow_apply_seconds`` to apply are logged.
        """
        self.replica = replica
        self.apply_times = ApplyTimes(slow_apply_seconds)
        self.raft: Raft = replica.raft
        self.failure: asyncio.Future[None]
        """A future that raises the member's fatal error."""
        self._wal = wal
        self._clock = clock
        self._lease_clock = lease_clock
        self._tick_seconds = tick_seconds
        self._state_transfer = state_transfer
        self._peers = peers
        self._events: RaftEvents
        self._loop = asyncio.get_running_loop()
        self.failure = self._loop.create_future()
        self._log_thread = log_thread
        self._idle = asyncio.Event()
        """Set while no save is in flight."""
        self._idle.set()
        self._saving_since = 0.0
        self._is_running = False
        self._is_woken = False
        self._waiting: list[tuple[float, Message]] = []
        """Forwarded proposals that wait for a leader or a save, with their arrival times."""
        self._installing: asyncio.Task[None] | None = None
        self._timer: asyncio.TimerHandle | None = None
        self._due = 0.0
        self._known_state = self._state()

    # Inputs

    def start(self, events: RaftEvents) -> None:
        """Start ticking and accepting messages, and report Raft's events to ``events``."""
        self._events = events
        self._is_running = True
        self._due = self._loop.time() + self._tick_seconds
        self._timer = self._loop.call_at(self._due, self._tick)
        self.wake()

    def wake(self) -> None:
        """Schedule a turn, unless one is already scheduled."""
        if not self._is_woken and self._is_running:
            self._is_woken = True
            self._loop.call_soon(self._on_wake)

    def step(self, message: Message) -> None:
        """Pass a message from another member to Raft."""
        if not self._is_running:
            return
        if message.type == raftpb.MsgProp and self._must_wait():
            self._waiting.append((self._clock(), message))
            return
        if message.reject and self.raft.is_leader and not self._can_replay_log(message.sender):
            self.replica.drop_first_entry()
        try:
            self.raft.step(message)
        except Exception as error:  # the log was lost, or a bug: the state is unreliable
            self.fail(error)
        self.wake()

    def _can_replay_log(self, member_id: int) -> bool:
        """Return whether a member that applies the log from index 1 reaches this member's state."""
        return self._peers.is_bundled(member_id) and not self.replica.applier.rules.were_ever_legacy

    def _must_wait(self) -> bool:
        """Return whether a forwarded proposal should be queued for later."""
        return len(self._waiting) < MAX_WAITING and (self._is_between_leaders or self.is_gathering)

    @property
    def _is_between_leaders(self) -> bool:
        """Whether Raft would drop a forwarded proposal now, but may accept it shortly.

        This happens during a leader transfer or an election. The sender is not told about a dropped
        proposal, so its caller would wait until the timeout.
        """
        return self.raft.transferee != NO_MEMBER or self.raft.leader == NO_MEMBER

    @property
    def is_gathering(self) -> bool:
        """Whether new proposals should wait for the batch in flight and form the next one.

        A leader sends entries as soon as it has them. Without batching, every few entries would
        cost each member a message and a save.
        """
        log = self.raft.log
        return (
            (not self._idle.is_set() or log.committed < log.last_index)
            and self.raft.role is Role.LEADER
            and self._clock() - self._saving_since < GATHERING_SECONDS
        )

    @property
    def is_installing(self) -> bool:
        """Whether a snapshot from another member is being installed."""
        return self._installing is not None and not self._installing.done()

    async def stop(self) -> None:
        """Stop once the save in flight completes, so that the log can be closed."""
        self._end()
        await self._idle.wait()
        if self._installing is not None:
            await asyncio.wait([self._installing])

    def fail(self, error: BaseException) -> None:
        """Stop because of a fatal error, which :attr:`failure` then raises."""
        if self.failure.done():
            return
        self._end()
        self._events.failed()
        if isinstance(error, _EXPECTED):  # the message is enough without a traceback
            log.error("the member is stopping after a fatal error: %s", error)
        else:
            log.critical("the member is stopping after a fatal error: %s", error, exc_info=error)
        self.failure.set_exception(error)
        self.failure.exception()  # marks it as retrieved: it need not be awaited

    def _end(self) -> None:
        self._is_running = False
        if self._timer is not None:
            self._timer.cancel()

    # Time

    def _tick(self) -> None:
        """Advance Raft by one tick, skipping any that were missed.

        After a process pause, messages may be waiting unread. Catching up on ticks would make this
        member campaign before it reads them.
        """
        now = self._loop.time()
        self._due += self._tick_seconds
        if self._due <= now:
            self._due = now + self._tick_seconds
        self._timer = self._loop.call_at(self._due, self._tick)
        self.raft.tick()
        self._lease_clock.beat()
        self._events.ticked()
        self.wake()

    # One turn

    def _on_wake(self) -> None:
        self._is_woken = False
        self._turn()

    def _turn(self) -> None:
        if not self._is_running:
            return
        try:
            self._report_state_change()
            if self._waiting and not (self._is_between_leaders or self.is_gathering):
                self._step_waiting()
            self._events.turn_begins()
            self._send()
            self._save_next()
            if self.raft.log.applied < self.raft.log.committed or self.replica.is_applying:
                self._apply()
            if answers := self.raft.reads():
                self._report_state_change()
                self._events.read_indexes(answers)
        except Exception as error:  # the backend failed, or a bug: the state is unreliable
            self.fail(error)

    def _step_waiting(self) -> None:
        """Pass the queued proposals to Raft, which forwards them if the leader has changed."""
        waiting, self._waiting = self._waiting, []
        oldest = self._clock() - MAX_WAITING_SECONDS
        for came_at, message in waiting:
            if came_at < oldest:
                continue
            if message.sender == self.raft.leader:  # the sender leads now: return it
                self._peers.send([replace(message, to=message.sender, sender=self.raft.id)])
            else:
                self.raft.step(message)

    def _state(self) -> tuple[int, int, Role]:
        raft = self.raft
        return raft.term, raft.leader, raft.role

    def _report_state_change(self) -> None:
        state = self._state()
        if state != self._known_state:
            self._known_state = state
            self._events.state_changed()

    def _send(self) -> None:
        messages = self.raft.messages()
        if not messages:
            return
        snapshots = [message for message in messages if message.type == raftpb.MsgSnap]
        if snapshots:
            messages = [message for message in messages if message.type != raftpb.MsgSnap]
        self._peers.send(messages)
        for message in snapshots:
            self._state_transfer.send(message)

    def _apply(self) -> None:
        replica, began = self.replica, self._clock()
        slice_began = began
        request_of = self._events.proposals.request_of
        done: list[AppliedEntry] = []
        while len(done) < APPLIED_PER_TURN:
            applied = replica.apply_slice(_APPLIED_AT_ONCE, self._lease_clock(), request_of)
            done += applied
            now = self._clock()
            self.apply_times.passed(applied, now - slice_began)
            slice_began = now
            is_idle = not (applied or replica.is_applying)
            if is_idle or now - began >= APPLYING_SECONDS:
                break
        if done:
            self._events.applied(done)
        if done or replica.is_applying:
            self.wake()  # more may be committed, and Raft may have messages about it

    # Saving

    def _save_next(self) -> None:
        """Start saving Raft's pending state, unless a save is in flight."""
        ready = self.raft.ready()
        if ready is None:
            return
        self._idle.clear()
        self._saving_since = self._clock()
        if ready.snapshot is None:
            saving = self._log_thread.submit(self._wal.save, ready.hard_state, ready.entries)
            saving.add_done_callback(partial(self._report_save, ready))
        else:
            self._installing = asyncio.create_task(self._install_snapshot(ready))

    def _report_save(self, ready: Ready, saving: Future[None]) -> None:
        """Pass the outcome of a save from the log thread to the event loop."""
        self._loop.call_soon_threadsafe(self._saved, ready, saving.exception())

    def _saved(self, ready: Ready, failure: BaseException | None) -> None:
        self._idle.set()
        if failure is not None:
            self.fail(failure)
        if not self.failure.done():
            self.raft.saved(ready)
            was_gathering = self.is_gathering  # may expire after the turn has held proposals back
            self._turn()
            if was_gathering or self.is_gathering:  # peers may stay silent for a while
                self._loop.call_later(GATHERING_SECONDS + _CLOCK_RESOLUTION, self.wake)

    async def _install_snapshot(self, ready: Ready) -> None:
        while self.replica.is_applying:  # a slow entry from before the snapshot
            if not self._is_running:
                self._idle.set()
                return
            await asyncio.sleep(0)
        failure: BaseException | None = None
        try:
            await self._state_transfer.install(ready)
            if not self.failure.done():
                self._events.installed()
        except Exception as error:
            failure = error
        self._saved(ready, failure)
