"""The open findings, and the violations that each explains. Delete a finding when it is fixed.

The first matching finding gets a violation. Keep each condition narrow, because it also hides any
new bug that matches. tests/proofs/search/test_findings.py has a shrunk plan for each finding.
"""

from .limits import DETECTION_SECONDS

FINDINGS = {}


def finding(*rules):
    """Register a condition for the violations of these rules."""

    def register(condition):
        FINDINGS[condition.__name__] = rules, condition
        return condition

    return register


def attribute(record, violation):
    """Return the name of the finding that explains a violation, or None."""
    case = Case(record, violation)
    for name, (rules, condition) in FINDINGS.items():
        if violation.rule in rules and condition(case):
            return name
    return None


class Case:
    """A violation and its circumstances."""

    def __init__(self, record, violation):
        self.record, self.app, self.call = record, violation.app, violation.call
        self.start = violation.seconds
        self.end = self.call.end if self.call else self.start

    @property
    def faults(self):
        """The faults that were active, or had just ended."""
        return self.record.faults_during(self.start - DETECTION_SECONDS, self.end)


@finding("regret.calls")
def cluster_id_check_delays_first_call(case):
    """Without a majority, a slow link makes the member list use up a new client's first call."""
    is_slow = any(
        (fault.kind, fault.variant) == ("latency", "clients") and fault.amount >= 0.25
        for fault in case.faults
    )
    is_partitioned = any(
        fault.kind == "partition_clients" and 2 * len(fault.targets) > case.record.plan.size
        for fault in case.faults
    )
    return is_slow and is_partitioned and case.app.is_new
