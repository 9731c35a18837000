"""The channel: the interface through which calls and streams get a subchannel.

A :class:`.Subchannel` is one connection to one endpoint. The base class in driver.py keeps the
subchannels that the balancer asks for. Every pick is reported back once, with :meth:`Channel.done`.

A connection that has been idle for a long time may be dead, so it is replaced before the next call.
"""

from __future__ import annotations

import math
from collections.abc import Iterable, Mapping, Sequence
from typing import Final

from ...balancers.api import (
    CallOverdue,
    CallWaiting,
    Connect,
    Disconnected,
    DoneInfo,
    EndpointsChanged,
    FailedOver,
    Failure,
    PickInfo,
    ProposalDropped,
    RequestKind,
    ResponseHeader,
)
from ..endpoints import Endpoint, find_url
from ..errors import ClientClosed, ClientForked
from ..runtime import events, forks
from ..runtime.flow import AwaitChange, Flow
from .candidates import CandidateDriver
from .driver import streams_on
from .endpoint_view import ConnectivityState as ConnectivityState
from .endpoint_view import EndpointView as EndpointView
from .endpoint_view import HeldWrites
from .state_changes import describe_outcome
from .subchannel import CONNECTION_LOST as CONNECTION_LOST
from .subchannel import MAX_IDLE_SECONDS
from .subchannel import StreamRegistration as StreamRegistration
from .subchannel import Subchannel as Subchannel

MIN_POLL_SECONDS: Final = 0.01
"""The shortest delay before a call checks again whether a connection attempt has started."""

LOOK_SECONDS: Final = 1.0
"""The polling interval of a waiting call when no timer could be set."""


