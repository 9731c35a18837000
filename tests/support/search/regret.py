"""Property 4: on the same schedule, ``health_aware`` fails no more calls than ``round_robin``."""

from collections import defaultdict
from dataclasses import replace

from .limits import MIN_REGRET_CALLS, MIN_REGRET_SHARE, REGRET_SEEDS
from .liveness import has_failed
from .record import Violation
from .runner import run


def check(record):
    if record.plan.policy != "health_aware":
        return
    found = _regrets(record)
    for offset in range(1, REGRET_SEEDS):
        if found:
            again = _regrets(run(replace(record.plan, seed=record.plan.seed + offset)))
            found = {group: each for group, each in found.items() if group in again}
    yield from found.values()


def _regrets(record):
    """Compare each application's small and large reads and writes separately."""
    groups = defaultdict(list)
    for call in record.calls:
        if call.error or record.faults_during(call.start, call.end):
            groups[call.app, call.prefix, call.is_write].append(call)
    failures = {
        group: [c for c in calls if has_failed(record, c)] for group, calls in groups.items()
    }
    suspects = [g for g, calls in groups.items() if _is_material(len(failures[g]), len(calls))]
    if not suspects:  # even a perfect twin would not be materially better
        return {}
    twin = run(replace(record.plan, policy="round_robin"))
    served = {(c.app, c.number) for c in twin.calls if c.header and not twin.is_from_stray(c)}
    found = {}
    for group in suspects:
        calls, failed = groups[group], failures[group]
        twin_failures = sum((call.app, call.number) not in served for call in calls)
        if _is_material(len(failed) - twin_failures, len(calls)):
            regretted = [call for call in failed if (call.app, call.number) in served]
            typical = regretted[len(regretted) // 2]
            text = f"{len(failed)} of {len(calls)} failed, versus {twin_failures}; {typical}"
            found[group] = Violation("regret.calls", typical.app, typical.start, text, typical)
    return found


def _is_material(failures, calls):
    return failures >= max(MIN_REGRET_CALLS, MIN_REGRET_SHARE * calls)
