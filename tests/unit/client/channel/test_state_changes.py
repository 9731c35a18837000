"""Reports of changes to endpoints, pins, health and streams, which are found by comparison."""

import threading
from random import Random
from typing import Any
from unittest.mock import Mock

import pytest
import structlog

from etcd_pinwheel import Endpoint
from etcd_pinwheel.balancers.api import (
    Connect,
    Connected,
    Disconnected,
    EndpointsChanged,
    EndpointStatus,
    FailedOver,
    Failure,
    Health,
    Probe,
    Probed,
    TimerFired,
)
from etcd_pinwheel.client.balancing import BUILT_IN
from etcd_pinwheel.client.channel.channel import Channel
from etcd_pinwheel.client.channel.endpoint_view import ConnectivityState
from etcd_pinwheel.client.channel.state_changes import StateChanges, cause_of, has_changed
from etcd_pinwheel.client.operations import kv
from etcd_pinwheel.client.process.log_queue import Reports
from etcd_pinwheel.client.runtime import events
from etcd_pinwheel.client.runtime.events import MAX_CHANGES, THROTTLE_SECONDS, Changes
from tests.support.client.fake_members import FakeMembersHarness, Member
from tests.support.client.harness import StubRuntime
from tests.support.client.scripted import A, B, Runtime, Scripted

NOW = 50.0
WELL = EndpointStatus(connected=True, eligible=True)
PINNED = EndpointStatus(connected=True, eligible=True, pinned=True)
OUT = EndpointStatus(connected=True, eligible=False, ejected_until=60.0, reason="no leader")


def news(logged: list[dict[str, Any]]) -> list[dict[str, Any]]:
    """All that has been reported since the last time, without the levels."""
    told = [{key: line[key] for key in line if key != "log_level"} for line in logged]
    logged.clear()
    return told


def test_each_difference_is_logged_once(logged: list[dict[str, Any]]) -> None:
    changes = StateChanges(Reports())
    for standings, cause in (
        ({A: WELL, B: PINNED}, "c1"),
        ({A: WELL, B: PINNED}, "c2"),
        ({A: PINNED, B: OUT}, "c3"),
        ({A: PINNED, B: OUT}, "c4"),
        ({A: PINNED, B: WELL}, "c5"),
        ({A: OUT}, "c6"),
        ({}, "c7"),
    ):
        changes.compare(standings, cause)
    changes._reports.tell()
    changes._reports.tell()
    assert news(logged) == [
        {"event": "pin_changed", "from": None, "to": B, "why": "c1"},
        {"event": "pin_changed", "from": B, "to": A, "why": "c3"},
        {"event": "endpoint_ejected", "endpoint": B, "why": "no leader: c3"},
        {"event": "endpoint_came_back", "endpoint": B, "why": "c5"},
        {"event": "pin_changed", "from": A, "to": None, "why": "c6"},
        {"event": "endpoint_ejected", "endpoint": A, "why": "no leader: c6"},
    ]


