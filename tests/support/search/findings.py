"""The open findings, and the violations that each explains. Delete a finding when it is fixed.

The first matching finding gets a violation. Keep each condition narrow, because it also hides any
new bug that matches. tests/proofs/search/test_findings.py has a shrunk plan for each finding.
"""

from etcd_pinwheel import NotSent, TimedOut, WrongCluster

from .limits import DETECTION_SECONDS, RECOVERY_SECONDS
from .oracle import LEADERLESS, LEARNER, STUCK, UNREACHABLE
from .recipes import TTL_SECONDS

CALLS = ("liveness.call", "regret.calls")
STREAMS = ("liveness.watch", "liveness.lease")
SPLIT_BRAIN = ("safety.cluster", "safety.lock", "safety.job", "safety.watch", "safety.watch_error")
SLOWDOWNS = ("bandwidth", "latency", "slow_disk")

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
        self.record, self.plan, self.rule = record, record.plan, violation.rule
        self.app, self.call = violation.app, violation.call
        self.error = self.call and self.call.error
        self.start = violation.seconds
        self.end = self.call.end if self.call else self.start

    @property
    def periods(self):
        start = self.start - TTL_SECONDS if self.rule == "liveness.lease" else self.start
        return self.record.oracle.periods(self.app, start, self.end)

    @property
    def states(self):
        """The states of the members that the call or stream may have used."""
        endpoint = self.error and self.error.endpoint
        return {state for period in self.periods for state in period.states_behind(endpoint)}

    def had_fault(self, *names):
        """Return whether a fault with one of these kinds or variants was active."""
        faults = self.record.faults_during(self.start - DETECTION_SECONDS, self.end)
        return any(fault.kind in names or fault.variant in names for fault in faults)

    def logged(self, name, **fields):
        """Return whether the client has logged an event. It does not log every repetition."""
        return any(
            (event.host, event.name) == (self.app.name, name)
            and event.seconds <= self.end
            and fields.items() <= event.fields.items()
            for event in self.record.timeline
        )

    def had_slow_call(self, seconds):
        calls = self.record.apps[self.app].calls
        return any(c.end - c.start > seconds and c.end <= self.end for c in calls)


# The cluster ID check


@finding(*SPLIT_BRAIN, *STREAMS)
def stray_member_behind_dns(case):
    """A DNS name counts as one endpoint, so its other addresses cannot outvote a stray member."""
    return case.plan.access == "dns" and case.had_fault("stray")


@finding("safety.cluster")
def stray_member_at_startup(case):
    """A client that first hears only from a stray member stays with it against the majority."""
    first = next(call for call in case.record.apps[case.app].calls if call.header)
    return case.record.is_from_stray(first) and not case.app.is_new


@finding(*CALLS)
def login_hides_wrong_cluster(case):
    """If the cluster ID check blocks the login, the call raises ``NotSent``."""
    return type(case.error) is NotSent and isinstance(case.error.__cause__, WrongCluster)


@finding(*CALLS)
def restore_to_one_member(case):
    """After a restore to a minority of the endpoints, ``NotSent`` hides the new cluster ID."""
    return (
        type(case.error) is NotSent
        and case.had_fault("restore")
        and case.logged("endpoint_in_wrong_cluster")
    )


# One address


@finding(*CALLS, *STREAMS)
def one_address_partitioned_member(case):
    """Behind a load balancer or DNS name, a client stays with a member that has no quorum."""
    return _has_hidden_alternative(case, LEADERLESS, STUCK)


@finding(*CALLS, *STREAMS)
def one_address_hung_member(case):
    """Behind a load balancer or DNS name, only the keepalive ping detects a hung member."""
    return _has_hidden_alternative(case, UNREACHABLE)


@finding(*CALLS, *STREAMS)
def one_address_learner(case):
    """Behind a load balancer or DNS name, a client stays with a learner."""
    return _has_hidden_alternative(case, LEARNER)


@finding("liveness.call")
def one_address_never_retries(case):
    """With one endpoint, there is no per-attempt timeout, so a dropped write is not retried."""
    has_one_endpoint = case.plan.size == 1 or not case.plan.lists_members
    is_lost = case.call.is_write and case.call.is_unknown and case.app.retry != "safe"
    periods = case.record.oracle.periods(case.app, case.start - 1, case.end)
    return has_one_endpoint and is_lost and len({each.leader for each in periods}) > 1


