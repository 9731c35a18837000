"""health_aware: picks, and what the outcomes of calls change."""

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

MakeHarness = Callable[..., Any]

A, B, C = "http://a:2379", "http://b:2379", "http://c:2379"
HEALTHY = Health(serving=True, raft_term=2, applied_index=10)
NO_RESPONSE = Health(serving=False, reason="Deadline Exceeded", answered=False)
NO_LEADER = Health(serving=True, has_leader=False)
LEARNER = Health(serving=True, learner=True)
CORRUPT = Health(serving=True, corrupt=True)


# Picks among healthy members


def test_all_endpoints_are_connected_and_probed_later(make_harness: MakeHarness) -> None:
    harness = make_harness(A, B, connect=False)
    assert harness.executed == [Connect(A), Connect(B)]
    harness.send(Connected(A))
    assert harness.call() == A, "a first connection is used before any probe"
    harness.send(Connected(B))
    assert not harness.probes(), "ten thousand clients that start together do not all probe at once"
    harness.run(5.0)
    assert not harness.probed, "new connections are load enough"
    harness.run(5.0)
    assert {A, B} == set(harness.probed)


def test_endpoints_are_added_and_removed(harness: Any) -> None:
    harness.executed.clear()
    harness.send(EndpointsChanged((B, "http://d:2379")))
    connected = [Connect(B), Connect("http://d:2379")]
    assert harness.executed[:4] == [
        *connected,
        Disconnect(A, graceful=True),
        Disconnect(C, graceful=True),
    ]
    assert set(harness.shares(50)) == {B}
    assert set(harness.balancer.standings(harness.now)) == {B, "http://d:2379"}


@pytest.mark.parametrize("endpoints", [(A, B), (A, B, C)])
def test_members_with_similar_latency_share_evenly(
    make_harness: MakeHarness, endpoints: tuple[str, ...]
) -> None:
    harness = make_harness(*endpoints)
    usual = {A: 0.004, B: 0.005, C: 0.0045}
    shares: Counter[str] = Counter()
    for _ in range(1500):
        picked = harness.balancer.pick(Consistency.QUORUM, harness.now)
        assert picked is not None
        harness.now += 0.01
        harness.balancer.done(picked, None, usual[picked], harness.now)
        shares[picked] += 1
    even = 1500 / len(endpoints)
    assert all(0.85 * even < shares[each] < 1.15 * even for each in endpoints)


def test_a_member_that_is_much_slower_gets_less_and_is_tried_again(harness: Any) -> None:
    def shares(slow: float) -> Counter[str]:
        counted: Counter[str] = Counter()
        for _ in range(300):
            picked = harness.balancer.pick(Consistency.QUORUM, harness.now)
            assert picked is not None
            harness.now += 0.01
            harness.balancer.done(picked, None, slow if picked == A else 0.002, harness.now)
            counted[picked] += 1
        return counted

    shares(0.05)
    assert shares(0.05)[A] < 10
    harness.run(10.0)  # its latency expires, and a probe shows that it is not far away
    assert shares(0.002)[A] > 60


def test_busy_members_get_fewer_calls(harness: Any) -> None:
    for endpoint in (A, A, A, B, B, B):
        others = [each for each in (A, B, C) if each != endpoint]
        assert harness.balancer.pick(Consistency.QUORUM, harness.now, others) == endpoint
    picks = [harness.balancer.pick(Consistency.QUORUM, harness.now) for _ in range(3)]
    assert Counter(picks)[C] >= 1
    for endpoint in (A, A, A, B, B, B, *picks):
        assert endpoint is not None
        harness.balancer.done(endpoint, None, 0.002, harness.now)
    assert all(each.in_flight == 0 for each in harness.members.by_endpoint.values())


def test_a_retry_avoids_endpoints_that_have_failed(make_harness: MakeHarness, harness: Any) -> None:
    assert {harness.call(tried=[A]) for _ in range(30)} == {B, C}
    assert {harness.call(tried=[A, B]) for _ in range(30)} == {C}
    assert {harness.call(tried=[A, B, C]) for _ in range(30)} == {A, B}, (
        "not the endpoint where it failed last"
    )
    assert make_harness(A).call(tried=[A]) == A


# Failures


@pytest.mark.parametrize("failure", [Failure.TIMED_OUT, Failure.UNAVAILABLE, Failure.BROKEN])
def test_two_failures_in_a_row_eject(harness: Any, failure: Failure) -> None:
    harness.fail_at(A, failure)
    assert harness.reason(A) == ""
    harness.health[A] = NO_RESPONSE
    harness.executed.clear()
    harness.fail_at(A, failure)
    assert harness.reason(A) == f"2 calls in a row failed: {failure.name.lower()}"
    assert Drain(A) in harness.executed
    assert A not in harness.shares(100)


def test_only_consecutive_failures_count(harness: Any) -> None:
    for _ in range(20):
        harness.fail_at(A, Failure.TIMED_OUT)
        assert harness.call(tried=[B, C]) == A
    assert harness.reason(A) == ""


@pytest.mark.parametrize("failure", [Failure.REFUSED, Failure.CANCELLED])
def test_rejected_and_canceled_calls_are_not_failures(harness: Any, failure: Failure) -> None:
    for _ in range(20):
        harness.fail_at(A, failure)
    assert harness.reason(A) == ""


