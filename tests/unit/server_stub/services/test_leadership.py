"""Leadership: when it begins and ends, how it is proved, and streams that require a leader."""

import asyncio
from collections.abc import AsyncIterator
from typing import Any

import pytest

from etcd_pinwheel.protos import leasepb
from etcd_pinwheel.protos.errors import (
    LEADER_CHANGED,
    NO_LEADER,
    TIMEOUT,
    Refusal,
    Refused,
)
from etcd_pinwheel.server_stub.lease.lessor import REVOKES_PER_SECOND, Lessor
from etcd_pinwheel.server_stub.services.leadership import Leadership, LeaderState, Proof
from etcd_pinwheel.server_stub.services.stream_cutoff import StreamCutoff

OWN, OTHER, THIRD = 1, 2, 3
ELECTION_SECONDS = 1.0
HEARTBEAT_SECONDS = 0.1
WAIT_SECONDS = 20


def state_of(lessor: Lessor) -> LeaderState:
    return LeaderState(
        OWN,
        lessor,
        election_timeout_seconds=ELECTION_SECONDS,
        heartbeat_seconds=HEARTBEAT_SECONDS,
        now=0.0,
    )


def lessor_with(*ttls: int) -> Lessor:
    lessor = Lessor(2)
    lessor.recover(leasepb.Lease(ID=number, TTL=ttl) for number, ttl in enumerate(ttls, 1))
    return lessor


# When the lessor is primary


def test_the_first_entry_of_its_term_makes_a_leader_primary() -> None:
    lessor = lessor_with(10)
    state = state_of(lessor)
    state.led_by(OWN)
    assert not state.is_primary
    state.applied(entry_term=4, current_term=5, now=50.0)
    assert not state.is_primary, "an entry of the leader before it"
    state.applied(entry_term=5, current_term=5, now=100.0)
    assert state.is_primary
    assert lessor.lease(1).expiry == 100.0 + 10 + ELECTION_SECONDS
    state.applied(entry_term=5, current_term=5, now=105.0)
    assert lessor.lease(1).expiry == 111.0, "leases are re-armed once"


def test_followers_are_never_primary() -> None:
    state = state_of(lessor_with(10))
    state.led_by(OTHER)
    state.applied(entry_term=5, current_term=5, now=100.0)
    assert not state.is_primary


@pytest.mark.parametrize("successor", [0, OTHER])
def test_losing_leadership_demotes_the_lessor_at_once(successor: int) -> None:
    lessor = lessor_with(10)
    state = state_of(lessor)
    state.led_by(OWN)
    state.applied(5, 5, 100.0)
    state.led_by(successor)
    assert not state.is_primary
    assert lessor.expired(1e9) == []
    state.led_by(OWN)
    assert not state.is_primary, "not before an entry of its new term"
    state.applied(7, 7, 200.0)
    assert lessor.lease(1).expiry == 211.0


def test_a_new_leader_resumes_from_the_checkpoint() -> None:
    lessor = Lessor(2)
    lessor.recover([leasepb.Lease(ID=1, TTL=1000, RemainingTTL=400)])
    state = state_of(lessor)
    state.led_by(OWN)
    state.applied(2, 2, 100.0)
    assert lessor.lease(1).expiry == 100.0 + 400 + ELECTION_SECONDS


def test_a_new_leader_spreads_the_expiry_of_many_leases() -> None:
    lessor = lessor_with(*[10] * (2 * REVOKES_PER_SECOND))
    state = state_of(lessor)
    state.led_by(OWN)
    state.applied(2, 2, 0.0)
    expiries = [lease.expiry for lease in lessor.leases()]
    assert min(expiries) >= 11.0
    assert max(expiries) > 12.0


def test_changes_of_leader_are_counted() -> None:
    state = state_of(lessor_with())
    for leader in (OTHER, 0, OTHER, THIRD, THIRD, 0, 0, OWN):
        state.led_by(leader)
    assert state.changes == 4


# How long a proof holds


def test_a_confirmation_holds_for_an_election_timeout_after_its_request() -> None:
    proof = Proof(ELECTION_SECONDS, 0.0)
    assert proof.holds(1.0)
    assert not proof.holds(1.1)
    proof.given(asked_at=5.0)
    assert proof.holds(6.0)
    assert not proof.holds(6.1)


def test_a_response_to_an_earlier_request_does_not_shorten_a_confirmation() -> None:
    proof = Proof(ELECTION_SECONDS, 0.0)
    proof.given(asked_at=5.0)
    proof.given(asked_at=4.0)
    assert proof.holds(6.0)


