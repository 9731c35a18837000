"""The owner of all subchannels, which opens, admits, replaces and closes them.

A subchannel connects only once, so each attempt uses the latest addresses and certificates. Every
subchannel leaves through :meth:`Pool.replace`, in one of these cases:

1. It fails, is lost, or leads to another cluster. Its successor dials after a backoff.
2. The server sends GOAWAY, or a call finds it idle for too long. Its successor dials at once, and
   the balancer hears nothing unless that fails. grpcio reports GOAWAY as case 1, and so does a
   connection that has not completed a call.
3. Its name resolves to another address while it is not connected. Its successor dials at once.
4. The balancer disconnects it. Its successor is idle until the balancer connects again.
5. The *spare* connection takes its place (spare.py).
6. Its endpoint is removed, or gets other TLS settings.

Calls in flight finish on the old subchannel, unless a disconnect is not graceful. Its streams may
stay (DRAINING), except in cases 5 and 6 (ABANDONED) and if it leads to another cluster.
"""

from collections.abc import Callable, Sequence
from functools import partial
from typing import Final, Protocol
from weakref import WeakMethod

from ...balancers import api
from ...base.ordered_set import OrderedSet
from ...protos.rpcs import KV_TXN
from ..endpoints import Endpoint
from ..liveness.limits import CHECK_SECONDS
from ..runtime import events
from ..runtime.dispatcher import Dispatcher
from .checks import Checks
from .checks.identity import MemberList, identify, list_members
from .cluster_guard import ClusterGuard, ListMembers, Recheck
from .connection import EarlyCall, EarlyRequest
from .endpoint_view import ConnectivityState
from .failure_reason import NO_RESPONSE, NO_SETTINGS, cause, lookup_pending
from .reconnect_backoff import ReconnectBackoff
from .resolver import Resolver
from .subchannel import (
    EndpointRecord,
    Runtime,
    State,
    StreamRegistration,
    Subchannel,
    streams_on,
)

MAX_IDLE_SECONDS: Final = 50.0
"""The idle time after which the next call replaces a connection.

NAT gateways, load balancers and firewalls forget idle connections and may then drop their packets
silently. etcd allows no pings on a connection without streams, so only a call can detect this. That
call would use up its whole timeout and, if it is a write, have an unknown outcome. Such idle limits
are commonly a minute or more, while a new connection costs milliseconds."""

REVIEW_SECONDS: Final = 1.0
"""The time in which a new connection can show that the member behind a GOAWAY is still serving."""

CONNECTION_LOST: Final = "the connection was lost"
CHECKING: Final = "waiting for the cluster ID check"


class Listener(Protocol):
    """The receiver of a pool's changes. It is called with the lock held."""

    def report(self, event: api.RequestAwareEvent) -> None: ...

    def report_endpoints(self, endpoints: dict[str, Endpoint]) -> None: ...

    def report_connectivity(self, subchannel: Subchannel, before: ConnectivityState) -> None: ...

    def report_ready(self, subchannel: Subchannel) -> None: ...


