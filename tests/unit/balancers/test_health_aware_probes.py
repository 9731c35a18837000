"""health_aware: results of probes, recovery, options and bounds."""

from __future__ import annotations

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

Stage = Callable[..., Any]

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
def test_unhealthy_members_leave_until_a_probe_succeeds(
    stage: Any, health: Health, reason: str, serves_any: bool
) -> None:
    stage.health[A] = health
    stage.run(8.0)
    assert stage.reason(A) == reason
    assert A not in stage.shares(60)
    assert (A in stage.shares(60, Consistency.ANY_MEMBER)) is serves_any
    stage.health[A] = HEALTHY
    stage.run(8.5)
    assert A in stage.shares(60)


def test_a_removed_member_is_probed_soon_then_less_often(stage: Any) -> None:
    stage.health[A] = NO_RESPONSE
    stage.send(FailedOver(A, Failure.BROKEN))
    stage.run(1.0)
    assert 2 <= stage.probed.count(A) <= 6
    stage.probed.clear()
    stage.run(60.0)
    assert 10 <= stage.probed.count(A) <= 20, "every 5 s"


def test_a_removed_member_is_probed_as_often_as_it_would_get_calls(
    make_stage: Stage,
) -> None:
    """A busy client finds out soon that it is back; an idle one sends fewer probes."""
    options = HealthAwareOptions(probe_interval=20.0)
    for seconds_between_calls, least, most in ((0.02, 25, 55), (2.0, 4, 15), (None, 2, 7)):
        stage = make_stage(A, B, C, options=options)
        stage.health[A] = NO_RESPONSE
        stage.send(FailedOver(A, Failure.BROKEN))
        stage.run(10.0)
        stage.probed.clear()
        ends = stage.now + 60.0
        while stage.now < ends:
            if seconds_between_calls:
                stage.call(tried=[A])
            stage.run(seconds_between_calls or 60.0)
        assert least <= stage.probed.count(A) <= most, seconds_between_calls


def test_a_client_with_few_calls_sends_fewer_probes_than_calls(make_stage: Stage) -> None:
    """So a fleet sends a recovering member no more probes than it can serve calls."""
    asked = 0
    for seed in range(20):
        stage = make_stage(A, B, C, options=HealthAwareOptions(probe_interval=1000.0), seed=seed)
        stage.health[A] = NO_RESPONSE
        stage.send(FailedOver(A, Failure.BROKEN))
        stage.run(200.0)
        stage.probed.clear()
        for _ in range(30):
            stage.now += 3.0
            stage.call(tried=[A])
            stage._answer_all()
        asked += stage.probed.count(A)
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
    stage: Any, health: Health, brief: bool
) -> None:
    stage.send(FailedOver(A, Failure.UNAVAILABLE))
    assert stage.probes() == [Probe(A, 1.0, linearizable=True)], "the first probe is a full one"
    stage.health[A] = health
    stage.answer(A)
    stage.now += 2.0
    stage.send(TimerFired())
    again = next(probe for probe in stage.probes() if probe.endpoint == A)
    assert (again.linearizable, again.brief) == (True, brief)


def test_a_disk_that_hangs_for_writes_is_found_although_probes_succeed(stage: Any) -> None:
    stage.fail_at(A, Failure.TIMED_OUT)
    stage.run(0.0)
    assert stage.reason(A) == ""
    stage.fail_at(A, Failure.TIMED_OUT)
    assert stage.reason(A).startswith("2 calls in a row")


def test_a_member_that_lags_leaves(stage: Any) -> None:
    def all_have(indexes: dict[str, int]) -> None:
        for endpoint, index in indexes.items():
            stage.health[endpoint] = Health(serving=True, raft_term=2, applied_index=index)

    all_have({A: 100, B: 100, C: 100})
    stage.run(8.0)
    all_have({A: 100, B: 900, C: 900})
    stage.run(8.5)
    all_have({A: 100, B: 5000, C: 5000})
    stage.run(13.0)
    assert stage.reason(A) == "lagging"
    all_have({A: 5000, B: 5000, C: 5000})
    stage.run(7.0)
    assert stage.reason(A) == ""