class Channel(CandidateDriver):
    """A balancer and its subchannels. The balancer decides which exist and which serves a call."""

    _endpoints: Sequence[Endpoint] = ()

    def set_endpoints(self, endpoints: Iterable[Endpoint], *, is_deliberate: bool = False) -> None:
        """Replace the endpoints. Raises ClientClosed.

        A connection to an endpoint that was removed, or whose TLS settings changed, gets no new
        calls. Its calls in flight finish, and its streams move. With ``is_deliberate``, the
        application chose the endpoints, so they may belong to another cluster.
        """
        self._update_subchannels(tuple(endpoints), is_deliberate=is_deliberate)

    def _members(self) -> dict[str, Endpoint]:
        """Return the URLs to balance across, each with its endpoint. The lock is held."""
        return {endpoint.url: endpoint for endpoint in self._endpoints}

    def _update_subchannels(
        self, endpoints: Sequence[Endpoint] | None = None, *, is_deliberate: bool = False
    ) -> None:
        """Give each member of these endpoints, or else of the current ones, a subchannel."""
        with self.dispatcher.lock:
            self.check_open()
            if endpoints is not None:
                self._endpoints = endpoints
            known, wanted = self._subchannels, self._members()
            self._subchannels = {
                url: subchannel
                if (subchannel := known.get(url)) and subchannel.endpoint == each
                else Subchannel(each, self._attempts(), url)
                for url, each in wanted.items()
            }
            self.size = len(wanted)
            kept = set(self._subchannels.values())
            gone = [subchannel for subchannel in known.values() if subchannel not in kept]
            self._update(EndpointsChanged(tuple(wanted), _labels(wanted), self._zone))
            for subchannel in gone:
                self._retired.add(subchannel)
                subchannel.retired = True
                self._replace(subchannel)
            unchecked = self._suspend_unchecked()
            if is_deliberate:
                self.guard.endpoints_replaced(self._subchannels.values())
            self._admit()
            urls = {subchannel.url for subchannel in gone}
            leaving = [subchannel for subchannel in self._retired if subchannel.url in urls]
            for subchannel in leaving:
                subchannel.gone = True
            registrations = streams_on(leaving)
        for subchannel in unchecked:
            self._identify(subchannel)
        self.dispatcher.announce()
        self._execute_pending()
        for registration in registrations:
            registration.on_drain()
        for subchannel in gone:
            self._close_if_idle(subchannel)

    def _suspend_unchecked(self) -> list[Subchannel]:
        """Keep calls off a connection that needed no check while it was the only endpoint."""
        if not self.guard.checks(self.size):
            return []
        unchecked = [
            each
            for each in self._subchannels.values()
            if each.state is ConnectivityState.READY
            and each.identity is None
            and each.idle_since != -math.inf
        ]
        for subchannel in unchecked:
            subchannel.is_identifying, subchannel.idle_since = True, -math.inf
        return unchecked

    def _replace(self, subchannel: Subchannel) -> None:
        """Report a removed connection to the balancer, if the balancer had asked for it.

        A connection with new TLS settings is requested first, so that the balancer can undo that.
        """
        url = subchannel.url
        if not subchannel.wanted:
            return
        if self.has_endpoint(url):
            self._pending.append(Connect(url))
        self._update(Disconnected(url, "the endpoints have changed"))

    # For calls

    def pick(self, request: PickInfo, now: float, tried: Sequence[str] = ()) -> Subchannel | None:
        """Ask the balancer for a subchannel. Return None if none is available.

        Each pick must be reported back with :meth:`done`.
        """
        with self.dispatcher.lock:
            if self.dispatcher.closed_by is not None:
                self.check_open()
            url = self._aware.pick_for(request, now, tried)
            subchannel = None if url is None else self._subchannels[url]
            if subchannel is not None:
                # A busy subchannel is not idle, which saves reading the clock
                is_in_use = subchannel.in_flight and subchannel.idle_since >= 0
                if is_in_use or self._idle_clock() - subchannel.idle_since < MAX_IDLE_SECONDS:
                    subchannel.in_flight += 1
                    return subchannel
                subchannel = self._pick_fresh(subchannel, request, now, tried)
            if subchannel is not None:
                subchannel.in_flight += 1
            elif not request.is_extra:
                for each in self._subchannels.values():
                    each.attempts.bring_forward(now)
                self._pending.extend(self._aware.update_for(CallWaiting(request), now))
        self._execute_pending()  # including what an interrupted caller left behind
        return subchannel

    def _pick_fresh(
        self, picked: Subchannel, request: PickInfo, now: float, tried: Sequence[str]
    ) -> Subchannel | None:
        """Skip and replace connections that were idle for too long. The lock is held.

        The balancer still sees the endpoint as connected, unless reconnecting fails.
        """
        passed: list[str] = []
        unused = DoneInfo(request, Failure.CANCELLED, 0.0)
        while not picked.is_fresh(self._idle_clock()):
            self._pending.extend(self._aware.done_for(picked.url, unused, now))
            if picked.url in passed:
                return None
            passed.append(picked.url)
            self._renew(picked, now)
            url = self._aware.pick_for(request, now, (*tried, *passed))
            if url is None:
                return None
            picked = self._subchannels[url]
        return picked

    def _renew(self, subchannel: Subchannel, now: float) -> None:
        """Start replacing an idle connection, unless that has begun. The lock is held."""
        if subchannel.idle_since != -math.inf:
            subchannel.attempts.renew(now)

    def done(self, subchannel: Subchannel, outcome: DoneInfo, now: float) -> None:
        """Report the outcome of a call that :meth:`pick` found a subchannel for."""
        failure = outcome.failure
        with self.dispatcher.lock:
            subchannel.tally.calls += 1
            subchannel.in_flight -= 1
            if not subchannel.in_flight and not subchannel.is_identifying:
                subchannel.idle_since = self._idle_clock()
            actions = self._aware.done_for(subchannel.url, outcome, now)
            if failure is None and not actions and not subchannel.retired:
                return  # the usual case
            is_from_hedge = outcome.lost_to_hedge or outcome.request.is_extra
            if failure is not None and not (is_from_hedge and failure is Failure.CANCELLED):
                subchannel.tally.failures += 1
            self._pending.extend(actions)
            self._compare(f"a call on {subchannel.url} ended: {describe_outcome(failure)}")
        self._changes.publish()
        if actions:
            self._execute_pending()
        if subchannel.retired:
            self._close_if_idle(subchannel)
        elif failure is Failure.TIMED_OUT:
            self.checks.tokens.unanswered(subchannel)

    def accepts(self, subchannel: Subchannel, cluster_id: int) -> bool:
        """Check the cluster ID of a response, and return whether the response may be used.

        A proxy can switch clusters behind a connection, and a lone endpoint gets no other check.
        """
        if cluster_id in (0, self.guard.cluster_id) or not self.guard.is_enabled:
            return True
        with self.dispatcher.lock:
            if self._subchannels.get(subchannel.url) is not subchannel:
                return self.guard.accepts_from_retired(subchannel, cluster_id)
            self.guard.responded(subchannel, cluster_id)
            self._admit()
            is_accepted = cluster_id == self.guard.cluster_id
        self._publish()
        return is_accepted

    def saw(self, header: ResponseHeader) -> None:
        """Record the revision of a response, for monotonic reads."""
        with self.dispatcher.lock:
            self.guard.saw(header)

    def rewind(self, revision: int, seen: int) -> None:
        """Handle a linearizable read below a revision that was seen before the read was sent."""
        with self.dispatcher.lock:
            if seen > self.guard.revision:  # another read has noticed it
                return
            self.guard.revision = revision
        events.revision_went_back(revision, seen)

    def holds(self, request: PickInfo) -> bool:
        """Return whether the balancer holds a write back although it has an eligible endpoint."""
        if not self._is_aware or request.kind is not RequestKind.WRITE:
            return False
        with self.dispatcher.lock:
            now = self._idle_clock()
            statuses = self._balancer.standings(self._clock())
            usable = (url for url, each in self._subchannels.items() if each.is_fresh(now))
            return any(url in statuses and statuses[url].eligible for url in usable)

    def hold_started(self, call: object) -> None:
        """Count a call as a held write until :meth:`hold_ended`."""
        with self.dispatcher.lock:
            self._held.add(call)
            self._total_held += 1

    def hold_ended(self, call: object) -> None:
        """Stop counting a call as a held write, if it was one.

        This takes no lock, because the garbage collector may close an abandoned call in a thread
        that already holds it.
        """
        self._held.discard(call)

    def failed_over(self, subchannel: Subchannel, failure: Failure) -> None:
        """Report to the balancer that the error handler wants a failover."""
        if self.has_endpoint(subchannel.url):
            self._handle(FailedOver(subchannel.url, failure))

    def count_ready(self, besides: Sequence[Subchannel]) -> int:
        """Return the number of other subchannels that can take a call."""
        with self.dispatcher.lock:
            others = (each for each in self._subchannels.values() if each not in besides)
            return sum(each.state is ConnectivityState.READY for each in others)

    def has_ejected(self, subchannels: Sequence[Subchannel]) -> bool:
        """Return whether the balancer has ejected the endpoints of all these subchannels."""
        with self.dispatcher.lock:
            statuses = self._balancer.standings(self._clock())
        ejected = {url for url, each in statuses.items() if each.ejected_until is not None}
        return all(each.url in ejected for each in subchannels)

    def call_overdue(self, subchannel: Subchannel, *, is_bulky: bool) -> None:
        """Report to the balancer that an attempt makes no progress. This wakes no call."""
        with self.dispatcher.lock:
            if not subchannel.retired:
                self._report(CallOverdue(subchannel.url, is_bulky))
        self._execute_pending()
        self.checks.tokens.unanswered(subchannel)

    def proposal_dropped(self, subchannel: Subchannel) -> None:
        """Report to the balancer that a leader has rejected a write, probably in a transfer."""
        self._handle(ProposalDropped(subchannel.url))

    def seconds_to_wait(self, left: float) -> float | None:
        """Return how long a call may wait for a change before polling, or None for no limit."""
        seconds = min(left, LOOK_SECONDS) if self._pending else left
        return None if seconds == math.inf else seconds

    # For streams

    def reach(self, endpoint: str) -> Subchannel:
        """Return the subchannel for a request to one endpoint. Raises KeyError for an unknown one.

        If the balancer keeps no connection there, an extra one is opened. It closes with its last
        stream.
        """
        now = self._clock()
        with self.dispatcher.lock:
            self.check_open()
            subchannel = self._subchannels[self._find(endpoint)]
            if subchannel.is_excluded:
                return subchannel
            is_unconnected = not subchannel.wanted
            if not subchannel.is_fresh(self._idle_clock()):
                self._renew(subchannel, now)
            subchannel.attempts.bring_forward(now)
            is_due = subchannel.attempts.due is not None
        if is_unconnected:
            return self._open_extra(subchannel.endpoint, subchannel.url)
        if is_due:
            self._execute_pending()
        with self.dispatcher.lock:
            self.check_open()
            return self._subchannels[self._find(endpoint)]

    def _find(self, endpoint: str) -> str:
        """Return the key of the subchannel for a targeted request. The lock is held."""
        return find_url(endpoint, self._subchannels)

    def reached(self, endpoint: str, deadline: float) -> Flow[Subchannel]:
        """Like :meth:`reach`, but wait for the next connection attempt if the last one failed.

        A call therefore never fails because of an attempt that ended before the call began.
        """
        while True:
            seen = self.dispatcher.version
            subchannel = self.reach(endpoint)
            due, now = subchannel.attempts.due, self._clock()
            if (due is None and subchannel.has_begun) or subchannel.is_excluded or now >= deadline:
                return subchannel
            pause = MIN_POLL_SECONDS if due is None else max(MIN_POLL_SECONDS, due - now)
            yield AwaitChange(seen, min(pause, deadline - now))

    def member_urls(self, deadline: float) -> Flow[list[str]]:
        """Return a target for :meth:`reached` for every known member. Raises ClientClosed."""
        yield from ()
        with self.dispatcher.lock:
            self.check_open()
            return list(self._subchannels)

    def visit(self, endpoint: Endpoint) -> StreamRegistration:
        """Connect to an endpoint that serves no calls yet, until the registration ends."""
        return self.keep_open(self._open_extra(endpoint))

    # Status

    def view(self) -> Mapping[str, EndpointView]:
        """Return the state of every endpoint."""
        with self.dispatcher.lock:
            return self._views()

    def _views(self) -> dict[str, EndpointView]:
        """Return the state of every subchannel. The lock is held."""
        standings = self._balancer.standings(self._clock())
        leaving = [each.endpoint for each in streams_on(self._retired) if each.is_stream]
        return {
            url: subchannel.view(standings[url], leaving.count(url), self._transport)
            for url, subchannel in self._subchannels.items()
            if url in standings
        }

    def held_writes(self) -> HeldWrites:
        """Return the counts of held writes."""
        with self.dispatcher.lock:
            return HeldWrites(len(self._held), self._total_held)

    def reasons(self) -> dict[str, str]:
        """Return the reason for each endpoint that cannot serve calls."""
        if not self._subchannels and self.missing:
            return {"discovery_srv": self.missing}
        return {url: view.trouble for url, view in self.view().items() if view.trouble}

    def exclusions(self) -> dict[str, str]:
        """Return the reason for each endpoint that the cluster ID check has rejected."""
        with self.dispatcher.lock:
            return {
                each.endpoint.url: each.reason
                for each in self._subchannels.values()
                if each.is_excluded and each.state is ConnectivityState.FAILING
            }

    def close(self, reason: ClientClosed | None = None) -> list[Subchannel]:
        """End the streams and reject new calls. Return the subchannels to close, each once."""
        with self.dispatcher.lock:
            if self.dispatcher.closed_by is None:
                self.dispatcher.closed_by = reason or ClientClosed("the client is closed")
                self._left = [*self._subchannels.values(), *self._retired]
                self._subchannels, self.size = {}, 0
                self._retired.clear()
                self._pending.clear()
            subchannels = self._left
            registrations = streams_on(subchannels)
        for registration in registrations:
            registration.on_drain()
        self.dispatcher.announce()
        self._left = []
        return subchannels

    @property
    def is_idle(self) -> bool:
        """Whether there are no calls and no streams."""
        with self.dispatcher.lock:
            return not any(each.busy for each in (*self._subchannels.values(), *self._retired))

    @property
    def is_forked(self) -> bool:
        """Whether this is a forked child, whose parent uses the client."""
        forks.notice()
        return isinstance(self.dispatcher.closed_by, ClientForked)


def _labels(endpoints: Mapping[str, Endpoint]) -> dict[str, dict[str, str]]:
    """Return the labels of the endpoints that have any, including their zones."""
    return {
        url: {**each.labels, **({"zone": each.zone} if each.zone else {})}
        for url, each in endpoints.items()
        if each.labels or each.zone
    }
