"""The client that asks etcd here: which endpoints get its calls, and why the others get none."""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Iterable, Mapping, Sequence
from typing import Final
from urllib.parse import urlsplit

from ...client.channel.endpoint_view import EndpointView
from ..screen import Screen, View
from ..sentences import Sentence, Value, say, when
from ..sources.endpoints import Endpoints, Since, State, state_of
from ..timeline import Lane, Segment, Timeline, Tone
from ..view_context import ViewContext

BALANCERS: Final = frozenset({"health_aware", "pinned_multi", "pinned_single", "round_robin"})
GET_CALLS: Final = frozenset({"pinned", "serves"})
COLOURS: Final[Mapping[State, Tone]] = {
    "pinned": "live",
    "serves": "live",
    "ejected": "warn",
    "failing": "warn",
}

REASONS: Final = (
    (re.compile(r"(\d+) calls in a row failed: (\w+)"), "client.failed"),
    (re.compile(r"silent for ([\d.]+) s"), "client.silent"),
    (re.compile(r"no leader"), "client.no-leader"),
    (re.compile(r"a learner"), "client.learner"),
    (re.compile(r"lagging"), "client.lagging"),
    (re.compile(r"corrupt"), "client.corrupt"),
    (re.compile(r"unhealthy"), "client.unhealthy"),
)
"""What the balancers say, and the page's sentence for it."""


async def view(context: ViewContext, thing: str) -> View:
    """Show the endpoints as they are now: a client keeps no history."""
    await context.present_if_known()  # the client's first call connects it
    endpoints = await context.use(Endpoints)
    balancer = context.etcd.balancer
    known = balancer if balancer in BALANCERS else "other"
    return {
        "title": [
            headline(map(state_of, endpoints.views.values())),
            say("client.given" if context.etcd.is_given else "client.own"),
        ],
        "balancer": say(f"client.{known}", balancer),
        "endpoints": [_row(each) for each in endpoints.views.values()],
        "timeline": Timeline(
            lanes=[
                Lane(address_of(url), segments(states)) for url, states in endpoints.states.items()
            ],
            label=say("client.each"),
        ),
    }


def headline(states: Iterable[State]) -> Sentence:
    """Say how many endpoints get calls."""
    counts = Counter(states)
    count, serving = counts.total(), counts["pinned"] + counts["serves"]
    if not serving:
        return say("client.none", count)
    if trouble := counts["ejected"] + counts["failing"]:
        return say("client.trouble", trouble, count)
    return say("client.one" if counts["pinned"] else "client.fine", serving, count)


def _row(view: EndpointView) -> View:
    state, latency = state_of(view), view.standing.latency_seconds
    return {
        "address": address_of(view.url),
        "state": state,
        "why": because(view),
        "calls": view.calls,
        "failures": view.failures,
        "streams": view.streams,
        "ejections": view.standing.ejections,
        "milliseconds": None if latency is None else float(f"{latency * 1000:.1g}"),
    }


def because(view: EndpointView) -> Sentence:
    """Say why an endpoint gets no calls; empty: it does, or only waits for its turn."""
    if state_of(view) in GET_CALLS or not (reason := view.standing.reason or view.reason):
        return []
    for pattern, name in REASONS:
        if found := pattern.fullmatch(reason):
            values: Sequence[Value] = [*found.groups()]
            return say(name, *values)
    return say("client.because", reason)


def segments(states: Sequence[Since]) -> list[Segment]:
    """Return what an endpoint has done, for the line of time."""
    ends = [*(when(each.seconds) for each in list(states)[1:]), None]
    return [
        Segment(
            when(each.seconds),
            end,
            say(f"client.is-{each.state}"),
            COLOURS.get(each.state, "quiet"),
        )
        for each, end in zip(states, ends, strict=True)
    ]


def address_of(url: str) -> str:
    """Return an endpoint as people write it."""
    return urlsplit(url).netloc or url


SCREEN: Final = Screen(view)
