"""The Client screen's account of endpoints and routing."""

from dataclasses import replace
from math import inf

import pytest

from etcd_pinwheel import Config
from etcd_pinwheel.balancers import EndpointStatus
from etcd_pinwheel.client.balancing import BUILT_IN
from etcd_pinwheel.client.channel.endpoint_view import ConnectivityState, EndpointView
from etcd_pinwheel.console.screens.client import cause, headline, recovery
from etcd_pinwheel.console.screens.client_routing import Routing
from etcd_pinwheel.console.sources.endpoints import state_of

READY, FAILING = ConnectivityState.READY, ConnectivityState.FAILING


def endpoint(state=READY, reason="", *, eligible=False, **status):
    known = EndpointStatus(connected=state is READY, eligible=eligible, **status)
    return EndpointView("http://10.0.0.1:2379", state, reason, 5, 1, 0, known)


@pytest.mark.parametrize(
    ("view", "state", "why"),
    [
        (endpoint(eligible=True), "serves", []),
        (endpoint(eligible=True, pinned=True), "pinned", []),
        (endpoint(), "reserve", []),
        (endpoint(ConnectivityState.CLOSED), "reserve", []),
        (endpoint(FAILING, "refused"), "failing", ["client.because", "refused"]),
        (endpoint(ConnectivityState.CONNECTING), "connecting", []),
        (endpoint(ejected_until=5.0), "ejected", []),
    ],
)
def test_the_state_combines_connectivity_and_balancer_status(view, state, why):
    assert (state_of(view), cause(view)) == (state, why)


@pytest.mark.parametrize(
    ("reason", "why"),
    [
        ("no response", ["client.silent"]),
        ("a request failed: unavailable", ["client.failed", "unavailable"]),
        ("no leader", ["client.no-leader"]),
        ("a learner", ["client.learner"]),
        ("corrupt", ["client.corrupt"]),
        ("unhealthy", ["client.unhealthy"]),
        ("no linearizable read: x", ["client.probe-failed", "x"]),
        ("too hot", ["client.because", "too hot"]),
    ],
)
def test_ejection_reasons_are_translated(reason, why):
    known = EndpointStatus(connected=True, eligible=False, reason=reason)
    view = EndpointView("http://10.0.0.1:2379", READY, "", 5, 1, 0, known)
    assert (state_of(view), cause(view)) == ("ejected", why)


@pytest.mark.parametrize(
    ("states", "said"),
    [
        (["serves"] * 3, ["client.fine", 3, 3]),
        (["pinned", "reserve"], ["client.one", 1, 2]),
        (["serves", "ejected", "failing"], ["client.trouble", 2, 3]),
        (["failing"], ["client.none", 1]),
        (["serves", "connecting"], ["client.fine", 1, 2]),
    ],
)
def test_the_headline(states, said):
    assert headline(states) == said


def test_held_writes_are_the_headline_unless_no_endpoint_is_available():
    assert headline(["serves", "ejected"], held_writes=2) == ["client.holding", 2]
    assert headline(["failing"], held_writes=2) == ["client.none", 1]


@pytest.mark.parametrize(
    ("view", "said"),
    [
        (endpoint(eligible=True), []),
        (endpoint(FAILING, "refused"), ["client.reconnects"]),
        (endpoint(ejected_until=100.0, probe_at=101.5), ["client.next-probe", 2]),
        (endpoint(ejected_until=100.0, probe_at=99.0), ["client.probing"]),
        (endpoint(ejected_until=103.0), ["client.ejected-for", 3]),
        (endpoint(ejected_until=inf, probe_at=inf), []),
    ],
)
def test_when_an_excluded_endpoint_is_tried_again(view, said):
    assert recovery(view, now=100.0) == said


def routing(*statuses, **settings):
    """Return the routing for endpoints a, b, c in zones of the same names, given their flags."""
    views = []
    for name, flags in zip("abc", statuses, strict=False):
        status = EndpointStatus(
            connected=bool(flags),
            eligible="ok" in flags,
            pinned="pinned" in flags,
            leader="leader" in flags,
            reason="no response" if "ejected" in flags else "",
        )
        views.append(EndpointView(name, READY, "", 0, 0, 0, status, zone=name))
    return Routing(Config(**settings), views)


def summary(route):
    return f"{''.join(route.urls)} {route.why[0].removeprefix('client.route-')}".strip()


CUSTOM = replace(BUILT_IN["round_robin"], name="prefer_first")
NOT_LEADER_AWARE = {"leader_aware": False}


@pytest.mark.parametrize(
    ("found", "reads", "writes"),
    [
        (routing("ok", "ok leader", "ok"), "abc fastest", "b leader"),
        (routing("ok", "ok"), "ab fastest", "ab leader-unknown"),
        (routing("ok"), "a fastest", "a like-reads"),
        (routing("ok", "ejected leader"), "a fastest", "a leader-ejected"),
        (routing("ok", "ok leader", zone="a"), "a zone", "b leader"),
        (routing("ejected", "ok", "ok leader", zone="a"), "bc other-zones", "c leader"),
        (routing("ejected", "ejected"), "ab fallback", "ab leader-unknown"),
        (routing("", ""), "none", "none"),
        (routing("ok", "ok", balancer_options=NOT_LEADER_AWARE), "ab fastest", "ab like-reads"),
        (routing("ok", "ok", balancer="round_robin", zone="a"), "ab turns", "ab like-reads"),
        (routing("", "ok pinned", balancer="pinned_multi"), "b pinned", "b like-reads"),
        (routing("ok pinned", "", balancer="pinned_single"), "a pinned", "a like-reads"),
        (routing("ok", "ok leader", balancer=CUSTOM), "ab custom", "ab custom"),
    ],
)
def test_where_reads_and_writes_go(found, reads, writes):
    assert (summary(found.reads()), summary(found.writes(held=0))) == (reads, writes)


def test_held_writes_go_nowhere():
    assert summary(routing("ok", "ok leader").writes(held=2)) == "held"


@pytest.mark.parametrize(
    ("settings", "zone", "holds"),
    [
        ({}, ["client.zone-unset"], ["client.holds"]),
        ({"zone": "a"}, ["client.zone-local", 1], ["client.holds"]),
        ({"balancer_options": NOT_LEADER_AWARE}, ["client.zone-unset"], ["client.holds-never"]),
        ({"balancer": "round_robin"}, ["client.zone-ignored"], ["client.holds-never"]),
        ({"balancer": CUSTOM}, ["client.zone-custom"], ["client.holds-custom"]),
    ],
)
def test_the_rules_for_zones_and_held_writes(settings, zone, holds):
    found = routing("ok", "ok", **settings)
    assert (found.zone_rule(), found.hold_rule()) == (zone, holds)
