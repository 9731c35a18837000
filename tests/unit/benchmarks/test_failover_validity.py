"""Detection of failover runs that an overloaded machine has spoiled."""

from dataclasses import replace

import pytest

from etcd_pinwheel.benchmarks.failover.faults import HANG
from etcd_pinwheel.benchmarks.failover.results import Injection, Results
from etcd_pinwheel.benchmarks.failover.validity import Leadership, without_invalid
from tests.support.benchmarks.failover_runs import outcome, put, steady

STABLE = Leadership("m2", "m2", "m2", ended=11.0)
HUNG_FOLLOWER = Injection("pause", ["m1"], 2.0, 11.1)
KILLED_LEADER = Injection("kill", ["m2"], 2.0, 11.1, risks_leader=True)


def reasons(*runs, fault=HUNG_FOLLOWER, leadership=STABLE):
    results = Results([replace(run, injections=[fault]) for run in runs])
    checked = without_invalid(results, HANG, leadership)
    assert len(checked.outcomes) + len(checked.missing) == len(runs)
    return [each.reason for each in checked.missing]


def with_election(at):
    return outcome(steady(60), terms={2: (0.0, at), 3: (at + 1.5, 10.0)})


def test_a_busy_machine_and_a_bad_policy_still_get_results():
    assert not reasons(
        outcome(steady(60), latest_start=0.7, late_starts=5), outcome(steady(60, 60))
    )


@pytest.mark.parametrize("late", [{"latest_start": 1.2}, {"latest_start": 0.4, "late_starts": 20}])
def test_only_the_starved_client_is_not_measured(late):
    (reason,) = reasons(outcome(steady(60), **late), outcome(steady(60)))
    assert "starved" in reason


def test_an_election_during_a_followers_fault_invalidates_every_client():
    expected = "there was an unplanned election between 4.0 s and 5.5 s"
    assert reasons(with_election(4.0), outcome(steady(60))) == [expected] * 2


@pytest.mark.parametrize(("at", "is_valid"), [(0.2, False), (1.98, True), (7.0, False)])
def test_killing_the_leader_explains_only_the_election_that_follows(at, is_valid):
    leadership = replace(STABLE, at_end="m3")
    assert (not reasons(with_election(at), fault=KILLED_LEADER, leadership=leadership)) == is_valid


def test_a_returning_follower_may_cause_an_election():
    assert not reasons(with_election(5.1), fault=replace(HUNG_FOLLOWER, ended=5.0))


@pytest.mark.parametrize("lost", ["at_start", "at_end"])
def test_a_lost_leader_is_detected_although_no_response_has_a_new_term(lost):
    (reason,) = reasons(outcome(steady(60, 58)), leadership=replace(STABLE, **{lost: None}))
    assert "unplanned election" in reason


def test_the_cluster_is_overloaded_only_if_every_client_is_slow_before_the_fault():
    slow, fast = (outcome([put(n, n / 10, seconds) for n in range(20)]) for seconds in (0.6, 0.01))
    assert "overloaded" in reasons(slow, slow)[0]
    assert not reasons(slow, fast)


def test_timeouts_before_the_fault_are_overload():
    timeouts = outcome([put(n, n / 10, 3.0, "TimedOut" * bool(n)) for n in range(20)])
    assert "overloaded" in reasons(timeouts)[0]


@pytest.mark.parametrize("lost_quorum", [True, False])
def test_only_a_lost_quorum_explains_a_run_that_ends_without_a_leader(lost_quorum):
    fault, leadership = (
        replace(KILLED_LEADER, risks_quorum=lost_quorum),
        replace(STABLE, at_end=None),
    )
    assert (not reasons(outcome(steady(60, 60)), fault=fault, leadership=leadership)) == lost_quorum