def test_a_restored_cluster_does_not_lag(stage: Any) -> None:
    for index in (5000, 5100, 10, 20, 30):
        for endpoint in (A, B, C):
            stage.health[endpoint] = Health(serving=True, raft_term=2, applied_index=index)
        stage.run(12.0)
    assert [stage.reason(each) for each in (A, B, C)] == ["", "", ""]


def test_busy_members_are_not_probed(stage: Any) -> None:
    stage.probes()
    for _ in range(600):
        stage.call(seconds=0.01)
        stage.call(seconds=0.01)
        stage.call(seconds=0.01)
        if stage.wake_at is not None and stage.wake_at <= stage.now:
            stage.wake_at = None
            stage.send(TimerFired())
    assert not stage.probes()


def test_a_busy_member_is_still_probed_from_time_to_time(stage: Any) -> None:
    """No call shows that its store is corrupt."""
    stage.health[A] = CORRUPT
    while stage.now < 150.0:
        stage.call(seconds=0.01)
        stage.run(0.0)
    assert stage.reason(A) == "corrupt"
    assert A not in stage.shares(60)


def test_if_all_are_unhealthy_all_but_learners_serve(stage: Any) -> None:
    stage.health |= {A: NO_LEADER, B: NO_LEADER, C: LEARNER}
    stage.run(11.0)
    assert {stage.call(Failure.CANCELLED) for _ in range(60)} == {A, B}
    stage.send(Disconnected(A, "gone"))
    stage.send(Disconnected(B, "gone"))
    assert set(stage.shares(5)) == {C}, "its status may be out of date"


def test_a_lost_probe_is_repeated(stage: Any) -> None:
    stage.send(FailedOver(A, Failure.UNAVAILABLE))
    assert len(stage.probes()) == 1
    stage.now += 10.0
    stage.send(TimerFired())
    assert A in {probe.endpoint for probe in stage.probes()}


# Recovery


def test_a_reconnected_member_serves_at_once_without_a_probe(make_stage: Stage) -> None:
    """All clients of a restarted member reconnect at once, which is load enough."""
    stage = make_stage(A, B, C, options=HealthAwareOptions())
    stage.send(Disconnected(A, "reset"))
    stage.run(30.0)
    stage.send(Connected(A))
    stage.now += 1.0
    assert stage.reason(A) == ""
    assert not [probe for probe in stage.probes() if probe.endpoint == A]
    assert 80 < stage.shares(300)[A] < 120, "an equal share after slow_start"


def test_a_reconnected_member_gets_one_call_until_it_answers(
    make_stage: Stage,
) -> None:
    stage = make_stage(A, B, C, options=HealthAwareOptions(slow_start=2.0))
    stage.send(Disconnected(A, "reset"))
    stage.send(Connected(A))
    stage.now += 1.9
    picked = [stage.balancer.pick(Consistency.QUORUM, stage.now) for _ in range(30)]
    assert picked.count(A) == 1


@pytest.mark.scaled
def test_calls_find_soon_that_a_member_has_recovered(make_stage: Stage) -> None:
    for seed in range(scaled(2, 10)):
        stage = make_stage(A, B, C, seed=seed, options=HealthAwareOptions())
        stage.health[A] = NO_LEADER
        stage.send(FailedOver(A, Failure.UNAVAILABLE))
        for _ in range(6000):
            stage.run(0.01)
            stage.call()
        assert stage.reason(A) == "no leader"
        stage.health[A] = HEALTHY
        recovered_at = stage.now
        while stage.reason(A):
            stage.run(0.01)
            stage.call()
        assert stage.now - recovered_at < 3.5, f"seed {seed}"


