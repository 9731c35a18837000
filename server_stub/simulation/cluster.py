"""The cluster that a scenario receives."""

import asyncio
from collections.abc import Callable, Coroutine, Iterator, Sequence
from datetime import datetime
from functools import partial
from pathlib import Path
from typing import Any, Final, Self

from ...protos.errors import Refused
from ..local.cluster import CHANGE_SECONDS, LEADER_SECONDS, REMOVED_SECONDS
from ..local.errors import LocalMemberError
from . import administration, locks
from .blocking import ThreadFuture, blocks_in_threads
from .capacity import Capacity
from .host import SimulatedHost, check_seconds
from .member import SimulatedMember
from .meter import Received
from .network_loop import NetworkLoop
from .topology import Topology
lazy from ..member.member import Member

_POLL_SECONDS: Final = 0.02
_RETRY_SECONDS: Final = 0.1
_ATTEMPT_SECONDS: Final = 10.0


class SimulatedCluster(Topology):
    """An etcd cluster in virtual time, with its network. :func:`simulate` creates it.

    The methods have the names of :class:`LocalCluster`'s. Those that take virtual time are
    coroutines in async code, and block on a simulated thread. They act on the members directly, so
    they need no password and work while ``app`` is partitioned.

    A cluster supports iteration, indexing and ``len``.
    """

    def __init__(
        self,
        loop: NetworkLoop,
        directory: Path,
        size: int,
        flags: Sequence[str],
        capacity: Capacity | None = None,
    ) -> None:
        self._loop, self._directory, self._flags = loop, directory, flags
        self._capacity = capacity
        self._created: list[SimulatedMember] = []
        self._restores = 0
        super().__init__(loop, [self._new_member() for _ in range(size)])
        for member in self.members:
            member._configure(self.members, "new")
        self.client_settings: dict[str, Any] = {}
        """Always empty. It lets a fixture work with both kinds of cluster."""
        self.seed = loop.seed
        """The seed that determines this run."""
        self.random = loop.new_random("scenario")
        """A seeded ``random.Random`` for the scenario's own choices."""
        self.timeline = loop.timeline
        """The faults, elections and client decisions so far."""

    def __iter__(self) -> Iterator[SimulatedMember]:
        return iter(self.members.copy())

    def __getitem__(self, position: int) -> SimulatedMember:
        return self.members[position]

    def __len__(self) -> int:
        return len(self.members)

    def __repr__(self) -> str:
        return f"<SimulatedCluster of {len(self)} with seed {self.seed}>"

    def now(self) -> datetime:
        """Read the wall clock that clients and members see. It starts on 2026-01-01.

        Returns:
            The virtual date and time in UTC.
        """
        return self._loop.kernel.local_now()

    def received(self, sender: SimulatedHost | None = None) -> Received:
        """Count the connections and RPCs that all members have received, including removed ones.

        Args:
            sender: The host to count, which may be a load balancer. None stands for all.

        Returns:
            The counts so far.
        """
        return sum((member.received(sender) for member in self._created), Received())

    @blocks_in_threads
    async def start(self) -> Self:
        """Start the members that are not running, and wait until they serve clients.

        Returns:
            The cluster itself.

        Raises:
            LocalMemberError: A member exited, or was not ready within 30 s.
        """
        started = [member for member in self.members if not member.is_alive]
        for member in started:
            member.launch()
        for member in started:
            await member.wait_until_ready()
        return self

    # Threads

    @blocks_in_threads
    async def sleep(self, seconds: float) -> None:
        """Let virtual time pass.

        Args:
            seconds: The time to wait.

        Raises:
            ValueError: ``seconds`` is negative or not finite.
        """
        check_seconds(seconds)
        await asyncio.sleep(seconds)

    def submit[**P, T](
        self, function: Callable[P, T], /, *args: P.args, **kwargs: P.kwargs
    ) -> ThreadFuture[T]:
        """Run a function on a new simulated thread of the caller's host.

        Args:
            function: A plain function, which may use the blocking ``Client``.
            *args: Its positional arguments.
            **kwargs: Its keyword arguments.

        Returns:
            A future whose ``result()`` waits in virtual time. Async code awaits it instead.

        Raises:
            TypeError: The function is async.
        """
        address = self._loop.current_process().address
        host = next((each for each in self.hosts if each.address == address), self.app)
        return host.submit(function, *args, **kwargs)

    def new_lock(self, *, reentrant: bool = False) -> locks.Lock:
        """Create a lock for simulated threads.

        Args:
            reentrant: Let the holder acquire it again, like a ``threading.RLock``.

        Returns:
            An object with the methods of ``threading.Lock``.
        """
        return (locks.RLock if reentrant else locks.Lock)(self._loop.scheduler)

    def new_event(self) -> locks.Event:
        """Create an event for simulated threads.

        Returns:
            An object with the methods of ``threading.Event``.
        """
        return locks.Event(self._loop.scheduler)

    def new_queue(self) -> locks.Queue[Any]:
        """Create a queue for simulated threads.

        Returns:
            An object with the methods of ``queue.SimpleQueue``.
        """
        return locks.Queue(self._loop.scheduler)

    # Leadership

    def leader(self) -> SimulatedMember | None:
        """Find the current leader.

        Returns:
            The member that a majority of the voters follows, or None if there is none. Paused
            members do not count.
        """
        serving = {
            each: each._serving
            for each in self.members
            if each._serving and not (each.is_paused or each._is_standalone)
        }
        views = {each.id: (each.raft.leader, each.raft.term) for each in serving.values()}
        for member, server in serving.items():
            if server.raft.is_leader:
                voters = [each for each in server.membership.cluster.members if not each.is_learner]
                if sum(views.get(each.id) == views[server.id] for each in voters) > len(voters) / 2:
                    return member
        return None

    @blocks_in_threads
    async def wait_for_leader(
        self, timeout_seconds: float = LEADER_SECONDS, *, other_than: SimulatedMember | None = None
    ) -> SimulatedMember:
        """Wait until a majority of the voters follows one leader.

        Args:
            timeout_seconds: The maximum time to wait.
            other_than: A member to ignore. A leader that was just isolated counts as the leader
                until the others notice, so pass it here to wait for its successor.

        Returns:
            The leader.

        Raises:
            LocalMemberError: No leader was elected in time.
        """
        deadline = self._loop.now + timeout_seconds
        while (leader := self.leader()) is None or leader is other_than:
            if self._loop.now >= deadline:
                raise LocalMemberError(f"no leader within {timeout_seconds} s")
            await asyncio.sleep(_POLL_SECONDS)
        return leader

    @blocks_in_threads
    async def move_leader(
        self, member: SimulatedMember, timeout_seconds: float = CHANGE_SECONDS
    ) -> None:
        """Transfer leadership, like ``etcdctl move-leader``.

        Args:
            member: The next leader.
            timeout_seconds: How long to retry the transfer.

        Raises:
            LocalMemberError: The cluster rejected the transfer.
        """
        move = partial(administration.move_leader, member.peer_url)
        await self._on_leader(f"move_leader {member.name}", move, timeout_seconds)

    # Membership

    @blocks_in_threads
    async def add_member(
        self, *flags: str, start: bool = True, timeout_seconds: float = CHANGE_SECONDS
    ) -> SimulatedMember:
        """Add a voter to the running cluster.

        Args:
            *flags: Additional etcd flags for the new member.
            start: Whether to start the member. A voter counts toward the quorum either way.
            timeout_seconds: How long to retry the change until the cluster accepts it.

        Returns:
            The new member.

        Raises:
            LocalMemberError: The cluster rejected the change, or the member failed to start.
        """
        return await self._add(self._new_member(*flags), False, start, timeout_seconds)

    @blocks_in_threads
    async def add_learner(
        self, *flags: str, start: bool = True, timeout_seconds: float = CHANGE_SECONDS
    ) -> SimulatedMember:
        """Add a learner, which is a non-voting member, to the running cluster.

        Args:
            *flags: Additional etcd flags for the new member.
            start: Whether to start the member.
            timeout_seconds: How long to retry the change until the cluster accepts it.

        Returns:
            The new member.

        Raises:
            LocalMemberError: The cluster rejected the change, or the member failed to start.
        """
        return await self._add(self._new_member(*flags), True, start, timeout_seconds)

    @blocks_in_threads
    async def promote(
        self, learner: SimulatedMember, timeout_seconds: float = CHANGE_SECONDS
    ) -> None:
        """Promote a learner to a voter as soon as it has caught up.

        Args:
            learner: The member to promote.
            timeout_seconds: How long to retry the change.

        Raises:
            LocalMemberError: The cluster rejected the change.
        """
        promote = partial(administration.promote, learner.peer_url)
        await self._on_leader(f"promote {learner.name}", promote, timeout_seconds)

    @blocks_in_threads
    async def remove(
        self, member: SimulatedMember, timeout_seconds: float = CHANGE_SECONDS
    ) -> None:
        """Remove a member from the cluster. It is killed unless it shuts down within 5 s.

        Args:
            member: The member to remove.
            timeout_seconds: How long to retry the change.

        Raises:
            LocalMemberError: The cluster rejected the change.
        """
        await self._remove(member, timeout_seconds)
        if member in self.members:
            self.members.remove(member)
        if member.is_alive:
            await asyncio.wait([member._started()], timeout=REMOVED_SECONDS)
        member.kill()

    @blocks_in_threads
    async def replace(
        self, member: SimulatedMember, timeout_seconds: float = CHANGE_SECONDS
    ) -> None:
        """Wipe a member, and make it join as a new voter with the same name and address.

        Args:
            member: A member that has lost its data, or that was removed.
            timeout_seconds: How long to retry each of the two membership changes.

        Raises:
            LocalMemberError: The cluster rejected a change, or the member failed to start.
        """
        await self._remove(member, timeout_seconds)
        member.wipe()
        await self._add(member, False, True, timeout_seconds)

    def _new_member(self, *flags: str) -> SimulatedMember:
        name = f"m{len(self._created) + 1}"
        flags = (*self._flags, *flags)
        member = SimulatedMember(self._loop, name, self._directory, flags, self._capacity)
        self._created.append(member)
        return member

    async def _add(
        self, member: SimulatedMember, is_learner: bool, start: bool, timeout_seconds: float
    ) -> SimulatedMember:
        text = f"add_{'learner' if is_learner else 'member'} {member.name}"
        add = partial(administration.add, member.peer_url, is_learner)
        find_added = partial(administration.find_added, member.peer_url)
        urls = await self._on_leader(text, add, timeout_seconds, find_added)
        if member not in self.members:
            self.members.append(member)
        member._configure([each for each in self._created if each.peer_url in urls], "existing")
        return await member.start() if start else member

    async def _remove(self, member: SimulatedMember, timeout_seconds: float) -> None:
        remove = partial(administration.remove, member.peer_url)
        await self._on_leader(f"remove {member.name}", remove, timeout_seconds)

    # Data

    @blocks_in_threads
    async def compact(
        self, revision: int | None = None, timeout_seconds: float = CHANGE_SECONDS
    ) -> int:
        """Discard the history before a revision.

        Args:
            revision: The oldest revision to keep. None stands for the current one.
            timeout_seconds: How long to retry the compaction.

        Returns:
            The oldest revision that remains.

        Raises:
            LocalMemberError: The cluster rejected the compaction.
        """
        compact = partial(administration.compact, revision)
        return await self._on_leader("compact", compact, timeout_seconds)

    @blocks_in_threads
    async def snapshot(self, timeout_seconds: float = CHANGE_SECONDS) -> Path:
        """Back up the leader's data.

        Args:
            timeout_seconds: How long to wait for a leader.

        Returns:
            A file for ``restore``, which is deleted when the simulation ends.

        Raises:
            LocalMemberError: There was no leader.
        """
        save = partial(administration.snapshot, self._directory)
        return await self._on_leader("snapshot", save, timeout_seconds)

    @blocks_in_threads
    async def restore(
        self,
        snapshot: Path | str,
        members: Sequence[SimulatedMember] | None = None,
        *,
        bump_revision: int = 0,
        new_cluster_id: bool = False,
    ) -> None:
        """Wipe all members, and start a cluster from a snapshot at the same addresses.

        Args:
            snapshot: A file from ``snapshot``, ``maintenance.snapshot`` or ``etcdctl``.
            members: The members of the restored cluster. None stands for all.
            bump_revision: The amount to add to the revision. Earlier revisions are compacted.
            new_cluster_id: Use a new ``--initial-cluster-token``. Otherwise, as in etcd, the
                cluster ID changes only if the members differ from the initial ones.

        Raises:
            LocalMemberError: The snapshot is unusable, or a member failed to start.
        """
        if not Path(snapshot).is_file():  # noqa: ASYNC240
            raise LocalMemberError(f"the snapshot {snapshot} does not exist")
        restored = sorted(members or self.members, key=self._created.index)
        for member in dict.fromkeys([*self.members, *restored]):
            member.wipe()
        self._record(f"restore {','.join(member.name for member in restored)}")
        self.members[:] = restored
        self._restores += new_cluster_id
        for member in restored:
            member._configure(
                restored, "new", f"restore-{self._restores}" if self._restores else ""
            )
            await member._restore(Path(snapshot), bump_revision)
        await self.start()

    async def _on_leader[T](
        self,
        text: str,
        change: Callable[[Member], Coroutine[Any, Any, T]],
        timeout_seconds: float,
        find_result: Callable[[Member], T | None] = lambda _: None,
    ) -> T:
        """Run an idempotent change in the leader's process, and retry it until it succeeds.

        ``find_result`` recognizes an attempt that was applied late and has cost the quorum.
        """
        self._record(text)
        deadline, problem = self._loop.now + timeout_seconds, "there is no leader"
        while (left_seconds := deadline - self._loop.now) > 0:
            leader = self.leader()
            if leader and leader._serving:
                attempt = leader.create_task(change(leader._serving))
                try:
                    await asyncio.wait([attempt], timeout=min(left_seconds, _ATTEMPT_SECONDS))
                    if attempt.done():
                        result = attempt.result()
                        await asyncio.sleep(_POLL_SECONDS)  # healthy followers apply it meanwhile
                        return result
                    problem = "the leader did not respond"
                except Refused as refused:
                    problem = str(refused)
                    if not administration.is_transient(refused):
                        break
                finally:
                    attempt.cancel()
            else:
                for member in self:
                    if member._serving and (found := find_result(member._serving)):
                        return found
            await asyncio.sleep(_RETRY_SECONDS)
        raise LocalMemberError(f"{text} failed: {problem}")