def test_a_confirmation_counts_from_its_request() -> None:
    proof = Proof(ELECTION_SECONDS, 0.0)
    proof.given(asked_at=0.1)  # the response had been waiting while the member was paused
    assert not proof.holds(5.0)


def test_late_ticks_of_a_leader_are_reported() -> None:
    state = state_of(lessor_with())
    state.led_by(OWN)
    assert [state.ticked(now) for now in (0.1, 0.3, 0.7, 0.8)] == [False, False, True, False]
    state.led_by(OTHER)
    assert not state.ticked(5.0)


# Leadership


class FakeConsensus:
    """Raft, applier and reads in one."""

    def __init__(self) -> None:
        self.id, self.leader, self.term, self.index, self.commit_index = OWN, 0, 1, 0, 0
        self.applied_term = 1
        self.confirmations = 0
        self.refusal: Refusal | None = None
        self.in_confirmation: list[Any] = []
        self.told: list[int | str] = []

    async def confirmation(self) -> None:
        self.confirmations += 1
        for action in self.in_confirmation:
            action()
        await asyncio.sleep(0)
        if self.refusal is not None:
            raise Refused(self.refusal)

    def led_by(self, leader: int) -> None:
        self.told.append(leader)

    def term_began(self) -> None:
        self.told.append("term")


class FakeApplier:
    def __init__(self, consensus: FakeConsensus) -> None:
        self._consensus = consensus

    @property
    def term(self) -> int:
        return self._consensus.applied_term

    @property
    def index(self) -> int:
        return self._consensus.index


class Bench:
    def __init__(self, *ttls: int) -> None:
        self.now = 0.0
        self.consensus = FakeConsensus()
        self.lessor = lessor_with(*ttls)
        self.cutoff = StreamCutoff(ELECTION_SECONDS)
        consensus: Any = self.consensus
        applier: Any = FakeApplier(self.consensus)
        self.leadership = Leadership(
            self.lessor,
            consensus,
            applier,
            consensus,
            self.cutoff,
            lambda: self.now,
            lease_clock=lambda: self.now,
            election_timeout_seconds=ELECTION_SECONDS,
            heartbeat_seconds=HEARTBEAT_SECONDS,
        )
        self.state = self.leadership.state

    def led_by(self, leader: int) -> None:
        self.consensus.leader = leader
        self.consensus.term += 1
        self.leadership.refresh()

    def apply_term(self) -> None:
        self.consensus.applied_term = self.consensus.term
        self.leadership.applied()

    def take_office(self) -> None:
        self.led_by(OWN)
        self.apply_term()


@pytest.fixture
async def bench() -> AsyncIterator[Bench]:
    bench = Bench(10)
    yield bench
    bench.cutoff.stop()


async def refusal_of(wait: Any) -> Refusal | None:
    async with asyncio.timeout(WAIT_SECONDS):
        try:
            await wait
        except Refused as refused:
            return refused.refusal
    return None


async def test_changes_are_passed_on_once(bench: Bench) -> None:
    bench.led_by(OTHER)
    bench.leadership.refresh()
    bench.leadership.applied()
    bench.apply_term()
    bench.leadership.applied()
    assert bench.consensus.told == [OTHER, "term"]


async def test_the_same_leader_in_a_later_term_is_a_change(bench: Bench) -> None:
    bench.take_office()
    assert bench.state.is_primary
    bench.led_by(OWN)
    assert not bench.state.is_primary
    assert bench.consensus.told == [OWN, "term", 0, OWN]
    bench.apply_term()
    assert bench.state.is_primary


async def test_a_leader_needs_no_confirmation_within_an_election_timeout(bench: Bench) -> None:
    bench.take_office()
    await bench.leadership.prove()
    assert bench.consensus.confirmations == 0


async def test_one_confirmation_is_enough_for_an_election_timeout(bench: Bench) -> None:
    bench.take_office()
    for asked_at, confirmations in [(5.0, 1), (5.5, 1), (6.0, 1), (6.5, 2), (7.5, 2), (7.6, 3)]:
        bench.now = asked_at
        bench.leadership.ticked()
        await bench.leadership.prove()
        assert bench.consensus.confirmations == confirmations
    assert bench.leadership.late_heartbeats == 5


async def test_only_a_primary_leader_has_a_confirmation(bench: Bench) -> None:
    bench.led_by(OWN)
    assert await refusal_of(bench.leadership.prove()) is LEADER_CHANGED
    bench.led_by(OTHER)
    assert await refusal_of(bench.leadership.prove()) is LEADER_CHANGED
    assert bench.consensus.confirmations == 0


