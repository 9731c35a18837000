"""The driver's side of the contract in balancers/api.py: events, actions and connections.

The :class:`.Runtime` does the slow and background work: connecting, closing and timers.

- The balancer is called under one lock, which is never held across a wait.
- Actions are executed in order, one at a time (actions.py). If one raises (Ctrl-C, no thread
  available), the next caller executes it again, so every action must be idempotent.

A subchannel connects once. If that fails or the connection is lost, a new subchannel replaces it
after a backoff (reconnect_backoff.py), resolving the name and reading the certificates again. A
connection to another cluster (cluster_guard.py) counts as a failed attempt.
"""

from __future__ import annotations

import math
import weakref
from collections.abc import Callable, Iterable
from contextlib import suppress
from functools import partial
from typing import Final

from ... import environment
from ...balancers.adapter import as_request_aware, is_request_aware
from ...balancers.api import (
    Balancer,
    CheckQuorum,
    Connect,
    Connected,
    Disconnect,
    Disconnected,
    Drain,
    FindLeader,
    GoingAway,
    HandshakeCompleted,
    Health,
    Identity,
    LeaderFound,
    Probe,
    Probed,
    QuorumChecked,
    RequestAwareEvent,
    Safeguards,
    SetBalancerTimer,
    StreamsChanged,
    TimerFired,
    WakeCalls,
)
from ...ordered_set import OrderedSet
from ...protos.rpcs import KV_TXN
from ..auth.login import Login
from ..auth.sources import Source
from ..endpoints import Endpoint
from ..errors import ClientClosed, ClientForked
from ..runtime import events, forks
from ..runtime.clock import monotonic
from ..runtime.dispatcher import Dispatcher
from ..runtime.flow import Flow, Metadata, T
from .actions import ActionQueue, NoTimer, Pending
from .checks import Checks, health
from .checks.identity import MemberList, identify, list_members
from .checks.requests import Requests
from .cluster_guard import CHECKING, ClusterGuard, LeaveCluster, ListMembers, Recheck
from .connection import EarlyCall, EarlyRequest
from .endpoint_view import ConnectivityState
from .failure_reason import cause
from .reconnect_backoff import ReconnectBackoff
from .runtime import Runtime
from .scheduler import ElectCluster, Reconnect, Scheduler, ScheduleTimer, Task, waking
from .state_changes import StateChanges, cause_of, has_changed
from .subchannel import StreamRegistration, Subchannel


