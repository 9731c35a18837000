"""Detection of live runs whose results describe an overloaded machine instead of a policy."""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from itertools import pairwise
from typing import Final

from ...server_stub.faults import Kind
from ..loadgen.stats import SLOW_SECONDS
from .recording import Recording
from .results import Injection, Outcome, Results
from .scenario import Scenario

MAX_LATE_SECONDS: Final = 1.0
"""A stall as long as the election timeout is a fault in itself."""
MAX_FLEET_LATE_SECONDS: Final = 2.0
"""A fleet that reconnects needs a burst of CPU time. It must not use up a connection's timeout."""
MAX_LATE_SHARE: Final = 0.1
"""The share of requests that may count as slow before they have even started."""
SETTLE_SECONDS: Final = 4.0
"""An election this soon after a fault begins or ends is caused by it. It allows one split vote."""
_ABRUPT: Final = (Kind.KILL, Kind.PAUSE, Kind.PARTITION)
_ZONE_ROUND_TRIPS: Final = 4
"""The round trips of a request through a follower, including one that it queues behind."""


@dataclass
class Leadership:
    """The leader as the testbed saw it. None means that it found no leader."""

    expected: str = ""
    """The leader before the clients started, which determined the first fault's target."""
    at_start: str | None = None
    at_end: str | None = None
    ended: float = 0.0
    """The time of ``at_end``, which is before the sustained faults were repaired."""


def without_invalid(results: Results, scenario: Scenario, leadership: Leadership) -> Results:
    """Return the results of one run, with its invalid outcomes reported as not measured."""
    outcomes = results.outcomes
    if not outcomes:
        return results
    election = _unplanned_election(outcomes, leadership)
    cluster_problem = election or _slow_baseline(outcomes, scenario)
    if scenario.is_fleet:  # a starved fleet also makes the cluster look slow
        cluster_problem = starvation(outcomes[0].recording) or cluster_problem
    checked = Results(missing=[*results.missing])
    for run in outcomes:
        if reason := cluster_problem or starvation(run.recording):
            checked.add_invalid(run, reason)
        else:
            checked.outcomes.append(run)
    return checked


def max_late_seconds(clients: int) -> float:
    return MAX_LATE_SECONDS if clients == 1 else MAX_FLEET_LATE_SECONDS


def starvation(recording: Recording) -> str:
    """Describe how a load generator fell behind, or return "" if it kept up."""
    is_often_late = recording.late_starts > MAX_LATE_SHARE * len(recording.calls)
    if is_often_late or recording.latest_start > max_late_seconds(recording.clients):
        return f"the load generator was starved, and ran up to {recording.latest_start:.1f} s late"
    return ""


def sustainable_rate(outcomes: Sequence[Outcome], rate: float) -> int:
    """Suggest a rate after an overload: about half of what the slowest client completed."""
    successes = ([call.ended for call in run.calls() if not call.error] for run in outcomes)
    lowest = min([rate, *(len(times) / max(times) for times in successes if times)])
    return max(int(float(f"{lowest / 2:.1g}")), 1)


def _slow_baseline(outcomes: Sequence[Outcome], scenario: Scenario) -> str:
    """Detect members that could not keep up with any client even before the first fault."""
    limit = SLOW_SECONDS + _ZONE_ROUND_TRIPS * max(scenario.cluster.zones, default=0.0)
    for run in outcomes:
        end = run.injected_at - limit if run.injections else run.seconds
        slow = [call.seconds > limit for call in run.calls() if call.due < end]
        if 2 * sum(slow) <= len(slow):
            return ""
    return f"the cluster was overloaded; most requests took over {limit:.2f} s without a fault"


def _unplanned_election(outcomes: Sequence[Outcome], leadership: Leadership) -> str:
    if leadership.at_start != leadership.expected:
        return "there was an unplanned election while the clients connected"
    if outcomes[0].recording.fleet:  # an election that its load causes is part of the result
        return ""
    planned = [period for each in outcomes[0].injections for period in _election_periods(each)]
    changes = list(_term_changes(outcomes))
    # Clients see no new term if every request fails.
    if leadership.at_end is None:
        changes.append((leadership.ended - SETTLE_SECONDS, leadership.ended))
    elif leadership.at_end != leadership.expected:
        changes.append((0.0, leadership.ended))
    for after, before in changes:
        if not any(start < before and after < end for start, end in planned):
            return f"there was an unplanned election between {after:.1f} s and {before:.1f} s"
    return ""


def _election_periods(fault: Injection) -> Iterator[tuple[float, float]]:
    """Yield the periods in which a fault can cause an election."""
    if fault.kind in _ABRUPT and not fault.risks_quorum:
        if fault.risks_leader:
            yield fault.began, fault.began + SETTLE_SECONDS
        yield fault.ended, fault.ended + SETTLE_SECONDS  # a returning member may campaign
    elif fault.kind != Kind.BLACK_HOLE:
        yield fault.began, fault.ended + SETTLE_SECONDS


def _term_changes(outcomes: Sequence[Outcome]) -> Iterator[tuple[float, float]]:
    """Yield the periods between the last request of a Raft term and the next term's first."""
    first: dict[int, float] = {}
    last: dict[int, float] = {}
    for run in outcomes:
        for term, (first_at, last_at) in run.recording.terms.items():
            first[term] = min(first_at, first.get(term, first_at))
            last[term] = max(last_at, last.get(term, last_at))
    for old, new in pairwise(sorted(first)):
        yield last[old], first[new]
