"""The budget for extra work, its signal, and the probes that it limits."""

from collections.abc import Callable
from itertools import pairwise
from random import Random
from typing import Any

import pytest
from etcd_pinwheel.balancers.budget import RESERVE, Budget, Work

from etcd_pinwheel.balancers.api import Consistency, Failure, Health, Probed, TimerFired
from etcd_pinwheel.balancers.health_aware import HealthAwareOptions

FIVE = tuple(f"http://m{number}:2379" for number in range(5))
NO_RESPONSE = Health(serving=False, reason="Deadline Exceeded", answered=False)


def allowed(budget, work, start=0, seconds=120, **options):
    """Ask for work ten times per second while nobody responds, and return when it was allowed."""
    moments = [start + tick / 10 for tick in range(10 * seconds)]
    return [now for now in moments if budget.allows(work, now - 1, now, **options)]


@pytest.fixture
def budget():
    return Budget(lambda: 0.5)


@pytest.mark.parametrize("is_draw", [False, True])
@pytest.mark.parametrize("work", Work)
def test_trials_follow_the_reserve_at_growing_intervals(budget, work, is_draw):
    gaps = [round(b - a) for a, b in pairwise(allowed(budget, work, seconds=300, is_draw=is_draw))]
    assert gaps == sorted(gaps)
    assert 10 <= gaps[-1] <= 80


def test_expensive_work_is_rarer():
    kinds = Work.RETRY, Work.STREAM, Work.CONNECTION, Work.LOGIN
    counts = [len(allowed(Budget(lambda: 0.5), work)) for work in kinds]
    assert counts == sorted(set(counts), reverse=True)


def test_all_kinds_share_the_reserve_but_each_keeps_its_trial(budget):
    assert len(allowed(budget, Work.RETRY, seconds=1)) == RESERVE
    for work in list(Work)[1:]:
        assert allowed(budget, work, start=1, seconds=2) == [1]


def test_six_connections_to_one_address_need_no_trial(budget):
    assert all(budget.allows(Work.CHECK, 0, 0) for _ in range(int(RESERVE)))
    assert len(allowed(budget, Work.CONNECTION, seconds=1, is_draw=True)) == 6


def test_the_trials_of_a_fleet_are_spread():
    seconds = {allowed(Budget(Random(seed).random), Work.LOGIN)[1] for seed in range(50)}
    assert len(seconds) > 20


def test_work_is_free_once_a_later_request_has_a_response(budget):
    allowed(budget, Work.RETRY, seconds=1)
    budget.cluster.reached(0.5)
    assert all(budget.allows(Work.RETRY, 0.4, 1) for _ in range(1000))
    assert not budget.allows(Work.RETRY, 0.6, 1)


def test_being_overtaken_is_no_evidence_within_the_usual_latency(budget):
    allowed(budget, Work.RETRY, seconds=1)
    budget.responded(2, 2.5)
    assert not budget.allows(Work.RETRY, 0.4, 2.5)
    assert budget.allows(Work.RETRY, 0.4, 4.5)


def test_a_slow_member_behind_one_address_justifies_only_trials(budget):
    budget.responded(10, 0)
    assert not allowed(budget, Work.CONNECTION, seconds=50)
    assert allowed(budget, Work.CONNECTION, seconds=10, is_draw=True) == pytest.approx(
        [0, 3, 6.6], abs=0.1
    )


def test_one_prompt_response_after_a_stall_restores_failover(budget):
    budget.responded(10, 0)
    budget.responded(0.01, 1)
    assert budget.cluster.overdue_after(0, 1) == 2
    assert budget.allows(Work.RETRY, 1, 2)


def test_slow_responses_earn_a_tenth_of_a_request(budget):
    allowed(budget, Work.RETRY, seconds=1)
    for _ in range(9):
        budget.responded(1, 1)
    assert budget.is_exhausted
    budget.responded(1, 1)
    budget.responded(1, 1)
    assert not budget.is_exhausted


@pytest.mark.parametrize(("latencies", "is_full"), [
    ([0.01], True),
    ([1, 0.01], False),
    ([1, 0.01, 1, 0.01], False),
    ([1, 0.01, 0.01], True),
])  # fmt: skip
def test_a_slow_cluster_must_be_prompt_twice_to_refill_the_budget(budget, latencies, is_full):
    allowed(budget, Work.RETRY, seconds=1)
    for seconds in latencies:
        budget.responded(seconds, 2)
    assert (budget.spent == 0) is is_full
    assert budget.cluster.is_overloaded(2) is not is_full


def test_a_prompt_response_does_not_prolong_the_memory_of_a_slow_one(budget):
    budget.responded(1, 0)
    budget.responded(0.01, 7)
    assert not budget.cluster.is_overloaded(8)


@pytest.mark.parametrize("prompt", [None, "responded", "responded_locally"])
def test_a_very_slow_response_is_remembered_until_a_prompt_one(budget, prompt):
    budget.responded(5, 0)
    if prompt:
        getattr(budget, prompt)(0.01, 1)
    assert [budget.cluster.is_overloaded(now) for now in (7, 39, 41)] == [True, not prompt, False]


