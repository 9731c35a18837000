"""The driver of the liveness monitor, which executes its checks and shows its ejections."""

from collections.abc import Mapping
from dataclasses import replace
from math import inf

from ...balancers.api import CheckMembers, EndpointStatus, Health
from ...base import environment
from ..liveness.budget import Budget
from ..liveness.limits import CHECK_SECONDS, PATIENCE_SECONDS, TRIAL_SECONDS
from ..liveness.monitor import Monitor
from ..liveness.signal import Signal
from ..runtime.dispatcher import Dispatcher
from ..runtime.flow import Flow
from .checks import Checks, health
from .checks.requests import Requests
from .cluster_guard import ClusterGuard
from .pool import Pool
from .spare import Spare
from .state_changes import StateChanges
from .subchannel import Ejection, State, Subchannel


class Supervisor:
    """A channel's monitor and spare connection. Call the methods with the channel's lock."""

    def __init__(
        self,
        pool: Pool,
        dispatcher: Dispatcher,
        checks: Checks,
        guard: ClusterGuard,
        changes: StateChanges,
        settings: CheckMembers,
        signal: Signal,
        budget: Budget,
    ) -> None:
        self._pool = pool
        self._dispatcher = dispatcher
        self._checks = checks
        self._changes = changes
        random = environment.new_random()
        self.monitor = Monitor(self, settings, signal, budget, random)
        self._spare = Spare(pool, dispatcher, checks, guard, self.monitor, signal, budget, random)
        self._change = ""
        """The cause of an ejection or a return that has not been logged yet."""

    def connected(self, subchannel: Subchannel, now: float) -> None:
        """Start watching a connection that has become ready."""
        identity = subchannel.identity
        seconds = identity.seconds if identity else 0.0
        self.monitor.connected(subchannel, seconds, now, is_learner=subchannel.info.is_learner)
        self._spare.connected(now)

    def doubt(self, subchannel: Subchannel, now: float, seconds_left: float) -> None:
        """Record that a stream or a call has waited for too long; see :meth:`.Channel.doubt`."""
        if subchannel.state is State.DRAINING:  # a stream has stayed after a proxy's GOAWAY
            subchannel = self._pool.current.get(subchannel.url, subchannel)
        if subchannel.state is not State.READY:
            return
        if name := self._pool.resolver.names.get(subchannel.endpoint.url):
            # The early trials need fresh addresses, but a watch reports all through an outage
            name.suspect(is_urgent=now < self.monitor.searching_since + TRIAL_SECONDS)
        self.monitor.suspect(subchannel.liveness, now, now)
        self.monitor.search(now, now + seconds_left)
        if subchannel.liveness.is_ejected and not self.monitor.is_in_doubt:
            self._dispatcher.defer(self._pool.drain, subchannel)  # it was their last resort

    def poll(self, now: float) -> float:
        """Start the work that is due, and return when more will be."""
        due_at = min(self.monitor.poll(now), self._spare.poll(now))
        is_searching, names = self.monitor.searching_since < inf, self._pool.resolver.names
        for each in self.usable():
            name = names.get(each.endpoint.url)
            if name and is_searching and now >= each.liveness.suspect_at:
                name.suspect()
            if each.record.ejection and not each.liveness.is_ejected:
                each.record.ejection, self._change = None, f"{each.url} responds"
        return due_at

    def take_change(self) -> str:
        """Return the cause of the ejections and returns since the last call, if there were any."""
        change, self._change = self._change, ""
        return change

    def overlay(self, statuses: Mapping[str, EndpointStatus]) -> dict[str, EndpointStatus]:
        """Add the ejections to a balancer's statuses."""
        current, now = self._pool.current, self._dispatcher.clock()
        return {
            url: _with_ejection(status, current[url], now) if url in current else status
            for url, status in statuses.items()
        }

    # For the monitor

    def usable(self) -> list[Subchannel]:
        return [each for each in self._pool.current.values() if each.state is State.READY]

    def watched(self) -> list[Subchannel]:
        spare = self._spare.connection
        return [*self.usable(), spare] if spare else self.usable()

    def check(self, connection: Subchannel, *, is_probe: bool) -> None:
        self._dispatcher.defer(
            self._start_check, connection, connection.liveness.checking_since, is_probe
        )

    def eject(self, connection: Subchannel) -> None:
        record = connection.record
        if connection.state is State.READY:
            record.ejections += 1
            record.ejection = Ejection(connection.liveness.reason, self._dispatcher.clock())
            self._change = "another member responds"
        self._dispatcher.defer(self._pool.drain, *self._pool.all_of(connection.url))
        self._dispatcher.defer(self._dispatcher.announce)

    def _start_check(self, subchannel: Subchannel, sent_at: float, is_probe: bool) -> None:
        """Run without the lock."""
        if self._dispatcher.closed_by is not None:
            return
        state = subchannel.liveness

        def check(requests: Requests) -> Flow[Health]:
            if is_probe:
                return (yield from health.check_health(requests, linearizable=True, brief=False))
            if self.monitor.searching_since == inf:  # or else the login may be held for this check
                yield from requests.await_token()
            return (yield from health.check_quorum(requests))

        def then(result: Health) -> None:
            with self._dispatcher.lock:
                now = self._dispatcher.clock()
                self.monitor.checked(state, result, sent_at, now)
                if result.answered:
                    self._pool.touch(subchannel)
                if subchannel.state is State.READY:
                    self._changes.record_health(subchannel, result)
            self._dispatcher.publish()

        self._checks.start(check, subchannel, then, health.unanswered, CHECK_SECONDS)


def with_failed_check(status: EndpointStatus, subchannel: Subchannel, now: float) -> EndpointStatus:
    """Show a failed check like an ejection. After a loss of quorum, no member is ever ejected."""
    state = subchannel.liveness
    if state.check_error and (status.eligible or state.is_ejected):
        return replace(status, eligible=False, reason=state.check_error)
    # A leaderless member can keep a check waiting until its timeout
    if status.eligible and now > state.checking_since + state.limit + PATIENCE_SECONDS:
        return replace(status, eligible=False, reason="no linearizable read: no response yet")
    return status


def _with_ejection(status: EndpointStatus, subchannel: Subchannel, now: float) -> EndpointStatus:
    record, state = subchannel.record, subchannel.liveness
    status = replace(status, ejections=status.ejections + record.ejections)
    if record.ejection is None:
        return status
    return replace(
        status,
        eligible=False,
        reason=record.ejection.reason,
        ejected_at=record.ejection.at,
        ejected_until=now,
        probe_at=max(state.check_at, record.ejection.at) if state.is_ejected else None,
    )
