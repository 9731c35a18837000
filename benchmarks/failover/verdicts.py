"""Evaluation of the claims against the results."""

from collections.abc import Sequence
from dataclasses import dataclass
from enum import Enum

from . import observations
from .claims import CLAIMS, Check, Claim, Expectation
from .clients import ClientSpec
from .measures import retries_by_member
from .plan import Plan
from .results import Outcome, Results


class Verdict(Enum):
    """Whether a measurement met its expectation."""

    MET = "as expected"
    NOT_MET = "not as expected"
    NOT_MEASURED = "not measured"
    NO_CLAIM = ""


@dataclass(frozen=True)
class Finding:
    """One client's result in one check of a claim."""

    claim: Claim
    check: Check
    client: ClientSpec
    outcomes: Sequence[Outcome]

    @property
    def values(self) -> list[float]:
        """The measure in each repeat, summed over the check's faults."""
        totals: dict[int, float] = {}
        for outcome in self.outcomes:
            if (value := self.check.measure.of(outcome)) is not None:
                totals[outcome.repeat] = totals.get(outcome.repeat, 0.0) + value
        return [totals[repeat] for repeat in sorted(totals)]

    @property
    def expectation(self) -> Expectation | None:
        return self.check.expected.get(self.client)

    @property
    def observed(self) -> str:
        return self.check.measure.median_and_range(self.values)

    @property
    def verdict(self) -> Verdict:
        if self.expectation is None:
            return Verdict.NO_CLAIM
        if not (values := self.values):
            return Verdict.NOT_MEASURED
        return Verdict.MET if self.expectation.is_met_by(values) else Verdict.NOT_MET

    def explanation(self) -> str:
        """State the expectation, the measurement, and what else these runs recorded."""
        assert self.expectation is not None
        facts = observations.streams(self.outcomes)
        if any(run.recording.calls for run in self.outcomes):
            retries = sum(retries_by_member(run)[run.faulted] for run in self.outcomes)
            facts = [
                observations.requests(self.outcomes),
                f"{retries} retried after an attempt on the faulted member",
            ]
        facts += filter(None, [observations.overload(self.outcomes)])
        return (
            f"Claim {self.claim.number}, {self.client.name}, {self.check.scenario.lower()}, "
            f"{self.check.measure.name}: expected {self.expectation.text}, observed "
            f"{self.observed}." + (f" In these runs: {'; '.join(facts)}." if facts else "")
        )


def findings(plan: Plan, results: Results) -> list[Finding]:
    """Return a finding for each client in each check that one of the plan's faults belongs to."""
    planned = {fault.name for fault in plan.faults}
    return [
        Finding(claim, check, client, _outcomes(results, check, client))
        for claim in CLAIMS
        for check in claim.checks
        if planned & {fault.name for fault in check.faults}
        for client in plan.clients
    ]


def _outcomes(results: Results, check: Check, client: ClientSpec) -> list[Outcome]:
    return [run for fault in check.faults for run in results.of(fault.name, client.name)]