def test_the_last_report_has_the_current_state(logged: list[dict[str, Any]]) -> None:
    """However often it was so before, and whatever another client has told."""
    for changes in (StateChanges(Reports(), lambda: NOW), StateChanges(Reports(), lambda: NOW)):
        for number in range(MAX_CHANGES // 2):
            changes.compare({A: PINNED, B: WELL}, f"there {number}")
            changes.compare({A: WELL, B: OUT}, f"back {number}")
        changes._reports.tell()
        told = news(logged)
        assert [each["to"] for each in told if each["event"] == "pin_changed"] == (
            [A, None] * (MAX_CHANGES // 2)
        )
        of_b = [each["event"] for each in told if each.get("endpoint") == B]
        assert of_b == (["endpoint_ejected", "endpoint_came_back"] * (MAX_CHANGES // 2))[:-1]


def test_reports_keep_their_order_across_publishers() -> None:
    """Also where the application's logging calls the client, which has news then."""
    changes, told = StateChanges(Reports()), list[Any]()

    def log(logger: Any, level: str, event: Any) -> Any:
        told.append(event["to"])
        if len(told) == 1:
            changes.compare({A: WELL, B: PINNED}, "meanwhile")
            other = threading.Thread(target=changes._reports.tell)
            other.start()
            other.join()
            changes._reports.tell()
        told.append("end")
        raise structlog.DropEvent

    structlog.configure(processors=[log])
    try:
        changes.compare({A: PINNED, B: WELL}, "first")
        changes._reports.tell()
    finally:
        structlog.reset_defaults()
    assert told == [A, "end", B, "end"]


def test_rapid_changes_are_suppressed_with_one_notice(logged: list[dict[str, Any]]) -> None:
    now = NOW
    changes = Changes(lambda: now)
    for _ in range(MAX_CHANGES):
        changes.link(A, "connecting", "ready", "")
        changes.link(A, "ready", "connecting", "closed")
    told = news(logged)
    assert len(told) == MAX_CHANGES + 1
    assert told[-1] == {"event": "changes_kept_back", "endpoint": A, "seconds": THROTTLE_SECONDS}
    changes.link(B, "connecting", "ready", "")
    now += THROTTLE_SECONDS
    changes.link(A, "connecting", "ready", "")
    assert [each["endpoint"] for each in news(logged)] == [B, A]


def test_a_failure_is_logged_again_after_a_delay_or_a_state_change(
    logged: list[dict[str, Any]],
) -> None:
    now = NOW
    changes = Changes(lambda: now)

    def told() -> list[dict[str, Any]]:
        changes.link(A, "connecting", "failing", "refused")
        return news(logged)

    said = {"event": "endpoint_failing", "endpoint": A, "reason": "refused"}
    assert told() == [said]
    assert told() == told() == []
    now += THROTTLE_SECONDS
    assert told() == [{**said, "kept_back": 2}]
    changes.link(A, "failing", "ready", "")
    logged.clear()
    assert told() == [said]


@pytest.mark.parametrize(
    ("event", "cause"),
    [
        (EndpointsChanged((A,)), "the endpoints have changed"),
        (Connected(A), f"{A} is connected"),
        (Disconnected(A), f"{A} is disconnected"),
        (Disconnected(A, "refused"), f"{A} is disconnected: refused"),
        (FailedOver(A, Failure.TIMED_OUT), f"a call on {A} failed: timed out"),
        (Probed(A, Health(serving=False, reason="deaf")), f"{A} was probed: deaf"),
        (TimerFired(), "a timer fired"),
    ],
)
def test_state_changes_are_logged(event: Any, cause: str) -> None:
    assert cause_of(event) == cause


@pytest.mark.parametrize(
    ("before", "now", "told"),
    [
        (None, Health(serving=True), False),
        (None, Health(serving=True, learner=True), True),
        (Health(serving=True), Health(serving=True, applied_index=9, leads=True), False),
        (Health(serving=True), Health(serving=True, has_leader=False), True),
        (Health(serving=False), Health(serving=False, answered=False), True),
        (Health(serving=True, corrupt=True), Health(serving=True), True),
    ],
)
def test_only_health_changes_are_logged(before: Health | None, now: Health, told: bool) -> None:
    assert has_changed(before, now) == told


def begun(policy: str) -> Channel:
    """Connections to a and b, both up, a first."""
    channel = Channel(BUILT_IN[policy].build(Random(1), {}), StubRuntime(), lambda: NOW)
    channel.set_endpoints([Endpoint("a"), Endpoint("b")])
    for url in (A, B):
        if channel.pool.current[url].handle is not None:
            channel.pool.subchannel_changed(channel.pool.current[url], ConnectivityState.READY, "")
    return channel


def of_pins(logged: list[dict[str, Any]]) -> list[tuple[str, str, str]]:
    told = [each for each in news(logged) if each["event"] == "pin_changed"]
    return [(each["from"], each["to"], each["why"]) for each in told]


def test_a_lost_pin_is_logged(logged: list[dict[str, Any]]) -> None:
    channel = begun("pinned_multi")
    assert of_pins(logged) == [(None, A, f"{A} is connected")]
    channel.pool.subchannel_changed(channel.pool.current[A], ConnectivityState.FAILING, "refused")
    assert of_pins(logged) == [(A, B, f"{A} is disconnected: refused")]
    channel.set_endpoints([Endpoint("a")])
    assert of_pins(logged) == [(B, None, "the endpoints have changed")]


def test_a_pin_left_as_unhealthy_is_logged(logged: list[dict[str, Any]]) -> None:
    channel = begun("pinned_single")
    news(logged)
    channel.failed_over(channel.pool.current[A], Failure.TIMED_OUT)
    why = f"a call on {A} failed: timed out"
    assert news(logged)[:2] == [
        {"event": "pin_changed", "from": A, "to": None, "why": why},
        {"event": "endpoint_ejected", "endpoint": A, "why": f"unhealthy: {why}"},
    ]
    assert channel.view()[A].status.ejections == 1
    channel.set_endpoints([Endpoint("a"), Endpoint("c")])
    assert {"endpoint_came_back"} & {each["event"] for each in news(logged)}
    assert channel.view()[A].status.ejections == 1


def test_an_ejection_and_the_return_are_logged(logged: list[dict[str, Any]]) -> None:
    harness = FakeMembersHarness({A: Member(has_quorum=False), B: Member()})
    for has_quorum in (False, True):
        harness.members[A].has_quorum = has_quorum
        for _ in range(20):
            harness.run(kv.get, "k")
            harness.wait(0.2)
    ejected, back = [e for e in news(logged) if e["event"].endswith(("ejected", "came_back"))]
    assert (ejected["event"], ejected["endpoint"]) == ("endpoint_ejected", A)
    assert ejected["why"].startswith("a request failed: unavailable: ")
    assert (back["event"], back["endpoint"]) == ("endpoint_came_back", A)
    view = harness.channel.view()
    assert (view[A].status.ejections, view[B].status.ejections) == (1, 0)


def test_probe_results_are_kept_and_logged(logged: list[dict[str, Any]]) -> None:
    balancer = Scripted()
    balancer.actions[EndpointsChanged] = [Connect(A), Connect(B)]
    channel = Channel(balancer, Runtime(), lambda: NOW)
    channel.set_endpoints([Endpoint("a"), Endpoint("b")])
    assert channel.view()[A].health is None
    for _ in range(2):
        balancer.actions[FailedOver] = [Probe(A, 1.0)]
        channel.failed_over(channel.pool.current[A], Failure.BROKEN)
    (told,) = news(logged)
    assert told["event"] == "endpoint_health_changed"
    assert (told["endpoint"], told["has_leader"], told["learner"]) == (A, False, True)
    health = channel.view()[A].health
    assert health is not None
    assert (health.raft_term, health.leads) == (4, False)


def test_statuses_are_computed_only_for_listeners(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(events, "wanted", lambda: False)
    balancer = Scripted()
    balancer.standings = Mock()
    Channel(balancer, Runtime(), lambda: NOW).set_endpoints([Endpoint("a")])
    balancer.standings.assert_not_called()


def test_a_listener_may_read_the_endpoints(logged: list[dict[str, Any]]) -> None:
    """Nothing is reported with a lock held."""
    channel = Channel(BUILT_IN["pinned_multi"].build(Random(1), {}), Runtime(), lambda: NOW)
    seen: list[int] = []

    def look(_: Any, __: str, line: Any) -> Any:
        seen.append(len(channel.view()))
        raise structlog.DropEvent

    structlog.get_config()["processors"][:] = [look]
    channel.set_endpoints([Endpoint("a"), Endpoint("b")])
    channel.pool.subchannel_changed(channel.pool.current[A], ConnectivityState.READY, "")
    assert seen == [2, 2]
