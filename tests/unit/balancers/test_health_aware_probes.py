"""health_aware: results of probes, recovery, options and bounds."""

from collections import Counter
from collections.abc import Callable
from itertools import pairwise
from typing import Any

import pytest

from etcd_pinwheel.balancers.api import (
    Connect,
    Connected,
    Consistency,
    Disconnect,
    Disconnected,
    Drain,
    EndpointsChanged,
    FailedOver,
    Failure,
    Health,
    Probe,
    Probed,
    TimerFired,
)
from etcd_pinwheel.balancers.health_aware import HealthAwareOptions
from tests.support.effort import scaled

MakeHarness = Callable[..., Any]

A, B, C = "http://a:2379", "http://b:2379", "http://c:2379"
HEALTHY = Health(serving=True, raft_term=2, applied_index=10)
NO_RESPONSE = Health(serving=False, reason="Deadline Exceeded", answered=False)
NO_LEADER = Health(serving=True, has_leader=False)
LEARNER = Health(serving=True, learner=True)
CORRUPT = Health(serving=True, corrupt=True)


# Results of probes


@pytest.mark.parametrize(
    ("health", "reason", "serves_any"),
    [
        (NO_RESPONSE, "Deadline Exceeded", False),
        (NO_LEADER, "no leader", False),
        (LEARNER, "a learner", True),
        (CORRUPT, "corrupt", False),
        (Health(serving=True, corrupt=True, learner=True), "corrupt", False),
        (Health(serving=True, corrupt=True, has_leader=False), "corrupt", False),
    ],
)
def test_unhealthy_members_are_ejected_until_a_probe_succeeds(
    harness: Any, health: Health, reason: str, serves_any: bool
) -> None:
    harness.health[A] = health
    harness.run(8.0)
    assert harness.reason(A) == reason
    assert A not in harness.shares(60)
    assert (A in harness.shares(60, Consistency.ANY_MEMBER)) is serves_any
    harness.health[A] = HEALTHY
    harness.run(8.5)
    assert A in harness.shares(60)


def test_an_ejected_member_is_probed_with_backoff(harness: Any) -> None:
    harness.health[A] = NO_RESPONSE
    harness.send(FailedOver(A, Failure.BROKEN))
    harness.run(1.0)
    assert 2 <= harness.probed.count(A) <= 6
    harness.probed.clear()
    harness.run(60.0)
    assert 10 <= harness.probed.count(A) <= 20, "every 5 s"


def test_an_ejected_member_is_probed_as_often_as_it_would_get_calls(
    make_harness: MakeHarness,
) -> None:
    """A busy client finds out soon that it is back; an idle one sends fewer probes."""
    options = HealthAwareOptions(probe_interval=20.0)
    for seconds_between_calls, least, most in ((0.02, 25, 55), (2.0, 4, 15), (None, 2, 7)):
        harness = make_harness(A, B, C, options=options)
        harness.health[A] = NO_RESPONSE
        harness.send(FailedOver(A, Failure.BROKEN))
        harness.run(10.0)
        harness.probed.clear()
        ends = harness.now + 60.0
        while harness.now < ends:
            if seconds_between_calls:
                harness.call(tried=[A])
            harness.run(seconds_between_calls or 60.0)
        assert least <= harness.probed.count(A) <= most, seconds_between_calls


def test_a_client_with_few_calls_sends_fewer_probes_than_calls(make_harness: MakeHarness) -> None:
    """So a fleet sends a recovering member no more probes than it can serve calls."""
    asked = 0
    for seed in range(20):
        harness = make_harness(
            A, B, C, options=HealthAwareOptions(probe_interval=1000.0), seed=seed
        )
        harness.health[A] = NO_RESPONSE
        harness.send(FailedOver(A, Failure.BROKEN))
        harness.run(200.0)
        harness.probed.clear()
        for _ in range(30):
            harness.now += 3.0
            harness.call(tried=[A])
            harness._answer_all()
        asked += harness.probed.count(A)
    assert asked < 1.3 * 20 * 30 / 3


@pytest.mark.parametrize(
    ("health", "brief"),
    [
        (NO_RESPONSE, True),
        (NO_LEADER, True),
        (Health(serving=False, reason="says that it is not serving"), False),
        (LEARNER, False),
        (CORRUPT, False),
    ],
)
def test_a_brief_probe_is_used_where_a_read_is_enough(
    harness: Any, health: Health, brief: bool
) -> None:
    harness.send(FailedOver(A, Failure.UNAVAILABLE))
    assert harness.probes() == [Probe(A, 1.0, linearizable=True)], "the first probe is a full one"
    harness.health[A] = health
    harness.answer(A)
    harness.now += 2.0
    harness.send(TimerFired())
    again = next(probe for probe in harness.probes() if probe.endpoint == A)
    assert (again.linearizable, again.brief) == (True, brief)


