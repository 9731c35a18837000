"""The kinds of faults, and their combined effect on the members of a local or simulated cluster.

A member's state is derived from all of its active faults, so the end of one fault never repairs
another. For example, a rolling restart does not start a member that another fault has killed.
"""

import asyncio
from abc import ABC, abstractmethod
from collections import defaultdict
from collections.abc import Callable, Iterable
from dataclasses import dataclass
from enum import StrEnum
from typing import Final, Protocol, TypeAlias

LEADER, FOLLOWER, MINORITY, MAJORITY, ALL = "leader", "follower", "minority", "majority", "all"
ROLES: Final = (LEADER, FOLLOWER, MINORITY, MAJORITY, ALL)

Heal: TypeAlias = Callable[[], None]


class Kind(StrEnum):
    """The kinds of faults. The values are those of a scenario file."""

    KILL = "kill"
    STOP = "stop"
    PAUSE = "pause"
    STALL = "stall"
    PARTITION = "partition"
    """The member reaches clients, but not its peers."""
    BLACK_HOLE = "black-hole"
    """The member reaches its peers, but the network drops its clients' packets."""
    DELAY = "delay"
    SLOW_DISK = "slow-disk"
    RESTART = "restart"
    MOVE_LEADER = "move-leader"
    ROLLING_RESTART = "rolling-restart"
    ROLLING_DEFRAG = "rolling-defrag"

    @property
    def is_rolling(self) -> bool:
        """Whether the fault visits every member in turn, so that it has no target."""
        return self in (Kind.ROLLING_RESTART, Kind.ROLLING_DEFRAG)

    @property
    def is_operation(self) -> bool:
        """Whether the fault ends by itself, so that it has no duration."""
        return self.is_rolling or self in (Kind.RESTART, Kind.MOVE_LEADER)

    @property
    def has_latency(self) -> bool:
        return self in (Kind.DELAY, Kind.SLOW_DISK)

    @property
    def depends_on_clients(self) -> bool:
        """Whether clients change its course. A member that stops waits for their requests."""
        return self.is_operation or self.has_latency or self is Kind.STOP


REMOVES_VOTER: Final = (Kind.KILL, Kind.STOP, Kind.PAUSE, Kind.PARTITION)


@dataclass(frozen=True)
class Fault:
    """A fault, with its place in a timeline. Times are in seconds."""

    kind: Kind
    target: str = FOLLOWER
    """One of ``ROLES``, which is resolved when the fault begins, or a member's name."""
    at: float = 2.0
    duration: float | None = None
    """None: until the end of the timeline, unless the fault is an operation."""
    latency: float = 0.0
    """The time that is added to each peer message or fsync, or each pause of a stall."""

    def __str__(self) -> str:
        return f"{self.kind}-{self.target}"

    @property
    def is_sustained(self) -> bool:
        return self.duration is None and not self.kind.is_operation


class Process(Protocol):
    """What local and simulated members have in common."""

    @property
    def name(self) -> str: ...
    @property
    def endpoint(self) -> str: ...
    def launch(self) -> None: ...
    def kill(self) -> None: ...
    def pause(self) -> None: ...
    def resume(self) -> None: ...


class MemberFaults[Member: Process](ABC):
    """The active faults of a cluster's members, which are identified by name.

    It injects the kinds that are a state of a member. A stall and the operations are sequences of
    these or of requests, which the caller times.
    """

    def __init__(self, members: Iterable[Member]) -> None:
        self.members = {member.name: member for member in members}
        self._active = defaultdict[str, list[Fault]](list)
        self._locks = defaultdict[str, asyncio.Lock](asyncio.Lock)
        self._down: set[str] = set()
        self._paused: set[str] = set()
        self._heals: dict[tuple[str, Kind], Heal] = {}
        self._usual_delays: dict[frozenset[str], float] = {}

    async def inject(self, member: str, fault: Fault) -> None:
        """Start a fault. Raises ``LocalMemberError`` if a stopping member had to be killed."""
        self._active[member].append(fault)
        await self._apply(member, fault.kind)

    async def repair(self, member: str, fault: Fault) -> None:
        """End a fault. A member that was down is launched, but not awaited."""
        self._active[member].remove(fault)
        await self._apply(member, fault.kind)

    def can_vote(self, member: str) -> bool:
        """Return whether a member runs, and can reach its peers."""
        return not self._has(member, *REMOVES_VOTER)

    def is_down(self, member: str) -> bool:
        return self._has(member, Kind.KILL, Kind.STOP)

    def set_usual_delay(self, one: str, other: str, seconds: float) -> None:
        """Set the one-way delay between two members, to which a delay fault adds."""
        self._usual_delays[frozenset((one, other))] = seconds
        self._update_delay(one, other)

    def _has(self, member: str, *kinds: Kind) -> bool:
        return any(fault.kind in kinds for fault in self._active[member])

    def _latency(self, member: str, kind: Kind) -> float:
        return max((each.latency for each in self._active[member] if each.kind is kind), default=0)

    async def _apply(self, name: str, kind: Kind) -> None:
        match kind:
            case Kind.KILL | Kind.STOP | Kind.PAUSE:
                async with self._locks[name]:  # a graceful shutdown takes time
                    await self._update_process(name)
            case Kind.PARTITION | Kind.BLACK_HOLE:
                if not self._has(name, kind):
                    self._heals.pop((name, kind))()
                elif (name, kind) not in self._heals:
                    cut = self._partition if kind is Kind.PARTITION else self._black_hole
                    self._heals[name, kind] = cut(self.members[name])
            case Kind.DELAY:
                for peer in self.members:
                    if peer != name:
                        self._update_delay(name, peer)
            case Kind.SLOW_DISK:
                self._slow_disk(self.members[name], self._latency(name, kind))
            case _:
                raise ValueError(f"{kind} is not a state of a member")

    def _update_delay(self, one: str, other: str) -> None:
        usual = self._usual_delays.get(frozenset((one, other)), 0.0)
        added = max(self._latency(one, Kind.DELAY), self._latency(other, Kind.DELAY))
        self._delay(self.members[one], self.members[other], usual + added)

    async def _update_process(self, name: str) -> None:
        member = self.members[name]
        if not self.is_down(name):
            if name in self._down:
                self._down.remove(name)
                member.launch()
            self._set_paused(name, self._has(name, Kind.PAUSE))
        elif name not in self._down:
            self._down.add(name)
            if self._has(name, Kind.KILL) or name in self._paused:  # it cannot handle SIGTERM
                self._paused.discard(name)
                member.kill()
            else:
                await self._stop(member)

    def _set_paused(self, name: str, paused: bool) -> None:
        if paused and name not in self._paused:
            self._paused.add(name)
            self.members[name].pause()
        elif not paused and name in self._paused:
            self._paused.remove(name)
            self.members[name].resume()

    @abstractmethod
    async def _stop(self, member: Member) -> None: ...
    @abstractmethod
    def _partition(self, member: Member) -> Heal: ...
    @abstractmethod
    def _black_hole(self, member: Member) -> Heal: ...
    @abstractmethod
    def _delay(self, one: Member, other: Member, seconds: float) -> None: ...
    @abstractmethod
    def _slow_disk(self, member: Member, seconds: float) -> None: ...