async def test_a_resumed_leader_confirms_its_leadership_once(bench: Bench) -> None:
    bench.take_office()
    bench.now = 5.0
    await bench.leadership.prove()
    assert bench.consensus.confirmations == 1
    bench.leadership.ticked()
    await bench.leadership.prove()
    assert bench.consensus.confirmations == 1


async def test_a_request_from_before_a_pause_confirms_nothing(bench: Bench) -> None:
    bench.take_office()
    bench.now = 5.0

    def stop() -> None:
        bench.consensus.in_confirmation.clear()
        bench.now = 9.0
        bench.leadership.ticked()

    bench.consensus.in_confirmation.append(stop)
    await bench.leadership.prove()
    assert bench.consensus.confirmations == 2


@pytest.mark.parametrize("refusal", [TIMEOUT, LEADER_CHANGED])
async def test_a_failed_confirmation_raises(bench: Bench, refusal: Refusal) -> None:
    bench.take_office()
    bench.now = 5.0
    bench.consensus.refusal = refusal
    assert await refusal_of(bench.leadership.prove()) is LEADER_CHANGED


@pytest.mark.parametrize("successors", [[OTHER], [0], [OTHER, OWN]])
async def test_a_leader_change_during_a_confirmation_is_detected(
    bench: Bench, successors: list[int]
) -> None:
    bench.take_office()
    bench.now = 5.0

    def change() -> None:
        for leader in successors:
            bench.led_by(leader)
        bench.apply_term()

    bench.consensus.in_confirmation.append(change)
    assert await refusal_of(bench.leadership.prove()) is LEADER_CHANGED


async def test_waiting_for_a_leader(bench: Bench) -> None:
    waiting = asyncio.create_task(bench.leadership.wait_for_leader(deadline=7.0))
    await asyncio.sleep(0)
    bench.led_by(OTHER)
    assert await waiting == OTHER
    bench.led_by(0)
    bench.now = 7.0
    assert await refusal_of(bench.leadership.wait_for_leader(deadline=7.0)) is NO_LEADER


# Streams that require a leader


class Source:
    """A stream that yields what the test puts in, and records its end."""

    def __init__(self) -> None:
        self.queue: asyncio.Queue[int | None] = asyncio.Queue()
        self.ended = False

    async def replies(self) -> Any:
        try:
            while (reply := await self.queue.get()) is not None:
                yield reply
        finally:
            self.ended = True


@pytest.fixture
def source() -> Source:
    return Source()


async def test_a_stream_with_a_leader_yields_all_replies(bench: Bench, source: Source) -> None:
    for reply in (1, 2, None):
        source.queue.put_nowait(reply)
    got = [reply async for reply in bench.cutoff.while_led(source.replies())]
    assert got == [1, 2]
    assert source.ended


async def test_a_waiting_stream_is_ended(bench: Bench, source: Source) -> None:
    stream = bench.cutoff.while_led(source.replies())
    reading = asyncio.create_task(anext(stream))
    await asyncio.sleep(0)
    bench.cutoff.end_all()
    assert await refusal_of(reading) is NO_LEADER
    assert source.ended
    assert not reading.cancelled()


async def test_a_stream_is_ended_after_its_current_response_is_sent(
    bench: Bench, source: Source
) -> None:
    source.queue.put_nowait(1)
    stream = bench.cutoff.while_led(source.replies())
    assert await anext(stream) == 1
    bench.cutoff.end_all()
    assert await refusal_of(anext(stream)) is NO_LEADER
    assert source.ended


async def test_a_canceled_stream_is_not_rejected(bench: Bench, source: Source) -> None:
    stream = bench.cutoff.while_led(source.replies())
    reading = asyncio.create_task(anext(stream))
    await asyncio.sleep(0)
    bench.cutoff.end_all()
    reading.cancel()
    with pytest.raises(asyncio.CancelledError):
        await reading
    assert source.ended


async def test_streams_end_after_three_election_timeouts_without_a_leader(
    bench: Bench, source: Source, monkeypatch: pytest.MonkeyPatch
) -> None:
    armed: list[tuple[float, Any]] = []
    loop_call_later = bench.cutoff._loop.call_later

    def call_later(delay: float, callback: Any) -> Any:
        armed.append((delay, callback))
        return loop_call_later(3600.0, callback)

    monkeypatch.setattr(bench.cutoff._loop, "call_later", call_later)
    bench.led_by(OTHER)
    assert armed == []
    bench.led_by(0)
    bench.led_by(0)
    assert [delay for delay, _ in armed] == [3 * ELECTION_SECONDS]
    timer = bench.cutoff._timer
    assert timer is not None
    bench.led_by(OTHER)
    assert timer.cancelled(), "an election in time ends no stream"
