"""A cluster of local members."""

import time
from collections.abc import Collection, Iterator, Mapping, Sequence
from contextlib import ExitStack, contextmanager, suppress
from itertools import permutations
from pathlib import Path
from types import EllipsisType
from typing import Final, Self

from .base_member import READY_SECONDS, STATUS_SECONDS, AnyMember, MemberSettings
from .calls import CallFailed, Login, MemberStatus, status_of, statuses_of
from .certificates import Certificates, ClientSettings
from .errors import LocalMemberError
from .in_process_member import InProcessMember
from .loop_thread import LoopThread
from .membership import Membership
from .ports import HOST, ReservedPorts, reserve_pairs
from .process_member import LocalMember
from .proxy import check_delay
from .startable import Startable
lazy from .network import Link, Network

DEFAULT_SIZE: Final = 3
LEADER_SECONDS: Final = 20.0
CHANGE_SECONDS: Final = 60.0
REMOVED_SECONDS: Final = 5.0
_CATCH_UP_SECONDS: Final = 5.0
_POLL_TIMEOUT_SECONDS: Final = 0.5
"""The timeout of each poll. It is short because a paused member never responds."""
_POLL_SECONDS: Final = 0.02


class LocalCluster(Startable):
    """An etcd cluster on this machine.

    Entering a ``with`` block starts the cluster and waits until all members serve clients. By
    default, the members run the bundled server in one thread of this process, which starts
    fastest. A cluster supports iteration, indexing and ``len``. Instances are not thread-safe.

        with LocalCluster(size=3) as cluster, Client(cluster.endpoints) as etcd:
            cluster.wait_for_leader().kill()
            etcd.get("key")

    Args:
        *flags: etcd flags for every member.
        size: The number of initial members.
        processes: Run each member as a subprocess, which allows pausing it.
        binary: The path of an etcd executable to run for every member. Implies ``processes``.
        partitions: Route peer traffic through proxies. ``partition``, ``isolate``, ``cut``,
            ``delay``, ``heal`` and ``bytes_sent`` require this. Clients still connect directly.
            With peer TLS, it works only with subprocess members on Linux.
        peer_scheme: ``"http"``, or ``"https"`` for peer TLS.
        environment: Additional environment variables for every member.
        own_groups: Put each subprocess in a separate process group, so that it does not receive
            the terminal's Ctrl-C. This is always the case on Windows.
        client_ports: Fixed client ports for the first members. The others get free ports.
        binaries: One executable per member, for a mixed cluster. None stands for the bundled
            server. Replaces ``size`` and ``binary``, and implies ``processes``.
        tls: Serve clients over TLS, with a generated CA and certificate. Connect with
            ``Client(cluster.endpoints, **cluster.client_settings)``. Add the flag
            ``--client-cert-auth`` for mutual TLS, and ``peer_scheme="https"`` for peer TLS.

    Raises:
        LocalMemberError: The arguments conflict, or one of ``client_ports`` is unavailable.
        TypeError: A flag is not a string.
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
        tls: bool = False,
    ) -> None:
        _check_flags(flags)
        _check_binaries(binaries, binary, size)
        self.flags = flags
        self._own_groups = own_groups
        self._binary = binary
        self._processes = processes or binary is not None or binaries is not None
        self._peer_scheme = peer_scheme
        self._environment = environment
        self._login: Login | None = None
        self._name_counter = 0
        self._ids: dict[int, str] = {}
        self._learners: set[str] = set()
        """The names of the members that were learners at their last status response."""
        self._leaving: set[str] = set()
        """The members being removed. They may exit before the removal is acknowledged."""
        self._cleanup = ExitStack()
        self._loop: LoopThread | None = None
        if partitions or not self._processes:
            self._loop = LoopThread("local-cluster")
            self._cleanup.callback(self._loop.close)
        self._network: Network | None = self._make_network() if partitions else None
        self.members: list[AnyMember] = []
        """The current members, in the order in which they were added."""
        self.client_settings = ClientSettings()
        """The keyword arguments that a client needs: the path ``ca`` with ``tls=True``, and also
        ``cert`` and ``key`` for mutual TLS. Empty without TLS."""
        self._certificates: Certificates | None = None
        try:
            if tls:
                self._certificates = Certificates(flags, for_peers=peer_scheme == "https")
                self._cleanup.callback(self._certificates.delete)
                self.client_settings = self._certificates.client_settings
            self._create_initial_members(binaries or [binary] * size, client_ports)
        except BaseException:
            self.close()
            raise

    # State

    @property
    def endpoints(self) -> list[str]:
        """The members' client addresses, as ``host:port``."""
        return [member.endpoint for member in self.members]

    def __iter__(self) -> Iterator[AnyMember]:
        return iter(self.members)

    def __getitem__(self, position: int) -> AnyMember:
        return self.members[position]

    def __len__(self) -> int:
        return len(self.members)

    def start(self) -> Self:
        """Start the members that are not running, and wait until they serve clients.

        Returns:
            The cluster itself.

        Raises:
            LocalMemberError: A member exited, or was not ready within 30 s.
        """
        started = [member for member in self.members if not member.is_alive]
        for member in started:
            member.launch()
        self._wait_until_ready(started)
        if self._network is not None:
            self._fetch_ids()
            self._network.apply()
        return self

    def _wait_until_ready(self, members: Sequence[AnyMember]) -> None:
        """Wait for all members. Blame a member that exited, not those that are waiting for it."""
        deadline = time.monotonic() + READY_SECONDS
        for member in members:
            while not member.is_ready_in(_POLL_TIMEOUT_SECONDS):
                ended = next((each for each in members if not each.is_alive), None)
                if ended is not None or time.monotonic() > deadline:
                    raise (ended or member).startup_error(f"was not ready within {READY_SECONDS} s")

    def close(self) -> None:
        """Kill all members and delete their data directories."""
        with self._cleanup, ExitStack() as each:
            for member in self.members:
                each.callback(member.close)

    # Status and leadership

    def log_in(self, username: str, password: str) -> None:
        """Set the credentials for status requests and membership changes.

        They are used only once authentication is enabled.

        Args:
            username: The name of an etcd user. Membership changes require the root role.
            password: The user's password.
        """
        self._login = Login(username, password)

    def statuses(self, timeout_seconds: float = STATUS_SECONDS) -> dict[str, MemberStatus]:
        """Request the status of all running members in parallel.

        Args:
            timeout_seconds: The timeout of each request.

        Returns:
            The statuses by member name. Members whose request failed are omitted.
        """
        running = [member for member in self.members if member.is_alive]
        endpoints = [member.endpoint for member in running]
        found = statuses_of(endpoints, timeout_seconds, self._login, self.client_settings)
        responses = zip(running, found, strict=True)
        statuses = {member.name: status for member, status in responses if status is not None}
        self._learners -= set(statuses)
        self._learners |= {name for name, status in statuses.items() if status.is_learner}
        return statuses

    def leader(self, timeout_seconds: float = STATUS_SECONDS) -> AnyMember | None:
        """Find the current leader.

        Args:
            timeout_seconds: The timeout of each status request.

        Returns:
            The member that a majority of the voters follows, or None if there is none.
        """
        statuses = self.statuses(timeout_seconds)
        voters = {member.name for member in self.members} - self._learners
        quorum = len(voters - self._leaving) // 2 + 1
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
        """Wait until a majority of the voters follows one leader.

        Args:
            timeout_seconds: The maximum time to wait.
            other_than: A member to ignore. A leader that was just isolated or paused counts as the
                leader until the others notice, so pass it here to wait for its successor.

        Returns:
            The leader.

        Raises:
            LocalMemberError: No leader was elected in time.
        """
        deadline = time.monotonic() + timeout_seconds
        while True:
            leader = self.leader(_POLL_TIMEOUT_SECONDS)
            if leader is not None and leader is not other_than:
                return leader
            if time.monotonic() > deadline:
                statuses = "\n".join(f"{name}: {each}" for name, each in self.statuses().items())
                raise LocalMemberError(
                    f"no leader within {timeout_seconds} s; statuses:\n{statuses}"
                )
            time.sleep(_POLL_SECONDS)

    # Membership

    def add_member(
        self,
        *flags: str,
        start: bool = True,
        timeout_seconds: float = CHANGE_SECONDS,
        binary: Path | str | EllipsisType | None = ...,
    ) -> AnyMember:
        """Add a voter to the running cluster.

        The change is retried until the cluster accepts it. etcd requires the existing members to
        have been connected for 5 s.

        Args:
            *flags: Additional etcd flags for the new member.
            start: Whether to start the member. A voter counts toward the quorum either way.
            timeout_seconds: How long to retry the change.
            binary: The member's executable, or None for the bundled server. Defaults to the
                cluster's ``binary``.

        Returns:
            The new member.

        Raises:
            LocalMemberError: The cluster rejected the change, or the member failed to start.
        """
        return self._add(flags, binary, start, timeout_seconds, is_learner=False)

    def add_learner(
        self,
        *flags: str,
        start: bool = True,
        timeout_seconds: float = CHANGE_SECONDS,
        binary: Path | str | EllipsisType | None = ...,
    ) -> AnyMember:
        """Add a learner, which is a non-voting member, to the running cluster.

        Args:
            *flags: Additional etcd flags for the new member.
            start: Whether to start the member.
            timeout_seconds: How long to retry the change until the cluster accepts it.
            binary: The member's executable, or None for the bundled server. Defaults to the
                cluster's ``binary``.

        Returns:
            The new member.

        Raises:
            LocalMemberError: The cluster rejected the change, or the member failed to start.
        """
        return self._add(flags, binary, start, timeout_seconds, is_learner=True)

    def promote(self, learner: AnyMember, timeout_seconds: float = CHANGE_SECONDS) -> None:
        """Promote a learner to a voter as soon as it has caught up.

        The member rejects most requests until it has applied its promotion. This method waits up
        to 5 s for that, and returns normally if the member is down or partitioned.

        Args:
            learner: The member to promote.
            timeout_seconds: How long to retry the change.

        Raises:
            LocalMemberError: The cluster rejected the change.
        """
        self._membership.promote(learner.peer_url, timeout_seconds)
        deadline = time.monotonic() + _CATCH_UP_SECONDS
        with suppress(CallFailed):
            while self._is_learner(learner) and time.monotonic() < deadline:
                time.sleep(_POLL_SECONDS)

    def _is_learner(self, member: AnyMember) -> bool:
        if self._login is None:  # the member may have its own credentials
            return member.status(_CATCH_UP_SECONDS).is_learner
        status = status_of(member.endpoint, _CATCH_UP_SECONDS, self._login, self.client_settings)
        return status.is_learner

    def remove(self, member: AnyMember, timeout_seconds: float = CHANGE_SECONDS) -> None:
        """Remove a member from the cluster, and close it.

        A removed member normally shuts itself down. It is killed if it still runs after 5 s.

        Args:
            member: The member to remove.
            timeout_seconds: How long to retry the change.

        Raises:
            LocalMemberError: The cluster rejected the change.
        """
        self._leaving.add(member.name)
        try:
            self._membership.remove(member.peer_url, timeout_seconds)
        finally:
            self._leaving.discard(member.name)
        with suppress(LocalMemberError):
            if member.is_alive:
                member.wait(REMOVED_SECONDS)
        self.members.remove(member)
        member.close()
        if self._network is not None:
            self._network.remove(member.name)

    # Network faults between members, which require partitions=True

    def partition(self, *groups: Collection[AnyMember], resets: bool = False) -> None:
        """Block all traffic between groups of members. Earlier faults stay in effect.

        By default, the traffic is held back until ``heal``, as TCP does during packet loss.

        Args:
            *groups: The groups to separate. Unlisted members form one more group.
            resets: Reset open and new connections instead of holding back their traffic.

        Raises:
            LocalMemberError: The cluster was created without ``partitions=True``.
        """
        named = {member.name for group in groups for member in group}
        rest = {member.name for member in self.members} - named
        names = [*({member.name for member in group} for group in groups), rest]
        self._cut(
            [(a, b) for one, other in permutations(names, 2) for a in one for b in other], resets
        )

    def isolate(self, member: AnyMember, *, resets: bool = False) -> None:
        """Partition one member from all the others.

        Args:
            member: The member to isolate.
            resets: Reset open and new connections instead of holding back their traffic.

        Raises:
            LocalMemberError: The cluster was created without ``partitions=True``.
        """
        self.partition([member], resets=resets)

    @contextmanager
    def isolated(self, member: AnyMember) -> Iterator[None]:
        """Isolate a member during a ``with`` block, whose end leaves other faults in effect.

        Args:
            member: The member to isolate.

        Raises:
            LocalMemberError: The cluster was created without ``partitions=True``.
        """
        self._fetch_ids()
        links = permutations([each.name for each in self.members], 2)
        heal = self._links.cut([link for link in links if member.name in link])
        try:
            yield
        finally:
            heal()

    def cut(self, sender: AnyMember, receiver: AnyMember) -> None:
        """Block the traffic between two members in one direction only.

        Args:
            sender: The member whose traffic is held back.
            receiver: The member that stops receiving it.

        Raises:
            LocalMemberError: The cluster was created without ``partitions=True``.
        """
        self._cut([(sender.name, receiver.name)], False)

    def delay(self, one: AnyMember, other: AnyMember, seconds: float) -> None:
        """Add latency between two members in both directions. ``heal`` does not remove it.

        Args:
            one: One end of the link.
            other: The other end.
            seconds: The one-way delay, which is half of the added round-trip time. 0 removes it.

        Raises:
            LocalMemberError: ``seconds`` is negative or not finite, or the cluster was created
                without ``partitions=True``.
        """
        check_delay(seconds)
        self._fetch_ids()
        self._links.delay([(one.name, other.name), (other.name, one.name)], seconds)

    def heal(self) -> None:
        """End all partitions and cuts, and deliver the traffic that was held back.

        Raises:
            LocalMemberError: The cluster was created without ``partitions=True``.
        """
        self._links.heal()

    def bytes_sent(self, sender: AnyMember, receiver: AnyMember) -> int:
        """Count the traffic from one member to another.

        Args:
            sender: The sending member.
            receiver: The receiving member.

        Returns:
            The total number of bytes, including snapshots.

        Raises:
            LocalMemberError: The cluster was created without ``partitions=True``.
        """
        return self._links.bytes_sent(sender.name, receiver.name)

    def _cut(self, links: Collection[Link], resets: bool) -> None:
        self._fetch_ids()
        self._links.cut(links, resets=resets)

    @property
    def _links(self) -> Network:
        if self._network is None:
            raise LocalMemberError("network faults require LocalCluster(partitions=True)")
        return self._network

    # Creating members

    def _create_initial_members(
        self, binaries: Sequence[Path | str | None], client_ports: Sequence[int]
    ) -> None:
        size = len(binaries)
        if len(client_ports) > size:
            raise LocalMemberError(
                "client_ports must have at most one port per member;"
                f" got {len(client_ports)} for a cluster of {size}"
            )
        names = [self._new_name() for _ in range(size)]
        pairs = reserve_pairs([*client_ports, *[0] * (size - len(client_ports))])
        addresses = [
            (ports, self._advertise(name, ports)) for name, ports in zip(names, pairs, strict=True)
        ]
        cluster = ",".join(f"{name}={url}" for name, (_, url) in zip(names, addresses, strict=True))
        for name, binary, (ports, url) in zip(names, binaries, addresses, strict=True):
            self.members.append(
                self._make_member(name, binary, self.flags, ports, url, cluster, "new")
            )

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
        ports = ReservedPorts(2)
        url = self._advertise(name, ports)
        try:
            added = self._membership.add(
                url, is_learner=is_learner, timeout_seconds=timeout_seconds
            )
        except BaseException:
            self._release_address(name, ports)
            raise
        self._ids[added.ID] = name
        if is_learner:
            self._learners.add(name)
        cluster = ",".join(f"{each.name}={each.peer_url}" for each in self.members)
        program = self._binary if isinstance(binary, EllipsisType) else binary
        member = self._make_member(
            name, program, (*self.flags, *flags), ports, url, f"{cluster},{name}={url}", "existing"
        )
        self.members.append(member)
        if program is not None:  # A joining etcd exits if it gets a stale member list.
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

    def _make_member(
        self,
        name: str,
        binary: Path | str | None,
        flags: Sequence[str],
        ports: ReservedPorts,
        peer_url: str,
        cluster: str,
        cluster_state: str,
    ) -> AnyMember:
        settings = MemberSettings(
            name=name,
            ports=ports,
            cluster=cluster,
            cluster_state=cluster_state,
            peer_scheme=self._peer_scheme,
            advertised_peer_url=peer_url,
        )
        if self._certificates is not None:
            flags = (*self._certificates.flags, *flags)
            settings["client_scheme"] = "https"
        member: AnyMember
        if self._processes or binary is not None:
            member = LocalMember(
                *flags,
                binary=binary,
                environment=self._environment,
                own_group=self._own_groups,
                **settings,
            )
        else:
            assert self._loop is not None
            member = InProcessMember(self._loop, *flags, environment=self._environment, **settings)
        member.client_settings = self.client_settings
        return member

    def _new_name(self) -> str:
        self._name_counter += 1
        return f"m{self._name_counter}"

    def _advertise(self, name: str, ports: ReservedPorts) -> str:
        """Return a new member's peer URL, and start its proxy if the cluster has partitions."""
        port = ports.numbers[1]
        if self._network is not None:
            port = self._network.add(name, port)
        return f"{self._peer_scheme}://{HOST}:{port}"

    def _release_address(self, name: str, ports: ReservedPorts) -> None:
        ports.release()
        if self._network is not None:
            self._network.remove(name)

    def _make_network(self) -> Network:
        assert self._loop is not None
        network = Network(self._loop, lambda: self._ids, self._pids)
        self._cleanup.callback(network.close)
        return network

    @property
    def _membership(self) -> Membership:
        return Membership(
            lambda: self.wait_for_leader().endpoint, self._login, self.client_settings
        )

    def _fetch_ids(self) -> None:
        """Fetch missing member IDs, which the proxies need to identify each connection's caller."""
        if len(self._ids) < len(self.members):
            statuses = self.statuses(_POLL_TIMEOUT_SECONDS)
            self._ids |= {status.member_id: name for name, status in statuses.items()}

    def _pids(self) -> Mapping[int, str]:
        return {
            member.pid: member.name
            for member in self.members
            if isinstance(member, LocalMember) and member.is_alive
        }


def _check_flags(flags: Sequence[object]) -> None:
    for flag in flags:
        if not isinstance(flag, str):
            hint = f"; to set the number of members, pass size={flag}" if type(flag) is int else ""
            raise TypeError(f"LocalCluster() flags must be strings; got {flag!r}{hint}")


def _check_binaries(
    binaries: Sequence[Path | str | None] | None, binary: Path | str | None, size: int
) -> None:
    if binaries is None:
        return
    if isinstance(binaries, str | Path) or not binaries:
        raise LocalMemberError(f"binaries must list one executable per member; got {binaries!r}")
    if binary is not None or size not in (DEFAULT_SIZE, len(binaries)):
        raise LocalMemberError("binaries cannot be combined with size or binary")
