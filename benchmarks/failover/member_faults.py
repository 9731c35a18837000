"""The combined effect of overlapping faults on each member.

A member's state is derived from all of its active faults, so the end of one fault never repairs
another. For example, a rolling restart does not start a member that another fault has killed.
"""

from __future__ import annotations

import asyncio
from contextlib import suppress
from typing import Final

from ...server_stub.local import LocalMemberError
from .scenario import Fault, Kind
from .testbed import Heal, Testbed

REMOVES_VOTER: Final = (Kind.KILL, Kind.STOP, Kind.PAUSE, Kind.PARTITION)


class MemberFaults:
    """The active faults of a testbed's members."""

    def __init__(self, testbed: Testbed) -> None:
        self._testbed = testbed
        self._active: dict[str, list[Fault]] = {name: [] for name in testbed.members}
        self._locks = {name: asyncio.Lock() for name in testbed.members}
        self._down: set[str] = set()
        self._paused: set[str] = set()
        self._heals: dict[tuple[str, Kind], Heal] = {}

    def can_vote(self, member: str) -> bool:
        """Return whether a member runs, and can reach its peers."""
        return not self._has(member, *REMOVES_VOTER)

    def is_down(self, member: str) -> bool:
        return self._has(member, Kind.KILL, Kind.STOP)

    async def add(self, member: str, fault: Fault) -> None:
        self._active[member].append(fault)
        await self._apply(member, fault.kind)

    async def remove(self, member: str, fault: Fault) -> None:
        self._active[member].remove(fault)
        await self._apply(member, fault.kind)

    def _has(self, member: str, *kinds: Kind) -> bool:
        return any(fault.kind in kinds for fault in self._active[member])

    def _latency(self, member: str, kind: Kind) -> float:
        return max((each.latency for each in self._active[member] if each.kind is kind), default=0)

    async def _apply(self, member: str, kind: Kind) -> None:
        testbed = self._testbed
        match kind:
            case Kind.PARTITION | Kind.BLACK_HOLE:
                if not self._has(member, kind):
                    self._heals.pop((member, kind))()
                elif (member, kind) not in self._heals:
                    cut = testbed.isolate if kind is Kind.PARTITION else testbed.black_hole
                    self._heals[member, kind] = cut(member)
            case Kind.DELAY:
                for peer in testbed.peers(member):
                    added = max(self._latency(member, kind), self._latency(peer, kind))
                    testbed.delay_peers(member, peer, testbed.zone_delay(member, peer) + added)
            case Kind.SLOW_DISK:
                testbed.slow_disk(member, self._latency(member, kind))
            case _:
                async with self._locks[member]:  # a graceful shutdown takes time
                    await self._apply_to_process(member)

    async def _apply_to_process(self, name: str) -> None:
        member = self._testbed.members[name]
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
                with suppress(LocalMemberError):  # it was killed after the grace period
                    await self._testbed.call(member.stop)

    def _set_paused(self, name: str, paused: bool) -> None:
        if paused and name not in self._paused:
            self._paused.add(name)
            self._testbed.members[name].pause()
        elif not paused and name in self._paused:
            self._paused.remove(name)
            self._testbed.members[name].resume()
