"""The quantities that are computed from one client's outcome. None means not measurable."""

import statistics
from bisect import bisect_left
from collections import Counter
from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass
from functools import partial
from math import inf
from typing import Final

from ..loadgen.stats import SLOW_SECONDS, Call, figures, longest_gap, percentile_ms
from .audit import audit_events, audit_writes
from .recording import GET, PUT, SERIALIZABLE_GET
from .results import BEFORE, Outcome

DETECTION_SECONDS: Final = 2.0
"""The time that a health-checking policy is allowed for detecting a fault."""
END_SECONDS: Final = 0.5
"""Failures that continue until this close to the end of a fault never stopped."""
SWITCH_SECONDS: Final = 1.0
"""Connections made this soon after the pinned one was lost are part of the switch."""


def percent(value: float) -> str:
    """Format a percentage, without rounding a partial failure to 0% or 100%."""
    if 0 < value < 0.05:
        return "<0.1%"
    return f"{value:.1f}%" if 0 < value < 9.95 or 99.5 <= value < 100 else f"{value:.0f}%"


def duration(milliseconds: float) -> str:
    return f"{milliseconds / 1000:.1f} s" if milliseconds >= 999.5 else f"{milliseconds:.0f} ms"


def _number(value: float) -> str:
    return f"{value:.2f}" if value % 1 else f"{value:.0f}"


def _seconds(value: float) -> str:
    return "never" if value == inf else f"{value:.1f} s"


_FORMATS: Final = {
    "%": percent,
    "ms": duration,
    "s": _seconds,
    "x": "{:.2f}".format,
    "": _number,
    "per client": "{:.2f}".format,
}


@dataclass(frozen=True)
class Measure:
    """A quantity with its name and unit."""

    name: str
    unit: str
    of: Callable[[Outcome], float | None]

    @property
    def heading(self) -> str:
        return self.name[0].upper() + self.name[1:]

    def values(self, outcomes: Iterable[Outcome]) -> list[float]:
        return [value for value in map(self.of, outcomes) if value is not None]

    def text(self, value: float) -> str:
        return _FORMATS[self.unit](value)

    def median(self, values: Sequence[float]) -> str:
        return self.text(statistics.median(values)) if values else "-"

    def range(self, values: Sequence[float]) -> str:
        """Format the smallest and largest value, as in ``3–12 ms``."""
        if not values:
            return "-"
        low, high = self.text(min(values)), self.text(max(values))
        unit = high.lstrip("<0123456789.")
        return high if low == high else f"{low.removesuffix(unit)}–{high}"

    def median_and_range(self, values: Sequence[float]) -> str:
        median, extent = self.median(values), self.range(values)
        return median if median == extent else f"{median} ({extent})"


def is_slow(call: Call) -> bool:
    """Return whether a request succeeded, but slowly."""
    return not call.error and call.seconds > SLOW_SECONDS


def _has_failed(call: Call) -> bool:
    return bool(call.error)


def _is_degraded(call: Call) -> bool:
    return _has_failed(call) or is_slow(call)


def _share(calls: Sequence[Call], test: Callable[[Call], bool]) -> float | None:
    return 100 * sum(map(test, calls)) / len(calls) if calls else None


def _failed(kind: str) -> Callable[[Outcome], float]:
    return lambda outcome: sum(map(_has_failed, outcome.calls(kind)))


def responses_by_member(outcome: Outcome, phase: str) -> Counter[str]:
    """Count the successful requests that each member served in a phase."""
    calls = (call for call in outcome.calls() if outcome.phase(call) == phase)
    return Counter(call.member for call in calls if not call.error)


def _outage_ms(outcome: Outcome) -> float:
    """Return the longest time without a success. Gets cannot hide an outage of puts."""
    start, end = outcome.injected_at, outcome.seconds
    successes = (call.ended for call in outcome.calls() if not call.error)
    silence = longest_gap([start, *(at for at in successes if start < at < end), end])
    return 1000 * max(silence, _longest_wait(outcome, PUT), _longest_wait(outcome, GET))


def _longest_wait(outcome: Outcome, kind: str) -> float:
    """Return the longest time from a request until any request of the same kind succeeded."""
    calls = outcome.calls(kind)
    successes = [*sorted(call.ended for call in calls if not call.error), inf]
    dues = (call.due for call in calls if call.ended > outcome.injected_at)
    waits = (min(successes[bisect_left(successes, due)], outcome.seconds) - due for due in dues)
    return max(waits, default=0.0)


def _recovery_seconds(outcome: Outcome) -> float:
    """Return the time from the fault until the last failed request was due, or inf at the end."""
    last = max((call.due for call in outcome.exposed if call.error), default=outcome.injected_at)
    has_stopped = last <= outcome.window_end - END_SECONDS
    return max(last - outcome.injected_at, 0.0) if has_stopped else inf


def _degraded_after_detection(outcome: Outcome) -> float:
    detected = outcome.injected_at + DETECTION_SECONDS
    return sum(_is_degraded(call) for call in outcome.exposed if call.due >= detected)


