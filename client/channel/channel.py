"""The driver of the balancer: it keeps the connections that the balancer asks for.

A :class:`.Link` is one connection to one endpoint. What takes time or runs in the background
(connecting, closing, timers) is done by the :class:`.Runtime`. This file keeps the driver's side of
the contract in balancers/api.py:

- the balancer is called under one lock, which is never held across a wait;
- every pick is reported back once, with :meth:`Connections.done`;
- actions are executed in order, one at a time (actions.py). One that raises (Ctrl-C, no thread
  available) is executed again by the next caller, so doing that twice must do no harm.

A link connects once. When that fails, or the connection is lost, a new link takes its place after a
pause (attempts.py), with the name resolved and the certificates read again. A connection that was
idle for long may be dead, so it is replaced before the next call (link.py).
"""

from __future__ import annotations

import math
import threading
import weakref
from collections.abc import Callable, Iterable, Mapping, Sequence
from contextlib import suppress
from functools import partial
from typing import Final

from ...balancers.api import (
    Balancer,
    Connect,
    Connected,
    Disconnect,
    Disconnected,
    Drain,
    EndpointsChanged,
    Event,
    FailedOver,
    Failure,
    Health,
    Need,
    Probe,
    Probed,
    WakeAt,
    Woken,
)
from ..endpoints import Endpoint, find_url
from ..errors import ClientClosed, ClientForked
from ..runtime import forks
from ..runtime.clock import monotonic
from ..runtime.flow import AwaitChange, Flow, T
from .actions import ActionQueue, NoTimer, Pending
from .credentials import Tokens
from .endpoint_view import EndpointView as EndpointView
from .endpoint_view import LinkState as LinkState
from .failure_reason import cause
from .probe import examine
from .reconnect_backoff import Attempts
from .runtime import Runtime
from .scheduler import Reconnect, SetAlarm, Task, Timetable, waking
from .state_changes import StateChanges, cause_of, is_news, said
from .subchannel import CONNECTION_LOST as CONNECTION_LOST
from .subchannel import QUIET_SECONDS
from .subchannel import Link as Link
from .subchannel import StreamRegistration as StreamRegistration

LEAST_PAUSE_SECONDS: Final = 0.01
"""How soon a call checks again whether a due attempt has begun."""

LOOK_SECONDS: Final = 1.0
"""How soon a waiting call looks again when no timer could be set."""


