"""What the console says of its client's endpoints."""

from __future__ import annotations

import pytest

from etcd_pinwheel.balancers import EndpointStatus
from etcd_pinwheel.client.channel.endpoint_view import ConnectivityState, EndpointView
from etcd_pinwheel.console.screens.client import because, headline
from etcd_pinwheel.console.sources.endpoints import state_of

READY, FAILING = ConnectivityState.READY, ConnectivityState.FAILING


def endpoint(state=READY, reason="", *, eligible=False, **standing):
    known = EndpointStatus(connected=state is READY, eligible=eligible, **standing)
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
    ],
)
def test_whether_an_endpoint_gets_calls(view, state, why):
    assert (state_of(view), because(view)) == (state, why)


@pytest.mark.parametrize(
    ("reason", "why"),
    [
        ("2 calls in a row failed: timed_out", ["client.failed", "2", "timed_out"]),
        ("silent for 0.31 s", ["client.silent", "0.31"]),
        ("no leader", ["client.no-leader"]),
        ("a learner", ["client.learner"]),
        ("lagging", ["client.lagging"]),
        ("corrupt", ["client.corrupt"]),
        ("unhealthy", ["client.unhealthy"]),
        ("no linearizable read: x", ["client.because", "no linearizable read: x"]),
    ],
)
def test_why_a_balancer_leaves_an_endpoint_out(reason, why):
    known = EndpointStatus(connected=True, eligible=False, reason=reason)
    view = EndpointView("http://10.0.0.1:2379", READY, "", 5, 1, 0, known)
    assert (state_of(view), because(view)) == ("ejected", why)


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