def _beyond_election_ms(outcome: Outcome) -> float | None:
    if outcome.election_seconds is None:
        return None
    gap_ms = figures(outcome.calls(PUT), outcome.seconds).longest_gap_ms
    return gap_ms - outcome.election_seconds * 1000


def _puts_beyond_transfers(outcome: Outcome) -> float:
    transfers = max(len(outcome.recording.terms) - 1, 0)
    return max(_failed(PUT)(outcome) - transfers, 0)


def _disconnected_at(outcome: Outcome) -> float:
    """Return when the connection to the faulted member ended, or else when the fault began."""
    return next(
        (
            event.at
            for event in outcome.recording.client_events
            if event.name == "endpoint_disconnected"
            and event.endpoint == outcome.faulted
            and event.at >= outcome.injected_at
        ),
        outcome.injected_at,
    )


def _new_pin_ms(outcome: Outcome) -> float | None:
    lost_at = _disconnected_at(outcome)
    pinned = [
        event.at
        for event in outcome.recording.client_events
        if event.name == "pin_changed" and event.endpoint and event.at >= lost_at
    ]
    return (pinned[0] - lost_at) * 1000 if pinned else None


def _first_elsewhere_ms(outcome: Outcome) -> float | None:
    """Time the first success on another member, from the disconnect or from when it was due."""
    lost_at = _disconnected_at(outcome)
    elsewhere = [
        call
        for call in outcome.calls()
        if not call.error and call.member != outcome.faulted and call.ended > lost_at
    ]
    if not elsewhere:
        return None
    first = min(elsewhere, key=lambda call: call.ended)
    return (first.ended - max(first.due, lost_at)) * 1000


def _connections_at(outcome: Outcome, at: float) -> float | None:
    samples = reversed(outcome.recording.sockets)
    return next((sample.total for sample in samples if sample.at <= at), None)


def _connections_after(outcome: Outcome) -> float | None:
    at = min(outcome.injected_at + 2 * SWITCH_SECONDS, outcome.recovered_at)
    return _connections_at(outcome, at)


def _dialed(outcome: Outcome) -> float:
    lost_at = _disconnected_at(outcome)
    return len(
        {
            event.endpoint
            for event in outcome.recording.client_events
            if event.name == "endpoint_connected" and 0 <= event.at - lost_at <= SWITCH_SECONDS
        }
    )


def _imbalance(outcome: Outcome) -> float | None:
    counts = responses_by_member(outcome, BEFORE)
    least = min((counts[member] for member in outcome.members), default=0)
    return max(counts.values()) / least if least else None


def retries_by_member(outcome: Outcome) -> Counter[str]:
    """Count the retries by the member on which the previous attempt failed."""
    events = outcome.recording.client_events
    return Counter(event.endpoint for event in events if event.name == "call_retried")


def _served_by_faulted(outcome: Outcome) -> float:
    """Count only requests issued during the fault. Earlier ones may have been served before it."""
    start, end = outcome.injected_at, outcome.recovered_at
    issued = (call for call in outcome.calls() if start <= call.due < end)
    return sum(call.member == outcome.faulted and not call.error for call in issued)


def _sent_to_faulted(outcome: Outcome) -> float:
    ended_there = sum(call.member == outcome.faulted for call in outcome.calls())
    return ended_there + retries_by_member(outcome)[outcome.faulted]


def _avoided_seconds(outcome: Outcome) -> float:
    back = outcome.recovered_at
    avoided, since = 0.0, None
    for state in outcome.recording.endpoint_states:
        if state.endpoint != outcome.faulted:
            continue
        if since is not None:
            avoided += max(0.0, state.at - max(since, back))
        since = state.at if state.reason else None
    if since is not None:
        avoided += max(0.0, outcome.seconds - max(since, back))
    return avoided


def _watch_silence_seconds(outcome: Outcome) -> float | None:
    if outcome.recording.watched is None:
        return None
    moments = [event.at for event in outcome.recording.watched if event.at >= outcome.injected_at]
    return longest_gap([outcome.injected_at, *moments, outcome.seconds])


def _failure_rate(kind: str) -> Callable[[Outcome], float | None]:
    return lambda run: _share([call for call in run.exposed if call.kind == kind], _has_failed)


def _relative_latency(kind: str, outcome: Outcome) -> float | None:
    """Divide the mean latency of a kind of request by that of the best member."""

    def counts(call: Call) -> bool:
        return call.kind == kind and call.due >= outcome.injected_at and not call.error

    by_member: dict[str, list[float]] = {}
    for call in filter(counts, outcome.recording.reference_calls):
        by_member.setdefault(call.member, []).append(call.seconds)
    own = [call.seconds for call in filter(counts, outcome.calls())]
    if not own or not by_member:
        return None
    return statistics.fmean(own) / min(map(statistics.fmean, by_member.values()))


