"""The quantities that are computed from a fleet's outcome."""

from collections import defaultdict
from collections.abc import Callable, Sequence
from math import inf
from typing import Final, TypeAlias

from ..loadgen.stats import Call
from .measures import LEASES_LOST, Measure
from .results import Outcome

PROMPT_SECONDS: Final = 2.0
"""The latency that counts as served. It leaves time for one retry of an overdue attempt."""
TOLERATED_SHARE: Final = 0.05
"""The share of a second's requests that may fail or be late in a fleet that has recovered."""
STABLE_SECONDS: Final = 2.0
"""A recovery counts only if the load continues for this long, with at least one request."""
METHOD: Final = (
    f"A fleet has recovered once {1 - TOLERATED_SHARE:.0%} of each second's requests succeed "
    f"within {PROMPT_SECONDS:g} s. That time counts from the end of the last fault, or from its "
    "start if it does not end. RPCs, new connections and logins count from the first fault until "
    "the load ends, and the RPCs include the workload."
)

Increments: TypeAlias = Sequence[tuple[float, int]]
"""The times at which a count grew, and by how much."""


def is_unserved(call: Call) -> bool:
    return bool(call.error) or call.seconds > PROMPT_SECONDS


def _recovery_seconds(run: Outcome) -> float:
    changes = (at for fault in run.injections for at in (fault.began, fault.ended))
    start = max((at for at in changes if at < run.seconds), default=0.0)
    by_second = defaultdict[int, list[Call]](list)
    for call in run.calls():
        if call.due >= start:
            by_second[int(call.due - start)].append(call)
    for _, calls in sorted(by_second.items(), reverse=True):
        unserved = [call.due for call in calls if is_unserved(call)]
        if len(unserved) > TOLERATED_SHARE * len(calls):
            last = max(unserved)
            is_served = any(call.due > last for call in run.calls())
            return last - start if is_served and last < run.seconds - STABLE_SECONDS else inf
    return 0.0


def rpcs(run: Outcome) -> Increments:
    return [(each.at, each.rpcs) for each in run.served]


def logins(run: Outcome) -> Increments:
    return [(each.at, each.logins) for each in run.served]


def connections(run: Outcome) -> Increments | None:
    fleet = run.recording.fleet
    return None if not fleet or fleet.connections is None else [(at, 1) for at in fleet.connections]


def since_fault(run: Outcome, increments: Increments) -> Increments:
    """Return the increments from the first fault until the end of the load, in order."""
    return sorted(each for each in increments if run.injected_at <= each[0] < run.seconds)


def _per_client(name: str, count: Callable[[Outcome], Increments | None]) -> Measure:
    def of(run: Outcome) -> float | None:
        if (increments := count(run)) is None:
            return None
        return sum(amount for _, amount in since_fault(run, increments)) / run.recording.clients

    return Measure(f"{name} per client", "per client", of)


RECOVERY_TIME: Final = Measure("time to recover", "s", _recovery_seconds)
RPCS: Final = _per_client("RPCs", rpcs)
CONNECTIONS: Final = _per_client("connections", connections)
LOGINS: Final = _per_client("logins", logins)
MEASURES: Final = (RECOVERY_TIME, LEASES_LOST, RPCS, CONNECTIONS, LOGINS)
