"""The TTLs that clients were given hold, whichever member leads next."""

import asyncio
from collections import deque
from collections.abc import AsyncIterator, Awaitable, Callable
from random import Random
from typing import Any

import pytest

from etcd_pinwheel.protos import raftpb
from etcd_pinwheel.protos.errors import Refused
from etcd_pinwheel.server_stub.lease.lessor import Lessor
from etcd_pinwheel.server_stub.raft.config import Config
from etcd_pinwheel.server_stub.raft.core import Raft
from etcd_pinwheel.server_stub.raft.log import Log
from etcd_pinwheel.server_stub.raft.messages import Message
from etcd_pinwheel.server_stub.services.leadership import Leadership
from etcd_pinwheel.server_stub.services.lease_renewal import LeaseRenewal
from etcd_pinwheel.server_stub.services.reads import Reads
from etcd_pinwheel.server_stub.services.stream_cutoff import StreamCutoff
from tests.support.effort import scaled

FIRST, SECOND, THIRD = 1, 2, 3
LEASE, TTL_SECONDS = 7, 2
ELECTION_SECONDS, HEARTBEAT_SECONDS = 1.0, 0.1
TIMEOUT_SECONDS = 7.0


class Member:
    """A real Raft and real leases; it saves in no time, and applies with a delay."""

    def __init__(self, number: int, seed: int, clock: Callable[[], float]) -> None:
        self.core = Raft(
            Config(id=number),
            Log(),
            raftpb.HardState(),
            raftpb.ConfState(voters=[FIRST, SECOND, THIRD]),
            Random(10 * seed + number).randrange,
        )
        self.index = self.term = 0
        """Of the last applied entry."""
        self.is_busy = False
        self.lag_seconds = 0.0
        """How long after it was committed an entry is applied."""
        self._clock = clock
        self._to_apply: deque[tuple[float, raftpb.Entry]] = deque()
        """Committed entries, and since when."""
        self.lessor = Lessor(TTL_SECONDS)
        self.lessor.grant(LEASE, TTL_SECONDS, 0.0)
        fake: Any = self
        nobody: Any = None
        self.reads = Reads(
            self.core, fake, clock, 0, timeout_seconds=TIMEOUT_SECONDS, wake=lambda: None
        )
        self.cutoff = StreamCutoff(ELECTION_SECONDS)
        self.leadership = Leadership(
            self.lessor,
            self.core,
            fake,
            self.reads,
            self.cutoff,
            clock,
            lease_clock=clock,
            election_timeout_seconds=ELECTION_SECONDS,
            heartbeat_seconds=HEARTBEAT_SECONDS,
        )
        self.renewal = LeaseRenewal(
            self.lessor,
            self.leadership,
            self.reads,
            fake,
            nobody,
            nobody,
            clock,
            lease_clock=clock,
            timeout_seconds=TIMEOUT_SECONDS,
        )

    def tick(self) -> None:
        self.core.tick()
        self.leadership.ticked()

    def turn(self) -> list[Message]:
        """Do one turn; return the messages to send."""
        self.leadership.refresh()
        self.reads.ask_leader()
        messages = self.core.messages()
        if ready := self.core.ready():
            self.core.saved(ready)
            messages += self.core.messages()
        for entry in self.core.committed(100):
            self.core.applied(entry.Index)
            self._to_apply.append((self._clock(), entry))
        while self._to_apply and self._to_apply[0][0] + self.lag_seconds <= self._clock():
            _, entry = self._to_apply.popleft()
            self.index, self.term = entry.Index, entry.Term
        self.leadership.applied()
        self.reads.applied()
        self.reads.answered(self.core.reads())
        return messages

    def stop(self) -> None:
        self.cutoff.stop()
        self.reads.stop()


class LeaseCluster:
    """Three members, of which the first leads, and a client that renews with it all the time."""

    def __init__(self, seed: int) -> None:
        self.now = 0.0
        self.members = {
            number: Member(number, seed, lambda: self.now) for number in (FIRST, SECOND, THIRD)
        }
        self.tick_seconds = dict.fromkeys(self.members, HEARTBEAT_SECONDS)
        self.answers_take_seconds = 0.0
        self.is_written_to = False
        """Whether other clients have the first member propose something with every tick."""
        self.is_cut_off = False
        """Whether the first member is partitioned. Messages in flight to it still arrive."""
        self.promised = 0.0
        """Until when the lease lives, according to the first member's answers to the client."""
        self.questions = 0
        self._next_tick = dict(self.tick_seconds)
        self._under_way: list[tuple[float, Message]] = []
        self._renewing: asyncio.Task[int] | None = None
        self.members[FIRST].core.campaign()

    async def pass_time_until(self, end: float) -> None:
        while (now := min(self._next_tick.values())) < end:
            self.now = now
            for number, at in self._next_tick.items():
                if at <= now:
                    self._next_tick[number] = now + self.tick_seconds[number]
                    self.members[number].tick()
            if self.is_written_to:
                self.members[FIRST].core.propose(b"")
            await self.settle()

    async def settle(self) -> None:
        """Let all members do their turns."""
        for _ in range(10):
            while self._deliver():
                pass
            await asyncio.sleep(0)
            self._look_at_client()

    def _deliver(self) -> bool:
        for member in self.members.values():
            for message in member.turn():
                is_lost = self.is_cut_off and FIRST in (message.sender, message.to)
                delay = self.answers_take_seconds if message.to == FIRST else 0.0
                self.questions += message.type == raftpb.MsgHeartbeat and bool(message.context)
                if not is_lost:
                    self._under_way.append((self.now + delay, message))
        arrived = [each for each in self._under_way if each[0] <= self.now]
        for each in arrived:
            self._under_way.remove(each)
            self.members[each[1].to].core.step(each[1])
        return bool(arrived)

    def _look_at_client(self) -> None:
        if self._renewing is None:
            if self.members[FIRST].leadership.state.is_primary:
                self._renewing = asyncio.create_task(self.members[FIRST].renewal.renew_here(LEASE))
        elif self._renewing.done():
            if self._renewing.exception() is None:
                self.promised = self.now + self._renewing.result()
            else:
                assert isinstance(self._renewing.exception(), Refused)
            self._renewing = None

    async def lease_ends(self) -> float:
        """Return when a successor of the first member lets the lease run out."""
        successors = [self.members[SECOND].lessor, self.members[THIRD].lessor]
        while not (found := [each for each in successors if each.is_primary]):
            await self.pass_time_until(self.now + 1.0)
        end = found[0].lease(LEASE).expiry
        await self.pass_time_until(end)
        assert found[0].is_primary
        return end

    async def stop(self) -> None:
        for member in self.members.values():
            member.stop()
        if self._renewing is not None:
            await asyncio.wait([self._renewing])
            self._renewing.exception()


