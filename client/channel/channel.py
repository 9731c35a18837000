"""The channel: the driver of a balancer (balancers/api.py), from which calls get a subchannel.

The balancer is called under the dispatcher's lock, and its actions are deferred work. Every pick is
reported back once, with :meth:`Channel.done`.
"""

from collections.abc import Callable, Iterable, Mapping, Sequence
from contextlib import suppress
from functools import partial
from math import inf
from typing import Final

from ...balancers import api
from ...balancers.adapter import as_request_aware, holds_request, is_request_aware
from ...balancers.api import DoneInfo, Failure, PickInfo, RequestKind
from ..endpoints import Endpoint, configured_url
from ..errors import ClientClosed, ClientForked, ConfigError
from ..liveness.budget import Budget
from ..liveness.hedges import Hedges
from ..liveness.limits import TRIAL_SECONDS
from ..liveness.monitor import Monitor
from ..liveness.signal import Signal
from ..process import forks
from ..process.clock import monotonic
from ..runtime import events
from ..runtime.dispatcher import Dispatcher
from ..runtime.flow import Metadata
from .checks import Checks, health
from .cluster_guard import ClusterGuard
from .endpoint_view import ConnectivityState, EndpointView, HeldWrites, combine_views
from .history import Change, History
from .pool import Pool
from .reconnect_backoff import ReconnectBackoff
from .state_changes import StateChanges, cause_of, describe_outcome
from .subchannel import Runtime, State, Subchannel, streams_on
from .supervisor import Supervisor, with_failed_check
lazy from ..auth import login
lazy from ..auth.login import Login
lazy from ..auth.sources import Source
lazy from .certificate_user import CertificateUserCheck

_WRITE: Final = RequestKind.WRITE
_LOCAL: Final = RequestKind.SERIALIZABLE_READ


