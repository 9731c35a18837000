"""Property 5: on the same schedule, ``health_aware`` fails no more calls than ``round_robin``.

Either policy can win on one schedule, so the search only reports ``totals``. ``check`` judges a
single plan, for regression tests.
"""

from collections import Counter, defaultdict
from dataclasses import replace
from itertools import product

from etcd_pinwheel import AnswerLost

from .limits import MIN_REGRET_CALLS, MIN_REGRET_SHARE, REGRET_SEEDS
from .liveness import found_no_space, has_failed
from .proxies import is_oversized
from .record import Violation
from .runner import run

ALL = "all"


def run_twin(record):
    """Repeat a run's faults and calls with ``round_robin``."""
    return run(replace(record.plan, policy="round_robin"), faults_only=True, original=record)


def totals(record, twin):
    """Count the calls and each policy's failures, by kind of fault and route.

    A call counts for the faults that it could have met before its timeout in both runs, so its
    outcome has no effect on the selection.
    """
    counts, twins = defaultdict(Counter), {call.id: call for call in twin.calls}
    for call in record.calls:
        other = twins.get(call.id)
        if other and (kinds := _kinds(record, call) & _kinds(twin, other)):
            for group in product([*kinds, ALL], [record.plan.access, ALL]):
                counts[group]["calls"] += 1
                counts[group]["health_aware"] += not _was_served(record, call)
                counts[group]["round_robin"] += not _was_served(twin, other)
    return dict(counts)


def _kinds(record, call):
    faults = record.faults_during(call.start, call.start + call.app.timeout_seconds)
    return {fault.kind for fault in faults}


def _was_served(record, call):
    has_response = call.header or isinstance(call.error, AnswerLost) or is_oversized(call.error)
    has_response = has_response or found_no_space(record, call)
    return has_response and not record.is_from_stray(call)


def check(record):
    if record.plan.policy != "health_aware":
        return
    found = _regrets(record, MIN_REGRET_CALLS)
    for offset in range(1, REGRET_SEEDS):
        if found:
            plan = replace(record.plan, seed=record.plan.seed + offset)
            again = _regrets(run(plan, faults_only=True), 1)
            found = {group: each for group, each in found.items() if group in again}
    yield from found.values()


def _regrets(record, min_calls):
    """Compare each application's small and large reads and writes separately."""
    groups = defaultdict(list)
    for call in record.calls:
        if record.faults_during(call.start, call.end) and _had_leader(record, call):
            groups[call.app, call.prefix, call.is_write].append(call)
    failures = {
        group: [c for c in calls if has_failed(record, c)] for group, calls in groups.items()
    }
    suspects = [
        g for g, calls in groups.items() if _is_material(len(failures[g]), len(calls), min_calls)
    ]
    if not suspects:  # even a perfect twin would not be materially better
        return {}
    twin = run_twin(record)
    served = {call.id for call in twin.calls if _was_served(twin, call)}
    found = {}
    for group in suspects:
        calls, failed = groups[group], failures[group]
        twin_failures = sum(call.id not in served for call in calls)
        if _is_material(len(failed) - twin_failures, len(calls), min_calls):
            regretted = [call for call in failed if call.id in served]
            typical = regretted[len(regretted) // 2]
            text = f"{len(failed)} of {len(calls)} failed, versus {twin_failures}; {typical}"
            found[group] = Violation("regret.calls", typical.app, typical.start, text)
    return found


def _had_leader(record, call):
    return any(period.leader for period in record.oracle.periods(call.app, call.start, call.end))


def _is_material(failures, calls, min_calls):
    return failures >= max(min_calls, MIN_REGRET_SHARE * calls)