def _backward_reads(outcome: Outcome) -> float | None:
    start = outcome.injected_at
    reads = sum(call.due >= start for call in outcome.calls(SERIALIZABLE_GET))
    backward = sum(at >= start for at in outcome.recording.backward_reads)
    return 100 * backward / reads if reads else None


def _worst_event_delay(outcome: Outcome) -> float | None:
    """Return the longest time from a put's acknowledgment to its event, in seconds."""
    arrivals = {event.number: event.at for event in outcome.recording.watched or ()}
    watched = outcome.watched_puts or outcome.calls(PUT)
    if outcome.recording.fleet and outcome.recording.watched is not None:  # it does not catch up
        arrivals = {put.number: outcome.seconds for put in watched} | arrivals
    puts = (put for put in watched if not put.error and put.number in arrivals)
    delays = [max(arrivals[put.number] - put.ended, 0.0) for put in puts]
    if outcome.calls(PUT):  # without a successful put, a stuck watch would go unnoticed
        delays.append(_longest_wait(outcome, PUT))
    return max(delays, default=None)


def _wrong_events(outcome: Outcome) -> float | None:
    return None if outcome.recording.watched is None else audit_events(outcome.recording).wrong


def _leases_lost(outcome: Outcome) -> float | None:
    recording = outcome.recording
    return float(len(recording.lost_leases)) if recording.lease.ttl else None


# The comparison table. Latency includes failed requests: otherwise a policy would look faster the
# more requests it lets time out.
FAILURE_RATE: Final = Measure("Failed requests", "%", lambda run: _share(run.exposed, _has_failed))
P99: Final = Measure(
    "p99 latency", "ms", lambda run: percentile_ms([call.seconds for call in run.exposed], 99)
)
OUTAGE: Final = Measure("Longest outage", "ms", _outage_ms)

# Thresholds and particular faults
RECOVERY: Final = Measure("time until requests stop failing", "s", _recovery_seconds)
FAILED_PUT_RATE: Final = Measure("failed puts", "%", _failure_rate(PUT))
FAILED_GET_RATE: Final = Measure("failed gets", "%", _failure_rate(GET))
RELATIVE_LATENCIES: Final = tuple(
    Measure(f"mean {kind} latency ÷ best member's", "x", partial(_relative_latency, kind))
    for kind in (PUT, GET, SERIALIZABLE_GET)
)
BACKWARD_READS: Final = Measure("reads that go backward", "%", _backward_reads)
WORST_EVENT_DELAY: Final = Measure("worst event delay", "s", _worst_event_delay)

# The claims
FAILED: Final = Measure("failed requests", "", _failed(""))
FAILED_PUTS: Final = Measure("failed puts", "", _failed(PUT))
FAILED_GETS: Final = Measure("failed gets", "", _failed(GET))
PUTS_BEYOND_TRANSFERS: Final = Measure(
    "failed puts beyond one per leader change", "", _puts_beyond_transfers
)
DEGRADED: Final = Measure(
    "failed or slow requests", "%", lambda run: _share(run.calls(), _is_degraded)
)
DEGRADED_DURING: Final = Measure(
    "failed or slow requests during the fault", "%", lambda run: _share(run.exposed, _is_degraded)
)
DEGRADED_AFTER_DETECTION: Final = Measure(
    f"failed or slow requests after the first {DETECTION_SECONDS:g} s",
    "",
    _degraded_after_detection,
)
BEYOND_ELECTION: Final = Measure("write outage minus election time", "ms", _beyond_election_ms)
FIRST_ELSEWHERE: Final = Measure("first success on another member", "ms", _first_elsewhere_ms)
NEW_PIN: Final = Measure("time from disconnect to new pin", "ms", _new_pin_ms)
CONNECTIONS_BEFORE: Final = Measure(
    "connections before the fault", "", lambda run: _connections_at(run, run.injected_at)
)
CONNECTIONS_AFTER: Final = Measure("connections 2 s into the fault", "", _connections_after)
DIALED: Final = Measure("members dialed during the switch", "", _dialed)
IMBALANCE: Final = Measure("load of the busiest member relative to the idlest", "", _imbalance)
SERVED_BY_FAULTED: Final = Measure("requests served by the faulted member", "", _served_by_faulted)
SENT_TO_FAULTED: Final = Measure("requests sent to the learner", "", _sent_to_faulted)
RETRIES: Final = Measure("retries", "", lambda run: retries_by_member(run).total())
AVOIDED: Final = Measure("time avoided after recovery", "s", _avoided_seconds)
WATCH_SILENCE: Final = Measure("longest gap between watch events", "s", _watch_silence_seconds)
WRONG_EVENTS: Final = Measure("lost, duplicated or reordered events", "", _wrong_events)
LEASES_LOST: Final = Measure("lost leases", "", _leases_lost)
LOST_WRITES: Final = Measure("lost writes", "", lambda run: audit_writes(run.recording).lost)
DUPLICATED_WRITES: Final = Measure(
    "duplicated writes", "", lambda run: audit_writes(run.recording).twice
)
STALE_READS: Final = Measure("stale reads", "", lambda run: run.recording.stale_reads)