class Channel:
    """A balancer and its pool. The balancer decides which connections exist and serve a call."""

    def __init__(
        self,
        balancer: api.Balancer,
        runtime: Runtime,
        clock: Callable[[], float] = monotonic,
        *,
        new_backoff: Callable[[], ReconnectBackoff] = lambda: ReconnectBackoff(2.0),
        idle_clock: Callable[[], float] | None = None,
        resolves_names: bool = False,
        transport: str = "",
        on_ejection: Callable[[str], object] | None = None,
        zone: str | None = None,
        cluster_id: int | None = None,
        credentials: Source | None = None,
        metadata: Metadata = (),
        has_certificate: bool = False,
        has_pings: bool = False,
    ) -> None:
        self._balancer = balancer
        self._aware = as_request_aware(balancer)
        """The balancer, behind an adapter if it is not request-aware."""
        self.safeguards: api.Safeguards = getattr(self._aware, "safeguards", api.Safeguards())
        self.reads_headers = is_request_aware(balancer) or cluster_id is not None
        """Whether anything needs the headers of responses."""
        self.signal = Signal()
        self.budget = budget = Budget(self.signal)
        self.hedges = Hedges(self.safeguards.hedge_ratio, budget)
        self._zone = zone
        self._clock = clock
        self._idle_clock = idle_clock or clock
        self._transport = transport
        self.dispatcher = dispatcher = Dispatcher(runtime, clock, self._poll, self._on_timer)
        self.check_open = dispatcher.check_open
        self._changes = StateChanges(dispatcher.logs, clock, on_ejection)
        self.login: Login | None = None
        if credentials is not None:
            self.login = login.Login(credentials, dispatcher, budget, is_patient=has_pings)
        self.history = history = History(dispatcher, cluster_id or 0)
        history.subscribe(self._history_changed)
        self.checks = Checks(
            self.login, dispatcher, history, budget, self.signal, metadata, has_certificate
        )
        self.guard = ClusterGuard(self.safeguards.verify_cluster, history, dispatcher.log)
        self.sampled_version: str | None = None
        """A member's etcd version, if a call has needed one that no check had found."""
        parts = dispatcher, self.checks, self.guard
        self.pool = Pool(
            self,
            runtime,
            *parts,
            new_backoff=new_backoff,
            idle_clock=self._idle_clock,
            resolves_names=resolves_names,
        )
        self._supervisor: Supervisor | None = None
        self._monitor: Monitor[Subchannel] | None = None
        """The liveness monitor, once the balancer has asked for one."""
        self.heartbeat_seconds = 0.0
        self._certificate_user: CertificateUserCheck | None = None
        if self.login and self.login.username is not None:
            self._certificate_user = CertificateUserCheck(
                self.login, dispatcher, self.checks, self.pool
            )
        self._balancer_timer_at = inf
        self._is_slow = False
        """What the balancer was last told about the load."""
        self._held: set[object] = set()
        """The calls whose writes the balancer is holding."""
        self._total_held = 0
        self.balancer_error: Exception | None = None
        """The last exception that the balancer raised for an event."""
        self.missing = ""
        """The reason why discovery has not found any endpoints yet."""
        self.missing_error: ConfigError | None = None
        """That reason, if it lies in the client's settings, so that calls should not wait."""
        _channels.add(self)

    def set_endpoints(self, endpoints: Iterable[Endpoint], *, is_deliberate: bool = False) -> None:
        """Replace the endpoints. Raises ClientClosed.

        With ``is_deliberate``, the application chose them, so they may belong to another cluster.
        """
        with self.dispatcher.lock:
            self.check_open()
            self.pool.set_endpoints(tuple(endpoints), is_deliberate=is_deliberate)
        self.dispatcher.publish()

    def set_missing(self, reason: str, error: ConfigError | None = None) -> None:
        """Record why discovery has failed. With ``error``, calls that lack an endpoint raise it."""
        self.missing, self.missing_error = reason, error
        if error is not None:
            self.dispatcher.publish()

    # Calls

    def pick(self, request: PickInfo, now: float, tried: Sequence[str] = ()) -> Subchannel | None:
        """Ask the balancer for a subchannel. Return None if none is available.

        Each pick must be reported back with :meth:`done`.
        """
        dispatcher, monitor = self.dispatcher, self._monitor
        with dispatcher.lock:
            if dispatcher.closed_by is not None:
                self.check_open()
            if monitor is None:
                picked = self._pick(request, now, tried)
            else:
                picked = self._pick_trusted(monitor, request, now, tried)
            if picked:
                picked.in_flight += 1
                if not dispatcher.has_work:
                    return picked
            elif not request.is_extra:
                for each in self.pool.current.values():
                    each.record.backoff.bring_forward(now)
                if monitor:
                    monitor.search(now)
        dispatcher.run()  # including what an interrupted caller left behind
        return picked

    def _pick_trusted(
        self, monitor: Monitor[Subchannel], request: PickInfo, now: float, tried: Sequence[str]
    ) -> Subchannel | None:
        """Pick with the suspects as a last resort, unless a write has to wait."""
        if now >= monitor.review_at:
            monitor.review(now)
            if self._is_slow != self.signal.is_slow:
                self._is_slow = self.signal.is_slow
                self.report(api.LoadChanged(self._is_slow))
        if monitor.is_in_doubt and request.kind is _WRITE and monitor.holds_writes(now):
            return None
        avoided = monitor.avoided_locally if request.kind is _LOCAL else monitor.avoided
        picked = self._pick(request, now, (*tried, *avoided) if avoided else tried)
        if picked is None and avoided and request.min_revision:  # only a suspect may be current
            picked = self._pick(request, now, (*tried, *monitor.corrupt))
        if picked and request.is_small:
            monitor.sent(picked.liveness, request, now)
        return picked

    def _pick(self, request: PickInfo, now: float, tried: Sequence[str]) -> Subchannel | None:
        """Ask the balancer, and skip the connections that are being replaced."""
        skipped: tuple[str, ...] = ()
        while (url := self._aware.pick_for(request, now, tried)) is not None:
            picked = self.pool.current[url]
            # A busy subchannel is not idle, which saves reading the clock
            if (picked.in_flight and picked.state is State.READY) or self.pool.refresh(picked):
                return picked
            self._defer(self._aware.done_for(url, DoneInfo(request, Failure.CANCELLED, 0.0), now))
            if url in skipped:
                break
            skipped, tried = (*skipped, url), (*tried, url)
        return None

    def done(self, subchannel: Subchannel, outcome: DoneInfo, now: float) -> None:
        """Report the outcome of a call that :meth:`pick` found a subchannel for."""
        request, failure, _, header, lost_to_hedge = outcome
        with self.dispatcher.lock:
            subchannel.record.calls += 1
            subchannel.in_flight -= 1
            if not subchannel.in_flight:
                subchannel.touch(self._idle_clock())
            if header is not None and header.member_id != subchannel.member_id:
                subchannel.observe_member(header.member_id)
            may_release = self._monitor is not None and self._monitor.is_in_doubt
            is_news = self._measure(subchannel, outcome, now)
            actions = self._aware.done_for(subchannel.url, outcome, now)
            if failure is None and not (actions or is_news) and subchannel.state is State.READY:
                return  # the usual case
            is_from_hedge = lost_to_hedge or request.is_extra
            if failure is not None and not (is_from_hedge and failure is Failure.CANCELLED):
                subchannel.record.failures += 1
            self._defer(actions, f"a call on {subchannel.url} ended: {describe_outcome(failure)}")
        if is_news and may_release:
            self.dispatcher.announce()
        self.dispatcher.logs.tell()
        if actions or is_news:
            self.dispatcher.run()
        self.pool.close_if_idle(subchannel)
        if failure is Failure.TIMED_OUT:
            self._check_token(subchannel)

    def _measure(self, subchannel: Subchannel, outcome: DoneInfo, now: float) -> bool:
        """Record an outcome for failover. Return whether it may change a decision."""
        if outcome.failure is None:
            self.budget.earn(now)
            if outcome.request.is_small:
                self.hedges.record(outcome.request.kind, now - outcome.seconds, now)
                if not subchannel.liveness.is_ejected:  # or else only that member was slow
                    self.signal.record(now - outcome.seconds, now)
        return self._monitor is not None and self._monitor.ended(subchannel.liveness, outcome, now)

    def stream_responded(self, seconds: float) -> None:
        """Record the response to a stream's heartbeat. This needs no lock."""
        now = self._clock()
        self.signal.record(now - seconds, now)
        self.budget.earn(now)

    def doubt(self, subchannel: Subchannel, seconds_left: float = inf) -> None:
        """Report that a stream or a call has waited too long for a connection.

        ``seconds_left`` is the time until a lease is lost, whose failover needs no budget.
        """
        with self.dispatcher.lock:
            if self._supervisor:
                self._supervisor.doubt(subchannel, self._clock(), seconds_left)
        self.dispatcher.run()

    def _check_token(self, subchannel: Subchannel) -> None:
        if (
            self.checks.tokens
            and subchannel.state is State.READY
            and not subchannel.info.is_learner
        ):
            self.checks.tokens.unanswered(subchannel)

    def holds(self, request: PickInfo, now: float) -> bool:
        """Return whether a request that gets no subchannel is held back, or lacks a connection."""
        with self.dispatcher.lock:
            is_ready = any(each.state is State.READY for each in self.pool.current.values())
            may_hold = self._monitor is not None and request.kind is _WRITE
            return is_ready and (may_hold or holds_request(self._balancer, request, now))

    def hold_started(self, call: object) -> None:
        """Count a call as a held write until :meth:`hold_ended`."""
        with self.dispatcher.lock:
            self._total_held += call not in self._held
            self._held.add(call)

    def hold_ended(self, call: object) -> None:
        """Stop counting a call as a held write, if it was one.

        This takes no lock, because the garbage collector may close an abandoned call in a thread
        that already holds it.
        """
        self._held.discard(call)

    def failed_over(self, subchannel: Subchannel, failure: Failure) -> None:
        """Report to the balancer that the error handler wants a failover."""
        if not self.has_endpoint(subchannel.url):
            return
        if self._monitor:
            with self.dispatcher.lock:
                self._monitor.failed(subchannel.liveness, failure, self._clock())
        self.handle(api.FailedOver(subchannel.url, failure))

    def count_ready(self, besides: Sequence[Subchannel]) -> int:
        """Return the number of other subchannels that can take a call."""
        with self.dispatcher.lock:
            return sum(e.is_connected for e in self.pool.current.values() if e not in besides)

    def _history_changed(self, change: Change) -> None:
        """Reopen all streams in another cluster, so that watches and leases notice it at once."""
        if change in (Change.REPLACED, Change.OVERTURNED):
            if self.login and self.login.username is not None:
                self.login.session.discard(self.login.session.token)
            for url in list(self.pool.current):
                self._execute(api.Drain(url))

    # Events for the balancer

    def handle(self, event: api.RequestAwareEvent) -> None:
        """Report an event, wake the waiting calls and execute the actions."""
        with self.dispatcher.lock:
            self.report(event)
        self.dispatcher.publish()

    def report(self, event: api.RequestAwareEvent) -> None:
        """Pass an event to the balancer. The lock is held, and no caller could handle an error."""
        try:
            if self.dispatcher.closed_by is None:
                self._defer(self._aware.update_for(event, self._clock()), cause_of(event))
        except Exception as error:
            self.balancer_error = error
            self.dispatcher.log(events.background_error, "balancer_failed", error)

    def report_endpoints(self, endpoints: dict[str, Endpoint]) -> None:
        labels = {
            url: {**each.labels, **({"zone": each.zone} if each.zone else {})}
            for url, each in endpoints.items()
            if each.labels or each.zone
        }
        event = api.EndpointsChanged(tuple(endpoints), labels, self._zone)
        self._defer(self._aware.update_for(event, self._clock()), cause_of(event))

    def report_connectivity(self, subchannel: Subchannel, before: ConnectivityState) -> None:
        url, state, reason = (
            subchannel.url,
            subchannel.record.connectivity,
            subchannel.record.reason,
        )
        name = self.pool.resolver.names.get(subchannel.endpoint.url)
        is_failing = state is ConnectivityState.FAILING
        if not (is_failing and name and name.may_find_family(self.pool.current)):
            self.dispatcher.log(self._changes.changes.link, url, before.value, state.value, reason)
        if subchannel.is_connected:
            self.report(api.Connected(url, subchannel.identity))
        elif is_failing or before is ConnectivityState.READY:
            self.report(api.Disconnected(url, reason))
            if self._monitor and before is ConnectivityState.READY:
                self._monitor.lost(self._clock())

    def report_ready(self, subchannel: Subchannel) -> None:
        if self._supervisor:
            self._supervisor.connected(subchannel, self._clock())

    def _poll(self, now: float) -> float:
        due_at = min(self._balancer_timer_at, self.pool.poll(now))
        if self._certificate_user is not None:
            due_at = min(due_at, self._certificate_user.poll(now))
        if self._supervisor is not None:
            due_at = min(due_at, self._supervisor.poll(now))
            if cause := self._supervisor.take_change():
                self._defer((), cause)
                self.dispatcher.defer(self.dispatcher.logs.tell)
        return due_at

    def _on_timer(self, moment: float) -> None:
        with self.dispatcher.lock:
            if self._balancer_timer_at > moment:
                return
            self._balancer_timer_at = inf
        self.handle(api.TimerFired())

    # The balancer's actions

    def _defer(self, actions: Iterable[api.RequestAwareAction], cause: str = "") -> None:
        """Queue actions, and log the changes of status that have this cause. The lock is held."""
        for action in actions:
            self.dispatcher.defer(self._execute, action)
        if cause and self._changes.wanted:
            self._changes.compare(self._standings(), cause)

    def _execute(self, action: api.RequestAwareAction) -> None:
        with suppress(ClientClosed):
            match action:
                case api.Connect(url):
                    self.pool.connect(url)
                case api.Disconnect(url, graceful):
                    self.pool.disconnect(url, graceful=graceful)
                case api.Drain(url):
                    with self.dispatcher.lock:
                        subchannels = self.pool.all_of(url)
                    self.pool.drain(*subchannels)
                case api.Probe() | api.FindLeader():
                    self._check(action)
                case api.CheckMembers() if self._supervisor is None:
                    self._start_monitor(action)
                case api.SetBalancerTimer(moment):
                    self._balancer_timer_at = moment

    def _start_monitor(self, settings: api.CheckMembers) -> None:
        parts = self.pool, self.dispatcher, self.checks, self.guard, self._changes
        supervisor = Supervisor(*parts, settings, self.signal, self.budget)
        with self.dispatcher.lock:
            self.pool.be_patient()
            self.heartbeat_seconds = settings.heartbeat_seconds
            self._supervisor, self._monitor = supervisor, supervisor.monitor

    def _check(self, action: health.Action) -> None:
        """Check an endpoint in the background, and report the result to the balancer."""
        if (current := self.pool.current.get(url := action.endpoint)) is None:
            return
        subchannel = current
        if isinstance(action, api.Probe) and action.fresh_connection:
            subchannel = self.pool.open_once(current.endpoint, url)
        registration = self.pool.register(subchannel)

        def then(event: api.RequestAwareEvent) -> None:
            is_void = subchannel.state is State.ABANDONED and not isinstance(event, api.LeaderFound)
            registration.leave()
            if is_void:  # the endpoint leads to another member by now
                return
            if isinstance(event, api.Probed):
                with self.dispatcher.lock:
                    self._changes.record_health(current, event.health)
            self.handle(event)

        try:
            check, failed = partial(health.execute, action), partial(health.failure_of, action)
            self.checks.start(check, subchannel, then, failed, action.timeout_seconds)
        except BaseException:
            registration.leave()
            raise

    # Status

    @property
    def size(self) -> int:
        """The number of endpoints, counting each address of a DNS name."""
        return len(self.pool.current)

    @property
    def is_stalled(self) -> bool:
        """Whether the search for a connection with a quorum has outlasted any short pause."""
        monitor = self._monitor
        return monitor is not None and self._clock() > monitor.searching_since + TRIAL_SECONDS

    def has_endpoint(self, url: str) -> bool:
        """Return whether a URL is among the current endpoints."""
        return url in self.pool.current

    def _standings(self) -> Mapping[str, api.EndpointStatus]:
        statuses = self._balancer.standings(self._clock())
        return self._supervisor.overlay(statuses) if self._supervisor else statuses

    def views(self) -> dict[str, EndpointView]:
        """Return the state of every member. The lock is held."""
        statuses = self._standings()
        return {
            url: EndpointView(
                url=url,
                state=each.record.connectivity,
                reason=each.record.reason,
                calls=each.record.calls,
                failures=each.record.failures,
                streams=len(streams_on(self.pool.all_of(url))),
                status=with_failed_check(statuses[url], each, self._clock()),
                health=each.record.health,
                transport=self._transport,
                zone=each.endpoint.zone,
            )
            for url, each in self.pool.current.items()
            if url in statuses
        }

    def view(self) -> Mapping[str, EndpointView]:
        """Return the state of every configured endpoint, combining the addresses of a name."""
        with self.dispatcher.lock:
            views, names = self.views(), self.pool.resolver.names
            return {
                url: views.get(url) or combine_views(url, views, names[url].removed)
                for url in dict.fromkeys(map(configured_url, views))
            }

    def held_writes(self) -> HeldWrites:
        """Return the counts of held writes."""
        with self.dispatcher.lock:
            return HeldWrites(len(self._held), self._total_held)

    def record_version(self, version: str | None) -> None:
        """Set :attr:`sampled_version`."""
        self.sampled_version = version

    def reasons(self) -> dict[str, str]:
        """Return the reason for each endpoint that cannot serve calls."""
        if not self.size and self.missing:
            return {"discovery_srv": self.missing}
        return {url: view.last_error for url, view in self.view().items() if view.last_error}

    def exclusions(self) -> dict[str, str]:
        """Return the reason for each endpoint that the cluster ID check has rejected."""
        with self.dispatcher.lock:
            return {
                each.endpoint.url: each.record.reason
                for each in self.pool.current.values()
                if each.state is State.EXCLUDED and each.record.backoff.due is not None
            }

    # Closing

    @property
    def closed(self) -> ClientClosed | None:
        """A new ClientClosed error if the client is closed, or else None."""
        return self.dispatcher.closed

    @property
    def in_use(self) -> bool:
        """Whether there are connections that have to be closed."""
        return bool(self.size or self.missing) and self.dispatcher.closed_by is None

    @property
    def is_idle(self) -> bool:
        """Whether there are no calls and no streams."""
        with self.dispatcher.lock:
            return not any(e.is_busy for e in (*self.pool.current.values(), *self.pool.others))

    @property
    def is_forked(self) -> bool:
        """Whether this is a forked child, whose parent uses the client."""
        forks.check_fork()
        return isinstance(self.dispatcher.closed_by, ClientForked)

    def close(self, reason: ClientClosed | None = None) -> list[Subchannel]:
        """End the streams and reject new calls. Return the subchannels to close, each once."""
        with self.dispatcher.lock:
            if isinstance(self.dispatcher.closed_by, ClientForked):
                return []  # the sockets belong to the parent
            self.dispatcher.close(reason or ClientClosed("the client is closed"))
        return self.pool.close()

    def forked(self) -> None:
        """Reject all calls in a forked child, where the parent's connections are unusable."""
        if self.in_use:
            text = "this belongs to the parent of a forked process; create one in the child"
            self.dispatcher.forked(ClientForked(text))


_channels: Final = forks.reset_in_child(Channel.forked)
