"""The channel: it drives the balancer, and keeps the subchannels that the balancer asks for.

A :class:`.Subchannel` is one connection to one endpoint. The :class:`.Runtime` does the slow and
background work: connecting, closing and timers. This module implements the driver's side of the
contract in balancers/api.py:

- The balancer is called under one lock, which is never held across a wait.
- Every pick is reported back once, with :meth:`Channel.done`.
- Actions are executed in order, one at a time (actions.py). If one raises (Ctrl-C, no thread
  available), the next caller executes it again, so every action must be idempotent.

A subchannel connects once. If that fails or the connection is lost, a new subchannel replaces it
after a backoff (reconnect_backoff.py), resolving the name and reading the certificates again. A
connection that has been idle for a long time may be dead, so it is replaced before the next call.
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
    Consistency,
    Disconnect,
    Disconnected,
    Drain,
    EndpointsChanged,
    Event,
    FailedOver,
    Failure,
    Health,
    Probe,
    Probed,
    SetBalancerTimer,
    TimerFired,
)
from ..endpoints import Endpoint, find_url
from ..errors import ClientClosed, ClientForked
from ..runtime import events, forks
from ..runtime.clock import monotonic
from ..runtime.flow import AwaitChange, Flow, Metadata, T
from .actions import ActionQueue, NoTimer, Pending
from .credentials import Tokens
from .endpoint_view import ConnectivityState as ConnectivityState
from .endpoint_view import EndpointView as EndpointView
from .failure_reason import cause
from .probe_runner import start_probe
from .reconnect_backoff import ReconnectBackoff
from .runtime import Runtime
from .scheduler import Reconnect, Scheduler, ScheduleTimer, Task, waking
from .state_changes import StateChanges, cause_of, describe_outcome, has_changed
from .subchannel import CONNECTION_LOST as CONNECTION_LOST
from .subchannel import MAX_IDLE_SECONDS
from .subchannel import StreamRegistration as StreamRegistration
from .subchannel import Subchannel as Subchannel

MIN_POLL_SECONDS: Final = 0.01
"""The shortest delay before a call checks again whether a connection attempt has started."""

LOOK_SECONDS: Final = 1.0
"""The polling interval of a waiting call when no timer could be set."""


class Channel:
    """A balancer and its subchannels. The balancer decides which exist and which serves a call."""

    def __init__(
        self,
        balancer: Balancer,
        runtime: Runtime,
        clock: Callable[[], float] = monotonic,
        *,
        max_backoff_seconds: float = 2.0,
        attempt_timeout_seconds: float = math.inf,
        idle_clock: Callable[[], float] | None = None,
        transport: str = "",
        changes: StateChanges | None = None,
    ) -> None:
        """Create a channel without endpoints.

        ``attempt_timeout_seconds`` is how long the runtime may take to report a connection attempt.
        ``idle_clock`` measures idle time, in case ``clock`` stops while the machine sleeps.
        """
        self._balancer = balancer
        self._runtime = runtime
        self._clock = clock
        self._idle_clock = idle_clock or clock
        self._transport = transport
        self._attempts = partial(
            ReconnectBackoff, max_backoff_seconds, attempt_timeout_seconds=attempt_timeout_seconds
        )
        self._lock = threading.Lock()
        self._subchannels: dict[str, Subchannel] = {}
        self._retired: set[Subchannel] = set()
        """Subchannels that close after their last call or stream. All have ``retired`` set."""
        self._pending = ActionQueue()
        self._scheduler = Scheduler()
        self._waiting: list[Callable[[], None]] = []
        self._changes = changes or StateChanges(clock)
        self._closed: ClientClosed | None = None
        self._left: list[Subchannel] = []
        """The subchannels that an interrupted ``close`` has not returned yet."""
        self.credentials: Tokens | None = None
        """The source of the token for probes, if the client has credentials."""
        self.metadata: Metadata = ()
        """The client's ``metadata`` setting, which probes carry, too."""
        self.balancer_error: Exception | None = None
        """The last exception that the balancer raised for an event."""
        self.missing = ""
        """The reason why discovery has not found any endpoints yet."""
        self.size = 0
        """The number of endpoints."""
        self.version = 0
        """Counts the changes after which a waiting call may find an endpoint."""
        _channels.add(self)

    def set_endpoints(self, endpoints: Iterable[Endpoint]) -> None:
        """Replace the endpoints. Raises ClientClosed.

        A connection to an endpoint that was removed, or whose TLS settings changed, gets no new
        calls. Its calls in flight finish, and its streams move.
        """
        wanted = {endpoint.url: endpoint for endpoint in endpoints}
        with self._lock:
            self.check_open()
            known = self._subchannels
            self._subchannels = {
                url: subchannel
                if (subchannel := known.get(url)) and subchannel.endpoint == each
                else Subchannel(each, self._attempts())
                for url, each in wanted.items()
            }
            self.size = len(wanted)
            kept = set(self._subchannels.values())
            gone = [subchannel for subchannel in known.values() if subchannel not in kept]
            self._update(EndpointsChanged(tuple(wanted)))
            for subchannel in gone:
                self._retired.add(subchannel)
                subchannel.retired = True
                self._replace(subchannel)
            urls = {subchannel.url for subchannel in gone}
            leaving = [subchannel for subchannel in self._retired if subchannel.url in urls]
            for subchannel in leaving:
                subchannel.gone = True
            registrations = _streams_on(leaving)
        self.announce()
        self._execute_pending()
        for registration in registrations:
            registration.on_drain()
        for subchannel in gone:
            self._close_if_idle(subchannel)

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

    def pick(self, need: Consistency, now: float, tried: Sequence[str] = ()) -> Subchannel | None:
        """Ask the balancer for a subchannel. Return None if none is available.

        Each pick must be reported back with :meth:`done`.
        """
        with self._lock:
            if self._closed is not None:
                self.check_open()
            url = self._balancer.pick(need, now, tried)
            subchannel = None if url is None else self._subchannels[url]
            if subchannel is not None:
                # A busy subchannel is not idle, which saves reading the clock
                is_in_use = subchannel.in_flight and subchannel.idle_since >= 0
                if is_in_use or self._idle_clock() - subchannel.idle_since < MAX_IDLE_SECONDS:
                    subchannel.in_flight += 1
                    return subchannel
                subchannel = self._pick_fresh(subchannel, need, now, tried)
            if subchannel is not None:
                subchannel.in_flight += 1
            else:
                for each in self._subchannels.values():
                    each.attempts.bring_forward(now)
        self._execute_pending()  # including what an interrupted caller left behind
        return subchannel

    def _pick_fresh(
        self, picked: Subchannel, need: Consistency, now: float, tried: Sequence[str]
    ) -> Subchannel | None:
        """Skip and replace connections that were idle for too long. The lock is held.

        The balancer still sees the endpoint as connected, unless reconnecting fails.
        """
        passed: list[str] = []
        while not picked.is_fresh(self._idle_clock()):
            self._pending.extend(self._balancer.done(picked.url, Failure.CANCELLED, 0.0, now))
            if picked.url in passed:
                return None
            passed.append(picked.url)
            self._renew(picked, now)
            url = self._balancer.pick(need, now, (*tried, *passed))
            if url is None:
                return None
            picked = self._subchannels[url]
        return picked

    def _renew(self, subchannel: Subchannel, now: float) -> None:
        """Start replacing an idle connection, unless that has begun. The lock is held."""
        if subchannel.idle_since != -math.inf:
            subchannel.attempts.renew(now)

    def done(
        self, subchannel: Subchannel, failure: Failure | None, seconds: float, now: float
    ) -> None:
        """Report the outcome of a call that :meth:`pick` found a subchannel for."""
        with self._lock:
            subchannel.tally.calls += 1
            subchannel.in_flight -= 1
            if not subchannel.in_flight:
                subchannel.idle_since = self._idle_clock()
            actions = self._balancer.done(subchannel.url, failure, seconds, now)
            if failure is None and not actions and not subchannel.retired:
                return  # the usual case
            if failure is not None:
                subchannel.tally.failures += 1
            self._pending.extend(actions)
            self._compare(f"a call on {subchannel.url} ended: {describe_outcome(failure)}")
        self._changes.publish()
        if actions:
            self._execute_pending()
        if subchannel.retired:
            self._close_if_idle(subchannel)

    def failed_over(self, subchannel: Subchannel, failure: Failure) -> None:
        """Report to the balancer that the error handler wants a failover."""
        if self.has_endpoint(subchannel.url):
            self._handle(FailedOver(subchannel.url, failure))

    def when_changed(self, seen_version: int, wake: Callable[[], None]) -> None:
        """Call ``wake`` once: at the next change, or now if there was one since that version."""
        with self._lock:
            if self.version == seen_version and self._closed is None:
                self._waiting.append(wake)
                return
        wake()

    def seconds_to_wait(self, left: float) -> float | None:
        """Return how long a call may wait for a change before polling, or None for no limit."""
        seconds = min(left, LOOK_SECONDS) if self._pending else left
        return None if seconds == math.inf else seconds

    def forget(self, wake: Callable[[], None]) -> None:
        """Cancel a :meth:`when_changed`."""
        with self._lock:
            if wake in self._waiting:
                self._waiting.remove(wake)

    # For streams

    def register_stream(
        self, subchannel: Subchannel, on_drain: Callable[[], None]
    ) -> StreamRegistration:
        """Register a stream on a subchannel. ``on_drain`` is called when the stream must move."""
        registration = StreamRegistration(subchannel, on_drain, self._unregister_stream)
        with self._lock:
            self.check_open()
            subchannel.registrations.add(registration)
            too_late = subchannel.gone
        if too_late:
            on_drain()
        return registration

    def _unregister_stream(self, registration: StreamRegistration) -> None:
        with self._lock:
            registration.subchannel.registrations.discard(registration)
            registration.subchannel.idle_since = self._idle_clock()
        if registration.subchannel.retired:
            self._close_if_idle(registration.subchannel)

    def reach(self, endpoint: str) -> Subchannel:
        """Return the subchannel for a request to one endpoint. Raises KeyError for an unknown one.

        If the balancer keeps no connection there, an extra one is opened. It closes with its last
        stream.
        """
        now = self._clock()
        with self._lock:
            self.check_open()
            subchannel = self._subchannels[find_url(endpoint, self._subchannels)]
            is_unconnected = not subchannel.wanted
            if not subchannel.is_fresh(self._idle_clock()):
                self._renew(subchannel, now)
            subchannel.attempts.bring_forward(now)
            is_due = subchannel.attempts.due is not None
        if is_unconnected:
            return self._open_extra(subchannel.endpoint)
        if is_due:
            self._execute_pending()
        return self.subchannel(subchannel.url)

    def reached(self, endpoint: str, deadline: float) -> Flow[Subchannel]:
        """Like :meth:`reach`, but wait for the next connection attempt if the last one failed.

        A call therefore never fails because of an attempt that ended before the call began.
        """
        while True:
            seen = self.version
            subchannel = self.reach(endpoint)
            due, now = subchannel.attempts.due, self._clock()
            if (due is None and subchannel.has_begun) or now >= deadline:
                return subchannel
            pause = MIN_POLL_SECONDS if due is None else max(MIN_POLL_SECONDS, due - now)
            yield AwaitChange(seen, min(pause, deadline - now))

    def visit(self, endpoint: Endpoint) -> StreamRegistration:
        """Connect to an endpoint that serves no calls yet, until the registration ends."""
        return self.register_stream(self._open_extra(endpoint), lambda: None)

    def _open_extra(self, endpoint: Endpoint) -> Subchannel:
        """Open an extra connection that the balancer does not know about."""
        extra = Subchannel(endpoint)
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

    def _close_if_idle(self, subchannel: Subchannel) -> None:
        with self._lock:
            if subchannel.busy or subchannel not in self._retired:
                return
            self._retired.discard(subchannel)
        if subchannel.handle is not None:
            self._runtime.close(subchannel)

    # For runtimes

    def subchannel_changed(
        self,
        subchannel: Subchannel,
        state: ConnectivityState,
        reason: str,
        *,
        is_draining: bool = False,
    ) -> None:
        """Handle a connection's new state; see :meth:`.Runtime.open`."""
        now = self._clock()
        if is_draining:
            with self._lock:
                if self._subchannels.get(subchannel.url) is subchannel:  # not replaced yet
                    self._renew(subchannel, now)
            self._execute_pending()
            return
        with self._lock:
            if self._subchannels.get(subchannel.url) is not subchannel or not subchannel.has_begun:
                return
            before = subchannel.state
            is_transition = subchannel.enter(state, reason, now, self._idle_clock())
            state, reason = subchannel.state, subchannel.reason
        if is_transition:
            self._changes.changes.link(subchannel.url, before.value, state.value, reason)
        if state is ConnectivityState.READY and before is not ConnectivityState.READY:
            self._handle(Connected(subchannel.url))
        elif is_transition and (
            before is ConnectivityState.READY or state is ConnectivityState.FAILING
        ):
            self._handle(Disconnected(subchannel.url, reason))
        else:
            if state is ConnectivityState.READY:  # it replaces an idle connection
                self.announce()
            self._execute_pending()

    # Status

    def view(self) -> Mapping[str, EndpointView]:
        """Return the state of every endpoint."""
        with self._lock:
            standings = self._balancer.standings(self._clock())
            leaving = [each.endpoint for each in _streams_on(self._retired)]
            return {
                url: subchannel.view(standings[url], leaving.count(url), self._transport)
                for url, subchannel in self._subchannels.items()
                if url in standings
            }

    def reasons(self) -> dict[str, str]:
        """Return the reason for each endpoint that cannot serve calls."""
        if not self._subchannels and self.missing:
            return {"discovery_srv": self.missing}
        return {url: view.trouble for url, view in self.view().items() if view.trouble}

    def has_endpoint(self, url: str) -> bool:
        """Return whether a URL is among the current endpoints."""
        return url in self._subchannels

    def subchannel(self, url: str) -> Subchannel:
        """Return an endpoint's subchannel. Raises KeyError for an unknown endpoint."""
        with self._lock:
            self.check_open()
            return self._subchannels[url]

    def close(self, reason: ClientClosed | None = None) -> list[Subchannel]:
        """End the streams and reject new calls. Return the subchannels to close, each once."""
        with self._lock:
            if self._closed is None:
                self._closed = reason or ClientClosed("the client is closed")
                self._left = [*self._subchannels.values(), *self._retired]
                self._subchannels, self.size = {}, 0
                self._retired.clear()
                self._pending.clear()
            subchannels = self._left
            registrations = _streams_on(subchannels)
        for registration in registrations:
            registration.on_drain()
        self.announce()
        self._left = []
        return subchannels

    @property
    def is_idle(self) -> bool:
        """Whether there are no calls and no streams."""
        with self._lock:
            return not any(each.busy for each in (*self._subchannels.values(), *self._retired))

    @property
    def in_use(self) -> bool:
        """Whether there are connections that have to be closed."""
        return bool(self._subchannels or self.missing) and self._closed is None

    @property
    def closed(self) -> ClientClosed | None:
        """A new ClientClosed error if the client is closed, or else None."""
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
        try:
            with self._lock:
                if self._closed is not None:
                    return
                self._update(event)
        except Exception as error:  # events come from background work, so no caller would see it
            self.balancer_error = error
            events.background_error("balancer_failed", error)
        try:
            self.announce()
        finally:  # even if one of the application's log handlers raised
            self._execute_pending()

    def _update(self, event: Event) -> None:
        """Pass an event to the balancer, and queue the actions it returns. The lock is held."""
        self._pending.extend(self._balancer.update(event, self._clock()))
        self._compare(cause_of(event))

    def _compare(self, cause: str) -> None:
        """Collect the state changes to log. The lock is held."""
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
        return self._scheduler.tasks(self._subchannels.values(), self._clock())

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
            case SetBalancerTimer(moment):
                self._scheduler.balancer_wakes_at = moment
            case Reconnect(url):
                self._reconnect(url)
            case ScheduleTimer(moment):
                try:
                    self._runtime.wake_at(moment, waking(weakref.WeakMethod(self._woken), moment))
                except Exception as error:
                    raise NoTimer from error

    def _woken(self, moment: float) -> None:
        """Handle the timer that was set to that moment."""
        with self._lock:
            is_for_balancer = self._scheduler.wake(moment)
        if is_for_balancer:
            self._handle(TimerFired())
        else:
            self._execute_pending()

    def _connect(self, url: str) -> None:
        if (subchannel := self._subchannels.get(url)) is None:
            return
        subchannel.wanted = True
        if subchannel.handle is None:
            if subchannel.state is ConnectivityState.CLOSED:
                subchannel.state = ConnectivityState.CONNECTING
            subchannel.attempts.begin(self._clock())
            self._open(subchannel)

    def _reconnect(self, url: str) -> None:
        """Begin the next attempt to connect to an endpoint, if it is still wanted."""
        with self._lock:
            subchannel = self._subchannels.get(url)
            if subchannel is None or not subchannel.wanted:
                return
            if left := subchannel.attempts.due is not None:
                subchannel.attempts.begin(self._clock())
                self._subchannels[url] = fresh = subchannel.successor()
                fresh.state, fresh.reason, fresh.wanted = subchannel.state, subchannel.reason, True
                if subchannel.state is ConnectivityState.READY:
                    fresh.idle_since = -math.inf
                subchannel.retired = True
                self._retired.add(subchannel)
        if left:
            self._close_if_idle(subchannel)
        self._connect(url)

    def _open(self, subchannel: Subchannel) -> None:
        """Start connecting a subchannel. A failure to start counts as a failed attempt."""
        subchannel.unopened = ""
        try:
            self._runtime.open(subchannel, weakref.WeakMethod(self.subchannel_changed))
        except Exception as error:  # out of threads or memory, which may be temporary
            subchannel.unopened = cause(error)
            self.subchannel_changed(subchannel, ConnectivityState.FAILING, subchannel.unopened)
        with self._lock:  # it may have been removed before it had a connection to close
            too_late = subchannel.gone and subchannel not in self._retired
        if too_late or self._closed is not None:
            self._runtime.close(subchannel)

    def _drain(self, url: str) -> None:
        with self._lock:
            subchannels = [subchannel for subchannel in self._retired if subchannel.url == url]
            subchannels += [self._subchannels[url]] if url in self._subchannels else []
            registrations = _streams_on(subchannels)
        for registration in registrations:
            registration.on_drain()

    def _probe(self, action: Probe) -> None:
        try:
            subchannel = self.subchannel(action.endpoint)
            if action.fresh_connection:
                subchannel = self._open_extra(subchannel.endpoint)
            registration = self.register_stream(subchannel, lambda: None)
        except (ClientClosed, KeyError):  # the client closed, or the endpoint was removed
            return
        token = self.credentials.metadata if self.credentials else ()
        done = partial(self._probed, action.endpoint)
        start_probe(self._runtime, registration, action, token, self.metadata, done)

    def _probed(self, url: str, health: Health) -> None:
        with self._lock:
            is_change = False
            if subchannel := self._subchannels.get(url):
                is_change = has_changed(subchannel.tally.health, health)
                subchannel.tally.health = health
        if is_change:
            self._changes.changes.health(url, health)
        self._handle(Probed(url, health))

    def _disconnect(self, url: str, *, graceful: bool) -> None:
        """Close a subchannel, and put a new one in its place in case the balancer reconnects."""
        with self._lock:
            if (subchannel := self._subchannels.get(url)) is None or not subchannel.wanted:
                return
            self._subchannels[url] = subchannel.successor()
            subchannel.attempts.end()
            lives_on = graceful and subchannel.busy
            if lives_on:
                subchannel.retired = True
                self._retired.add(subchannel)
            registrations = () if lives_on else tuple(subchannel.registrations)
        try:
            for registration in registrations:
                registration.on_drain()
        finally:  # the action cannot be executed again at this point
            self._handle(Disconnected(url, "closed by the balancer"))
            if not lives_on and subchannel.handle is not None:
                self._runtime.close(subchannel)

    def forked(self) -> None:
        """Reject all calls in a forked child, where the parent's connections are unusable.

        It takes no lock, because the holder may not exist in the child. It closes nothing, because
        the sockets belong to the parent.
        """
        if self.in_use:
            self._lock = threading.Lock()
            text = "this belongs to the parent of a forked process; create one in the child"
            self._closed = ClientForked(text)


def _streams_on(subchannels: Iterable[Subchannel]) -> list[StreamRegistration]:
    return [registration for each in subchannels for registration in each.registrations]


_channels: Final = forks.reset_in_child(Channel.forked)