def test_a_short_deadline_is_not_a_failure(harness: Any) -> None:
    """clientv3 on grpc 1.7 switched on any exceeded deadline, however short."""
    for _ in range(50):
        harness.fail_at(A, Failure.TIMED_OUT, seconds=0.02)
    assert harness.reason(A) == ""


def test_serializable_responses_do_not_clear_failures(harness: Any) -> None:
    """A member that is partitioned serves only these calls."""
    harness.fail_at(A, Failure.TIMED_OUT)
    assert harness.call(need=Consistency.ANY_MEMBER, tried=[B, C]) == A
    harness.fail_at(A, Failure.TIMED_OUT)
    assert harness.reason(A).startswith("2 calls")


def test_failures_eject_only_some_of_the_members(make_harness: MakeHarness, harness: Any) -> None:
    for endpoint in (A, A, B, B, C, C):
        harness.fail_at(endpoint, Failure.TIMED_OUT)
    assert [bool(harness.reason(each)) for each in (A, B, C)] == [True, False, False]
    alone = make_harness(A)
    for _ in range(10):
        alone.fail_at(A, Failure.TIMED_OUT)
    assert alone.reason(A) == ""


def test_a_failover_ejects_a_member_until_a_probe_succeeds(harness: Any) -> None:
    harness.send(FailedOver(A, Failure.UNAVAILABLE))
    assert A not in harness.shares(50)
    assert harness.probes() == [Probe(A, 1.0, linearizable=True)]
    harness.answer(A)
    assert A in harness.shares(50)


# Silent members: hung or behind a black hole


def test_a_silent_member_is_ejected_and_probed(harness: Any) -> None:
    harness.hang(A, 2)
    for _ in range(40):
        harness.call(seconds=0.01)
    assert harness.reason(A).startswith("silent for 0.")
    assert Drain(A) not in harness.executed, "streams stay until a probe fails"
    assert harness.probes()[-1] == Probe(A, 1.0, linearizable=True)
    harness.health[A] = NO_RESPONSE
    harness.answer(A)
    assert Drain(A) in harness.executed
    assert harness.reason(A) == "Deadline Exceeded"


def test_few_calls_are_lost_on_a_member_that_hangs(make_harness: MakeHarness) -> None:
    """The design allows 1 % of 1500 calls and the concurrent reads: 30 calls."""
    for seed in range(20):
        harness = make_harness(A, B, C, seed=seed)
        harness.health[A] = NO_RESPONSE
        lost = 0
        for _ in range(200):  # a call every 5 ms, with a latency of 4 ms
            picked = harness.balancer.pick(Consistency.QUORUM, harness.now)
            harness.now += 0.005
            if picked == A:
                lost += 1
            elif picked is not None:
                harness.execute(harness.balancer.done(picked, None, 0.004, harness.now))
            for probe in harness.probes():
                harness.answer(probe.endpoint)
        assert lost <= 15, f"seed {seed}"


def test_no_member_counts_as_silent_if_none_responds(harness: Any) -> None:
    """An election, a stalled event loop, a sleeping laptop: the members are not to blame."""
    for endpoint in (A, B, C):
        harness.hang(endpoint, 2)
    harness.now += 5.0
    for endpoint in (A, B, C):
        harness.execute(harness.balancer.done(endpoint, None, 5.0, harness.now))
    assert [harness.reason(each) for each in (A, B, C)].count("") >= 2


@pytest.mark.parametrize("probe_error", [None, "Deadline Exceeded", "silent proxy"])
def test_only_a_false_alarm_skips_the_slow_start(harness: Any, probe_error: str | None) -> None:
    """A failed probe confirms the suspicion, whatever its error message says."""
    harness.hang(A)
    while not harness.reason(A):
        harness.call(seconds=0.01, tried=[A])
    if probe_error is None:
        harness.answer(A)
    else:
        harness.send(Probed(A, Health(serving=False, reason=probe_error, answered=False)))
        harness.execute(harness.balancer.done(A, None, 0.3, harness.now))
    assert harness.reason(A) == ""
    record = harness.members.by_endpoint[A]
    in_slow_start = record.health.warm_at > harness.now
    assert in_slow_start is bool(probe_error)


def test_a_hung_member_is_found_without_calls(harness: Any) -> None:
    """With only a stream open, or one call, the next probe finds it."""
    harness.health[A] = NO_RESPONSE
    harness.run(7.0)
    assert harness.reason(A) == "Deadline Exceeded"
    assert Drain(A) in harness.executed


# Status


def test_the_status_has_the_start_of_an_ejection_and_the_next_probe(harness: Any) -> None:
    def times() -> tuple[float | None, float | None]:
        status = harness.balancer.standings(harness.now)[A]
        return status.ejected_at, status.probe_at

    assert times() == (None, None)
    ejected_at = harness.now
    harness.send(FailedOver(A, Failure.UNAVAILABLE))
    harness.now += 0.1
    assert times() == (ejected_at, ejected_at), "the first probe is in flight"
    harness.send(Probed(A, NO_LEADER))
    since, probe_at = times()
    assert since == ejected_at, "a new reason does not restart the ejection"
    assert probe_at is not None
    assert probe_at > harness.now
    harness.run(5.0)
    assert times() == (None, None)