@pytest.mark.parametrize(("round_trip", "seconds"), [(0.4, 0.8), (0.3, 1.0), (0.001, 1.598)])
def test_distance_delays_the_first_suspicion_less_than_load(budget, round_trip, seconds):
    for now, latency in enumerate([round_trip, 0.4, 0.4]):
        budget.responded(latency, now)
    assert budget.cluster.suspect_after(0.5, 2) == pytest.approx(seconds)


def test_a_local_response_counts_only_if_it_is_late(budget):
    allowed(budget, Work.RETRY, seconds=1)
    budget.responded_locally(0.01, 1)
    assert budget.is_exhausted
    budget.responded_locally(0.5, 1)
    assert budget.cluster.is_overloaded(1)


def test_two_prompt_responses_on_a_stream_end_a_stall(budget):
    allowed(budget, Work.STREAM, seconds=5)
    assert budget.stream_responded(5, 5)
    budget.responded(4, 5)
    assert [budget.stream_responded(0.01, now) for now in (5.3, 5.6)] == [True, False]
    assert budget.spent == budget.cluster.is_overloaded(5.6) == 0


def test_prompt_streams_do_not_disprove_slow_disks(budget):
    budget.stream_responded(1, 0)
    budget.responded(1, 2)
    assert not any(budget.stream_responded(0.01, now) for now in (3, 4, 5))
    assert budget.cluster.is_overloaded(5)


def test_a_stream_that_stays_slow_is_asked_again_only_once(budget):
    allowed(budget, Work.STREAM, seconds=1)
    assert [budget.stream_responded(1, now) for now in (1, 3, 5)] == [True, False, False]


def test_responses_that_a_proxy_paces_change_nothing(budget):
    assert not any(budget.stream_responded(each, 5, is_paced=True) for each in (3, 0.01, 3))
    assert not budget.cluster.is_overloaded(5)


def test_a_reconnect_is_also_the_trial_of_extra_connections(budget):
    assert allowed(budget, Work.RECONNECT, seconds=1) == [0]
    assert not allowed(budget, Work.CONNECTION, seconds=10)
    assert allowed(budget, Work.CONNECTION, seconds=1, is_draw=True)


def test_hedges_stop_while_the_budget_is_exhausted(budget):
    budget.save_for_hedges(2)
    assert budget.allows_hedge()
    allowed(budget, Work.RETRY, seconds=1)
    assert not budget.allows_hedge()
    budget.refill()
    assert [budget.allows_hedge(), budget.allows_hedge()] == [True, False]


def overload(harness: Any, seconds: float) -> int:
    """Let every call and probe time out, with a call every 2 s; return the number of probes."""
    harness.health |= dict.fromkeys(harness.health, NO_RESPONSE)
    asked, ends = 0, harness.now + seconds
    while harness.now < ends:
        picked = harness.balancer.pick(Consistency.QUORUM, harness.now)
        harness.now += 2.0
        harness.execute(harness.balancer.done(picked, Failure.TIMED_OUT, 2.0, harness.now))
        if harness.wake_at is not None and harness.wake_at <= harness.now:
            harness.wake_at = None
            harness.send(TimerFired())
        for probe in harness.probes():
            asked += 1
            harness.send(Probed(probe.endpoint, NO_RESPONSE))
    return asked


def test_almost_no_probes_are_sent_if_no_member_responds(make_harness: Callable[..., Any]) -> None:
    """When each late call caused a probe, 20,000 clients kept five members down forever."""
    for seed in range(5):
        harness = make_harness(*FIVE, options=HealthAwareOptions(), seed=seed)
        overload(harness, 10.0)
        assert overload(harness, 200.0) <= 2 * 200 / 20, "about one every 20 s"


def test_members_recover_without_a_budget(make_harness: Callable[..., Any]) -> None:
    """Each is probed in turn, even without calls, and so recovers."""
    for seed in range(5):
        harness = make_harness(*FIVE, options=HealthAwareOptions(), seed=seed)
        overload(harness, 200.0)
        assert all(harness.reason(each) for each in FIVE)
        harness.health = dict.fromkeys(FIVE, Health(serving=True))
        harness.run(150.0)
        assert not any(harness.reason(each) for each in FIVE), f"seed {seed}"


@pytest.mark.parametrize(("latest", "found"), [(0.002, True), (0.8, False)])
def test_a_late_member_is_not_suspected_if_others_are_late_too(
    harness: Any, latest: float, found: bool
) -> None:
    a, b, _ = harness.health
    harness.hang(a)
    harness.hang(b)
    harness.now += 0.9
    harness.execute(harness.balancer.done(b, None, latest, harness.now))
    assert harness.reason(a).startswith("silent") is found


def test_a_routine_probe_is_postponed_once_while_responses_are_slow(
    make_harness: Callable[..., Any],
) -> None:
    first_asked = []
    for latest in (0.002, 0.8):
        harness = make_harness(*FIVE[:3], options=HealthAwareOptions())
        harness.now = harness.wake_at - latest
        harness.call(seconds=latest, need=Consistency.ANY_MEMBER)
        began = harness.now
        while not harness.probes():
            harness.now = harness.wake_at
            harness.send(TimerFired())
        first_asked.append(harness.now - began)
    assert first_asked[0] < first_asked[1] <= 28.0 + 28.0