def test_a_member_that_connects_and_hangs_costs_one_or_two_calls(make_stage: Stage) -> None:
    """etcd#10816: a hung member returned to the rotation whenever TCP connected."""
    for seed in range(10):
        stage = make_stage(A, B, C, options=HealthAwareOptions(), seed=seed)
        stage.health[A] = NO_RESPONSE
        stage.send(Disconnected(A, "reset"))
        stage.send(Connected(A))
        lost = 0
        for _ in range(1000):
            picked = stage.balancer.pick(Consistency.QUORUM, stage.now)
            stage.now += 0.01
            if picked == A:
                lost += 1
            else:
                stage.execute(stage.balancer.done(picked, None, 0.005, stage.now))
            stage._answer_all()
        assert stage.reason(A) == "Deadline Exceeded"
        assert lost <= 2, f"seed {seed}"


def test_a_pending_probe_of_an_earlier_connection_causes_no_busy_loop(stage: Any) -> None:
    stage.send(FailedOver(A, Failure.BROKEN))
    stage.send(Disconnected(A, "reset"))
    stage.send(Connected(A))
    stage.now += 2.5
    stage.wake_at = None
    stage.send(TimerFired())
    assert stage.wake_at > stage.now


def test_an_answered_call_brings_a_member_back(stage: Any) -> None:
    """After an outage of all members, the first response ends it without delay."""
    for endpoint in (A, B, C):
        stage.health[endpoint] = NO_RESPONSE
    stage.run(60.0)
    assert all(stage.reason(each) for each in (A, B, C))
    picked = {stage.call(need=Consistency.ANY_MEMBER)}
    assert all(stage.reason(each) for each in picked), "any member can serve this call"
    stage.now += 0.01
    picked = {stage.call()}
    assert not any(stage.reason(each) for each in picked)


def test_a_later_answer_outweighs_a_lost_probe(stage: Any) -> None:
    stage.fail_at(A, Failure.UNAVAILABLE)
    assert [probe.endpoint for probe in stage.probes()] == [A]
    stage.now += 0.5
    assert stage.call(tried=[B, C]) == A
    stage.now += 0.5
    stage.send(Probed(A, NO_RESPONSE))
    assert stage.reason(A) == ""


def test_if_all_are_unhealthy_one_is_probed_at_a_time(stage: Any) -> None:
    """Probes of all members that time out can keep an overloaded cluster down."""
    for endpoint in (A, B, C):
        stage.health[endpoint] = NO_RESPONSE
    stage.run(30.0)
    stage.probed.clear()
    stage.run(100.0)
    assert 15 <= len(stage.probed) <= 70, (
        "60 if each were probed every 5 s, and some on new connections"
    )


def test_the_only_member_serves_during_its_slow_start(make_stage: Stage) -> None:
    stage = make_stage(A)
    stage.send(Disconnected(A, "reset"))
    assert stage.balancer.pick(Consistency.QUORUM, stage.now) is None
    stage.send(Connected(A))
    assert stage.call() == A


def test_the_share_of_a_recovered_member_grows(make_stage: Stage) -> None:
    stage = make_stage(A, B, C, options=HealthAwareOptions(slow_start=10.0))
    stage.now += 20.0
    stage.send(Disconnected(A, "reset"))
    stage.send(Connected(A))
    stage.run(2.0)
    seen = []
    for _ in range(4):
        counted: Counter[str] = Counter()
        for _ in range(500):
            stage.now += 0.006
            picked = stage.balancer.pick(Consistency.QUORUM, stage.now)
            assert picked is not None
            stage.balancer.done(picked, None, 0.002, stage.now)
            counted[picked] += 1
        seen.append(counted[A])
    assert seen[0] < seen[1] < seen[2]
    assert 0 < seen[0] < 90
    assert seen[3] > 120


