"""The numbers that the claims are about, each from one run of one client; None: not measured."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass
from typing import Final

from benchmarks.failover.figures import (
    BEFORE,
    DOWN,
    Span,
    answered_by,
    audit,
    audit_events,
)
from benchmarks.failover.record import GET, PUT, Sample
from benchmarks.failover.run import Outcome
from etcd_pinwheel.loadgen.stats import (
    SLOW_SECONDS,
    Call,
    Figures,
    figures,
    longest_gap,
)

DETECTED_SECONDS: Final = 2.0
"""After so long the policy should know of the fault, and no more calls fail."""
SWITCH_SECONDS: Final = 1.0
"""Connections made within this time after the pin was lost belong to the switch."""


@dataclass(frozen=True)
class Measure:
    """A number with its name and unit."""

    name: str
    unit: str
    of: Callable[[Outcome], float | None]

    def text(self, value: float) -> str:
        """Return a value as the tables show it."""
        match self.unit:
            case "%":
                return f"{value:.0f} %" if value >= 10 else f"{value:.1f} %"
            case "ms":
                return f"{value / 1000:.2f} s" if value >= 1000 else f"{value:.0f} ms"
            case "s":
                return f"{value:.1f} s"
            case _:
                return f"{value:.2f}" if value % 1 else f"{value:.0f}"


def span_of(outcome: Outcome) -> Span:
    return Span(outcome.struck, outcome.undone)


def calls_of(outcome: Outcome, kind: str = "") -> list[Call]:
    """Return the calls of one kind, or all."""
    calls = outcome.recording.calls
    return [call for call in calls if not kind or call.kind == kind]


def sums_of(outcome: Outcome, kind: str = "") -> Figures:
    """Sum up the calls of one kind, or all."""
    return figures(calls_of(outcome, kind), outcome.seconds)


def _share(bad: int, calls: int) -> float | None:
    return 100 * bad / calls if calls else None


def _is_bad(call: Call) -> bool:
    return bool(call.error) or call.seconds > SLOW_SECONDS


def _failed(outcome: Outcome) -> float:
    return sum(bool(call.error) for call in calls_of(outcome))


def _failed_puts(outcome: Outcome) -> float:
    return sum(bool(call.error) for call in calls_of(outcome, PUT))


def _failed_gets(outcome: Outcome) -> float:
    return sum(bool(call.error) for call in calls_of(outcome, GET))


def _bad_share(outcome: Outcome) -> float | None:
    calls = calls_of(outcome)
    return _share(sum(map(_is_bad, calls)), len(calls))


def _bad_share_during(outcome: Outcome) -> float | None:
    span = span_of(outcome)
    calls = [call for call in calls_of(outcome) if span.phase(call) == DOWN]
    return _share(sum(map(_is_bad, calls)), len(calls))


def _failed_share(outcome: Outcome) -> float | None:
    return _share(int(_failed(outcome)), len(calls_of(outcome)))


def _bad_after_detection(outcome: Outcome) -> float:
    known = outcome.struck + DETECTED_SECONDS
    calls = calls_of(outcome)
    return sum(_is_bad(call) for call in calls if known <= call.due < outcome.undone)


def _put_gap_ms(outcome: Outcome) -> float:
    return sums_of(outcome, PUT).longest_gap_ms


def _beyond_election_ms(outcome: Outcome) -> float | None:
    """Return how much longer no put succeeded than there was no leader."""
    if outcome.led_after is None:
        return None
    return _put_gap_ms(outcome) - outcome.led_after * 1000


def _lost_at(outcome: Outcome) -> float:
    """Return when the client lost its connection to the victim, or else when the fault began."""
    return next(
        (
            event.at
            for event in outcome.recording.client_events
            if event.name == "endpoint_disconnected"
            and event.endpoint == outcome.victim
            and event.at >= outcome.struck
        ),
        outcome.struck,
    )


def _new_pin_ms(outcome: Outcome) -> float | None:
    """Return how long the policy was without a pin after its connection to the victim ended."""
    lost_at = _lost_at(outcome)
    pinned = [
        event.at
        for event in outcome.recording.client_events
        if event.name == "pin_changed" and event.endpoint and event.at >= lost_at
    ]
    return (pinned[0] - lost_at) * 1000 if pinned else None


def _first_elsewhere_ms(outcome: Outcome) -> float | None:
    """Return how long the first success on another member took after the connection ended.

    It counts from when the call was due, or from the end of the connection if that was later.
    """
    lost_at = _lost_at(outcome)
    elsewhere = [
        call
        for call in calls_of(outcome)
        if not call.error and call.member != outcome.victim and call.ended > lost_at
    ]
    if not elsewhere:
        return None
    first = min(elsewhere, key=lambda call: call.ended)
    return (first.ended - max(first.due, lost_at)) * 1000


def sample_at(samples: list[Sample], at: float) -> Sample | None:
    """Return the last sample before a moment."""
    return next((each for each in reversed(samples) if each.at <= at), None)


def _sockets_before(outcome: Outcome) -> float | None:
    sample = sample_at(list(outcome.recording.sockets), outcome.struck)
    return None if sample is None else sample.total


def _sockets_after(outcome: Outcome) -> float | None:
    at = min(outcome.struck + 2 * SWITCH_SECONDS, outcome.undone)
    sample = sample_at(list(outcome.recording.sockets), at)
    return None if sample is None else sample.total


def _dialled(outcome: Outcome) -> float:
    """Count the members that were connected to in the switch away from the victim."""
    lost_at = _lost_at(outcome)
    return len(
        {
            event.endpoint
            for event in outcome.recording.client_events
            if event.name == "endpoint_connected" and 0 <= event.at - lost_at <= SWITCH_SECONDS
        }
    )


def _unevenness(outcome: Outcome) -> float | None:
    """Return the calls of the busiest member over those of the idlest, before the fault."""
    counts = answered_by(calls_of(outcome), span_of(outcome))[BEFORE]
    least = min((counts[member] for member in outcome.members), default=0)
    return max(counts.values()) / least if least else None


def _answered_by_victim(outcome: Outcome) -> float:
    counts = answered_by(calls_of(outcome), span_of(outcome))[DOWN]
    return counts[outcome.victim]


def _at_victim(outcome: Outcome) -> float:
    """Count the calls that the victim got: answered, failed, or retried on another member."""
    calls = sum(call.member == outcome.victim for call in calls_of(outcome))
    retried = sum(
        event.name == "call_retried" and event.endpoint == outcome.victim
        for event in outcome.recording.client_events
    )
    return calls + retried


def _retries(outcome: Outcome) -> float:
    return sum(event.name == "call_retried" for event in outcome.recording.client_events)


def _avoided_s(outcome: Outcome) -> float:
    """Return how long the policy avoided the victim after it was back."""
    back = outcome.undone
    avoided, since = 0.0, None
    for each in outcome.recording.endpoint_states:
        if each.endpoint != outcome.victim:
            continue
        if since is not None:
            avoided += max(0.0, each.at - max(since, back))
        since = each.at if each.reason else None
    if since is not None:
        avoided += max(0.0, outcome.seconds - max(since, back))
    return avoided


def _watch_silence_s(outcome: Outcome) -> float | None:
    """Return the longest time without an event, from the beginning of the fault."""
    if not outcome.recording.stored:
        return None
    moments = [event.at for event in outcome.recording.watched if event.at >= outcome.struck]
    return longest_gap([outcome.struck, *moments, outcome.seconds])


def _wrong_events(outcome: Outcome) -> float | None:
    if not outcome.recording.stored:
        return None
    return audit_events(outcome.recording).wrong


def _leases_lost(outcome: Outcome) -> float | None:
    lease = outcome.recording.lease
    return None if not lease.ttl else float(lease.lost_at is not None)


def _lost_writes(outcome: Outcome) -> float:
    return audit(outcome.recording).lost


def _doubled_writes(outcome: Outcome) -> float:
    return audit(outcome.recording).twice


def _stale_reads(outcome: Outcome) -> float:
    return audit(outcome.recording).stale_reads


FAILED: Final = Measure("failed calls", "", _failed)
FAILED_PUTS: Final = Measure("failed puts", "", _failed_puts)
FAILED_GETS: Final = Measure("failed reads", "", _failed_gets)
FAILED_SHARE: Final = Measure("calls failed", "%", _failed_share)
BAD_SHARE: Final = Measure("calls failed or slow", "%", _bad_share)
BAD_SHARE_DURING: Final = Measure("calls failed or slow while it lasts", "%", _bad_share_during)
BAD_AFTER_DETECTION: Final = Measure(
    f"calls failed or slow from {DETECTED_SECONDS:g} s on", "", _bad_after_detection
)
PUT_GAP: Final = Measure("longest time without a put", "ms", _put_gap_ms)
BEYOND_ELECTION: Final = Measure(
    "longest time without a put, less the election", "ms", _beyond_election_ms
)
FIRST_ELSEWHERE: Final = Measure(
    "first success on another member, after the connection ended, takes", "ms", _first_elsewhere_ms
)
NEW_PIN: Final = Measure("time from the lost connection to a new pin", "ms", _new_pin_ms)
SOCKETS_BEFORE: Final = Measure("sockets before", "", _sockets_before)
SOCKETS_AFTER: Final = Measure("sockets 2 s later", "", _sockets_after)
DIALLED: Final = Measure("members dialled meanwhile", "", _dialled)
UNEVENNESS: Final = Measure("busiest member / idlest", "", _unevenness)
ANSWERED_BY_VICTIM: Final = Measure("calls that it answers meanwhile", "", _answered_by_victim)
AT_VICTIM: Final = Measure("calls that the learner gets", "", _at_victim)
RETRIES: Final = Measure("retries", "", _retries)
AVOIDED: Final = Measure("avoided after it is back", "s", _avoided_s)
WATCH_SILENCE: Final = Measure("longest time without an event", "s", _watch_silence_s)
WRONG_EVENTS: Final = Measure("events lost, twice or out of order", "", _wrong_events)
LEASES_LOST: Final = Measure("leases lost", "", _leases_lost)
LOST_WRITES: Final = Measure("acknowledged writes lost", "", _lost_writes)
DOUBLED_WRITES: Final = Measure("writes applied twice", "", _doubled_writes)
STALE_READS: Final = Measure("stale reads", "", _stale_reads)