def test_a_disk_that_hangs_for_writes_is_found_although_probes_succeed(harness: Any) -> None:
    harness.fail_at(A, Failure.TIMED_OUT)
    harness.run(0.0)
    assert harness.reason(A) == ""
    harness.fail_at(A, Failure.TIMED_OUT)
    assert harness.reason(A).startswith("2 calls in a row")


def test_a_lagging_member_is_ejected(harness: Any) -> None:
    def all_have(indexes: dict[str, int]) -> None:
        for endpoint, index in indexes.items():
            harness.health[endpoint] = Health(serving=True, raft_term=2, applied_index=index)

    all_have({A: 100, B: 100, C: 100})
    harness.run(8.0)
    all_have({A: 100, B: 900, C: 900})
    harness.run(8.5)
    all_have({A: 100, B: 5000, C: 5000})
    harness.run(13.0)
    assert harness.reason(A) == "lagging"
    all_have({A: 5000, B: 5000, C: 5000})
    harness.run(7.0)
    assert harness.reason(A) == ""


def test_a_restored_cluster_does_not_lag(harness: Any) -> None:
    for index in (5000, 5100, 10, 20, 30):
        for endpoint in (A, B, C):
            harness.health[endpoint] = Health(serving=True, raft_term=2, applied_index=index)
        harness.run(12.0)
    assert [harness.reason(each) for each in (A, B, C)] == ["", "", ""]


def test_busy_members_are_not_probed(harness: Any) -> None:
    harness.probes()
    for _ in range(600):
        harness.call(seconds=0.01)
        harness.call(seconds=0.01)
        harness.call(seconds=0.01)
        if harness.wake_at is not None and harness.wake_at <= harness.now:
            harness.wake_at = None
            harness.send(TimerFired())
    assert not harness.probes()


def test_a_busy_member_is_still_probed_from_time_to_time(harness: Any) -> None:
    """No call shows that its store is corrupt."""
    harness.health[A] = CORRUPT
    while harness.now < 150.0:
        harness.call(seconds=0.01)
        harness.run(0.0)
    assert harness.reason(A) == "corrupt"
    assert A not in harness.shares(60)


def test_if_all_are_unhealthy_all_but_learners_serve(harness: Any) -> None:
    harness.health |= {A: NO_LEADER, B: NO_LEADER, C: LEARNER}
    harness.run(11.0)
    assert {harness.call(Failure.CANCELLED) for _ in range(60)} == {A, B}
    harness.send(Disconnected(A, "gone"))
    harness.send(Disconnected(B, "gone"))
    assert set(harness.shares(5)) == {C}, "its status may be out of date"


def test_a_lost_probe_is_repeated(harness: Any) -> None:
    harness.send(FailedOver(A, Failure.UNAVAILABLE))
    assert len(harness.probes()) == 1
    harness.now += 10.0
    harness.send(TimerFired())
    assert A in {probe.endpoint for probe in harness.probes()}


# Recovery


def test_a_reconnected_member_serves_at_once_without_a_probe(make_harness: MakeHarness) -> None:
    """All clients of a restarted member reconnect at once, which is load enough."""
    harness = make_harness(A, B, C, options=HealthAwareOptions())
    harness.send(Disconnected(A, "reset"))
    harness.run(30.0)
    harness.send(Connected(A))
    harness.now += 1.0
    assert harness.reason(A) == ""
    assert not [probe for probe in harness.probes() if probe.endpoint == A]
    assert 80 < harness.shares(300)[A] < 120, "an equal share after slow_start"


def test_a_reconnected_member_gets_one_call_until_it_responds(
    make_harness: MakeHarness,
) -> None:
    harness = make_harness(A, B, C, options=HealthAwareOptions(slow_start=2.0))
    harness.send(Disconnected(A, "reset"))
    harness.send(Connected(A))
    harness.now += 1.9
    picked = [harness.balancer.pick(Consistency.QUORUM, harness.now) for _ in range(30)]
    assert picked.count(A) == 1


