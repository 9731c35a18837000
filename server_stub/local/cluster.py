"""A cluster of local members."""

from __future__ import annotations

import time
from collections.abc import Collection, Iterator, Mapping, Sequence
from contextlib import ExitStack, suppress
from itertools import chain, permutations, repeat
from pathlib import Path
from types import EllipsisType
from typing import TYPE_CHECKING, Final, Self

from .base_member import READY_SECONDS, STATUS_SECONDS, AnyMember, Place
from .calls import CallFailed, Login, MemberStatus, statuses_of
from .errors import LocalMemberError
from .in_process_member import InProcessMember
from .loop_thread import LoopThread
from .membership import Membership
from .ports import HOST, ReservedPorts
from .process_member import LocalMember
from .proxy import check_delay
from .startable import Startable

if TYPE_CHECKING:
    from .network import Link, Network

DEFAULT_SIZE: Final = 3
LEADER_SECONDS: Final = 20.0
CHANGE_SECONDS: Final = 60.0
REMOVED_SECONDS: Final = 5.0
_CATCH_UP_SECONDS: Final = 5.0
_PATIENCE_SECONDS: Final = 0.5
"""Timeout of one status request, because some members may be paused."""
_POLL_SECONDS: Final = 0.02


class LocalCluster(Startable):
    """A cluster on this machine. Not thread-safe.

    A context manager that starts the cluster, and waits until all members serve clients.

    ``flags`` are etcd's, for every member. By default all members run in one thread of this
    process, which starts fastest. With ``processes`` each has its own process, which can be paused.
    With ``binary`` each is a process of that program, a real etcd. ``binaries`` makes a cluster of
    several kinds, instead of ``size`` and ``binary``: a process for each program, where None is the
    bundled server. With ``own_groups`` processes do not get a terminal's Ctrl-C. ``client_ports``
    are those of the first members; all others are free ones.

    ``partitions`` puts proxies between the members, which ``partition``, ``isolate`` and ``cut``
    need; clients still connect directly. If members use TLS between each other (``peer_scheme``),
    this requires processes on Linux.
    """

    def __init__(
        self,
        *flags: str,
        size: int = DEFAULT_SIZE,
        processes: bool = False,
        binary: Path | str | None = None,
        partitions: bool = False,
        peer_scheme: str = "http",
        environment: Mapping[str, str] | None = None,
        own_groups: bool = False,
        client_ports: Sequence[int] = (),
        binaries: Sequence[Path | str | None] | None = None,
    ) -> None:
        _check_binaries(binaries, binary, size)
        self.flags = flags
        self._own_groups = own_groups
        self._binary = binary
        self._processes = processes or binary is not None or binaries is not None
        self._peer_scheme = peer_scheme
        self._environment = environment
        self._login: Login | None = None
        self._names_given = 0
        self._ids: dict[int, str] = {}
        self._learners: set[str] = set()
        """Names of the members that were learners when they last answered."""
        self._closing = ExitStack()
        self._loop: LoopThread | None = None
        if partitions or not self._processes:
            self._loop = LoopThread("local-cluster")
            self._closing.callback(self._loop.close)
        self._network: Network | None = self._make_network() if partitions else None
        self.members: list[AnyMember] = []
        """All members that were not removed, in the order they were added."""
        try:
            self._create(binaries or [binary] * size, client_ports)
        except BaseException:
            self.close()
            raise

    # State

    @property
    def endpoints(self) -> list[str]:
        """Where clients reach the members, as host:port."""
        return [member.endpoint for member in self.members]

    def __iter__(self) -> Iterator[AnyMember]:
        return iter(self.members)

    def __getitem__(self, position: int) -> AnyMember:
        return self.members[position]

    def __len__(self) -> int:
        return len(self.members)

    def start(self) -> Self:
        """Start the members that are not running, and wait until all serve clients.

        Raises ``LocalMemberError``.
        """
        started = [member for member in self.members if not member.is_alive]
        for member in started:
            member.launch()
        self._wait_until_ready(started)
        if self._network is not None:
            self._learn_ids()
            self._network.apply()
        return self

    def _wait_until_ready(self, members: Sequence[AnyMember]) -> None:
        """Wait for all members; report one that has ended rather than those that wait for it."""
        deadline = time.monotonic() + READY_SECONDS
        for member in members:
            while not member.is_ready_in(_PATIENCE_SECONDS):
                ended = next((each for each in members if not each.is_alive), None)
                if ended is not None or time.monotonic() > deadline:
                    raise (ended or member).given_up(f"was not ready in {READY_SECONDS} s")

    def close(self) -> None:
        """Kill all members, and remove their directories."""
        with self._closing, ExitStack() as each:
            for member in self.members:
                each.callback(member.close)

    # The leader

    def log_in(self, username: str, password: str) -> None:
        """Ask the members for their status as this user, once authentication is on."""
        self._login = Login(username, password)

    def statuses(self, timeout_seconds: float = STATUS_SECONDS) -> dict[str, MemberStatus]:
        """Return the status of all members that answer, by name."""
        living = [member for member in self.members if member.is_alive]
        found = statuses_of([member.endpoint for member in living], timeout_seconds, self._login)
        answers = zip(living, found, strict=True)
        statuses = {member.name: status for member, status in answers if status is not None}
        self._learners -= set(statuses)
        self._learners |= {name for name, status in statuses.items() if status.is_learner}
        return statuses

    def leader(self, timeout_seconds: float = STATUS_SECONDS) -> AnyMember | None:
        """Return the member that a majority of the voters follows; None if there is none."""
        statuses = self.statuses(timeout_seconds)
        voters = {member.name for member in self.members} - self._learners
        quorum = len(voters) // 2 + 1
        for member in self.members:
            own = statuses.get(member.name)
            if own is None or not own.is_leader:
                continue
            followers = sum(
                name in voters and (each.leader_id, each.term) == (own.member_id, own.term)
                for name, each in statuses.items()
            )
            if followers >= quorum:
                return member
        return None

    def wait_for_leader(
        self, timeout_seconds: float = LEADER_SECONDS, *, other_than: AnyMember | None = None
    ) -> AnyMember:
        """Return the leader as soon as a majority follows it; raises ``LocalMemberError``.

        A leader that was just isolated or paused still counts until the others notice. Pass it as
        ``other_than`` to wait for its successor.
        """
        deadline = time.monotonic() + timeout_seconds
        while True:
            leader = self.leader(_PATIENCE_SECONDS)
            if leader is not None and leader is not other_than:
                return leader
            if time.monotonic() > deadline:
                statuses = "\n".join(f"{name}: {each}" for name, each in self.statuses().items())
                raise LocalMemberError(f"no leader in {timeout_seconds} s; statuses:\n{statuses}")
            time.sleep(_POLL_SECONDS)

    # Membership

    def add_member(
        self,
        *flags: str,
        start: bool = True,
        timeout_seconds: float = CHANGE_SECONDS,
        binary: Path | str | EllipsisType | None = ...,
    ) -> AnyMember:
        """Add a voter to the running cluster, start it, and return it.

        Waits until the cluster accepts it: etcd requires all members to be connected for 5 s.
        Without ``start`` it is only added, and counts for the quorum. ``binary`` is its program,
        None the bundled server; by default the cluster's ``binary``. Raises ``LocalMemberError``.
        """
        return self._add(flags, binary, start, timeout_seconds, is_learner=False)

    def add_learner(
        self,
        *flags: str,
        start: bool = True,
        timeout_seconds: float = CHANGE_SECONDS,
        binary: Path | str | EllipsisType | None = ...,
    ) -> AnyMember:
        """Like ``add_member``, but add a learner, which does not vote."""
        return self._add(flags, binary, start, timeout_seconds, is_learner=True)

    def promote(self, learner: AnyMember, timeout_seconds: float = CHANGE_SECONDS) -> None:
        """Make a learner a voter as soon as it has caught up. Raises ``LocalMemberError``.

        The member rejects most requests until it has applied its promotion. This method waits up
        to 5 s for that, and returns normally if the member is down or partitioned.
        """
        self._membership.promote(learner.peer_url, timeout_seconds)
        deadline = time.monotonic() + _CATCH_UP_SECONDS
        with suppress(CallFailed):
            while learner.status(_CATCH_UP_SECONDS).is_learner and time.monotonic() < deadline:
                time.sleep(_POLL_SECONDS)

    def remove(self, member: AnyMember, timeout_seconds: float = CHANGE_SECONDS) -> None:
        """Remove a member from the cluster, and close it. Raises ``LocalMemberError``.

        A removed member stops by itself; it is killed if it does not.
        """
        self._membership.remove(member.peer_url, timeout_seconds)
        with suppress(LocalMemberError):
            if member.is_alive:
                member.wait(REMOVED_SECONDS)
        self.members.remove(member)
        member.close()
        if self._network is not None:
            self._network.remove(member.name)

    # Network faults between members; they need ``partitions=True``

    def partition(self, *groups: Collection[AnyMember], resets: bool = False) -> None:
        """Block all traffic between members of different groups, in addition to earlier cuts.

        Members that are in no group form another one. Data is held back until ``heal``, as in a
        network that loses packets; with ``resets``, old and new connections are reset instead.
        """
        named = {member.name for group in groups for member in group}
        rest = {member.name for member in self.members} - named
        names = [*({member.name for member in group} for group in groups), rest]
        self._cut(
            [(a, b) for one, other in permutations(names, 2) for a in one for b in other], resets
        )

    def isolate(self, member: AnyMember, *, resets: bool = False) -> None:
        """Block all traffic between a member and all others, see ``partition``."""
        self.partition([member], resets=resets)

    def cut(self, sender: AnyMember, receiver: AnyMember) -> None:
        """Block the traffic from one member to another, but not in the other direction."""
        self._cut([(sender.name, receiver.name)], False)

    def delay(self, one: AnyMember, other: AnyMember, seconds: float) -> None:
        """Deliver what two members send each other so much later, as if they were far apart.

        A round trip takes twice as long. 0: no later, as at first; ``heal`` does not change it.
        """
        check_delay(seconds)
        self._learn_ids()
        self._links.delay([(one.name, other.name), (other.name, one.name)], seconds)

    def heal(self) -> None:
        """End all partitions and cuts, and deliver the data held back."""
        self._links.heal()

    def bytes_sent(self, sender: AnyMember, receiver: AnyMember) -> int:
        """Return how many bytes one member has sent to another, including snapshots."""
        return self._links.bytes_sent(sender.name, receiver.name)

    def _cut(self, links: Collection[Link], resets: bool) -> None:
        self._learn_ids()
        self._links.cut(links, resets=resets)

    @property
    def _links(self) -> Network:
        if self._network is None:
            raise LocalMemberError("the members are connected directly: pass partitions=True")
        return self._network

    # Creating members

    def _create(self, binaries: Sequence[Path | str | None], client_ports: Sequence[int]) -> None:
        size = len(binaries)
        if len(client_ports) > size:
            raise LocalMemberError(f"{len(client_ports)} client ports, but {size} member(s)")
        names = [self._new_name() for _ in range(size)]
        wanted = chain(client_ports, repeat(0))
        places = [self._new_place(name, port) for name, port in zip(names, wanted, strict=False)]
        cluster = ",".join(f"{name}={url}" for name, (_, url) in zip(names, places, strict=True))
        for name, binary, (ports, url) in zip(names, binaries, places, strict=True):
            self.members.append(self._make(name, binary, self.flags, ports, url, cluster, "new"))

    def _add(
        self,
        flags: Sequence[str],
        binary: Path | str | EllipsisType | None,
        start: bool,
        timeout_seconds: float,
        *,
        is_learner: bool,
    ) -> AnyMember:
        name = self._new_name()
        ports, url = self._new_place(name)
        try:
            added = self._membership.add(
                url, is_learner=is_learner, timeout_seconds=timeout_seconds
            )
        except BaseException:
            self._give_up_place(name, ports)
            raise
        self._ids[added.ID] = name
        if is_learner:
            self._learners.add(name)
        cluster = ",".join(f"{each.name}={each.peer_url}" for each in self.members)
        program = self._binary if isinstance(binary, EllipsisType) else binary
        member = self._make(
            name, program, (*self.flags, *flags), ports, url, f"{cluster},{name}={url}", "existing"
        )
        self.members.append(member)
        if program is not None:  # A joining etcd exits if the member that it asks is behind.
            self._wait_until_applied()
        if start:
            member.start()
        return member

    def _wait_until_applied(self) -> None:
        """Wait briefly for all members to apply the committed entries. Some may be partitioned."""
        deadline = time.monotonic() + _CATCH_UP_SECONDS
        statuses = self.statuses().values()
        committed = max((each.commit_index for each in statuses), default=0)
        while any(each.applied_index < committed for each in statuses):
            if time.monotonic() > deadline:
                return
            time.sleep(_POLL_SECONDS)
            statuses = self.statuses().values()

    def _make(
        self,
        name: str,
        binary: Path | str | None,
        flags: Sequence[str],
        ports: ReservedPorts,
        peer_url: str,
        cluster: str,
        cluster_state: str,
    ) -> AnyMember:
        place = Place(
            name=name,
            ports=ports,
            cluster=cluster,
            cluster_state=cluster_state,
            peer_scheme=self._peer_scheme,
            advertised_peer_url=peer_url,
        )
        if self._processes or binary is not None:
            return LocalMember(
                *flags,
                binary=binary,
                environment=self._environment,
                own_group=self._own_groups,
                **place,
            )
        assert self._loop is not None
        return InProcessMember(self._loop, *flags, environment=self._environment, **place)

    def _new_name(self) -> str:
        self._names_given += 1
        return f"m{self._names_given}"

    def _new_place(self, name: str, client_port: int = 0) -> tuple[ReservedPorts, str]:
        """Return ports for a new member, and its peer URL for the others."""
        ports = ReservedPorts(2, client_port)
        port = ports.numbers[1]
        if self._network is not None:
            port = self._network.add(name, port)
        return ports, f"{self._peer_scheme}://{HOST}:{port}"

    def _give_up_place(self, name: str, ports: ReservedPorts) -> None:
        ports.release()
        if self._network is not None:
            self._network.remove(name)

    def _make_network(self) -> Network:
        from .network import Network

        assert self._loop is not None
        network = Network(self._loop, lambda: self._ids, self._pids)
        self._closing.callback(network.close)
        return network

    @property
    def _membership(self) -> Membership:
        return Membership(lambda: self.wait_for_leader().endpoint)

    def _learn_ids(self) -> None:
        """Ask members for their ids, by which connections are attributed to them."""
        if len(self._ids) < len(self.members):
            statuses = self.statuses(_PATIENCE_SECONDS)
            self._ids |= {status.member_id: name for name, status in statuses.items()}

    def _pids(self) -> Mapping[int, str]:
        return {
            member.pid: member.name
            for member in self.members
            if isinstance(member, LocalMember) and member.is_alive
        }


def _check_binaries(
    binaries: Sequence[Path | str | None] | None, binary: Path | str | None, size: int
) -> None:
    if binaries is None:
        return
    if isinstance(binaries, str | Path) or not binaries:
        raise LocalMemberError(f"binaries is a list with a program for each member: {binaries!r}")
    if binary is not None or size not in (DEFAULT_SIZE, len(binaries)):
        raise LocalMemberError("binaries says how many members run what: leave out size and binary")
