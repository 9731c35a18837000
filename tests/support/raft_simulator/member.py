"""A simulated machine that runs the real server's components, and can crash at any step."""

from collections.abc import Callable
from contextlib import suppress
from typing import TYPE_CHECKING, Any

from etcd_pinwheel.server_stub.apply.applier import Applier
from etcd_pinwheel.server_stub.member.member import Member as Server
from etcd_pinwheel.server_stub.raft.core import Raft
from etcd_pinwheel.server_stub.raft.messages import Message
from etcd_pinwheel.server_stub.replication.replica import Replica
from etcd_pinwheel.server_stub.storage.wal import WalContents, WalFailed

from .booting import StartRefused, start_server
from .clock import LocalClock
from .disk import Disk
from .process import MemberProcess, PowerCut
from .service import Service

if TYPE_CHECKING:
    from .world import RaftCluster


class Member:
    """One member, running or not; its disk survives crashes."""

    def __init__(self, world: RaftCluster, member_id: int, disk: Disk) -> None:
        self.world = world
        self.id = member_id
        self.name = f"m{member_id}"
        self.disk = disk
        self.disk_seconds = world.profile.disk_seconds
        self.local_clock = LocalClock()
        self.incarnation = 0
        self.is_up = False
        self.is_suspended = False
        self.was_removed = False
        """Whether it has stopped because of its removal from the cluster."""
        self.crash_step: str | None = None
        """The step of its next planned crash."""
        self.process: MemberProcess
        self.server: Server
        self.service: Service
        self.replica: Replica
        """Set during startup, before the log is replayed and ``server`` exists."""
        self.recovered: WalContents
        """The contents of the WAL at the last start."""
        self._processes: list[MemberProcess] = []

    @property
    def raft(self) -> Raft:
        return self.replica.raft

    @property
    def applier(self) -> Applier:
        return self.replica.applier

    @property
    def is_leader(self) -> bool:
        return self.is_up and self.raft.is_leader

    @property
    def is_paused(self) -> bool:
        """Whether the process is suspended, or busy with a slow callback."""
        return self.is_up and self.process.is_paused

    # Lifecycle

    def start(self) -> None:
        """Start from the disk; a member that refuses to start stays down."""
        self.process, self.crash_step = MemberProcess(self), None
        self._processes.append(self.process)
        self.world.clock.run_in(self.process, self._start)

    def _start(self) -> None:
        world = self.world
        try:
            self.server = start_server(self)
        except StartRefused as refused:
            world.trace.note(self.name, f"does not start: {refused}")
            world.clock.after(0.2, world.revive, self)
            return
        self.service = Service(self)
        self.incarnation += 1
        self.is_up, self.is_suspended = True, False
        raft = self.raft
        world.trace.note(
            self.name,
            f"starts: term {raft.term} vote {raft.vote} commit {raft.commit_index}"
            f" applied {raft.applied_index} last {raft.log.last_index}",
        )
        self.server.removal.must_stop.add_done_callback(self._on_removal)
        if self.id in self.applier.membership.removed:
            self._on_removal()

    def _on_removal(self, _: object = None) -> None:
        if self.world.has_faults:
            self.was_removed = True
            self.crash("it was removed")

    def crash(self, why: str) -> None:
        """Crash, and lose unsynced data."""
        if not self.is_up:
            return
        self.is_up, self.crash_step = False, None
        self.process.kill()
        self.service.stop()
        self.disk.fails = True  # nothing is synced any more
        self.world.clock.run_in(self.process, self._interrupt_threads)
        self._close_files()
        left = "all"
        if self.world.random.random() < 0.6:
            left = self.disk.cut_power(self.world.random)
        else:
            self.disk.kill()
        self.world.trace.note(self.name, f"CRASHES ({why}); of the unsynced is left: {left}")
        self.world.crashed(self)

    def _interrupt_threads(self) -> None:
        """Let some of the jobs in progress write their data, which the WAL cannot sync."""
        for worker in self.process.workers:
            if self.world.random.random() < 0.5:
                worker.finish_job()

    def _close_files(self) -> None:
        server = self.server
        server.backend.abandon()
        server.backend.close()
        with suppress(WalFailed):
            server.wal.close()
        server.data_dir.close()

    def discard(self) -> None:
        """Close the files at the end of a run."""
        if self.is_up:
            self.is_up, self.crash_step = False, None
            self._close_files()
        for process in self._processes:
            process.kill()
            process.release()

    def pause(self) -> None:
        """Suspend the process, as SIGSTOP would."""
        self.is_suspended = True
        self.process.pause()

    def resume(self) -> None:
        """End a suspension, and process everything that arrived meanwhile."""
        if self.is_up and self.is_suspended:
            self.is_suspended = False
            self.process.resume()

    def skew(self, rate: float) -> None:
        """Change the rate of the member's clock."""
        self.local_clock.set_rate(rate, self.world.clock.now)

    # Running the server's code

    def enter(self, action: Callable[..., object], *arguments: Any) -> None:
        """Run an action in the member's process: now, or after a pause."""
        if self.is_paused:
            self.world.clock.call_soon(action, *arguments, context=self.process.new_context())
        elif self.is_up:
            self.world.clock.run_in(self.process, self.process.run, action, *arguments)

    def receive(self, message: Message, database: bytes = b"") -> None:
        """Process a message from the network."""
        if self.is_up:
            self.enter(self.server.peers.receive, message, database)

    def point(self, step: str) -> None:
        """Pass a step at which a crash may be planned."""
        if self.crash_step == step:
            self.crash(step)
            raise PowerCut(step)

    def check(self) -> None:
        """Check the rules after a callback, or raise the server's fatal error."""
        failure = self.server.consensus.failure
        if not failure.done():
            self.world.rules.check(self)
        elif isinstance(failure.exception(), WalFailed):
            self.crash("its disk failed")
        else:
            failure.result()