@pytest.mark.scaled
def test_calls_detect_a_recovered_member_quickly(make_harness: MakeHarness) -> None:
    for seed in range(scaled(2, 10)):
        harness = make_harness(A, B, C, seed=seed, options=HealthAwareOptions())
        harness.health[A] = NO_LEADER
        harness.send(FailedOver(A, Failure.UNAVAILABLE))
        for _ in range(6000):
            harness.run(0.01)
            harness.call()
        assert harness.reason(A) == "no leader"
        harness.health[A] = HEALTHY
        recovered_at = harness.now
        while harness.reason(A):
            harness.run(0.01)
            harness.call()
        assert harness.now - recovered_at < 3.5, f"seed {seed}"


def test_a_member_that_connects_and_hangs_costs_one_or_two_calls(make_harness: MakeHarness) -> None:
    """etcd#10816: a hung member returned to the rotation whenever TCP connected."""
    for seed in range(10):
        harness = make_harness(A, B, C, options=HealthAwareOptions(), seed=seed)
        harness.health[A] = NO_RESPONSE
        harness.send(Disconnected(A, "reset"))
        harness.send(Connected(A))
        lost = 0
        for _ in range(1000):
            picked = harness.balancer.pick(Consistency.QUORUM, harness.now)
            harness.now += 0.01
            if picked == A:
                lost += 1
            else:
                harness.execute(harness.balancer.done(picked, None, 0.005, harness.now))
            harness._answer_all()
        assert harness.reason(A) == "Deadline Exceeded"
        assert lost <= 2, f"seed {seed}"


def test_a_pending_probe_of_an_earlier_connection_causes_no_busy_loop(harness: Any) -> None:
    harness.send(FailedOver(A, Failure.BROKEN))
    harness.send(Disconnected(A, "reset"))
    harness.send(Connected(A))
    harness.now += 2.5
    harness.wake_at = None
    harness.send(TimerFired())
    assert harness.wake_at > harness.now


def test_a_successful_call_readmits_a_member(harness: Any) -> None:
    """After an outage of all members, the first response ends it without delay."""
    for endpoint in (A, B, C):
        harness.health[endpoint] = NO_RESPONSE
    harness.run(60.0)
    assert all(harness.reason(each) for each in (A, B, C))
    picked = {harness.call(need=Consistency.ANY_MEMBER)}
    assert all(harness.reason(each) for each in picked), "any member can serve this call"
    harness.now += 0.01
    picked = {harness.call()}
    assert not any(harness.reason(each) for each in picked)


def test_a_later_response_outweighs_a_lost_probe(harness: Any) -> None:
    harness.fail_at(A, Failure.UNAVAILABLE)
    assert [probe.endpoint for probe in harness.probes()] == [A]
    harness.now += 0.5
    assert harness.call(tried=[B, C]) == A
    harness.now += 0.5
    harness.send(Probed(A, NO_RESPONSE))
    assert harness.reason(A) == ""


def test_if_all_are_unhealthy_one_is_probed_at_a_time(harness: Any) -> None:
    """Probes of all members that time out can keep an overloaded cluster down."""
    for endpoint in (A, B, C):
        harness.health[endpoint] = NO_RESPONSE
    harness.run(30.0)
    harness.probed.clear()
    harness.run(100.0)
    assert 15 <= len(harness.probed) <= 70, (
        "60 if each were probed every 5 s, and some on new connections"
    )


def test_the_only_member_serves_during_its_slow_start(make_harness: MakeHarness) -> None:
    harness = make_harness(A)
    harness.send(Disconnected(A, "reset"))
    assert harness.balancer.pick(Consistency.QUORUM, harness.now) is None
    harness.send(Connected(A))
    assert harness.call() == A


def test_the_share_of_a_recovered_member_grows(make_harness: MakeHarness) -> None:
    harness = make_harness(A, B, C, options=HealthAwareOptions(slow_start=10.0))
    harness.now += 20.0
    harness.send(Disconnected(A, "reset"))
    harness.send(Connected(A))
    harness.run(2.0)
    seen = []
    for _ in range(4):
        counted: Counter[str] = Counter()
        for _ in range(500):
            harness.now += 0.006
            picked = harness.balancer.pick(Consistency.QUORUM, harness.now)
            assert picked is not None
            harness.balancer.done(picked, None, 0.002, harness.now)
            counted[picked] += 1
        seen.append(counted[A])
    assert seen[0] < seen[1] < seen[2]
    assert 0 < seen[0] < 90
    assert seen[3] > 120