class Connections:
    """The links to all endpoints; the balancer decides which exist, and which serves a call."""

    def __init__(
        self,
        balancer: Balancer,
        runtime: Runtime,
        clock: Callable[[], float] = monotonic,
        *,
        longest_pause_seconds: float = 2.0,
        patience_seconds: float = math.inf,
        quiet_clock: Callable[[], float] | None = None,
        transport: str = "",
        changes: StateChanges | None = None,
    ) -> None:
        """``longest_pause_seconds``: between attempts to connect to an endpoint that is down.

        ``patience_seconds``: how long the runtime may take to report the result of an attempt.
        ``quiet_clock``: measures how long connections are idle, if ``clock`` stops while the
        machine sleeps. ``transport``: its name, for people. ``changes``: reports state changes.
        """
        self._balancer = balancer
        self._runtime = runtime
        self._clock = clock
        self._quiet_clock = quiet_clock or clock
        self._transport = transport
        self._attempts = partial(Attempts, longest_pause_seconds, patience_seconds=patience_seconds)
        self._lock = threading.Lock()
        self._links: dict[str, Link] = {}
        self._retired: set[Link] = set()
        """Links that close after their last call or stream. Invariant: all are retired."""
        self._pending = ActionQueue()
        self._timetable = Timetable()
        self._waiting: list[Callable[[], None]] = []
        self._changes = changes or StateChanges(clock)
        self._closed: ClientClosed | None = None
        self._left: list[Link] = []
        """What an interrupted close has not returned yet."""
        self.credentials: Tokens | None = None
        """The user of probes; None: they carry no token."""
        self.missing = ""
        """Why there are no endpoints yet, when they have to be discovered first."""
        self.size = 0
        """How many endpoints there are."""
        self.version = 0
        """Counts the changes after which a waiting call may find an endpoint."""
        _born.add(self)

    def set_endpoints(self, endpoints: Iterable[Endpoint]) -> None:
        """Replace the endpoints. Raises ClientClosed.

        Connections to endpoints that were removed, or have other TLS settings now, get no new
        calls: calls in progress finish, streams move.
        """
        wanted = {endpoint.url: endpoint for endpoint in endpoints}
        with self._lock:
            self.check_open()
            known = self._links
            self._links = {
                url: link
                if (link := known.get(url)) and link.endpoint == each
                else Link(each, self._attempts())
                for url, each in wanted.items()
            }
            self.size = len(wanted)
            kept = set(self._links.values())
            gone = [link for link in known.values() if link not in kept]
            self._update(EndpointsChanged(tuple(wanted)))
            for link in gone:
                self._retired.add(link)
                link.retired = True
                self._replace(link)
            urls = {link.url for link in gone}
            leaving = [link for link in self._retired if link.url in urls]
            for link in leaving:
                link.gone = True
            registrations = [
                registration for link in leaving for registration in link.registrations
            ]
        self.announce()
        self._execute_pending()
        for registration in registrations:
            registration.on_drain()
        for link in gone:
            self._close_if_idle(link)

    def _replace(self, link: Link) -> None:
        """Report a removed connection to the balancer, if the balancer had asked for it.

        A connection with new TLS settings is requested first, so that the balancer can undo that.
        """
        url = link.url
        if not link.wanted:
            return
        if url in self._links:
            self._pending.append(Connect(url))
        self._update(Disconnected(url, "the endpoints have changed"))

    # For calls

    def pick(self, need: Need, now: float, tried: Sequence[str] = ()) -> Link | None:
        """Have the balancer pick a link for a call; None: there is none now.

        Each pick has to be reported back with :meth:`done`.
        """
        with self._lock:
            if self._closed is not None:
                self.check_open()
            url = self._balancer.pick(need, now, tried)
            link = None if url is None else self._links[url]
            if link is not None:
                is_in_use = link.under_way and link.quiet_since >= 0  # spares a look at the clock
                if is_in_use or self._quiet_clock() - link.quiet_since < QUIET_SECONDS:
                    link.under_way += 1
                    return link
                link = self._pick_fresh(link, need, now, tried)
            if link is not None:
                link.under_way += 1
            else:
                for each in self._links.values():
                    each.attempts.bring_forward(now)
        self._execute_pending()  # with what an interrupted caller left: there may be no later call
        return link

    def _pick_fresh(
        self, picked: Link, need: Need, now: float, tried: Sequence[str]
    ) -> Link | None:
        """Skip connections that were idle for long, and have them replaced. The lock is held.

        The balancer does not learn of it unless connecting fails: to it, the endpoint is connected.
        """
        passed: list[str] = []
        while not picked.is_fresh(self._quiet_clock()):
            self._pending.extend(self._balancer.done(picked.url, Failure.CANCELLED, 0.0, now))
            if picked.url in passed:
                return None
            passed.append(picked.url)
            self._renew(picked, now)
            url = self._balancer.pick(need, now, (*tried, *passed))
            if url is None:
                return None
            picked = self._links[url]
        return picked

    def _renew(self, link: Link, now: float) -> None:
        """Have an idle connection replaced, unless that has begun. The lock is held."""
        if link.quiet_since != -math.inf:
            link.attempts.renew(now)

    def done(self, link: Link, failure: Failure | None, seconds: float, now: float) -> None:
        """Report how a call ended that :meth:`pick` was made for."""
        with self._lock:
            link.tally.calls += 1
            link.under_way -= 1
            if not link.under_way:
                link.quiet_since = self._quiet_clock()
            actions = self._balancer.done(link.url, failure, seconds, now)
            if failure is None and not actions and not link.retired:
                return  # the usual case
            if failure is not None:
                link.tally.failures += 1
            self._pending.extend(actions)
            self._compare(f"a call on {link.url} ended: {said(failure)}")
        self._changes.publish()
        if actions:
            self._execute_pending()
        if link.retired:
            self._close_if_idle(link)

    def failed_over(self, link: Link, failure: Failure) -> None:
        """Report to the balancer that the error handler wants a failover."""
        if link.url in self._links:
            self._handle(FailedOver(link.url, failure))

    def when_changed(self, seen_version: int, wake: Callable[[], None]) -> None:
        """Call ``wake`` once: at the next change, or now if there was one since that version."""
        with self._lock:
            if self.version == seen_version and self._closed is None:
                self._waiting.append(wake)
                return
        wake()

    def seconds_to_wait(self, left: float) -> float | None:
        """Return how long a call may wait for a change before it looks again; None: for ever."""
        seconds = min(left, LOOK_SECONDS) if self._pending else left
        return None if seconds == math.inf else seconds

    def forget(self, wake: Callable[[], None]) -> None:
        """Cancel a :meth:`when_changed`."""
        with self._lock:
            if wake in self._waiting:
                self._waiting.remove(wake)

    # For streams

    def register_stream(self, link: Link, on_drain: Callable[[], None]) -> StreamRegistration:
        """Register a stream on a link. ``on_drain`` is called when it has to move to another."""
        registration = StreamRegistration(link, on_drain, self._unregister_stream)
        with self._lock:
            self.check_open()
            link.registrations.add(registration)
            too_late = link.gone
        if too_late:
            on_drain()
        return registration

    def _unregister_stream(self, registration: StreamRegistration) -> None:
        with self._lock:
            registration.link.registrations.discard(registration)
            registration.link.quiet_since = self._quiet_clock()
        if registration.link.retired:
            self._close_if_idle(registration.link)

    def reach(self, endpoint: str) -> Link:
        """Find an endpoint's link, as a caller names it; KeyError when it is not among them.

        Where the balancer keeps no connection, one is opened, which closes with the last stream on
        it. For requests that go there and nowhere else.
        """
        now = self._clock()
        with self._lock:
            self.check_open()
            link = self._links[find_url(endpoint, self._links)]
            is_unconnected = not link.wanted
            if not link.is_fresh(self._quiet_clock()):
                self._renew(link, now)
            link.attempts.bring_forward(now)
            is_due = link.attempts.due is not None
        if is_unconnected:
            return self._open_extra(link.endpoint)
        if is_due:
            self._execute_pending()
        return self.link(link.url)

    def reached(self, endpoint: str, deadline: float) -> Flow[Link]:
        """Return the link as :meth:`reach` does, but after a failed attempt wait for the next one.

        So a call never fails because of an attempt that ended before the call began.
        """
        while True:
            seen = self.version
            link = self.reach(endpoint)
            due, now = link.attempts.due, self._clock()
            if (due is None and link.has_begun) or now >= deadline:
                return link
            pause = LEAST_PAUSE_SECONDS if due is None else max(LEAST_PAUSE_SECONDS, due - now)
            yield AwaitChange(seen, min(pause, deadline - now))

    def visit(self, endpoint: Endpoint) -> StreamRegistration:
        """Connect to an endpoint that serves no calls yet, until the registration ends."""
        return self.register_stream(self._open_extra(endpoint), lambda: None)

    def _open_extra(self, endpoint: Endpoint) -> Link:
        """Open one more connection, which the balancer does not know."""
        extra = Link(endpoint)
        extra.retired = True
        with self._lock:
            self.check_open()
            self._retired.add(extra)
        try:
            self._open(extra)
        except BaseException:
            self._close_if_idle(extra)
            raise
        return extra

    def _close_if_idle(self, link: Link) -> None:
        with self._lock:
            if link.busy or link not in self._retired:
                return
            self._retired.discard(link)
        if link.channel is not None:
            self._runtime.close(link)

    # For runtimes

    def link_changed(
        self, link: Link, state: LinkState, reason: str, *, serves_on: bool = False
    ) -> None:
        """Handle a connection's new state; see :meth:`.Runtime.open`."""
        now = self._clock()
        if serves_on:
            with self._lock:
                if self._links.get(link.url) is link:  # it may have been replaced already
                    self._renew(link, now)
            self._execute_pending()
            return
        with self._lock:
            if self._links.get(link.url) is not link or not link.has_begun:
                return
            before = link.state
            is_news = link.enter(state, reason, now, self._quiet_clock())
            state, reason = link.state, link.reason
        if is_news:
            self._changes.changes.link(link.url, before.value, state.value, reason)
        if state is LinkState.READY and before is not LinkState.READY:
            self._handle(Connected(link.url))
        elif is_news and (before is LinkState.READY or state is LinkState.FAILING):
            self._handle(Disconnected(link.url, reason))
        else:
            if state is LinkState.READY:  # replaces one that was idle for long
                self.announce()
            self._execute_pending()

    # For people

    def view(self) -> Mapping[str, EndpointView]:
        """Return the state of every endpoint."""
        with self._lock:
            standings = self._balancer.standings(self._clock())
            leaving = [
                registration.endpoint
                for link in self._retired
                for registration in link.registrations
            ]
            return {
                url: link.view(standings[url], leaving.count(url), self._transport)
                for url, link in self._links.items()
                if url in standings
            }

    def reasons(self) -> dict[str, str]:
        """Return why each endpoint that serves no calls does not."""
        if not self._links and self.missing:
            return {"discovery_srv": self.missing}
        return {url: view.trouble for url, view in self.view().items() if view.trouble}

    def link(self, url: str) -> Link:
        """Return one endpoint's link. Raises KeyError for an unknown one."""
        with self._lock:
            self.check_open()
            return self._links[url]

    def close(self, reason: ClientClosed | None = None) -> list[Link]:
        """End the streams, refuse new calls, and return the links to close, each once."""
        with self._lock:
            if self._closed is None:
                self._closed = reason or ClientClosed("the client is closed")
                self._left = [*self._links.values(), *self._retired]
                self._links, self.size = {}, 0
                self._retired.clear()
                self._pending.clear()
            links = self._left
            registrations = [registration for link in links for registration in link.registrations]
        for registration in registrations:
            registration.on_drain()
        self.announce()
        self._left = []
        return links

    @property
    def is_idle(self) -> bool:
        """Whether there are no calls and no streams."""
        with self._lock:
            return not any(link.busy for link in (*self._links.values(), *self._retired))

    @property
    def in_use(self) -> bool:
        """Whether there are connections that have to be closed."""
        return bool(self._links or self.missing) and self._closed is None

    @property
    def closed(self) -> ClientClosed | None:
        """The error to raise after the client was closed, a new one each time; None: it is open."""
        closed = self._closed
        return None if closed is None else type(closed)(*closed.args)

    @property
    def is_forked(self) -> bool:
        """Whether this is a forked child, whose parent uses the client."""
        forks.notice()
        return isinstance(self._closed, ClientForked)

    def check_open(self) -> None:
        """Raise ClientClosed after the client was closed."""
        if closed := self.closed:
            raise closed

    # Driving the balancer

    def _handle(self, event: Event) -> None:
        with self._lock:
            if self._closed is not None:
                return
            self._update(event)
        try:
            self.announce()
        finally:  # whatever a handler of the program's has raised
            self._execute_pending()

    def _update(self, event: Event) -> None:
        """Pass an event to the balancer, and queue the actions it returns. The lock is held."""
        self._pending.extend(self._balancer.update(event, self._clock()))
        self._compare(cause_of(event))

    def _compare(self, cause: str) -> None:
        """Collect what changed, for the client's events. The lock is held."""
        if self._changes.wanted:
            self._changes.compare(self._balancer.standings(self._clock()), cause)

    def spawn(self, flow: Flow[T], then: Callable[[T], None]) -> None:
        """Run a flow in the background, and call ``then`` with its result."""
        self._runtime.spawn(flow, then)

    def announce(self) -> None:
        """Wake all calls that wait for a change."""
        with self._lock:
            self.version += 1
            waiting, self._waiting = self._waiting, []
        for wake in waiting:
            wake()
        self._changes.publish()

    def _execute_pending(self) -> None:
        with suppress(NoTimer):
            self._pending.execute_all(self._lock, self._execute, self._due)

    def _due(self) -> Iterable[Task]:
        return self._timetable.tasks(self._links.values(), self._clock())

    def _execute(self, action: Pending) -> None:
        match action:
            case Connect(url):
                self._connect(url)
            case Disconnect(url, graceful):
                self._disconnect(url, graceful=graceful)
            case Drain(url):
                self._drain(url)
            case Probe():
                self._probe(action)
            case WakeAt(moment):
                self._timetable.balancer_wakes_at = moment
            case Reconnect(url):
                self._reconnect(url)
            case SetAlarm(moment):
                try:
                    self._runtime.wake_at(moment, waking(weakref.WeakMethod(self._woken), moment))
                except Exception as error:
                    raise NoTimer from error

    def _woken(self, moment: float) -> None:
        """Handle the timer that was set to that moment."""
        with self._lock:
            is_for_balancer = self._timetable.wake(moment)
        if is_for_balancer:
            self._handle(Woken())
        else:
            self._execute_pending()

    def _connect(self, url: str) -> None:
        if (link := self._links.get(url)) is None:
            return
        link.wanted = True
        if link.channel is None:
            if link.state is LinkState.CLOSED:
                link.state = LinkState.CONNECTING
            link.attempts.begin(self._clock())
            self._open(link)

    def _reconnect(self, url: str) -> None:
        """Begin the next attempt to connect to an endpoint, if it is still wanted."""
        with self._lock:
            link = self._links.get(url)
            if link is None or not link.wanted:
                return
            if left := link.attempts.due is not None:
                link.attempts.begin(self._clock())
                self._links[url] = fresh = link.successor()
                fresh.state, fresh.reason, fresh.wanted = link.state, link.reason, True
                if link.state is LinkState.READY:
                    fresh.quiet_since = -math.inf
                link.retired = True
                self._retired.add(link)
        if left:
            self._close_if_idle(link)
        self._connect(url)

    def _open(self, link: Link) -> None:
        """Have a link connected. If that cannot even begin, it is a failed attempt."""
        link.unopened = ""
        try:
            self._runtime.open(link, weakref.WeakMethod(self.link_changed))
        except Exception as error:  # no thread, no memory: there may be again
            link.unopened = cause(error)
            self.link_changed(link, LinkState.FAILING, link.unopened)
        with self._lock:  # removed meanwhile, when there was no channel to close yet
            too_late = link.gone and link not in self._retired
        if too_late or self._closed is not None:
            self._runtime.close(link)

    def _drain(self, url: str) -> None:
        with self._lock:
            links = [link for link in self._retired if link.url == url]
            links += [self._links[url]] if url in self._links else []
            registrations = [registration for link in links for registration in link.registrations]
        for registration in registrations:
            registration.on_drain()

    def _probe(self, action: Probe) -> None:
        try:
            link = self.link(action.endpoint)
            if action.fresh_connection:
                link = self._open_extra(link.endpoint)
            registration = self.register_stream(link, lambda: None)
        except (ClientClosed, KeyError):  # meanwhile
            return

        def answered(health: Health) -> None:
            registration.leave()
            self._note(action.endpoint, health)
            self._handle(Probed(action.endpoint, health))

        questions = examine(
            link,
            action.timeout_seconds,
            linearizable=action.linearizable,
            brief=action.brief,
            token=self.credentials.metadata if self.credentials else (),
        )
        try:
            self._runtime.spawn(questions, answered)
        except Exception as error:
            answered(Health(serving=False, reason=cause(error), answered=False))
        except BaseException:
            registration.leave()
            raise

    def _note(self, url: str, health: Health) -> None:
        """Keep a probe's answer, and report a change of health."""
        with self._lock:
            if (link := self._links.get(url)) is None:
                return
            before, link.tally.health = link.tally.health, health
        if is_news(before, health):
            self._changes.changes.health(url, health)

    def _disconnect(self, url: str, *, graceful: bool) -> None:
        """Close a link; a new one takes its place, in case the balancer connects it again."""
        with self._lock:
            if (link := self._links.get(url)) is None or not link.wanted:
                return
            self._links[url] = link.successor()
            link.attempts.end()
            lives_on = graceful and link.busy
            if lives_on:
                link.retired = True
                self._retired.add(link)
            registrations = () if lives_on else tuple(link.registrations)
        try:
            for registration in registrations:
                registration.on_drain()
        finally:  # after that the action cannot be executed again
            self._handle(Disconnected(url, "closed by the balancer"))
            if not lives_on and link.channel is not None:
                self._runtime.close(link)

    def forked(self) -> None:
        """Refuse all calls, if it was in use: in a forked child no connection works.

        Touches no lock (its holder may not exist here) and closes nothing (the sockets are the
        parent's).
        """
        if self.in_use:
            self._lock = threading.Lock()
            text = "this belongs to the parent of a forked process; create one in the child"
            self._closed = ClientForked(text)


_born: weakref.WeakSet[Connections] = weakref.WeakSet()


@forks.in_child
def _in_forked_child() -> None:
    for connections in list(_born):
        connections.forked()
