"""One simulated cluster with its network, clients and faults."""

import asyncio
from collections.abc import Callable
from pathlib import Path
from random import Random

from etcd_pinwheel.server_stub.cluster.membership import ClusterMember
from etcd_pinwheel.server_stub.peers.receiver import ClusterInfo
from etcd_pinwheel.server_stub.peers.wire import Encoder, decode
from etcd_pinwheel.server_stub.raft.messages import Message

from .administrator import Administrator
from .booting import CLUSTER_ID, initial_cluster
from .clock import Clock
from .configs import Configuration
from .disk import Disk
from .ledger import Ledger
from .member import Member
from .nemesis import Nemesis
from .network import MessageFaults, Network
from .profile import Profile
from .rules import Rules
from .trace import Trace
from .watchers import Watcher
from .workload import Client

_SNAPSHOT_SECONDS = 0.05


class RaftCluster:
    """The state of a run. All randomness comes from one ``random``."""

    def __init__(
        self,
        random: Random,
        profile: Profile,
        directory: Path,
        show: Callable[[str], None] | None = None,
    ) -> None:
        """Create a run. ``directory`` holds the members' WALs, and ``show`` gets the trace."""
        self.random = random
        self.profile = profile
        self.clock = Clock(random.getrandbits(64))
        self.trace = Trace(self.clock, show)
        self.network = Network(self.clock, random)
        self.network.message_faults = profile.message_faults
        self.ledger = Ledger()
        self.rules = Rules(self.ledger)
        self.initial_members = tuple(range(1, profile.voters + 1))
        self.members: dict[int, Member] = {}
        self.wiped: set[int] = set()
        self.clients_run = True
        """Whether clients make new calls."""
        self.is_stranded = False
        """Whether the run ended in the known limit of removing one of two voters (ending.py)."""
        self.has_faults = True
        self.fastest_clock = 1.0
        self.clients = [Client(self, number) for number in range(profile.clients)]
        self.watchers = [Watcher(self, "w0", None), Watcher(self, "w1", b"k0")]
        if profile.has_users:
            self.clients.append(Administrator(self))
        self.nemesis = Nemesis(self)
        self._directory = directory
        self._encoder = Encoder()
        self._request_id = 0

    def begin(self) -> None:
        """Start the initial members, the clients and the faults."""
        random = self.random
        for each in self.initial_members:
            self.add(each)
            self.clock.after(random.random() * 0.1, self.members[each].start)
        for caller in (*self.clients, *self.watchers):
            self.clock.after(random.random(), caller.begin)
        self.clock.after(random.random(), self.nemesis.begin)

    # Members

    def add(self, member_id: int) -> Member:
        """Add a member with an empty disk."""
        self.rules.joined(member_id)
        member = Member(self, member_id, Disk(self._directory / f"m{member_id}"))
        self.members[member_id] = member
        return member

    def cluster_infos(self, asking: int) -> list[ClusterInfo]:
        """Return the cluster as each reachable member knows it."""
        asked = [
            member
            for member in self.members.values()
            if member.id != asking and member.is_up and not member.is_paused
        ]
        return [ClusterInfo(CLUSTER_ID, self._listed_by(member)) for member in asked]

    def _listed_by(self, member: Member) -> tuple[ClusterMember, ...]:
        """Return a member's member list, which is the initial one until it has applied that."""
        if member.applier.index < len(self.initial_members):
            return initial_cluster(self.initial_members).members
        return member.applier.membership.cluster.members

    def crashed(self, member: Member) -> None:
        """Schedule the restart of a crashed member."""
        self.clock.after(0.05 + self.random.random() * 1.2, self.revive, member)

    def revive(self, member: Member) -> None:
        """Start a stopped member, unless it must stay down."""
        if member.is_up or member.id in self.wiped:
            return
        if self.has_faults and member.was_removed:
            return
        member.start()

    def leader(self) -> Member | None:
        """Return the leader. If there are several, return the one with the highest term."""
        leaders = [each for each in self.members.values() if each.is_leader]
        return max(leaders, key=lambda each: each.raft.term, default=None)

    def configuration(self) -> Configuration:
        """Return the newest configuration that any member has applied."""
        return self.rules.configs.newest() or Configuration(
            frozenset(self.initial_members), frozenset(), frozenset()
        )

    def serving(self) -> list[int]:
        """Return the members that a client may call."""
        voters = sorted(self.configuration().voters - self.wiped)
        return voters or list(self.initial_members)

    def new_request_id(self) -> int:
        """Return a unique id for a request or a lease."""
        self._request_id += 1
        return self._request_id

    def apply_delay(self) -> float:
        """Return the delay before a committed entry is applied."""
        if not self.has_faults or not self.profile.apply_seconds:
            return 0.0
        return self.profile.apply_seconds * self.random.random()

    # The network

    def send(self, message: Message) -> bool:
        """Send a message; return False if it cannot be delivered and the sender may notice."""
        if message.to not in self.members:
            return False
        if self.profile.through_wire:
            message = decode(b"".join(self._encoder.encode(message)))
        return self.network.send(message, self._deliver)

    def _deliver(self, message: Message) -> None:
        self.members[message.to].receive(message)

    def send_snapshot(self, message: Message, database: bytes) -> asyncio.Future[bool]:
        """Send a snapshot, which takes some time. The sender always learns whether it arrived."""
        receiver = self.members.get(message.to)
        link = (message.sender, message.to)
        lost = self.random.random() < self.network.message_faults.drop
        arrived = self.clock.create_future()

        def arrive() -> None:
            ok = not lost and link not in self.network.cuts
            ok = ok and receiver is not None and receiver.is_up
            if ok and receiver is not None:
                self.nemesis.snapshot_arrives(receiver)
                receiver.receive(message, database)
            arrived.set_result(ok)

        self.clock.after(_SNAPSHOT_SECONDS * (0.2 + 2 * self.random.random()), arrive)
        return arrived

    # Recovery

    def heal(self) -> None:
        """End all faults."""
        self.has_faults = False
        self.trace.note("--", "all faults end")
        self.network.heal()
        self.network.message_faults = MessageFaults()
        for member in self.members.values():
            member.skew(1.0)
            member.disk.fails = False
            member.disk_seconds = 0.001
            member.crash_step = None
            member.resume()
            self.revive(member)
