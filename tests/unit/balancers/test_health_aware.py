"""health_aware: endpoints, ``tried``, options and subclasses."""

from dataclasses import replace
from random import Random

import pytest

from etcd_pinwheel.balancers import (
    Action,
    CheckMembers,
    Connect,
    Consistency,
    Disconnect,
    Disconnected,
    DoneInfo,
    Drain,
    EndpointsChanged,
    Event,
    Failure,
    GoingAway,
    HealthAware,
    HealthAwareOptions,
    LoadChanged,
    Safeguards,
)
from tests.support.balancers.routing import MEMBERS, READ, STREAM, WRITE, A, B, C, Routing

# Endpoints


def test_endpoints_are_added_and_removed():
    client = Routing()
    assert client.report(EndpointsChanged((B, "d")))[1:] == [
        Connect(B),
        Connect("d"),
        Disconnect(A, graceful=True),
        Disconnect(C, graceful=True),
    ]
    assert set(client.load(READ)) == {B}
    assert set(client.balancer.standings(client.now)) == {B, "d"}


def test_a_request_that_outlasts_its_endpoint_does_not_make_it_look_idle():
    client = Routing([A, B])
    client.pick(READ, [B])
    client.report(EndpointsChanged((B,)))
    client.report(EndpointsChanged((A, B)))
    client.connect(A)
    client.balancer.done_for(A, DoneInfo(READ, Failure.CANCELLED, 0.0), client.now)
    assert set(client.load(READ, 0.6)) == {A, B}


def test_streams_leave_a_member_that_is_stopping():
    assert Routing().report(GoingAway(A)) == [Drain(A)]


# Endpoints that were tried


@pytest.mark.parametrize("info", [WRITE, READ, STREAM], ids=lambda each: each.kind.name)
@pytest.mark.parametrize(
    ("tried", "expected"),
    [([A, B], C), ([B, C, A], B), ([A, B, C, A], B), (["removed", C, B, A], C)],
)
def test_a_tried_endpoint_is_a_last_resort_and_the_earliest_comes_first(info, tried, expected):
    client = Routing()
    client.load(WRITE)
    assert set(client.load(info, 3, tried=tried)) == {expected}


def test_retries_take_turns_even_across_zones():
    client, tried = Routing(zones={A: "here"}, zone="here"), []
    for _ in range(9):
        tried.append(client.pick(READ, tried))
    assert tried == tried[:3] * 3
    assert set(tried) == set(MEMBERS)


def test_a_disconnected_endpoint_is_no_last_resort():
    client = Routing()
    client.report(Disconnected(A))
    assert client.pick(READ, [A, B, C]) == B


def test_an_extra_attempt_never_goes_to_an_endpoint_that_was_tried():
    client, hedge = Routing(), replace(READ, is_extra=True)
    assert client.pick(hedge, [A, B]) == C
    assert client.pick(hedge, [A, B, C]) is None


# Options


def test_the_options_become_safeguards_and_checks():
    options = {
        "hedge_ratio": 0.2,
        "monotonic_reads": "strict",
        "probe_interval": 7,
        "stream_check_interval": 0,
    }
    balancer = HealthAware(Random(0), HealthAwareOptions(leader_aware=False, **options))
    assert balancer.safeguards == Safeguards(True, 0.2, "strict")
    assert balancer.update(EndpointsChanged(("a",)), 0)[0] == CheckMembers(7, 0, False)


@pytest.mark.parametrize(
    ("option", "value", "message"),
    [
        ("probe_intervall", 1, "no option 'probe_intervall'"),
        ("probe_interval", 0, "probe_interval must be positive"),
        ("probe_interval", "5 days", "probe_interval"),
        ("probe_interval", True, "probe_interval must be a number"),
        ("probe_interval", float("nan"), "probe_interval must be positive and finite"),
        ("hedge_ratio", 1.5, "hedge_ratio must be at most 1; got 1.5"),
        ("stream_check_interval", -1, "stream_check_interval must be zero or positive"),
        ("latency_window", 0, "latency_window must be positive"),
        ("leader_aware", "no", "leader_aware must be true or false; got 'no'"),
        ("monotonic_reads", True, "must be one of 'off', 'best_effort', 'strict'; got True"),
    ],
)
def test_an_invalid_option_is_named(option, value, message):
    with pytest.raises(ValueError, match=message):
        HealthAwareOptions.of({option: value})


# Subclasses


class Counting(HealthAware):
    """A subclass that knows only the basic interface."""

    picks = dones = 0

    def pick(self, need, now, tried=()):
        self.picks += 1
        return super().pick(need, now, tried)

    def update(self, event, now):
        assert isinstance(event, Event)
        return super().update(event, now)

    def done(self, endpoint, failure, seconds, now):
        self.dones += 1
        actions = super().done(endpoint, failure, seconds, now)
        assert all(isinstance(each, Action) for each in actions)
        return actions


class AvoidsB(HealthAware):
    def pick(self, need, now, tried=()):
        return super().pick(need, now, [B, *tried])


class ReadsOnly(HealthAware):
    """A subclass whose ``pick`` calls the request-aware method."""

    def pick(self, need, now, tried=()):
        return self.pick_for(READ, now, tried)


class IgnoresC(HealthAware):
    def update(self, event, now):
        return () if getattr(event, "endpoint", None) == C else super().update(event, now)


def test_a_subclass_with_the_basic_methods_sees_every_call_and_routes_alike():
    client = Routing(make=Counting)
    client.load(WRITE)
    assert set(client.load(WRITE)) == {A}
    assert client.balancer.picks == client.balancer.dones == 50
    client.report(LoadChanged(is_slow=True))
    assert set(client.load(WRITE)) == set(MEMBERS)


@pytest.mark.parametrize(
    ("make", "readers", "writers"),
    [(AvoidsB, {A, C}, {A}), (ReadsOnly, {A, B, C}, {A, B, C}), (IgnoresC, {A, B}, {A})],
)
def test_an_override_changes_the_picks(make, readers, writers):
    client = Routing(make=make)
    client.load(WRITE)
    assert (set(client.load(READ)), set(client.load(WRITE))) == (readers, writers)


def test_a_direct_pick_is_not_taken_for_the_previous_write():
    client = Routing()
    client.load(WRITE)
    assert {client.balancer.pick(Consistency.QUORUM, client.now) for _ in range(9)} == set(MEMBERS)


@pytest.mark.parametrize(("make", "expected"), [(HealthAware, True), (AvoidsB, False)])
def test_an_override_keeps_the_configured_urls(make, expected):
    assert make(Random(0)).balances_addresses is expected