class Pool:
    """The subchannels of one channel. ``idle_clock`` keeps running while the machine sleeps."""

    def __init__(
        self,
        listener: Listener,
        runtime: Runtime,
        dispatcher: Dispatcher,
        checks: Checks,
        guard: ClusterGuard,
        *,
        new_backoff: Callable[[], ReconnectBackoff],
        idle_clock: Callable[[], float],
        resolves_names: bool,
    ) -> None:
        self._listener = listener
        self._runtime = runtime
        self._dispatcher = dispatcher
        self._checks = checks
        self._guard = guard
        self._new_backoff = new_backoff
        self._handshake_seconds = 0.0
        self._idle_clock = idle_clock
        self.current: dict[str, Subchannel] = {}
        self.others: OrderedSet[Subchannel] = OrderedSet()
        """The spare, and the subchannels that close after their last call or stream."""
        self.resolver = Resolver(dispatcher, lambda: self.current, self.redial, resolves_names)

    def be_patient(self) -> None:
        """Keep the connections of a busy member, which pays even for an abandoned handshake.

        An accepted connection may then finish its handshake after its endpoint counts as failing.
        For overdue pings, see :meth:`.Subchannel.may_close`.
        """
        self._handshake_seconds = CHECK_SECONDS

    # Replacing. The caller holds the lock, and runs the deferred work afterward.

    def replace(self, old: Subchannel, new: Subchannel | None, fate: State) -> None:
        """Retire a subchannel as DRAINING or ABANDONED, and put another or none in its place."""
        if new is None:
            self.current.pop(old.url, None)
        else:
            self.current[old.url] = new
            self.others.discard(new)
        self.others.add(old)
        for each in self.others_of(old.url) if fate is State.ABANDONED else [old]:
            self.retire(each, fate)

    def retire(self, subchannel: Subchannel, fate: State) -> None:
        """Let a subchannel that is not current close once it is idle."""
        subchannel.enter(fate)
        if fate is State.ABANDONED:
            self._dispatcher.defer(self.drain, subchannel)
        self._dispatcher.defer(self.close_if_idle, subchannel)

    def redial(self, old: Subchannel) -> None:
        """Replace a subchannel with a new connection attempt."""
        self.replace(old, new := old.successor(), State.DRAINING)
        new.predecessor = old if old.has_movable_streams else old.predecessor
        self._begin(new)
        self._dispatcher.defer(self._open, new)

    def refresh(self, subchannel: Subchannel) -> bool:
        """Redial if a connection was idle for too long. Return whether a call may use it now."""
        if subchannel.state is not State.READY:
            return not subchannel.is_connected  # or else its replacement is in progress
        if subchannel.is_busy or self._idle_clock() - subchannel.idle_since < MAX_IDLE_SECONDS:
            return True
        self.redial(subchannel)
        return False

    def promote(self, spare: Subchannel) -> None:
        """Make the spare its endpoint's subchannel."""
        url, record, identity = spare.url, spare.record, spare.info.identity
        assert identity is not None
        self.replace(self.current[url], spare, State.ABANDONED)
        if spare.is_connected:
            self._dispatcher.log(events.connection_replaced, url, identity.member_id)
            self._listener.report(api.Disconnected(url, "another connection reaches a quorum"))
        record.connectivity = ConnectivityState.CONNECTING
        record.set_health(None)
        self._identified(spare, identity)
        self._dispatcher.defer(self._dispatcher.announce)

    def set_endpoints(self, endpoints: Sequence[Endpoint], *, is_deliberate: bool) -> None:
        """Give each member of these endpoints a subchannel, and abandon the others."""
        wanted, before = self.resolver.set_endpoints(endpoints), self.current
        after = {
            url: before[url]
            if url in before and before[url].endpoint == each
            else Subchannel(each, url, EndpointRecord(self._new_backoff()))
            for url, each in wanted.items()
        }
        removed = [each for url, each in before.items() if after.get(url) is not each]
        requested = [each.url for each in removed if each.state is not State.IDLE]
        self.current = after
        try:
            self._listener.report_endpoints(wanted)  # first, so that streams find new connections
        finally:
            for each in removed:
                self.resolver.member_removed(each)
                self.replace(each, after.get(each.url), State.ABANDONED)
        for url in requested:
            if url in after:  # before the event, so that the balancer can undo it
                self._dispatcher.defer(self.connect, url)
            self._listener.report(api.Disconnected(url, "the endpoints have changed"))
        for each in after.values():  # a lone endpoint has served without the check
            if self.checks_identity and each.state is State.READY and each.identity is None:
                each.enter(State.IDENTIFYING)
                self._dispatcher.defer(self._identify, each)
        if is_deliberate:
            self._guard.endpoints_replaced(after.values())
        self._admit()
        self._dispatcher.defer(self._dispatcher.announce)

    def poll(self, now: float) -> float:
        """Start the lookups, decisions and attempts that are due. Return when the next one is."""
        due_at = self.resolver.poll(now)
        if self.resolver.names and self.resolver.members().keys() != self.current.keys():
            self.set_endpoints(self.resolver.endpoints, is_deliberate=False)
        if self._guard.elects_at <= now:
            self._admit(has_waited=True)
            self._dispatcher.defer(self._dispatcher.announce)
        for subchannel in list(self.current.values()):
            backoff = subchannel.record.backoff
            if backoff.overdue_at <= now:
                self._report_overdue(subchannel, now)
            if backoff.deadline <= now:
                backoff.fail(now)
            if backoff.due is not None and backoff.due <= now:
                self.redial(subchannel)
            next_at = backoff.deadline if backoff.due is None else backoff.due
            due_at = min(due_at, next_at, backoff.overdue_at)
        return min(due_at, self._guard.elects_at)

    def others_of(self, url: str) -> list[Subchannel]:
        """Return an endpoint's subchannels other than the current one."""
        return [each for each in self.others if each.url == url]

    def all_of(self, url: str) -> list[Subchannel]:
        """Return all subchannels of an endpoint."""
        return [each for each in (*self.others, *self.current.values()) if each.url == url]

    def _begin(self, subchannel: Subchannel) -> None:
        record = subchannel.record
        subchannel.enter(State.DIALING)
        if record.connectivity is ConnectivityState.CLOSED:
            record.connectivity = ConnectivityState.CONNECTING
        # A proxy may reject an early request, as nginx does with a small http2_body_preread_size
        may_fail = subchannel.info.is_learner or record.backoff.has_ever_failed
        if self.checks_identity and not may_fail:
            subchannel.early_request = EarlyRequest(KV_TXN, b"", self._checks.metadata)
        record.backoff.begin(self._dispatcher.clock(), self._handshake_seconds)

    def _report_overdue(self, subchannel: Subchannel, now: float) -> None:
        """Show an endpoint as failing, although its handshake may still complete."""
        record = subchannel.record
        record.backoff.keep_waiting()
        if subchannel.handle is None:  # it waits for a lookup, which costs no member anything
            record.backoff.fail(now)
            return
        problem = NO_SETTINGS if subchannel.is_accepted else NO_RESPONSE
        record.is_identified = False
        reason = f"{problem} within {record.backoff.connect_seconds:g} s"
        self._show(subchannel, ConnectivityState.FAILING, reason)
        self._admit()
        self._dispatcher.defer(self._dispatcher.announce)

    # Opening and closing. These methods take the lock themselves.

    def connect(self, url: str) -> None:
        """Execute :class:`.Connect`."""
        with self._dispatcher.lock:
            if (subchannel := self.current.get(url)) is None:
                return
            if subchannel.state is State.IDLE:
                self._begin(subchannel)
        self._open(subchannel)

    def disconnect(self, url: str, *, graceful: bool) -> None:
        """Execute :class:`.Disconnect`."""
        with self._dispatcher.lock:
            if (old := self.current.get(url)) is None or old.state is State.IDLE:
                return
            self.replace(old, old.successor(), State.DRAINING)
            old.record.backoff.end()
            old.record.connectivity, old.record.reason = ConnectivityState.CLOSED, ""
            self._listener.report(api.Disconnected(url, "closed by the balancer"))
        try:
            if not graceful:
                self.drain(old)
            self._dispatcher.announce()
        finally:  # the action cannot be executed again at this point
            self.close_if_idle(old, abort=not graceful)

    def open_once(self, endpoint: Endpoint, url: str) -> Subchannel:
        """Open a subchannel that closes after its first use. Raises ClientClosed."""
        return self.open_extra(Subchannel(endpoint, url, state=State.DRAINING))

    def open_extra(self, subchannel: Subchannel) -> Subchannel:
        """Open a subchannel that the balancer cannot pick. Raises ClientClosed."""
        with self._dispatcher.lock:
            self._dispatcher.check_open()
            self.others.add(subchannel)
        try:
            self._open(subchannel)
        except BaseException:
            self.close_if_idle(subchannel, abort=True)
            raise
        return subchannel

    def _open(self, subchannel: Subchannel) -> None:
        """Start connecting, unless that has begun. A failure to start is a failed attempt."""
        with self._dispatcher.lock:
            if subchannel.handle is not None or subchannel.state in (State.FAILED, State.CLOSED):
                return
            subchannel.handshake_seconds = self._handshake_seconds
            problem = ""
            if name := self.resolver.names.get(subchannel.endpoint.url):
                subchannel.addresses = name.dial(subchannel)
                is_unresolved = not subchannel.addresses and subchannel.state is State.DIALING
                if is_unresolved and not (problem := name.error):
                    subchannel.record.reason = lookup_pending(name.host)
                    return  # the lookup's result starts another attempt
        try:
            if not problem:
                self._runtime.open(subchannel, WeakMethod(self.subchannel_changed))
        except Exception as error:  # out of threads or memory, which may be temporary
            problem = cause(error)
        with self._dispatcher.lock:  # it may have been closed before it had a connection
            is_closed = self._dispatcher.closed or subchannel not in self.all_of(subchannel.url)
            if problem and subchannel.state is State.DRAINING:
                subchannel.record.reason = problem
        if problem:
            self.subchannel_changed(subchannel, ConnectivityState.FAILING, problem)
        elif is_closed:
            self._runtime.close(subchannel)

    def close_if_idle(self, subchannel: Subchannel, *, abort: bool = False) -> None:
        """Close a subchannel that is no longer current, unless it is in use."""
        with self._dispatcher.lock:
            is_in_use = subchannel.is_busy or subchannel.state is State.SPARE
            if subchannel not in self.others or self._dispatcher.closed:
                return
            if is_in_use and not abort:
                return
            self.others.discard(subchannel)
            subchannel.enter(State.CLOSED)
        if subchannel.handle is not None:
            self._runtime.close(subchannel)

    def close(self) -> list[Subchannel]:
        """End the streams of a closed client. Return the subchannels to close, each once."""
        with self._dispatcher.lock:
            for each in list(self.current.values()):
                self.replace(each, None, State.ABANDONED)
            subchannels = list(self.others)
        self.drain(*subchannels)
        self._dispatcher.announce()
        with self._dispatcher.lock:
            self.others.clear()  # only now, so that an interrupted close can be repeated
        return subchannels

    # Streams

    def register(
        self,
        subchannel: Subchannel,
        on_drain: Callable[[], None] | None = None,
        *,
        can_move: bool = False,
    ) -> StreamRegistration:
        """Keep a subchannel open for a stream or a check. Raises ClientClosed."""
        registration = StreamRegistration(subchannel, on_drain, can_move, self._unregister)
        with self._dispatcher.lock:
            self._dispatcher.check_open()
            subchannel.registrations.add(registration)
            is_too_late = subchannel.state in (State.ABANDONED, State.CLOSED)
        if is_too_late and on_drain:
            on_drain()
        return registration

    def _unregister(self, registration: StreamRegistration) -> None:
        with self._dispatcher.lock:
            registration.subchannel.registrations.discard(registration)
            registration.subchannel.touch(self._idle_clock())
        self.close_if_idle(registration.subchannel)

    def touch(self, subchannel: Subchannel) -> None:
        """Record that a check has just used a connection. The lock is held."""
        subchannel.touch(self._idle_clock())

    def drain(self, *subchannels: Subchannel) -> None:
        """Make the streams on these subchannels move."""
        with self._dispatcher.lock:
            streams = streams_on(subchannels)
        for move in streams:
            move()

    # Reports of the transport and of the cluster ID check

    @property
    def checks_identity(self) -> bool:
        """Whether a new connection must report its cluster ID before it serves."""
        return self._guard.checks(len(self.current))

    def subchannel_changed(
        self,
        subchannel: Subchannel,
        state: ConnectivityState,
        reason: str,
        *,
        is_draining: bool = False,
        early_call: EarlyCall | None = None,
    ) -> None:
        """Handle a connection's new state; see :meth:`.Runtime.open`."""
        record, is_up = subchannel.record, state is ConnectivityState.READY and not is_draining
        if is_up and self._checks.tokens and not subchannel.info.is_learner:
            self._checks.tokens.connected(subchannel, is_first=not record.backoff.has_ever_failed)
        with self._dispatcher.lock:
            if subchannel.predecessor is not None:
                self._review_streams(subchannel, subchannel.predecessor, is_up=is_up)
            is_new = is_up and subchannel.state in (State.DIALING, State.FAILED)
            must_identify = is_new and self.checks_identity
            if subchannel.state is State.SPARE and not is_up:
                self.retire(subchannel, State.DRAINING)
            elif (
                self.current.get(subchannel.url) is not subchannel or subchannel.state is State.IDLE
            ):
                return
            elif is_draining:
                self.redial(subchannel)
            elif not is_up:
                self._fail(subchannel, state, reason)
            elif must_identify:
                subchannel.enter(State.IDENTIFYING)
                record.backoff.handshake_completed()
                if record.connectivity is ConnectivityState.CONNECTING:
                    record.reason = CHECKING
                self._listener.report(api.HandshakeCompleted(subchannel.url))
            elif is_new:
                self._enter(subchannel, State.READY, state, "")
                self._admit()
        if must_identify:
            self._identify(subchannel, early_call)
        self._dispatcher.publish()

    def _review_streams(self, new: Subchannel, old: Subchannel, *, is_up: bool) -> None:
        """Report a GOAWAY once the next attempt has ended, unless it came from a proxy.

        Proxies send one every so many requests. A member that is stopping accepts no connection.
        """

        def then(result: api.Identity | str) -> None:
            if isinstance(result, str) or not (new.has_proxy or result.member_id == old.member_id):
                with self._dispatcher.lock:
                    self._listener.report(api.GoingAway(old.url))
                self._dispatcher.publish()

        new.predecessor = None
        if old.has_movable_streams and not (is_up and new.has_proxy):
            if is_up and old.member_id:
                self._dispatcher.defer(self._checks.start, identify, new, then, str, REVIEW_SECONDS)
            else:
                self._listener.report(api.GoingAway(old.url))

    def accepts(self, subchannel: Subchannel, cluster_id: int) -> bool:
        """Check the cluster ID of a response, and return whether the response may be used.

        A proxy can switch clusters behind a connection, and a lone endpoint gets no other check.
        """
        if cluster_id in (0, self._guard.cluster_id) or not self._guard.is_enabled:
            return True
        with self._dispatcher.lock:
            # After a GOAWAY, a connection can count as failed and still complete its calls
            is_failed = subchannel.state is State.FAILED
            if is_failed or self.current.get(subchannel.url) is not subchannel:
                return self._guard.accepts_from_retired(subchannel, cluster_id)
            if subchannel.is_connected and subchannel.state is not State.DIALING:
                self._guard.responded(cluster_id)
                self._identified(subchannel, api.Identity(cluster_id))
            is_accepted = cluster_id == self._guard.cluster_id
        self._dispatcher.publish()
        return is_accepted

    def _identify(self, subchannel: Subchannel, early_call: EarlyCall | None = None) -> None:
        def then(result: api.Identity | str) -> None:
            with self._dispatcher.lock:
                if subchannel.state is State.IDENTIFYING:  # or else it was lost meanwhile
                    self._identified(subchannel, result)
            self._dispatcher.publish()

        self._checks.start(partial(identify, early_call=early_call), subchannel, then, str)

    def _ask(self, task: ListMembers | Recheck) -> None:
        def then(result: MemberList | api.Identity | str) -> None:
            with self._dispatcher.lock:
                self._guard.answered(task, result)
                if isinstance(result, MemberList) or task.subchannel.identity is None:
                    self._admit()
                else:
                    self._identified(task.subchannel, result)
            self._dispatcher.publish()

        if isinstance(task, Recheck):
            self._checks.start(identify, task.subchannel, then, str, task.timeout_seconds)
        else:
            self._checks.start(list_members, task.subchannel, then, str)

    # Transitions of a current subchannel. The lock is held.

    def _identified(self, subchannel: Subchannel, result: api.Identity | str) -> None:
        """Record an identity, or give up a connection that did not respond for this reason."""
        if isinstance(result, str):
            self._dispatcher.defer(self.drain, subchannel)
            self._fail(subchannel, ConnectivityState.FAILING, result)
            return
        subchannel.learn(identity=result)
        subchannel.record.identity, subchannel.record.is_identified = result, True
        if subchannel.state is not State.READY:
            subchannel.enter(State.EXCLUDED)
        self._admit(reported=result.cluster_id)

    def _fail(self, subchannel: Subchannel, connectivity: ConnectivityState, reason: str) -> None:
        record = subchannel.record
        record.is_identified = False
        if connectivity is ConnectivityState.CLOSED:  # lost, and the pool will reconnect
            connectivity, reason = ConnectivityState.CONNECTING, reason or CONNECTION_LOST
            if record.connectivity is ConnectivityState.FAILING:
                connectivity, reason = record.connectivity, record.reason
        self._enter(subchannel, State.FAILED, connectivity, reason)
        self._admit()

    def _admit(self, *, reported: int = 0, has_waited: bool = False) -> None:
        """Admit or exclude the connections whose cluster ID is known."""
        subchannels, now = list(self.current.values()), self._dispatcher.clock()
        for task in self._guard.elect(subchannels, now, reported, has_waited):
            self._dispatcher.defer(self._ask, task)
        for subchannel, problem in self._guard.verdicts(subchannels):
            if problem:
                self._dispatcher.defer(self.drain, subchannel)
                self._enter(subchannel, State.EXCLUDED, ConnectivityState.FAILING, problem)
            else:
                self._enter(subchannel, State.READY, ConnectivityState.READY, "")

    def _enter(
        self, subchannel: Subchannel, state: State, connectivity: ConnectivityState, reason: str
    ) -> None:
        record, now = subchannel.record, self._dispatcher.clock()
        subchannel.enter(state)
        if state is State.READY:
            record.backoff.succeed(now)
            subchannel.touch(self._idle_clock())
            self._listener.report_ready(subchannel)
        elif record.backoff.due is None:
            record.backoff.fail(now)
        self._show(subchannel, connectivity, reason)

    def _show(self, subchannel: Subchannel, connectivity: ConnectivityState, reason: str) -> None:
        record = subchannel.record
        if (before := record.connectivity, record.reason) != (connectivity, reason):
            record.connectivity, record.reason = connectivity, reason
            self._listener.report_connectivity(subchannel, before)