Make = Callable[[int], Awaitable[LeaseCluster]]


@pytest.fixture
async def make() -> AsyncIterator[Make]:
    """Create a cluster whose client has received a response."""
    made: list[LeaseCluster] = []

    async def make(seed: int) -> LeaseCluster:
        made.append(LeaseCluster(seed))
        await made[-1].settle()
        assert made[-1].promised == TTL_SECONDS
        return made[-1]

    yield make
    for harness in made:
        await harness.stop()


@pytest.mark.parametrize("seed", range(0, 8, scaled(4, 1)))
@pytest.mark.parametrize("tick_seconds", [0.1, 0.19, 0.29, 0.5])
@pytest.mark.scaled
async def test_leases_stay_valid_when_the_leaders_ticks_are_always_late(
    make: Make, tick_seconds: float, seed: int
) -> None:
    """It believes for too long that it leads, after it has lost its followers."""
    harness = await make(seed)
    harness.tick_seconds[FIRST] = tick_seconds
    start = 3 + seed / 7
    await harness.pass_time_until(start)
    harness.is_cut_off = True
    assert await harness.lease_ends() >= harness.promised > start


async def test_leases_stay_valid_across_a_leader_transfer(make: Make) -> None:
    """It is elected at once, just after its predecessor has proved that it leads."""
    harness = await make(0)
    await harness.pass_time_until(3.0)
    questions = harness.questions
    for _ in range(20):
        if harness.questions == questions:
            await harness.pass_time_until(harness.now + 1.5 * HEARTBEAT_SECONDS)
    start = harness.now
    first, second = harness.members[FIRST].core, harness.members[SECOND].core
    first.transfer_leader(SECOND)
    for message in first.messages():
        if message.to == SECOND:
            second.step(message)
    harness.is_cut_off = True
    await harness.settle()
    assert harness.members[SECOND].lessor.is_primary
    assert await harness.lease_ends() >= harness.promised > start


@pytest.mark.parametrize("seed", range(8))
async def test_leases_stay_valid_with_delayed_responses(make: Make, seed: int) -> None:
    """They are of followers that it had earlier."""
    harness = await make(seed)
    harness.answers_take_seconds = 0.8
    start = 3 + seed / 7
    await harness.pass_time_until(start)
    harness.is_cut_off = True
    assert await harness.lease_ends() >= harness.promised > start


async def test_leases_stay_valid_across_a_paused_leader(make: Make) -> None:
    harness = await make(0)
    await harness.pass_time_until(3.0)
    harness.is_cut_off = True
    harness.tick_seconds[FIRST] = harness._next_tick[FIRST] = 60.0
    end = await harness.lease_ends()
    harness.now = end + 60
    harness.members[FIRST].tick()
    await harness.settle()
    assert harness.promised <= end


@pytest.mark.parametrize("lag_seconds", [0.5, 1.5, 30.0])
async def test_a_leader_that_applies_late_renews_in_time(make: Make, lag_seconds: float) -> None:
    """A long queue of entries does not mean that it does not lead."""
    harness = await make(0)
    harness.is_written_to = True
    await harness.pass_time_until(2.0)
    first = harness.members[FIRST]
    first.lag_seconds = lag_seconds
    for second in range(3, 20):
        await harness.pass_time_until(second)
        assert first.index < first.core.commit_index
        assert harness.promised >= second - HEARTBEAT_SECONDS + TTL_SECONDS - ELECTION_SECONDS
        assert not first.lessor.has_expired(LEASE, harness.now)
    harness.is_written_to = False
    harness.is_cut_off = True
    assert await harness.lease_ends() >= harness.promised


@pytest.mark.parametrize("tick_seconds", [0.1, 0.29, 0.5])
async def test_a_busy_leader_confirms_once_per_election_timeout(
    make: Make, tick_seconds: float
) -> None:
    harness = await make(0)
    harness.tick_seconds[FIRST] = tick_seconds
    await harness.pass_time_until(30.0)
    assert harness.promised >= 29 + TTL_SECONDS
    assert 0 < harness.questions / 2 <= 30 / ELECTION_SECONDS
