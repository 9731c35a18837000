"""The Client screen: where the balancer of the console's client sends requests, and why."""

import math
import re
import time
from collections import Counter
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from typing import Final

from ...client.channel.endpoint_view import EndpointView
from ...client.doctor.observations import address_of
from ...client.process.clock import monotonic
from ..member_names import member_label
from ..member_state import names_of, reported_leader
from ..screen import Screen, View
from ..sentences import Sentence, say, when
from ..sources.endpoints import Endpoints, Period, State, is_ejected, state_of
from ..sources.members import Members
from ..timeline import Lane, Segment, Timeline, Tone
from ..view_context import SHORT_SECONDS, ViewContext
from .client_routing import Route, Routing

TONES: Final[Mapping[State, Tone]] = {
    "pinned": "live",
    "serves": "live",
    "ejected": "warn",
    "failing": "warn",
}

REASONS: Final = (
    (re.compile(r"a request failed: (\w+)"), "client.failed"),
    (re.compile(r"no response"), "client.silent"),
    (re.compile(r"no linearizable read: (.+)"), "client.probe-failed"),
    (re.compile(r"no leader"), "client.no-leader"),
    (re.compile(r"a learner"), "client.learner"),
    (re.compile(r"corrupt"), "client.corrupt"),
    (re.compile(r"unhealthy"), "client.unhealthy"),
)
"""Translations of the built-in balancers' ejection reasons. Other reasons are shown verbatim."""


@dataclass(frozen=True, slots=True)
class MemberDirectory:
    """The members behind the client's endpoints, as far as they are known."""

    labels: Mapping[int, str]
    """Each member's label by its ID."""
    ids: Mapping[str, int]
    """The member ID behind each URL."""
    leader_id: int = 0
    """The leader according to the members themselves, or 0 if none reports one."""

    @classmethod
    def of(cls, source: Members | None) -> MemberDirectory:
        if source is None:
            return cls({}, {})
        ids = {url: each.id for each in source.members for url in each.client_urls}
        reports = source.reports
        ids |= {url: each.status.header.member_id for url, each in reports.items() if each.status}
        return cls(names_of(source.members), ids, reported_leader(reports.values()))

    def label(self, member_id: int) -> str:
        return self.labels.get(member_id) or member_label("", member_id)

    def endpoint_label(self, url: str) -> str:
        """Return the label of the member behind an endpoint, or else the endpoint's address."""
        return self.label(self.ids[url]) if url in self.ids else address_of(url)


async def view(context: ViewContext, thing: str) -> View:
    """Build the view. It always shows the present, because the client keeps no history."""
    await context.present_if_known()  # the client connects on its first call
    endpoints = await context.use(Endpoints)
    members = MemberDirectory.of(await context.use_if_known(Members, timeout_seconds=SHORT_SECONDS))
    views, held = list(endpoints.views.values()), endpoints.held_writes
    routing = Routing(context.etcd.config, views)
    reads, writes = routing.reads(), routing.writes(held.current)
    return {
        "title": [
            headline(map(state_of, views), held.current),
            say("client.given" if context.etcd.is_given else "client.own"),
        ],
        "policy": context.etcd.balancer,
        "balancer": say(f"client.{routing.policy}", context.etcd.balancer),
        "leader": _leader(members, views),
        "reads": _route(reads, members),
        "writes": _route(writes, members),
        "zone": {"name": routing.config.zone, "why": routing.zone_rule()},
        "held_writes": {"current": held.current, "total": held.total, "why": routing.hold_rule()},
        "endpoints": [_row(each, endpoints.periods[each.url], members) for each in views],
        "timeline": Timeline(
            lanes=[
                Lane(members.endpoint_label(url), segments(periods))
                for url, periods in endpoints.periods.items()
            ],
            label=say("client.each"),
        ),
    }


def headline(states: Iterable[State], held_writes: int = 0) -> Sentence:
    """Summarize the endpoints and held writes, most serious problem first."""
    counts = Counter(states)
    count, serving = counts.total(), counts["pinned"] + counts["serves"]
    if not serving:
        return say("client.none", count)
    if held_writes:
        return say("client.holding", held_writes)
    if excluded := counts["ejected"] + counts["failing"]:
        return say("client.trouble", excluded, count)
    return say("client.one" if counts["pinned"] else "client.fine", serving, count)


def _leader(members: MemberDirectory, views: Sequence[EndpointView]) -> View:
    if not members.leader_id:
        return {"member": None, "why": say("client.leader-unknown")}
    is_endpoint = any(members.ids.get(each.url) == members.leader_id for each in views)
    why = say("client.leader-reported" if is_endpoint else "client.leader-elsewhere")
    return {"member": members.label(members.leader_id), "why": why}


def _route(route: Route, members: MemberDirectory) -> View:
    labels = dict.fromkeys(map(members.endpoint_label, route.urls))
    return {"members": list(labels), "why": route.why}


def _row(view: EndpointView, periods: Sequence[Period], members: MemberDirectory) -> View:
    latency, member_id = view.status.latency_seconds, members.ids.get(view.url)
    return {
        "member": members.endpoint_label(view.url),
        "id": f"{member_id:x}" if member_id else "",
        "address": address_of(view.url),
        "is_leader": member_id == members.leader_id,
        "zone": view.zone,
        "state": state_of(view),
        "why": cause(view),
        "since": _excluded_since(view, periods),
        "recovery": recovery(view, monotonic()),
        "calls": view.calls,
        "failures": view.failures,
        "streams": view.streams,
        "ejections": view.status.ejections,
        "milliseconds": None if latency is None else float(f"{latency * 1000:.1g}"),
    }


def cause(view: EndpointView) -> Sentence:
    """Explain why an endpoint is ejected or disconnected. Return an empty sentence if it is not."""
    state = state_of(view)
    if state in ("failing", "connecting") and view.reason:
        return say("client.because", view.reason.removeprefix(f"{address_of(view.url)}: "))
    if state == "pinned" or not (reason := view.status.reason or view.reason):
        return []
    for pattern, name in REASONS:
        if found := pattern.fullmatch(reason):
            return say(name, *found.groups())
    return say("client.because", reason)


def _excluded_since(view: EndpointView, periods: Sequence[Period]) -> Mapping[str, object] | None:
    """Return when an endpoint left the rotation, if the balancer or the console saw it happen."""
    if is_ejected(view) and view.status.ejected_at is not None:
        return when(round(time.time() - (monotonic() - view.status.ejected_at)))
    if len(periods) > 1 and periods[-1].state in ("ejected", "failing"):
        return when(periods[-1].start_seconds)
    return None


def recovery(view: EndpointView, now: float) -> Sentence:
    """Say when an excluded endpoint is tried again. ``now`` is on the balancer's clock."""
    status = view.status
    if state_of(view) == "failing":
        return say("client.reconnects")
    if not is_ejected(view):
        return []
    if status.probe_at is not None and math.isfinite(status.probe_at):
        seconds = math.ceil(status.probe_at - now)
        return say("client.next-probe", seconds) if seconds > 0 else say("client.probing")
    if status.ejected_until is not None and now < status.ejected_until < math.inf:
        return say("client.ejected-for", math.ceil(status.ejected_until - now))
    return []


def segments(periods: Sequence[Period]) -> list[Segment]:
    """Build an endpoint's lane in the timeline."""
    starts = [when(each.start_seconds) for each in periods]
    return [
        Segment(start, end, say(f"client.is-{each.state}"), TONES.get(each.state, "quiet"))
        for each, start, end in zip(periods, starts, [*starts[1:], None], strict=True)
    ]


SCREEN: Final = Screen(view)
