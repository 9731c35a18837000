"""health_aware: the limit on probes of unresponsive members."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

import pytest

from etcd_pinwheel.balancers.api import Consistency, Failure, Health, Probed, TimerFired
from etcd_pinwheel.balancers.budget import MAX_TOKENS, TOKEN_RATIO, Budget
from etcd_pinwheel.balancers.health_aware import HealthAwareOptions

FIVE = tuple(f"http://m{number}:2379" for number in range(5))
NO_RESPONSE = Health(serving=False, reason="Deadline Exceeded", answered=False)


def test_missing_responses_drain_the_budget_and_responses_refill_it() -> None:
    budget = Budget()
    lasted = 0
    while not budget.exhausted:
        budget.spend()
        lasted += 1
    assert lasted == MAX_TOKENS
    for _ in range(round(1 / TOKEN_RATIO) - 1):
        budget.earn()
        assert budget.exhausted
    budget.earn()
    budget.earn()
    assert not budget.exhausted


def test_a_budget_stays_within_its_bounds() -> None:
    budget = Budget()
    budget.earn(1.0)
    assert budget.spent == 0.0
    for _ in range(1000):
        budget.spend()
    assert budget.spent == MAX_TOKENS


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