def test_only_repeated_ejections_have_a_hold_time_and_it_grows(stage: Any) -> None:
    """No fixed penalty: grpc 1.7's balancer avoided a recovered member for 5 s."""
    held = []
    for _ in range(6):
        stage.fail_at(A, Failure.TIMED_OUT)
        stage.fail_at(A, Failure.TIMED_OUT)
        ejected = stage.now
        while stage.reason(A):
            stage.run(0.05)
        held.append(stage.now - ejected)
    assert held[0] < 0.1
    assert held[1] > 0.7
    assert all(after > 1.2 * before for before, after in pairwise(held))
    stage.run(200.0)
    stage.fail_at(A, Failure.TIMED_OUT)
    stage.fail_at(A, Failure.TIMED_OUT)
    stage.run(0.1)
    assert stage.reason(A) == "", "the earlier ejections no longer count"


def test_a_new_connection_does_not_end_a_hold(stage: Any) -> None:
    """A member that dies again and again would fail calls each time."""
    for _ in range(4):
        while not stage.reason(A):
            stage.fail_at(A, Failure.BROKEN)
        stage.run(0.01)
        stage.send(Disconnected(A, "reset"))
        stage.send(Connected(A))
        held = stage.reason(A)
        stage.run(10.0)
        assert stage.reason(A) == ""
    assert held.startswith("2 calls in a row")


def test_the_ejection_time_stops_doubling_at_hold_max(make_stage):
    options = HealthAwareOptions(slow_start=0.001, hold_first=1.0, hold_max=2.0)
    stage = make_stage(A, B, C, options=options)
    for _ in range(7):
        stage.fail_at(A, Failure.TIMED_OUT)
        stage.fail_at(A, Failure.TIMED_OUT)
        assert stage.reason(A)
        stage.run(6.0)  # hold_max, its jitter, and the wait for the next probe
        assert stage.reason(A) == ""


def test_a_dead_connection_to_a_live_member_is_replaced(stage: Any) -> None:
    stage.send(FailedOver(A, Failure.TIMED_OUT))
    asked, retire = [], Disconnect(A, graceful=True)
    while retire not in stage.executed:
        assert stage.now < 110.0
        stage.now += 0.1
        if stage.wake_at is not None and stage.wake_at <= stage.now:
            stage.send(TimerFired())
        for probe in stage.probes():
            own = probe.endpoint == A and not probe.fresh_connection
            asked += [probe.fresh_connection] if probe.endpoint == A else []
            stage.send(Probed(probe.endpoint, NO_RESPONSE if own else HEALTHY))
    assert asked == [False, True, False], "its own connection, a new one, and its own again"
    assert stage.executed[stage.executed.index(retire) + 1 :][:2] == [Connect(A), Drain(A)]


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


def test_options_are_used(make_stage: Stage) -> None:
    stage = make_stage(
        A, B, options=HealthAwareOptions.of({"eject_after": 1, "probe_timeout": 0.2})
    )
    stage.fail_at(A, Failure.TIMED_OUT)
    assert stage.reason(A) == "1 calls in a row failed: timed_out"
    assert Probe(A, 0.2, linearizable=True) in stage.executed


# Bounds


def test_removed_endpoints_are_forgotten(make_stage: Stage) -> None:
    stage = make_stage(A, B)
    for number in range(1000):
        endpoint = f"http://10.0.{number // 250}.{number % 250}:2379"
        stage.health[endpoint] = HEALTHY
        stage.send(EndpointsChanged((A, endpoint)))
        stage.send(Connected(endpoint))
        stage.balancer.pick(Consistency.QUORUM, stage.now)
    assert len(stage.members.by_endpoint) == 2
    tracker = stage.members
    lists = tracker.rotation, tracker.readable, tracker.fallback
    assert all(len(each) <= 2 for each in lists)


def test_done_may_come_after_the_endpoint_was_removed(stage: Any) -> None:
    stage.hang(A)
    stage.send(EndpointsChanged((B,)))
    assert not stage.balancer.done(A, None, 0.1, stage.now)
    stage.send(EndpointsChanged((A, B)))
    stage.send(Connected(A))
    stage.balancer.done(A, None, 0.1, stage.now)
    assert stage.members.by_endpoint[A].in_flight == 0
