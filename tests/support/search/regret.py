"""Property 4: on the same schedule, ``health_aware`` fails no more calls than ``round_robin``.

Small and large reads and writes are compared separately.
"""

from collections import defaultdict
from dataclasses import replace

from .limits import MIN_REGRET_CALLS, MIN_REGRET_SHARE, REGRET_SEEDS
from .liveness import has_failed
from .proxies import is_oversized
from .record import Violation
from .runner import run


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
    twin = run(replace(record.plan, policy="round_robin"), faults_only=True, original=record)
    responded = [call for call in twin.calls if call.header or is_oversized(call.error)]
    served = {(c.app, c.number) for c in responded if not twin.is_from_stray(c)}
    found = {}
    for group in suspects:
        calls, failed = groups[group], failures[group]
        twin_failures = sum((call.app, call.number) not in served for call in calls)
        if _is_material(len(failed) - twin_failures, len(calls), min_calls):
            regretted = [call for call in failed if (call.app, call.number) in served]
            typical = regretted[len(regretted) // 2]
            text = f"{len(failed)} of {len(calls)} failed, versus {twin_failures}; {typical}"
            found[group] = Violation("regret.calls", typical.app, typical.start, text, typical)
    return found


def _had_leader(record, call):
    return any(period.leader for period in record.oracle.periods(call.app, call.start, call.end))


def _is_material(failures, calls, min_calls):
    return failures >= max(min_calls, MIN_REGRET_SHARE * calls)
