"""The one extra connection, which gets a client past a load balancer or a NAT gateway.

A handshake costs etcd as much as ten requests, so a client pays for it in good times.

Rule 1: standby. If all connections reach the same member, the client opens a *spare* connection to
a second one while the cluster is prompt. A short script opens none. Neither does a client whose
address leads to only one member, as the member list or a few tries show.

Rule 2: replacing. The monitor checks the spare like any other connection. If the spare responds and
its endpoint's connection is ejected or down, the spare takes its place.

Rule 3: trials. While no connection responds, the client dials a new spare at growing intervals. The
first one comes quickly only if it may reach a member that no connection does. Otherwise, it helps
only if a NAT gateway has dropped every connection, which is rarer than a stall.
"""

from functools import partial
from math import inf
from random import Random
from typing import Final

from ...balancers.api import Identity
from ..liveness.budget import Budget
from ..liveness.limits import (
    CHECK_SECONDS,
    OVERDUE_SECONDS,
    PATIENCE_SECONDS,
    PROXY_TRIES,
    STALL_SECONDS,
    TRIAL_SECONDS,
)
from ..liveness.monitor import JITTER, Monitor
from ..liveness.signal import Signal
from ..runtime.dispatcher import Dispatcher
from ..server_profile import Profile
from .checks import Checks
from .checks.identity import identify, is_direct
from .cluster_guard import ClusterGuard
from .pool import Pool
from .subchannel import State, Subchannel

MAX_DIAL_SECONDS: Final = 3 * CHECK_SECONDS
RENEWAL_ROUND_TRIPS: Final = 6
"""The round trips from a dial to a renewal on the new connection."""


