"""The execution of a scenario's timeline, which is the same for live and simulated runs."""

import asyncio
from collections.abc import Collection, Sequence
from contextlib import suppress
from math import inf
from typing import Final

from ...base import environment
from ...client.errors import EtcdError
from ...protos.etcdserverpb import DefragmentRequest
from ...protos.rpcs import MAINTENANCE_DEFRAGMENT
from ...server_stub.faults import (
    ALL,
    FOLLOWER,
    LEADER,
    MAJORITY,
    MINORITY,
    REMOVES_VOTER,
    Fault,
    Kind,
)
from ...server_stub.local import LocalMemberError
from .results import Injection
from .testbed import POLL_SECONDS, Testbed

STALL_SECONDS: Final = 0.15
"""The length of each pause, unless the fault has a latency."""
STALL_EVERY_SECONDS: Final = 1.0
BETWEEN_MEMBERS_SECONDS: Final = 0.7
REJOIN_SECONDS: Final = 15.0
"""The longest time that a restart waits for its member, which cannot rejoin without a quorum."""
ELECTION_SECONDS: Final = 4.0
TRANSFER_SECONDS: Final = 5.0
LEADER_POLL_SECONDS: Final = 0.25


def select_members(
    fault: Fault, voters: Sequence[str], leader: str, faulted: Collection[str] = ()
) -> list[str]:
    """Resolve a fault's target. Followers without another fault are preferred."""
    followers = sorted((name for name in voters if name != leader), key=lambda n: n in faulted)
    by_role = {
        LEADER: [leader],
        FOLLOWER: followers[:1] or [leader],
        MINORITY: followers[: len(followers) // 2],
        MAJORITY: [leader, *followers[: len(voters) // 2]],
        ALL: list(voters),
    }
    return by_role.get(fault.target, [fault.target])


def _may_change_leader(fault: Injection) -> bool:
    return fault.risks_leader or fault.risks_quorum or fault.kind == Kind.MOVE_LEADER


class Injector:
    """Injects and repairs the faults of one run. Times are in seconds since ``began``."""

    def __init__(self, testbed: Testbed, leader: str, began: float) -> None:
        self.injections: list[Injection] = []
        self.election_seconds: float | None = None
        """The time from the first loss of the leader until another member led."""
        self.leader_changes: list[float] = []
        self.load_finished = asyncio.Event()
        """Set this to end the remaining faults."""
        self._testbed, self._leader, self._began = testbed, leader, began
        self._faults = testbed.faults
        self._selecting = asyncio.Lock()

    @property
    def now(self) -> float:
        return environment.monotonic() - self._began

    async def find_leader(self) -> str | None:
        """Return the current leader. Members that a fault has removed do not count."""
        voters = filter(self._faults.can_vote, self._testbed.voters)
        leader = await self._testbed.leader(sorted(voters, key=lambda name: name != self._leader))
        if leader and leader != self._leader:
            self._leader = leader
            self.leader_changes.append(self.now)
        return leader

    async def follow_leader(self) -> None:
        """Notice leader changes until the load ends. Polling costs the leader CPU time."""
        while not self.load_finished.is_set():
            await self._wait(LEADER_POLL_SECONDS)
            if any(map(_may_change_leader, self.injections)):
                await self.find_leader()

    async def inject(self, fault: Fault) -> None:
        """Wait until a fault is due, inject it, and return when it has ended."""
        await self._wait(fault.at - self.now)
        if self.load_finished.is_set():  # an overloaded run ends early
            return
        if fault.kind.is_rolling:
            await self._roll(fault)
            return
        if self.injections and (fault.target == LEADER or fault.kind is Kind.MOVE_LEADER):
            await self._wait_for_leader(fault.at + ELECTION_SECONDS)
        async with self._selecting:
            if self.injections:  # only a fault should change the leader
                await self.find_leader()
            members = select_members(fault, self._testbed.voters, self._leader, self._faulted())
            injection = self._record(fault, members)
        async with asyncio.TaskGroup() as tasks:
            acting = [tasks.create_task(self._act(fault, name, injection)) for name in members]
            if fault.kind in REMOVES_VOTER and members == [self._leader]:
                tasks.create_task(self._time_election(injection))
            await asyncio.wait(acting)
            injection.ended = self.now

    async def _wait_for_leader(self, until: float) -> None:
        while self.now < until and not self.load_finished.is_set() and not await self.find_leader():
            await self._wait(POLL_SECONDS)

    def _faulted(self) -> set[str]:
        return {name for each in self.injections if each.ended == inf for name in each.members}

    def _record(self, fault: Fault, members: Sequence[str]) -> Injection:
        faulted = {*members, *self._faulted()}
        injection = Injection(
            fault.kind,
            members,
            self.now,
            risks_leader=self._leader in faulted,
            risks_quorum=2 * len(faulted) >= len(self._testbed.voters),
        )
        self.injections.append(injection)
        return injection

    async def _roll(self, fault: Fault) -> None:
        for name in self._testbed.voters:
            if self._faults.is_down(name):  # an operator would skip it too
                continue
            injection = self._record(fault, [name])
            if self.load_finished.is_set():
                injection.error = "the load ended first; raise or omit the workload's duration"
            else:
                await self._act(fault, name, injection)
            injection.ended = self.now
            await self._wait(BETWEEN_MEMBERS_SECONDS)

    async def _act(self, fault: Fault, member: str, injection: Injection) -> None:
        ends_at = injection.began + (fault.duration or inf)
        match fault.kind:
            case Kind.RESTART:
                await self._restart(member, Fault(Kind.KILL))
            case Kind.ROLLING_RESTART:
                await self._restart(member, Fault(Kind.STOP))
            case Kind.MOVE_LEADER | Kind.ROLLING_DEFRAG:
                injection.error = await self._administer(fault.kind, member)
            case Kind.STALL:
                await self._stall(member, fault.latency or STALL_SECONDS, injection.began, ends_at)
            case _:
                await self._hold(member, fault, ends_at)

    async def _stall(self, member: str, seconds: float, due: float, until: float) -> None:
        """Pause on a fixed schedule. Members that drifted apart would never have a quorum."""
        while due < until and not self.load_finished.is_set():
            await self._hold(member, Fault(Kind.PAUSE), due + seconds)
            due += STALL_EVERY_SECONDS
            await self._wait(due - self.now)

    async def _hold(self, member: str, fault: Fault, until: float) -> None:
        with suppress(LocalMemberError):  # a stopping member was killed after the grace period
            await self._faults.inject(member, fault)
        await self._wait(until - self.now)
        await self._faults.repair(member, fault)

    async def _wait(self, seconds: float) -> None:
        """Sleep, but no longer than the load lasts."""
        with suppress(TimeoutError):
            async with asyncio.timeout(None if seconds == inf else seconds):
                await self.load_finished.wait()

    async def _restart(self, member: str, shutdown: Fault) -> None:
        await self._hold(member, shutdown, self.now)
        deadline = self.now + REJOIN_SECONDS
        while self.now < deadline and self._faults.can_vote(member):
            if self._testbed.is_ready(member):
                return
            await asyncio.sleep(POLL_SECONDS)

    async def _administer(self, kind: Kind, member: str) -> str:
        """Send an operator's request. Return why it failed, which another fault can cause."""
        testbed = self._testbed
        if not self._faults.can_vote(member):
            return "the member was down or partitioned"
        try:
            async with testbed.admin() as etcd:
                if kind is Kind.MOVE_LEADER:
                    leader = testbed.members[self._leader].endpoint
                    await etcd.maintenance.move_leader(
                        testbed.ids[member], endpoint=leader, timeout=TRANSFER_SECONDS
                    )
                else:  # like etcdctl, which defragments the leader without moving it
                    at, request = testbed.members[member].endpoint, DefragmentRequest()
                    await etcd.call(MAINTENANCE_DEFRAGMENT, request, endpoint=at, timeout=60)
        except EtcdError as error:
            return f"the request failed with {type(error).__name__}"
        return ""

    async def _time_election(self, injection: Injection) -> None:
        while self.election_seconds is None and self.now < injection.began + ELECTION_SECONDS:
            await asyncio.sleep(POLL_SECONDS)
            if await self.find_leader() not in (None, *injection.members):
                self.election_seconds = self.now - injection.began
