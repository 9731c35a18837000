"""health_aware: picks, and what the outcomes of calls change."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable
from typing import Any

import pytest

from etcd_pinwheel.balancers.api import (
    Connect,
    Connected,
    Consistency,
    Disconnect,
    Drain,
    EndpointsChanged,
    FailedOver,
    Failure,
    Health,
    Probe,
    Probed,
)

Stage = Callable[..., Any]

A, B, C = "http://a:2379", "http://b:2379", "http://c:2379"
HEALTHY = Health(serving=True, raft_term=2, applied_index=10)
NO_RESPONSE = Health(serving=False, reason="Deadline Exceeded", answered=False)
NO_LEADER = Health(serving=True, has_leader=False)
LEARNER = Health(serving=True, learner=True)
CORRUPT = Health(serving=True, corrupt=True)


# Picks among healthy members


def test_all_endpoints_are_connected_and_probed_later(make_stage: Stage) -> None:
    stage = make_stage(A, B, connect=False)
    assert stage.executed == [Connect(A), Connect(B)]
    stage.send(Connected(A))
    assert stage.call() == A, "a first connection is used before any probe"
    stage.send(Connected(B))
    assert not stage.probes(), "ten thousand clients that start together do not all probe at once"
    stage.run(5.0)
    assert not stage.probed, "new connections are load enough"
    stage.run(5.0)
    assert {A, B} == set(stage.probed)


def test_endpoints_come_and_go(stage: Any) -> None:
    stage.executed.clear()
    stage.send(EndpointsChanged((B, "http://d:2379")))
    connected = [Connect(B), Connect("http://d:2379")]
    assert stage.executed[:4] == [
        *connected,
        Disconnect(A, graceful=True),
        Disconnect(C, graceful=True),
    ]
    assert set(stage.shares(50)) == {B}
    assert set(stage.balancer.standings(stage.now)) == {B, "http://d:2379"}


@pytest.mark.parametrize("endpoints", [(A, B), (A, B, C)])
def test_members_that_differ_little_share_evenly(
    make_stage: Stage, endpoints: tuple[str, ...]
) -> None:
    stage = make_stage(*endpoints)
    usual = {A: 0.004, B: 0.005, C: 0.0045}
    shares: Counter[str] = Counter()
    for _ in range(1500):
        picked = stage.balancer.pick(Consistency.QUORUM, stage.now)
        assert picked is not None
        stage.now += 0.01
        stage.balancer.done(picked, None, usual[picked], stage.now)
        shares[picked] += 1
    even = 1500 / len(endpoints)
    assert all(0.85 * even < shares[each] < 1.15 * even for each in endpoints)


def test_a_member_that_is_much_slower_gets_less_and_is_tried_again(stage: Any) -> None:
    def shares(slow: float) -> Counter[str]:
        counted: Counter[str] = Counter()
        for _ in range(300):
            picked = stage.balancer.pick(Consistency.QUORUM, stage.now)
            assert picked is not None
            stage.now += 0.01
            stage.balancer.done(picked, None, slow if picked == A else 0.002, stage.now)
            counted[picked] += 1
        return counted

    shares(0.05)
    assert shares(0.05)[A] < 10
    stage.run(10.0)  # its latency expires, and a probe shows that it is not far away
    assert shares(0.002)[A] > 60


def test_busy_members_get_fewer_calls(stage: Any) -> None:
    for endpoint in (A, A, A, B, B, B):
        others = [each for each in (A, B, C) if each != endpoint]
        assert stage.balancer.pick(Consistency.QUORUM, stage.now, others) == endpoint
    picks = [stage.balancer.pick(Consistency.QUORUM, stage.now) for _ in range(3)]
    assert Counter(picks)[C] >= 1
    for endpoint in (A, A, A, B, B, B, *picks):
        assert endpoint is not None
        stage.balancer.done(endpoint, None, 0.002, stage.now)
    assert all(each.in_flight == 0 for each in stage.members.by_endpoint.values())


def test_a_retry_avoids_endpoints_that_have_failed(make_stage: Stage, stage: Any) -> None:
    assert {stage.call(tried=[A]) for _ in range(30)} == {B, C}
    assert {stage.call(tried=[A, B]) for _ in range(30)} == {C}
    assert {stage.call(tried=[A, B, C]) for _ in range(30)} == {A, B}, (
        "not the endpoint where it failed last"
    )
    assert make_stage(A).call(tried=[A]) == A


# Failures


@pytest.mark.parametrize("failure", [Failure.TIMED_OUT, Failure.UNAVAILABLE, Failure.BROKEN])
def test_two_failures_in_a_row_eject(stage: Any, failure: Failure) -> None:
    stage.fail_at(A, failure)
    assert stage.reason(A) == ""
    stage.health[A] = NO_RESPONSE
    stage.executed.clear()
    stage.fail_at(A, failure)
    assert stage.reason(A) == f"2 calls in a row failed: {failure.name.lower()}"
    assert Drain(A) in stage.executed
    assert A not in stage.shares(100)


def test_only_consecutive_failures_count(stage: Any) -> None:
    for _ in range(20):
        stage.fail_at(A, Failure.TIMED_OUT)
        assert stage.call(tried=[B, C]) == A
    assert stage.reason(A) == ""


@pytest.mark.parametrize("failure", [Failure.REFUSED, Failure.CANCELLED])
def test_refused_and_canceled_calls_are_no_failures(stage: Any, failure: Failure) -> None:
    for _ in range(20):
        stage.fail_at(A, failure)
    assert stage.reason(A) == ""


def test_a_short_deadline_is_no_failure(stage: Any) -> None:
    """clientv3 on grpc 1.7 switched on any exceeded deadline, however short."""
    for _ in range(50):
        stage.fail_at(A, Failure.TIMED_OUT, seconds=0.02)
    assert stage.reason(A) == ""


def test_serializable_answers_do_not_clear_failures(stage: Any) -> None:
    """A member that is partitioned serves only these calls."""
    stage.fail_at(A, Failure.TIMED_OUT)
    assert stage.call(need=Consistency.ANY_MEMBER, tried=[B, C]) == A
    stage.fail_at(A, Failure.TIMED_OUT)
    assert stage.reason(A).startswith("2 calls")


def test_failures_remove_only_a_part_of_the_members(make_stage: Stage, stage: Any) -> None:
    for endpoint in (A, A, B, B, C, C):
        stage.fail_at(endpoint, Failure.TIMED_OUT)
    assert [bool(stage.reason(each)) for each in (A, B, C)] == [True, False, False]
    alone = make_stage(A)
    for _ in range(10):
        alone.fail_at(A, Failure.TIMED_OUT)
    assert alone.reason(A) == ""


def test_a_failover_removes_a_member_until_a_probe_succeeds(stage: Any) -> None:
    stage.send(FailedOver(A, Failure.UNAVAILABLE))
    assert A not in stage.shares(50)
    assert stage.probes() == [Probe(A, 1.0, linearizable=True)]
    stage.answer(A)
    assert A in stage.shares(50)


# Silent members: hung or behind a black hole


def test_a_silent_member_is_removed_and_probed(stage: Any) -> None:
    stage.hang(A, 2)
    for _ in range(40):
        stage.call(seconds=0.01)
    assert stage.reason(A).startswith("silent for 0.")
    assert Drain(A) not in stage.executed, "streams stay until a probe fails"
    assert stage.probes()[-1] == Probe(A, 1.0, linearizable=True)
    stage.health[A] = NO_RESPONSE
    stage.answer(A)
    assert Drain(A) in stage.executed
    assert stage.reason(A) == "Deadline Exceeded"


def test_few_calls_are_lost_on_a_member_that_hangs(make_stage: Stage) -> None:
    """The design allows 1 % of 1500 calls and the concurrent reads: 30 calls."""
    for seed in range(20):
        stage = make_stage(A, B, C, seed=seed)
        stage.health[A] = NO_RESPONSE
        lost = 0
        for _ in range(200):  # a call every 5 ms, with a latency of 4 ms
            picked = stage.balancer.pick(Consistency.QUORUM, stage.now)
            stage.now += 0.005
            if picked == A:
                lost += 1
            elif picked is not None:
                stage.execute(stage.balancer.done(picked, None, 0.004, stage.now))
            for probe in stage.probes():
                stage.answer(probe.endpoint)
        assert lost <= 15, f"seed {seed}"


def test_no_member_is_silent_if_none_answers(stage: Any) -> None:
    """An election, a stalled event loop, a sleeping laptop: the members are not to blame."""
    for endpoint in (A, B, C):
        stage.hang(endpoint, 2)
    stage.now += 5.0
    for endpoint in (A, B, C):
        stage.execute(stage.balancer.done(endpoint, None, 5.0, stage.now))
    assert [stage.reason(each) for each in (A, B, C)].count("") >= 2


@pytest.mark.parametrize("probe_error", [None, "Deadline Exceeded", "silent proxy"])
def test_only_a_false_alarm_skips_the_slow_start(stage: Any, probe_error: str | None) -> None:
    """A failed probe confirms the suspicion, whatever its error message says."""
    stage.hang(A)
    while not stage.reason(A):
        stage.call(seconds=0.01, tried=[A])
    if probe_error is None:
        stage.answer(A)
    else:
        stage.send(Probed(A, Health(serving=False, reason=probe_error, answered=False)))
        stage.execute(stage.balancer.done(A, None, 0.3, stage.now))
    assert stage.reason(A) == ""
    record = stage.members.by_endpoint[A]
    in_slow_start = record.health.warm_at > stage.now
    assert in_slow_start is bool(probe_error)


def test_a_hung_member_is_found_without_calls(stage: Any) -> None:
    """With only a stream open, or one call, the next probe finds it."""
    stage.health[A] = NO_RESPONSE
    stage.run(7.0)
    assert stage.reason(A) == "Deadline Exceeded"
    assert Drain(A) in stage.executed


# Status


def test_the_status_has_the_start_of_an_ejection_and_the_next_probe(stage: Any) -> None:
    def times() -> tuple[float | None, float | None]:
        status = stage.balancer.standings(stage.now)[A]
        return status.ejected_at, status.probe_at

    assert times() == (None, None)
    ejected_at = stage.now
    stage.send(FailedOver(A, Failure.UNAVAILABLE))
    stage.now += 0.1
    assert times() == (ejected_at, ejected_at), "the first probe is in flight"
    stage.send(Probed(A, NO_LEADER))
    since, probe_at = times()
    assert since == ejected_at, "a new reason does not restart the ejection"
    assert probe_at is not None
    assert probe_at > stage.now
    stage.run(5.0)
    assert times() == (None, None)