class BalancerDriver:
    """Reports events to a balancer, and executes its actions on the subchannels."""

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
        zone: str | None = None,
        cluster_id: int | None = None,
        credentials: Source | None = None,
        metadata: Metadata = (),
        has_certificate: bool = False,
    ) -> None:
        """Create a channel without endpoints.

        ``attempt_timeout_seconds`` is how long the runtime may take to report a connection attempt.
        ``idle_clock`` measures idle time, in case ``clock`` stops while the machine sleeps.
        ``cluster_id`` is the ID that every endpoint must report.
        """
        self._balancer = balancer
        self._aware = as_request_aware(balancer)
        """The balancer, behind an adapter if it is not request-aware."""
        self._is_aware = is_request_aware(balancer)
        self.safeguards: Safeguards = getattr(self._aware, "safeguards", Safeguards())
        self.reads_headers = self._is_aware or cluster_id is not None
        """Whether anything needs the headers of responses."""
        self._zone = zone
        self._runtime = runtime
        self._clock = clock
        self._idle_clock = idle_clock or clock
        self._transport = transport
        self._attempts = partial(
            ReconnectBackoff, max_backoff_seconds, attempt_timeout_seconds=attempt_timeout_seconds
        )
        self.dispatcher = Dispatcher(runtime, clock)
        self.check_open = self.dispatcher.check_open
        self._subchannels: dict[str, Subchannel] = {}
        self._retired: OrderedSet[Subchannel] = OrderedSet()
        """Subchannels that close after their last call or stream. All have ``retired`` set."""
        self._pending = ActionQueue()
        self._held: set[object] = set()
        """The calls whose writes the balancer is holding."""
        self._total_held = 0
        self._scheduler = Scheduler()
        self._changes = changes or StateChanges(clock)
        self.guard = ClusterGuard(
            self.safeguards.verify_cluster, cluster_id, self._changes.add, self._pending.append
        )
        self._left: list[Subchannel] = []
        """The subchannels that an interrupted ``close`` has not returned yet."""
        self.login = Login(credentials, self.dispatcher)
        self.checks = Checks(self.login, self.dispatcher, metadata, has_certificate)
        self.dispatcher.logs = self._changes._reports
        self.balancer_error: Exception | None = None
        """The last exception that the balancer raised for an event."""
        self.missing = ""
        """The reason why discovery has not found any endpoints yet."""
        self.size = 0
        """The number of endpoints."""
        _channels.add(self)

    def has_endpoint(self, url: str) -> bool:
        """Return whether a URL is among the current endpoints."""
        return url in self._subchannels

    def subchannel(self, url: str) -> Subchannel:
        """Return an endpoint's subchannel. Raises KeyError for an unknown endpoint."""
        with self.dispatcher.lock:
            self.check_open()
            return self._subchannels[url]

    @property
    def in_use(self) -> bool:
        """Whether there are connections that have to be closed."""
        return bool(self._subchannels or self.missing) and self.dispatcher.closed_by is None

    @property
    def closed(self) -> ClientClosed | None:
        """A new ClientClosed error if the client is closed, or else None."""
        return self.dispatcher.closed

    # Streams and extra connections

    def register_stream(
        self, subchannel: Subchannel, on_drain: Callable[[], None], *, can_move: bool = False
    ) -> StreamRegistration:
        """Register a stream on a subchannel. ``on_drain`` is called when the stream must move."""
        end = self._unregister_stream
        return self._register(StreamRegistration(subchannel, on_drain, end, can_move))

    def keep_open(self, subchannel: Subchannel) -> StreamRegistration:
        """Keep a subchannel open for requests that bypass the balancer. Raises ClientClosed."""
        end = self._unregister_stream
        return self._register(StreamRegistration(subchannel, lambda: None, end, is_stream=False))

    def _register(self, registration: StreamRegistration) -> StreamRegistration:
        subchannel = registration.subchannel
        with self.dispatcher.lock:
            self.check_open()
            subchannel.registrations.add(registration)
            too_late = subchannel.gone
        if too_late:
            registration.on_drain()
        self._count_streams(registration)
        return registration

    def _unregister_stream(self, registration: StreamRegistration) -> None:
        with self.dispatcher.lock:
            registration.subchannel.registrations.discard(registration)
            if registration.subchannel.idle_since != -math.inf:  # or it is not ready for calls yet
                registration.subchannel.idle_since = self._idle_clock()
        if registration.subchannel.retired:
            self._close_if_idle(registration.subchannel)
        self._count_streams(registration)

    def _count_streams(self, changed: StreamRegistration) -> None:
        """Tell a request-aware balancer how many movable streams an endpoint has now."""
        if not changed.can_move or not self._is_aware:
            return
        with self.dispatcher.lock:
            registrations = streams_on(self._subchannels_of(changed.endpoint))
            count = sum(each.can_move for each in registrations)
            self._report(StreamsChanged(changed.endpoint, count))
        self._changes.publish()
        self._execute_pending()

    def _subchannels_of(self, url: str) -> list[Subchannel]:
        """Return an endpoint's current and retired subchannels. The lock is held."""
        return [each for each in (*self._retired, *self._subchannels.values()) if each.url == url]

    def _open_extra(self, endpoint: Endpoint, url: str = "") -> Subchannel:
        """Open an extra connection that the balancer does not know about."""
        extra = Subchannel(endpoint, url=url)
        extra.retired = True
        with self.dispatcher.lock:
            self.check_open()
            self._retired.add(extra)
        try:
            self._open(extra)
        except BaseException:
            self._close_if_idle(extra)
            raise
        return extra

    def _close_if_idle(self, subchannel: Subchannel) -> None:
        with self.dispatcher.lock:
            if subchannel.busy or subchannel not in self._retired:
                return
            self._retired.discard(subchannel)
        if subchannel.handle is not None:
            self._runtime.close(subchannel)

    # Connection states

    def subchannel_changed(
        self,
        subchannel: Subchannel,
        state: ConnectivityState,
        reason: str,
        *,
        is_draining: bool = False,
    ) -> None:
        """Handle a connection's new state; see :meth:`.Runtime.open`."""
        if state is ConnectivityState.READY and not is_draining and not subchannel.info.is_learner:
            self.checks.tokens.connected(
                subchannel, is_first=not subchannel.attempts.has_ever_failed
            )
        with self.dispatcher.lock:
            if self._subchannels.get(subchannel.url) is not subchannel:
                return
            if not is_draining and not subchannel.has_begun:
                return
            early_call, subchannel.early_call = subchannel.early_call, None
            must_identify = state is ConnectivityState.READY and self.guard.checks(self.size)
            if is_draining:
                subchannel.is_identifying = must_identify = False
                subchannel.attempts.renew(self._clock())
                if any(each.can_move for each in subchannel.registrations):
                    self._report(GoingAway(subchannel.url))
            elif must_identify:
                subchannel.is_identifying, subchannel.attempts.deadline = True, math.inf
                if subchannel.state is ConnectivityState.CONNECTING:
                    subchannel.reason = CHECKING
                self._report(HandshakeCompleted(subchannel.url))
            else:
                self._change_state(subchannel, state, reason)
        if must_identify:
            self._identify(subchannel, early_call)
        self._publish()

    def _identify(self, subchannel: Subchannel, early_call: EarlyCall | None = None) -> None:
        """Run the cluster ID check of a subchannel that has ``is_identifying`` set."""
        then = partial(self._identified, subchannel)
        self.checks.start(partial(identify, early_call=early_call), subchannel, then, str)

    def _identified(self, subchannel: Subchannel, result: Identity | str) -> None:
        """Handle the result of a cluster ID check, which is an identity or a failure's reason."""
        with self.dispatcher.lock:
            if self._subchannels.get(subchannel.url) is not subchannel:
                return
            if not subchannel.is_identifying:  # the connection was lost meanwhile
                return
            if isinstance(result, str):
                self._change_state(subchannel, ConnectivityState.FAILING, result)
            else:
                self.guard.identified(subchannel, result)
                self._admit()
        self._publish()

    def _guard_answered(
        self, task: ListMembers | Recheck, result: MemberList | Identity | str
    ) -> None:
        """Pass a result to the guard, and give up a connection that did not respond."""
        subchannel = task.subchannel
        with self.dispatcher.lock:
            self.guard.answered(task, result)
            is_current = self._subchannels.get(subchannel.url) is subchannel
            if isinstance(result, str) and is_current and subchannel.identity is not None:
                self._pending.append(Drain(subchannel.url))
                self._change_state(subchannel, ConnectivityState.FAILING, result)
            else:
                self._admit()
        self._publish()

    def _leave_cluster(self, *, is_overturned: bool) -> None:
        """Reopen all streams, so that watches and leases notice the new cluster at once."""
        for callback in self.guard.on_change + (self.guard.on_overturn if is_overturned else []):
            callback()
        for url in list(self._subchannels):
            self._drain(url)

    def _change_state(self, subchannel: Subchannel, state: ConnectivityState, reason: str) -> None:
        """Handle a state that does not depend on the cluster ID. The lock is held."""
        if subchannel.attempts.due is None:  # or else this failure has been reported before
            subchannel.tally.is_down = subchannel.attempts.ends_early(self._clock())
        subchannel.is_identifying, subchannel.identity = False, None
        subchannel.tally.is_reachable = False
        self._enter(subchannel, state, reason)
        self._admit()

    def _admit(self, *, has_waited: bool = False) -> None:
        """Admit or exclude the connections whose cluster ID is known. The lock is held."""
        subchannels, now = list(self._subchannels.values()), self._clock()
        for subchannel, problem in self.guard.verdicts(subchannels, now, has_waited=has_waited):
            if not problem:
                self._enter(subchannel, ConnectivityState.READY, "")
                continue
            if subchannel.registrations:
                self._pending.append(Drain(subchannel.url))
            self._enter(subchannel, ConnectivityState.FAILING, problem)
        self._scheduler.elects_at = self.guard.elects_at

    def _enter(self, subchannel: Subchannel, state: ConnectivityState, reason: str) -> None:
        """Record a state, and report it to the balancer if it is new. The lock is held."""
        url, before, ready = subchannel.url, subchannel.state, ConnectivityState.READY
        if not subchannel.enter(state, reason, self._clock(), self._idle_clock()):
            return
        state, reason = subchannel.state, subchannel.reason
        self._log_state(subchannel, before)
        if state is ready and before is not ready:
            self._report(Connected(url, subchannel.identity))
        elif before is ready or state is ConnectivityState.FAILING:
            self._report(Disconnected(url, reason))

    def _log_state(self, subchannel: Subchannel, before: ConnectivityState) -> None:
        """Collect the log event for a subchannel's new state. The lock is held."""
        change = subchannel.url, before.value, subchannel.state.value, subchannel.reason
        self._changes.add(partial(self._changes.changes.link, *change))

    # Driving the balancer

    def _handle(self, event: RequestAwareEvent) -> None:
        with self.dispatcher.lock:
            self._report(event)
        self._publish()

    def _publish(self) -> None:
        """Wake the waiting calls, log the changes and execute the actions. The lock is not held."""
        try:
            self.dispatcher.announce()
        finally:  # even if one of the application's log handlers raised
            self._execute_pending()

    def _report(self, event: RequestAwareEvent) -> None:
        """Like :meth:`_update`, for background work, where no caller would see an exception."""
        if self.dispatcher.closed_by is not None:
            return
        try:
            self._update(event)
        except Exception as error:
            self.balancer_error = error
            self._changes.add(partial(events.background_error, "balancer_failed", error))

    def _update(self, event: RequestAwareEvent) -> None:
        """Pass an event to the balancer, and queue the actions it returns. The lock is held."""
        self._pending.extend(self._aware.update_for(event, self._clock()))
        self._compare(cause_of(event))

    def _compare(self, cause: str) -> None:
        """Collect the state changes to log. The lock is held."""
        if self._changes.wanted:
            self._changes.compare(self._balancer.standings(self._clock()), cause)

    def _execute_pending(self) -> None:
        with suppress(NoTimer):
            self._pending.execute_all(self.dispatcher.lock, self._execute, self._due)

    def _due(self) -> Iterable[Task]:
        if (
            self.dispatcher.closed_by is not None
        ):  # the calls that closing aborts must not set a timer
            return ()
        return self._scheduler.tasks(self._subchannels.values(), self._clock())

    def _execute(self, action: Pending) -> None:
        match action:
            case Connect(url):
                self._connect(url)
            case Disconnect(url, graceful):
                self._disconnect(url, graceful=graceful)
            case Drain(url):
                self._drain(url)
            case Probe() | CheckQuorum() | FindLeader():
                self._query(action)
            case ListMembers(subchannel):
                self.checks.start(
                    list_members, subchannel, partial(self._guard_answered, action), str
                )
            case Recheck(subchannel, seconds):
                self.checks.start(
                    identify, subchannel, partial(self._guard_answered, action), str, seconds
                )
            case LeaveCluster(is_overturned):
                self._leave_cluster(is_overturned=is_overturned)
            case WakeCalls():
                self.dispatcher.announce()
            case ElectCluster():
                with self.dispatcher.lock:
                    self._admit(has_waited=True)
                self.dispatcher.announce()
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
        with self.dispatcher.lock:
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
            is_risky = subchannel.info.is_learner or subchannel.attempts.has_ever_failed
            if self.guard.checks(self.size) and not is_risky:
                subchannel.early_request = EarlyRequest(KV_TXN, b"", self.checks.metadata)
            subchannel.attempts.begin(self._clock())
            self._open(subchannel)

    def _reconnect(self, url: str) -> None:
        """Begin the next attempt to connect to an endpoint, if it is still wanted."""
        with self.dispatcher.lock:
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
        with self.dispatcher.lock:  # it may have been removed before it had a connection to close
            too_late = subchannel.gone and subchannel not in self._retired
        if too_late or self.dispatcher.closed_by is not None:
            self._runtime.close(subchannel)

    def _drain(self, url: str) -> None:
        with self.dispatcher.lock:
            registrations = streams_on(self._subchannels_of(url))
        for registration in registrations:
            registration.on_drain()

    def _query(self, action: Probe | CheckQuorum | FindLeader) -> None:
        """Query an endpoint in the background, and report the result to the balancer."""
        url = action.endpoint
        try:
            subchannel = self.subchannel(url)
            if isinstance(action, Probe) and action.fresh_connection:
                subchannel = self._open_extra(subchannel.endpoint, url)
        except (ClientClosed, KeyError):  # the client closed, or the endpoint was removed
            return
        run = partial(self._check, subchannel, action.timeout_seconds)
        match action:
            case Probe(linearizable=linearizable, brief=brief):
                probe = partial(health.check_health, linearizable=linearizable, brief=brief)
                run(probe, partial(self._probed, subchannel), health.unanswered)
            case CheckQuorum(require_leader=require_leader):
                check = partial(health.check_quorum, require_leader=require_leader)
                run(check, partial(self._quorum_checked, subchannel), health.unanswered)
            case FindLeader():
                run(health.find_leader, self._handle, lambda _: LeaderFound())

    def _check(
        self,
        subchannel: Subchannel,
        seconds: float,
        check: Callable[[Requests], Flow[T]],
        then: Callable[[T], None],
        failed: Callable[[str], T],
    ) -> None:
        """Start a check, and keep the connection open meanwhile."""
        try:
            registration = self.keep_open(subchannel)
        except ClientClosed:
            return

        def finish(result: T) -> None:
            registration.leave()
            then(result)

        try:
            self.checks.start(check, subchannel, finish, failed, seconds)
        except BaseException:
            registration.leave()
            raise

    def _quorum_checked(self, subchannel: Subchannel, health: Health) -> None:
        if not subchannel.gone:  # or else the endpoint leads to another member by now
            self._handle(QuorumChecked(subchannel.url, health))

    def _probed(self, probed: Subchannel, health: Health) -> None:
        if probed.gone:
            return
        url = probed.url
        with self.dispatcher.lock:
            is_change = False
            if subchannel := self._subchannels.get(url):
                is_change = has_changed(subchannel.tally.health, health)
                subchannel.tally.health = health
        if is_change:
            self._changes.changes.health(url, health)
        self._handle(Probed(url, health))

    def _disconnect(self, url: str, *, graceful: bool) -> None:
        """Close a subchannel, and put a new one in its place in case the balancer reconnects."""
        with self.dispatcher.lock:
            if (subchannel := self._subchannels.get(url)) is None or not subchannel.wanted:
                return
            self._subchannels[url] = subchannel.successor()
            subchannel.attempts.end()
            lives_on = graceful and subchannel.busy
            if lives_on:
                subchannel.retired = True
                self._retired.add(subchannel)
            registrations = [] if lives_on else streams_on([subchannel])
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
            self.dispatcher.lock = environment.new_lock()
            text = "this belongs to the parent of a forked process; create one in the child"
            self.dispatcher.closed_by = ClientForked(text)


def streams_on(subchannels: Iterable[Subchannel]) -> list[StreamRegistration]:
    """Return the registrations on these subchannels, oldest first."""
    found = [registration for each in subchannels for registration in each.registrations]
    return sorted(found, key=lambda registration: registration.number)


_channels: Final = forks.reset_in_child(BalancerDriver.forked)