def test_only_repeated_ejections_have_a_hold_time_and_it_grows(harness: Any) -> None:
    """No fixed penalty: grpc 1.7's balancer avoided a recovered member for 5 s."""
    held = []
    for _ in range(6):
        harness.fail_at(A, Failure.TIMED_OUT)
        harness.fail_at(A, Failure.TIMED_OUT)
        ejected = harness.now
        while harness.reason(A):
            harness.run(0.05)
        held.append(harness.now - ejected)
    assert held[0] < 0.1
    assert held[1] > 0.7
    assert all(after > 1.2 * before for before, after in pairwise(held))
    harness.run(200.0)
    harness.fail_at(A, Failure.TIMED_OUT)
    harness.fail_at(A, Failure.TIMED_OUT)
    harness.run(0.1)
    assert harness.reason(A) == "", "the earlier ejections no longer count"


def test_a_new_connection_does_not_end_a_hold(harness: Any) -> None:
    """A member that dies again and again would fail calls each time."""
    for _ in range(4):
        while not harness.reason(A):
            harness.fail_at(A, Failure.BROKEN)
        harness.run(0.01)
        harness.send(Disconnected(A, "reset"))
        harness.send(Connected(A))
        held = harness.reason(A)
        harness.run(10.0)
        assert harness.reason(A) == ""
    assert held.startswith("2 calls in a row")


def test_the_ejection_time_stops_doubling_at_hold_max(make_harness):
    options = HealthAwareOptions(slow_start=0.001, hold_first=1.0, hold_max=2.0)
    harness = make_harness(A, B, C, options=options)
    for _ in range(7):
        harness.fail_at(A, Failure.TIMED_OUT)
        harness.fail_at(A, Failure.TIMED_OUT)
        assert harness.reason(A)
        harness.run(6.0)  # hold_max, its jitter, and the wait for the next probe
        assert harness.reason(A) == ""


def test_a_dead_connection_to_a_live_member_is_replaced(harness: Any) -> None:
    harness.send(FailedOver(A, Failure.TIMED_OUT))
    asked, retire = [], Disconnect(A, graceful=True)
    while retire not in harness.executed:
        assert harness.now < 110.0
        harness.now += 0.1
        if harness.wake_at is not None and harness.wake_at <= harness.now:
            harness.send(TimerFired())
        for probe in harness.probes():
            own = probe.endpoint == A and not probe.fresh_connection
            asked += [probe.fresh_connection] if probe.endpoint == A else []
            harness.send(Probed(probe.endpoint, NO_RESPONSE if own else HEALTHY))
    assert asked == [False, True, False], "its own connection, a new one, and its own again"
    assert harness.executed[harness.executed.index(retire) + 1 :][:2] == [Connect(A), Drain(A)]


# Options


@pytest.mark.parametrize(
    ("options", "message"),
    [
        ({"probe_intervall": 1}, "no option 'probe_intervall'"),
        ({"probe_interval": 0}, "probe_interval"),
        ({"probe_interval": "5 days"}, "probe_interval"),
        ({"silence": True}, "silence"),
        ({"silence": float("nan")}, "silence"),
        ({"eject_after": 0}, "eject_after"),
        ({"eject_after": 1.5}, "eject_after"),
        ({"max_ejected_share": 1.1}, "max_ejected_share"),
    ],
)
def test_a_bad_option_is_named(options: dict[str, object], message: str) -> None:
    with pytest.raises(ValueError, match=message):
        HealthAwareOptions.of(options)


def test_options_are_used(make_harness: MakeHarness) -> None:
    harness = make_harness(
        A, B, options=HealthAwareOptions.of({"eject_after": 1, "probe_timeout": 0.2})
    )
    harness.fail_at(A, Failure.TIMED_OUT)
    assert harness.reason(A) == "1 calls in a row failed: timed_out"
    assert Probe(A, 0.2, linearizable=True) in harness.executed


# Bounds


def test_removed_endpoints_are_forgotten(make_harness: MakeHarness) -> None:
    harness = make_harness(A, B)
    for number in range(1000):
        endpoint = f"http://10.0.{number // 250}.{number % 250}:2379"
        harness.health[endpoint] = HEALTHY
        harness.send(EndpointsChanged((A, endpoint)))
        harness.send(Connected(endpoint))
        harness.balancer.pick(Consistency.QUORUM, harness.now)
    assert len(harness.members.by_endpoint) == 2
    tracker = harness.members
    lists = tracker.rotation, tracker.readable, tracker.fallback
    assert all(len(each) <= 2 for each in lists)


def test_done_may_come_after_the_endpoint_was_removed(harness: Any) -> None:
    harness.hang(A)
    harness.send(EndpointsChanged((B,)))
    assert not harness.balancer.done(A, None, 0.1, harness.now)
    harness.send(EndpointsChanged((A, B)))
    harness.send(Connected(A))
    harness.balancer.done(A, None, 0.1, harness.now)
    assert harness.members.by_endpoint[A].in_flight == 0