class Spare:
    """The spare connection of one channel. The channel's lock guards it."""

    def __init__(
        self,
        pool: Pool,
        dispatcher: Dispatcher,
        checks: Checks,
        guard: ClusterGuard,
        monitor: Monitor[Subchannel],
        signal: Signal,
        budget: Budget,
        random: Random,
    ) -> None:
        self._pool = pool
        self._dispatcher = dispatcher
        self._checks = checks
        self._guard = guard
        self._monitor = monitor
        self._signal = signal
        self._budget = budget
        self._jitter = random.uniform(1.0, 1.0 + JITTER)
        self._spare: Subchannel | None = None
        self._dialed_at = inf
        self._dials = 0
        """The dials since the last connection that proved useful. Each doubles the next delay."""
        self._is_busy = False
        """Whether a handshake is small compared with the client's traffic before the search."""
        self._misses: int | None = None
        """The spares in a row that reached the same member; None before the member list is read."""
        self._is_direct = False
        """Whether the member list shows that the address leads to only one member."""

    @property
    def connection(self) -> Subchannel | None:
        """The spare, once it is known to lead to a voting member of the client's cluster."""
        spare = self._spare
        return spare if spare and spare.state is State.SPARE and spare.info.identity else None

    def connected(self, now: float) -> None:
        """Start over, because an endpoint has a new connection."""
        self._dialed_at, self._misses, self._is_direct = now, None, False
        if self._monitor.searching_since == inf:  # a proxy may rotate connections in an outage
            self._dials = 0

    def poll(self, now: float) -> float:
        """Promote, close or open the spare. Return when that may next be due."""
        reached = {each.member_id or each.url for each in self._pool.current.values()}
        if spare := self.connection:
            self._review(spare, reached, now)
        if self._monitor.searching_since < inf:
            return self._poll_trial(reached, now)
        if len(reached) > 1 or (self._spare and self._spare.state is State.SPARE):
            return inf
        return self._poll_standby(now)

    def _review(self, spare: Subchannel, reached: set[int | str], now: float) -> None:
        current, state = self._pool.current[spare.url], spare.liveness
        is_needed = current.liveness.is_ejected or current.state is not State.READY
        has_passed = state.passed_at >= min(current.liveness.since, self._monitor.searching_since)
        if spare.info.identity and not self._is_voter(spare, spare.info.identity):
            self._close()  # the client has followed another cluster since the spare was opened
        elif is_needed and has_passed and now < state.suspect_at:
            self._pool.promote(spare)
        elif not self._monitor.is_in_doubt and self._monitor.searching_since == inf:
            if spare.member_id in reached and self._misses is not None:
                self._misses = min(self._misses + 1, PROXY_TRIES)
                self._dials, self._dialed_at = 0, -inf
            elif self._misses:
                self._misses = 0
            if spare.member_id in reached or len(reached) > 1:
                self._close()

    def _poll_standby(self, now: float) -> float:
        """Apply rule 1."""
        current = next(iter(self._pool.current.values()), None)
        if current is None or current.state is not State.READY or _is_proxied(current):
            return inf
        if self._is_direct or self._misses == PROXY_TRIES:
            return inf
        if now < (due_at := self._dialed_at + self._delay(OVERDUE_SECONDS)):
            return due_at
        if self._signal.is_slow or now >= current.liveness.suspect_at or not current.member_id:
            self._dialed_at, self._dials = now, self._dials + 1
        elif self._misses is None:
            self._misses, self._dialed_at = 0, inf
            self._dispatcher.defer(
                self._checks.start, is_direct, current, self._listed, _is_unknown
            )
        else:
            self._dial(current, now)
        return self._dialed_at + self._delay(OVERDUE_SECONDS)

    def _listed(self, is_one_member: bool) -> None:
        with self._dispatcher.lock:
            self._is_direct, self._dialed_at = is_one_member, -inf
        self._dispatcher.run()

    def _poll_trial(self, reached: set[int | str], now: float) -> float:
        """Apply rule 3."""
        # Between two attempts to connect, the next attempt is the trial
        open_ones = [
            each
            for each in self._pool.current.values()
            if each.handle is not None and each.record.backoff.due is None
        ]
        if not open_ones:
            return inf
        # A member that has never responded may be the spare's
        if (spare := self.connection) and open_ones[0].member_id:
            reached = reached | {spare.member_id}
        may_reach_more = len(reached) == 1 and not self._is_direct
        since = self._monitor.searching_since
        if not since <= self._dialed_at <= now:
            self._dialed_at, self._dials, self._is_busy = since, 0, self._budget.is_busy
        due_at = self._trial_at(open_ones[0], may_reach_more=may_reach_more)
        if may_reach_more or self._signal.responded_at < since:
            due_at = min(due_at, self._last_chance_at(open_ones))
        if now < due_at:
            return due_at
        self._dial(open_ones[self._dials % len(open_ones)], now)
        return now + STALL_SECONDS

    def _trial_at(self, current: Subchannel, *, may_reach_more: bool) -> float:
        """Return when the next trial is due."""
        silent_since = max(self._dialed_at, self._signal.responded_at)
        if not may_reach_more:
            return silent_since + self._delay(TRIAL_SECONDS / 3 if self._is_busy else TRIAL_SECONDS)
        # A load balancer may choose differently once a member fails, and a proxy may hang too
        is_unlikely = self._misses == PROXY_TRIES or _is_proxied(current)
        seconds = self._signal.limit(PATIENCE_SECONDS if is_unlikely else STALL_SECONDS)
        # A member without a quorum still serves some requests, so only slow responses count
        return (silent_since if self._signal.is_slow else self._dialed_at) + self._delay(seconds)

    def _last_chance_at(self, connections: list[Subchannel]) -> float:
        """Return the latest time for a trial that can save a lease, unless that trial is past."""
        round_trip = min(each.liveness.latency.last for each in connections)
        margin = min(OVERDUE_SECONDS + RENEWAL_ROUND_TRIPS * round_trip, PATIENCE_SECONDS)
        # The standby gets its turn first, because a dial closes it
        turn = PATIENCE_SECONDS if self._signal.is_slow else STALL_SECONDS
        at = max(self._monitor.lease_deadline - margin, self._monitor.searching_since + turn)
        return at if self._dialed_at < at else inf

    def _delay(self, first_seconds: float) -> float:
        return min(first_seconds * 2.0 ** min(self._dials, 7), MAX_DIAL_SECONDS) * self._jitter

    def _dial(self, current: Subchannel, now: float) -> None:
        self._close()
        self._dialed_at, self._dials = now, self._dials + 1
        self._spare = Subchannel(current.endpoint, current.url, current.record, State.SPARE)
        self._pool.others.add(self._spare)  # now, so that removing its endpoint abandons it
        self._dispatcher.defer(self._open, self._spare)

    def _close(self) -> None:
        if self._spare and self._spare.state is State.SPARE:
            self._pool.retire(self._spare, State.DRAINING)

    def _open(self, spare: Subchannel) -> None:
        if self._dispatcher.closed_by is None and spare.state is State.SPARE:
            then = partial(self._identified, self._pool.open_extra(spare))
            self._checks.start(identify, spare, then, str, CHECK_SECONDS)

    def _identified(self, spare: Subchannel, identity: Identity | str) -> None:
        with self._dispatcher.lock:
            if spare.state is not State.SPARE:
                return
            if isinstance(identity, Identity) and self._is_voter(spare, identity):
                spare.learn(identity=identity)
                now = self._dispatcher.clock()
                self._monitor.connected(spare, identity.seconds, now, is_learner=False)
                self._monitor.check_spare(spare, now)
            else:
                self._close()
        self._dispatcher.publish()

    def _is_voter(self, spare: Subchannel, identity: Identity) -> bool:
        if identity.is_learner or spare.info.lacks_etcd:
            return False
        return self._guard.cluster_id in (0, identity.cluster_id)


def _is_proxied(subchannel: Subchannel) -> bool:
    """Return whether a proxy chooses the member, so that connections do not differ by member."""
    return subchannel.has_proxy or subchannel.info.profile is Profile.GRPC_PROXY


def _is_unknown(reason: str) -> bool:
    return False
