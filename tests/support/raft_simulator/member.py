"""A simulated member: the driver of the real parts, on virtual time.

It does the same as server_stub/replication/consensus.py, in the same order, and uses the same
objects for every decision. In between are the steps at which a run may cut its power.
"""

from __future__ import annotations

from collections.abc import Callable
from contextlib import suppress
from dataclasses import replace
from typing import TYPE_CHECKING, Any

from etcd_pinwheel.protos import raftpb
from etcd_pinwheel.server_stub.cluster.membership import removed_members
from etcd_pinwheel.server_stub.mvcc.restoring import restore
from etcd_pinwheel.server_stub.raft.core import Raft, Ready, Role
from etcd_pinwheel.server_stub.raft.messages import Message
from etcd_pinwheel.server_stub.raft.node import ProposalDropped
from etcd_pinwheel.server_stub.storage.wal import WalFailed

from .booting import Parts, StartRefused, boot
from .disk import CrashingBackend, Disk
from .service import Service

if TYPE_CHECKING:
    from .world import RaftCluster

STEPS = (
    "before send",
    "between messages",
    "before save",
    "during save",
    "after save",
    "before apply",
    "between entries",
    "after apply",
    "before install",
    "during install",
    "after install",
    "before mark",
    "after mark",
    "after release",
)
"""The steps at which a crash can be planned."""


class PowerCut(Exception):
    """The member crashes at this step."""