def _has_hidden_alternative(case, *states):
    lasting = [each for each in case.periods if each.is_served and each.end - each.start > 1]
    has_state = any(state in each.states.values() for each in lasting for state in states)
    return has_state and not case.plan.lists_members


# Attempts


@finding(*CALLS)
def write_to_leaderless_member(case):
    """A write does not require a leader, so a member that has none keeps it until the timeout."""
    call = case.call
    is_lost = call.is_write and call.is_unknown and case.app.retry == "safe"
    return is_lost and LEADERLESS in case.states


@finding("liveness.call")
def first_call_never_fails_over(case):
    """A call or login that starts before the client has connected gets no per-attempt timeout."""
    is_timeout = isinstance(case.error, TimedOut) or isinstance(case.error.__cause__, TimedOut)
    return case.call.is_first and is_timeout and case.error.attempts <= 1


@finding("regret.calls")
def exactly_once_on_slow_disks(case):
    """Per-attempt timeouts abandon exactly-once writes that slow disks would have completed."""
    is_guarded = case.call.is_write and case.app.retry == "exactly_once"
    return is_guarded and case.had_fault("slow_disk") and _was_cut_short(case)


@finding("regret.calls")
def slow_request_cut_short(case):
    """Per-attempt timeouts abandon requests that a slow link or disk would have completed."""
    return case.had_fault(*SLOWDOWNS) and _was_cut_short(case)


def _was_cut_short(case):
    return case.logged("call_retried", cause="cut_short")


@finding(*CALLS, "recovery.call")
def held_writes_outlast_stall(case):
    """Quorum checks back off during a stall, so writes stay held after it has ended."""
    is_held = case.call.is_write and (not case.error or type(case.error) is NotSent)
    earlier = case.record.oracle.periods(case.app, case.start - RECOVERY_SECONDS, case.start)
    return (
        case.plan.policy == "health_aware"
        and is_held
        and any(not period.is_served for period in earlier)
        and case.periods[-1].is_served
    )


# Stream checks and estimates


@finding("liveness.watch")
def silent_witness_delays_streams(case):
    """A stream check asks only one other member, and waits 3 s if that one is silent too."""
    states = case.periods[-1].states.values()
    silent = sum(state in (UNREACHABLE, STUCK, LEADERLESS) for state in states)
    return case.plan.lists_members and silent > 1


@finding("recovery.detection", "liveness.watch")
def one_slow_call_blinds_checks(case):
    """The latency of a client's last call never expires, and scales the stream checks' patience."""
    calls = [c for c in case.record.apps[case.app].calls if c.header and c.end <= case.start]
    last = max(calls, key=lambda call: call.end, default=None)
    if last is not None and last.end - last.start > 0.25:
        return True
    # The calls of recipes are not recorded
    is_idle = last is None or last.end < case.record.repaired_at
    return is_idle and "jobs" in case.app.recipes and _had_slow_member(case)


@finding("recovery.detection", "liveness.watch")
def stream_checks_stay_backed_off(case):
    """After a slowdown, stream checks need many long intervals to return to their usual rate."""
    return case.plan.lists_members and _had_slow_member(case)


def _had_slow_member(case):
    faults = case.record.faults_during(0, case.start - DETECTION_SECONDS)
    return any(fault.kind in SLOWDOWNS for fault in faults)


@finding("recovery.leader")
def slow_write_diverts_writes(case):
    """One slow write ends the preference for the leader, and only writes to it can restore that."""
    return case.had_slow_call(0.02)


# Maintenance and cleanup


@finding("liveness.stop", "liveness.watch")
def streams_delay_graceful_stop(case):
    """Streams stay on a member after its GOAWAY, so it waits for its whole grace period."""
    if case.rule == "liveness.watch":  # a removed member gets no events during that time
        return case.had_fault("remove_member") and not case.plan.lists_members
    return any(app.recipes for app in case.plan.apps)


@finding("liveness.maintenance")
def move_leader_retry_is_dropped(case):
    """A write that the leader rejected during a transfer is retried on a follower, and dropped."""
    return case.call.is_unknown and case.logged("call_retried", cause="no_leader")


@finding("safety.leak")
def timer_outlives_close(case):
    """A request that ``close()`` aborts sets the channel's timer again."""
    return set(case.record.apps[case.app].leaks) == {"timer waking.<locals>.wake"}
