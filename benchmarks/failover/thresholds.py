"""The comparison of results with a scenario's thresholds."""

from dataclasses import asdict, dataclass
from math import inf
from typing import Final

from .fleet_measures import CONNECTIONS, LOGINS, RECOVERY_TIME, RPCS
from .measures import FAILURE_RATE, LEASES_LOST, OUTAGE, WORST_EVENT_DELAY
from .plan import Plan
from .results import Results

_UNITS: Final = {
    "failed_percent": "%",
    **dict.fromkeys(("longest_outage", "longest_event_delay", "recovery_time"), " s"),
}


@dataclass(frozen=True)
class ThresholdCheck:
    """One policy's result for one threshold. The field names are part of the JSON output."""

    policy: str
    threshold: str
    limit: float
    observed: float
    passed: bool

    def __str__(self) -> str:
        verdict, unit = "met" if self.passed else "exceeded", _UNITS.get(self.threshold, "")
        observed = "never" if self.observed == inf else f"{self.observed:.4g}{unit}"
        values = f"{observed} (limit {self.limit:g}{unit})"
        return f"{self.policy}: {self.threshold} {verdict}: {values}"


def threshold_checks(plan: Plan, results: Results) -> list[ThresholdCheck]:
    """Judge each policy by its worst run, and by the leases that it lost in all runs."""
    limits = asdict(plan.faults[0].thresholds)  # a plan has at most one scenario file
    checks = []
    for policy in plan.judged:
        runs = [run for run in results.outcomes if run.client == policy]
        observed = {
            "failed_percent": max(FAILURE_RATE.values(runs), default=0.0),
            "longest_outage": max(OUTAGE.values(runs), default=0.0) / 1000,
            "lost_leases": sum(LEASES_LOST.values(runs)),
            "longest_event_delay": max(WORST_EVENT_DELAY.values(runs), default=0.0),
            "recovery_time": max(RECOVERY_TIME.values(runs), default=0.0),
            "rpcs_per_client": max(RPCS.values(runs), default=0.0),
            "connections_per_client": max(CONNECTIONS.values(runs), default=inf),
            "logins_per_client": max(LOGINS.values(runs), default=0.0),
        }
        checks += [
            ThresholdCheck(policy, key, limit, observed[key], passed=observed[key] <= limit)
            for key, limit in limits.items()
            if runs and limit is not None
        ]
    return checks