class Member:
    """One member, running or not; its disk survives crashes."""

    def __init__(self, world: RaftCluster, member_id: int, disk: Disk) -> None:
        self.world = world
        self.id = member_id
        self.name = f"m{member_id}"
        self.disk = disk
        self.incarnation = 0
        self.is_up = False
        self.is_paused = False
        self.crash_step: str | None = None
        """The step of its next planned crash."""
        self.tick_rate = 1.0
        """The rate of its clock relative to the simulation's."""
        self._clock_base = self._clock_since = 0.0
        self.disk_seconds = world.profile.disk_seconds
        self.parts: Parts
        self.service: Service
        self.saving: Ready | None = None
        self._backlog: list[tuple[Callable[..., None], tuple[Any, ...]]] = []
        self._applying = False

    @property
    def raft(self) -> Raft:
        return self.parts.raft

    @property
    def now(self) -> float:
        """The time on the member's local clock, in seconds."""
        return self._clock_base + (self.world.clock.now - self._clock_since) * self.tick_rate

    def skew(self, rate: float) -> None:
        """Change the rate of the member's clock."""
        self._clock_base, self._clock_since = self.now, self.world.clock.now
        self.tick_rate = rate

    # Lifecycle

    def start(self) -> None:
        """Start from the disk; a member that refuses to start stays down."""
        world = self.world
        try:
            self.parts = boot(world, self.id, self.disk)
        except StartRefused as refused:
            world.trace.note(self.name, f"does not start: {refused}")
            world.clock.after(0.2, world.revive, self)
            return
        self.incarnation += 1
        self.is_up, self.is_paused, self.crash_step = True, False, None
        self.saving, self._applying = None, False
        self._backlog.clear()
        self.service = Service(self)
        raft = self.raft
        world.trace.note(
            self.name,
            f"starts: term {raft.term} vote {raft.vote} commit {raft.commit_index}"
            f" applied {raft.applied_index} last {raft.log.last_index}",
        )
        world.rules.started(self)
        profile = world.profile
        self.after(world.random.random() * profile.tick_seconds, self._tick)
        self.after(profile.backend_commit_seconds * world.random.random(), self._commit_backend)
        self.enter(self.incarnation, self._pump, ())

    def crash(self, why: str) -> None:
        """Crash, and lose unsynced data."""
        if not self.is_up:
            return
        self.is_up = False
        self.service.stop()
        saving, self.saving = self.saving, None
        self.disk.fails = True  # nothing is synced any more
        with suppress(WalFailed):
            if saving is not None and saving.snapshot is None and self.world.random.random() < 0.5:
                self.world.rules.durable[self.id].may_save(saving.entries)
                self.parts.wal.save(saving.hard_state, saving.entries)
        with suppress(WalFailed):
            self.parts.wal.close()
        left = "all"
        if self.world.random.random() < 0.6:
            left = self.disk.cut_power(self.world.random)
        else:
            self.disk.kill()
        self.world.trace.note(self.name, f"CRASHES ({why}); of the unsynced is left: {left}")
        self.world.crashed(self)

    def stop(self) -> None:
        """Stop permanently: this member was removed."""
        if self.world.has_faults:
            self.crash("it was removed")

    def was_removed(self) -> bool:
        """Return whether its durable state says that it was removed."""
        return self.id in removed_members(self.disk.backend)

    def discard(self) -> None:
        """Close its files at the end of a run."""
        if self.is_up:
            self.is_up = False
            self.disk.fails = False
            self.parts.wal.close()

    def pause(self) -> None:
        """Pause the process."""
        self.is_paused = True

    def resume(self) -> None:
        """Resume, and process everything that arrived meanwhile."""
        self.is_paused = False
        backlog, self._backlog = self._backlog, []
        for action, arguments in backlog:
            self.enter(self.incarnation, action, arguments)

    # Entry points: every event of a member goes through one of these

    def after(self, seconds: float, action: Callable[..., None], *arguments: Any) -> None:
        """Schedule an action, which is dropped if the member restarts."""
        self.world.clock.after(seconds, self.enter, self.incarnation, action, arguments)

    def enter(
        self, incarnation: int, action: Callable[..., None], arguments: tuple[Any, ...]
    ) -> None:
        """Run an action unless the member has restarted since; then check the rules."""
        if not self.is_up or incarnation != self.incarnation:
            return
        if self.is_paused:
            self._backlog.append((action, arguments))
            return
        try:
            action(*arguments)
        except PowerCut as cut:
            self.crash(str(cut))
        except WalFailed:
            self.crash("its disk failed")
        else:
            self.world.rules.check(self)

    def receive(self, message: Message) -> None:
        """Process a message from the network."""
        self.enter(self.incarnation, self._step, (message,))

    def point(self, step: str) -> None:
        """Pass a step at which a crash may be planned."""
        if self.crash_step == step:
            self.crash_step = None
            raise PowerCut(step)

    # Events

    def _tick(self) -> None:
        self.after(self.world.profile.tick_seconds / self.tick_rate, self._tick)
        self.raft.tick()
        self.service.tick()
        self._pump()

    def _step(self, message: Message) -> None:
        if message.sender in self.parts.membership.removed:
            return
        self.world.trace.note(self.name, f"gets {described(message)}")
        self.raft.step(message)
        self._pump()

    def receive_snapshot(self, message: Message, state: CrashingBackend) -> None:
        """Store a snapshot from another member."""
        assert message.snapshot is not None
        metadata = message.snapshot.metadata
        self.disk.arrived[metadata.index, metadata.term] = state
        self.receive(message)

    def propose(self, data: bytes) -> bool:
        """Propose a client's request. Return False if it was rejected."""
        try:
            self.raft.propose(data)
        except ProposalDropped:
            return False
        self._pump()
        return True

    def pump(self) -> None:
        """Send, save and apply what the core has ready."""
        self._pump()

    def _pump(self) -> None:
        """Send messages, save, and apply committed entries."""
        self._send()
        self._save_next()
        self._handle_reads()
        if not self._applying and self._has_committed():
            self._applying = True
            self.after(self.world.apply_delay(), self._apply)

    def _has_committed(self) -> bool:
        log = self.raft.log
        if self.parts.replica.is_applying:
            return True
        return log.applying < min(log.committed, log.saved) and log.snapshot is None

    def _disk_delay(self) -> float:
        return self.disk_seconds * (0.5 + self.world.random.random())

    def _handle_reads(self) -> None:
        self.service.leader_is(self.raft.leader)
        for answer in self.raft.reads():
            self.service.answered(answer.context, answer.index)

    # Sending

    def _send(self) -> None:
        messages = self.raft.messages()
        if not messages:
            return
        self.point("before send")
        for number, message in enumerate(messages):
            if number:
                self.point("between messages")
            if message.type == raftpb.MsgSnap:
                self._send_snapshot(message)
                continue
            self.world.rules.sends(self, message)
            if not self.world.send(message) and self.world.random.random() < 0.3:
                self.raft.report_unreachable(message.to)

    def _send_snapshot(self, message: Message) -> None:
        """Send a snapshot of the current state, never in the middle of an entry."""
        if self.disk.backend.is_held:
            self.after(self.world.apply_delay(), self._send_snapshot, message)
            return
        replica = self.parts.replica
        message = replace(message, snapshot=replica.snapshot())
        self.world.rules.sends(self, message)
        replica.begin_transfer()
        state = self.disk.backend.copy()
        self.world.send_snapshot(self, message, state)

    def snapshot_sent(self, to: int, ok: bool) -> None:
        """Handle the result of sending a snapshot."""
        self.parts.replica.end_transfer()
        self.raft.report_snapshot(to, ok)
        self._pump()

    # Saving

    def _save_next(self) -> None:
        """Start the next save unless one is running."""
        ready = self.raft.ready()
        if ready is not None:
            self.saving = ready
            self.after(self._disk_delay(), self._save, ready)

    def _save(self, ready: Ready) -> None:
        if ready.snapshot is not None and self.parts.replica.is_applying:
            self.after(self.world.apply_delay(), self._save, ready)
            return
        self.point("before save")
        if ready.snapshot is not None:
            self._install(ready, ready.snapshot)
        elif self.crash_step == "during save":
            raise PowerCut("during save")  # `crash` handles a running save
        else:
            self.world.rules.durable[self.id].may_save(ready.entries)
            self.parts.wal.save(ready.hard_state, ready.entries)
            if ready.must_sync:
                self.world.rules.saved(self, ready.hard_state, ready.entries)
        self.point("after save")
        self.saving = None
        self.raft.saved(ready)
        self._pump()

    def _install(self, ready: Ready, snapshot: raftpb.Snapshot) -> None:
        """Install another member's snapshot."""
        metadata, wal = snapshot.metadata, self.parts.wal
        state = self.disk.arrived[metadata.index, metadata.term]
        restored = restore(state)
        self.point("before install")
        assert ready.hard_state is not None
        wal.install_snapshot(ready.hard_state, metadata.index, metadata.term, metadata.conf_state)
        self.world.rules.installed(self, ready.hard_state, snapshot)
        self.point("during install")
        self.disk.backend.become(state)
        for key in [each for each in self.disk.arrived if each[0] <= metadata.index]:
            del self.disk.arrived[key]
        self.point("after install")
        wal.save(None, ready.entries)
        self.world.rules.saved(self, None, ready.entries)
        self.parts.replica.installed(restored)

    # Applying

    def _apply(self) -> None:
        self._applying = False
        self.point("before apply")
        for number in range(self.world.random.randint(1, 8)):
            if number:
                self.point("between entries")
            done = self.parts.replica.apply_slice(1, self.now)
            if not done and not self.parts.replica.is_applying:
                break
            for applied in done:
                self.world.rules.applied(self, applied)
                self.service.applied(applied)
                self.world.rules.check(self)
        self.point("after apply")
        self.service.caught_up()
        self._save_snapshot()
        self._pump()

    def _save_snapshot(self) -> None:
        """Record a snapshot, if one is due, so that the backend replaces the log."""
        replica, wal = self.parts.replica, self.parts.wal
        if self.saving is not None or self.disk.backend.is_held:
            return
        snapshot = replica.due_snapshot()
        if snapshot is None:
            return
        self.disk.backend.commit()
        self.point("before mark")
        metadata = snapshot.metadata
        wal.save_commit(metadata.index)
        wal.save_snapshot(metadata.index, metadata.term, metadata.conf_state)
        self.world.rules.marked(self, snapshot)
        self.point("after mark")
        replica.snapshot_saved(snapshot)
        wal.release_to(metadata.index, 2)
        self.point("after release")

    def _commit_backend(self) -> None:
        if not self.disk.backend.is_held:
            self.disk.backend.commit()
        self.after(self.world.profile.backend_commit_seconds, self._commit_backend)

    @property
    def is_leader(self) -> bool:
        return self.is_up and self.raft.role is Role.LEADER


def described(message: Message) -> str:
    """Return a message as one line of text."""
    line = f"{raftpb.MessageType.Name(message.type)[3:]} from m{message.sender} t{message.term}"
    if message.entries:
        line += f" {message.index}/{message.log_term}+{len(message.entries)}"
    else:
        line += f" {message.index}/{message.log_term}"
    if message.reject:
        line += f" REJECT hint {message.reject_hint}"
    if message.snapshot is not None:
        line += f" snapshot {message.snapshot.metadata.index}"
    return f"{line} c{message.commit}"
