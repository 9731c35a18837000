"""The open findings, and the violations that each explains. Delete a finding when it is fixed.

The first matching finding gets a violation. Keep each condition narrow, because it also hides any
new bug that matches. tests/proofs/search/test_findings.py has a shrunk plan for each finding.
"""

from .ledger import LARGE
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
    """On a slow link, the check's round trips use up the timeout of a new client's first call."""
    is_slow = any(
        (fault.kind, fault.variant) == ("latency", "clients") and fault.amount >= 0.25
        for fault in case.faults
    )
    return is_slow and case.app.is_new and case.record.plan.size > 1


@finding("liveness.call")
def checks_miss_a_narrow_peer_link(case):
    """Behind a load balancer, a member passes quorum checks while a large write is stuck in it."""
    is_narrow = any((fault.kind, fault.variant) == ("bandwidth", "peers") for fault in case.faults)
    is_large_write = case.call.is_write and case.call.prefix == LARGE
    return is_narrow and is_large_write and case.record.plan.has_load_balancer
