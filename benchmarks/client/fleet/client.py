"""A simulated client with the real balancer, error table, retry rule and hedging policy.

It drives the balancer like client/channel/driver.py, and each call like the racing and pick
interceptors.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field
from functools import partial
from math import inf
from random import Random
from typing import NamedTuple

from benchmarks.client.fleet.members import (
    HANDSHAKE_SECONDS,
    LOCAL_SECONDS,
    SERVICE_SECONDS,
    Clock,
    Cluster,
    Member,
)
from etcd_pinwheel.balancers.adapter import as_request_aware
from etcd_pinwheel.balancers.api import (
    CallOverdue,
    CallWaiting,
    CheckQuorum,
    Connect,
    Connected,
    Disconnect,
    Disconnected,
    DoneInfo,
    Drain,
    EndpointsChanged,
    FailedOver,
    Failure,
    FindLeader,
    HandshakeCompleted,
    Health,
    Identity,
    LeaderFound,
    PickInfo,
    Probe,
    Probed,
    QuorumChecked,
    RequestAwareAction,
    RequestAwareEvent,
    RequestKind,
    SetBalancerTimer,
    StreamsChanged,
    TimerFired,
    WakeCalls,
)
from etcd_pinwheel.balancers.timing import ClusterLatency
from etcd_pinwheel.client.balancing import BalancingPolicy, RetryRule
from etcd_pinwheel.client.channel.reconnect_backoff import ReconnectBackoff
from etcd_pinwheel.client.config import Config
from etcd_pinwheel.client.error_handler.attempt_timeouts import (
    STALL_SECONDS,
    AttemptTimeouts,
    RaceInfo,
)
from etcd_pinwheel.client.error_handler.classification import Cause
from etcd_pinwheel.client.error_handler.decision import Idempotency, RetryDecision
from etcd_pinwheel.client.error_handler.hedge_policy import HedgePolicy
from etcd_pinwheel.client.interceptors.race import RECHECK_SECONDS

DEADLINE_SECONDS = 3.0
SLOW_SECONDS = 0.25
CONNECT_TIMEOUT_SECONDS = 3.0
MAX_RECONNECT_SECONDS = Config().reconnect_backoff_max
WATCH_AFTER_SECONDS = 1.0
TIMER_SECONDS = 0.001
"""The delay with which timers fire."""
READ = RaceInfo(DEADLINE_SECONDS)
SMALL_READ = PickInfo(RequestKind.LINEARIZABLE_READ, is_small=True)
HEDGE = PickInfo(RequestKind.LINEARIZABLE_READ, is_small=True, is_extra=True)
WRITE = PickInfo(RequestKind.WRITE, is_small=True)
STREAM = PickInfo(RequestKind.STREAM)
FAILURES = {
    Cause.BROKEN: Failure.BROKEN,
    Cause.DEADLINE_EXCEEDED: Failure.TIMED_OUT,
    Cause.NO_LEADER: Failure.UNAVAILABLE,
}


class Header(NamedTuple):
    """The header of a simulated response."""

    cluster_id: int
    member_id: int
    revision: int
    raft_term: int


@dataclass
class Tally:
    """The request counters of all clients."""

    calls: int = 0
    failed: int = 0
    slow: int = 0
    retries: Counter[int] = field(default_factory=Counter)
    """The retries in each second, including hedges."""
    moves: list[tuple[float, Member]] = field(default_factory=list)
    """The time at which each watch was drained, and the member that it left."""


@dataclass(slots=True, eq=False)
class Connection:
    """A client's connection to one member."""

    member: Member
    attempts: ReconnectBackoff
    wanted: bool = False
    up: bool = False
    dial: int = 0
    """The number of the current connection attempt. Results of earlier ones are ignored."""
    calls: dict[Attempt, None] = field(default_factory=dict)


@dataclass(slots=True, eq=False)
class Call:
    """A request in flight."""

    request: PickInfo
    started: float
    failures: int = 0
    has_waited: bool = False
    raced_at: float = inf
    races: int = 0
    tried: list[str] = field(default_factory=list)
    running: list[Attempt] = field(default_factory=list)


@dataclass(slots=True, eq=False)
class Attempt:
    """One attempt of a call. Those of a read can overlap."""

    call: Call
    request: PickInfo
    connection: Connection
    started: float


class SimulatedClient:
    """A client that sends requests at random times, at a given mean rate."""

    def __init__(
        self,
        clock: Clock,
        random: Random,
        cluster: Cluster,
        policy: BalancingPolicy,
        retry_rule: RetryRule,
        tally: Tally,
        calls_per_second: float,
        watches: bool = False,
    ) -> None:
        self._clock = clock
        self._random = random
        # The checks on a stream are not modeled, so the watches rely on frequent quorum checks
        options = {"stream_check_interval": 1.0} if watches else {}
        self._balancer = as_request_aware(policy.balancer(random, options))
        self._safeguards = self._balancer.safeguards
        self._hedges = HedgePolicy(self._safeguards.hedge_ratio)
        self._cluster = cluster
        self._watches = watches
        self.watch: Connection | None = None
        """The connection of the client's idle watch."""
        self._table = policy.table
        latency = getattr(self._balancer, "_cluster_latency", ClusterLatency())
        self._limits = AttemptTimeouts(policy.first_attempt_share, latency)
        self._retry_rule = retry_rule
        self._tally = tally
        self._rate = calls_per_second
        self._connections = {
            member.name: Connection(member, ReconnectBackoff(MAX_RECONNECT_SECONDS, random))
            for member in cluster.members
        }
        self._waiting: list[Call] = []
        self._timer_id = 0

    def start(self) -> None:
        """Connect, and start sending requests."""
        self._report(EndpointsChanged(tuple(self._connections)))
        if self._rate:
            self._clock.at(self._next_call(), self._call)
        if self._watches:
            self._clock.at(self._clock.now + WATCH_AFTER_SECONDS, self._move_watch)

    # The balancer

    def _report(self, event: RequestAwareEvent) -> None:
        self._execute(self._balancer.update_for(event, self._clock.now))
        self._wake_calls()

    def _wake_calls(self) -> None:
        waiting, self._waiting = self._waiting, []
        for call in waiting:
            self._attempt(call)

    def _execute(self, actions: Sequence[RequestAwareAction]) -> None:
        for action in actions:
            match action:
                case Connect(endpoint):
                    connection = self._connections[endpoint]
                    if not connection.wanted:
                        connection.wanted = True
                        self._dial(connection)
                case Disconnect(endpoint):
                    connection = self._connections[endpoint]
                    connection.wanted = False
                    connection.attempts.end()
                    connection.dial += 1
                    self._lose(connection, keep_calls=True)
                    self._report(Disconnected(endpoint, "closed on request"))
                case Probe():
                    self._probe(action)
                case CheckQuorum(endpoint, seconds):
                    self._check_quorum(self._connections[endpoint].member, seconds)
                case FindLeader(endpoint, seconds):
                    self._find_leader(self._connections[endpoint].member, seconds)
                case WakeCalls():
                    self._clock.at(self._clock.now, self._wake_calls)
                case Drain(endpoint) if self.watch is self._connections[endpoint]:
                    self._tally.moves.append((self._clock.now, self._connections[endpoint].member))
                    self._clock.at(self._clock.now, self._move_watch)
                case SetBalancerTimer(time):
                    self._timer_id += 1
                    late = max(time, self._clock.now) + TIMER_SECONDS
                    self._clock.at(late, self._wake, self._timer_id)

    def _wake(self, timer_id: int) -> None:
        if timer_id == self._timer_id:
            self._report(TimerFired())

    def _probe(self, probe: Probe) -> None:
        now = self._clock.now
        member = self._connections[probe.endpoint].member
        member.probes[int(now)] += 1
        taken, health = self._simulate_probe(member, probe)
        self._clock.at(now + taken, self._report, Probed(probe.endpoint, health))

    def _simulate_probe(self, member: Member, probe: Probe) -> tuple[float, Health]:
        """Return a probe's duration and result. A probe stops at its first unanswered request."""
        now, timeout = self._clock.now, probe.timeout_seconds
        unanswered = timeout, Health(serving=False, reason="no response", answered=False)
        first = SERVICE_SECONDS if probe.brief else LOCAL_SECONDS
        if not member.is_responsive or member.response_seconds(now, first) > timeout:
            return unanswered
        health = Health(serving=True, has_leader=member.knows_a_leader(now))
        if probe.linearizable and member.partitioned_at is not None and health.has_leader:
            leaderless = Health(serving=True, has_leader=False)
            return unanswered if probe.brief else (timeout, leaderless)
        if probe.brief:  # the only request of a brief probe is already queued
            return member.response_seconds(now, 0.0), health
        read = SERVICE_SECONDS if probe.linearizable and health.has_leader else 0.0
        return member.response_seconds(now, LOCAL_SECONDS + read), health

    def _check_quorum(self, member: Member, timeout: float) -> None:
        def ended(is_answered: bool) -> None:
            health = Health(serving=is_answered, has_leader=is_answered, answered=is_answered)
            self._report(QuorumChecked(member.name, health))

        member.checks[int(self._clock.now)] += 1
        self._send(member, True, self._clock.now + timeout, ended)

    def _find_leader(self, member: Member, timeout: float) -> None:
        now, cluster = self._clock.now, self._cluster
        member.checks[int(now)] += 1
        taken = member.response_seconds(now, LOCAL_SECONDS) if member.is_responsive else timeout
        found = LeaderFound(cluster.id_of(cluster.leader), cluster.term)
        is_known = taken < timeout and now >= cluster.elected_at
        self._clock.at(
            now + min(taken, timeout), self._report, found if is_known else LeaderFound()
        )

    # The watch

    def _move_watch(self) -> None:
        """Open the watch, or move it to another member. Only the balancer sees its traffic."""
        left, now = self.watch, self._clock.now
        if left is not None:
            self._report(StreamsChanged(left.member.name, 0))
        self.watch = connection = self._pick(STREAM, [left.member.name] if left else [])
        if connection is None:
            self._clock.at(now + WATCH_AFTER_SECONDS, self._move_watch)
            return
        self._report(StreamsChanged(connection.member.name, 1))
        taken = connection.member.response_seconds(now, SERVICE_SECONDS)
        self._clock.at(now + taken, self._done, connection, STREAM, None, now)

    # Connections

    def _dial(self, connection: Connection) -> None:
        now, member = self._clock.now, connection.member
        connection.attempts.begin(now)
        connection.dial += 1
        member.dials[int(now)] += 1
        taken = CONNECT_TIMEOUT_SECONDS
        if member.is_responsive:
            taken = member.response_seconds(now, HANDSHAKE_SECONDS)
        elif member.reachable:
            taken = 0.001  # refused
        taken += self._random.uniform(0.0, 0.004)
        self._clock.at(now + taken, self._dialed, connection, connection.dial)

    def _dialed(self, connection: Connection, dial: int, identity: Identity | None = None) -> None:
        if dial != connection.dial or not connection.wanted:
            return
        now, member = self._clock.now, connection.member
        if member.is_responsive and self._safeguards.verify_cluster and identity is None:
            taken = member.response_seconds(now, LOCAL_SECONDS)
            identity = Identity(1, self._cluster.id_of(member), seconds=taken)
            self._clock.at(now + taken, self._dialed, connection, dial, identity)
            self._report(HandshakeCompleted(member.name))
        elif member.is_responsive:
            connection.up = True
            connection.attempts.succeed(self._clock.now)
            connection.member.connections += 1
            self._report(Connected(connection.member.name, identity))
        else:
            self._dial_again(connection)
            self._report(Disconnected(connection.member.name, "refused"))

    def _dial_again(self, connection: Connection) -> None:
        connection.attempts.fail(self._clock.now)
        self._redial_when_due(connection)

    def _redial_when_due(self, connection: Connection) -> None:
        if connection.attempts.due is not None:
            self._clock.at(connection.attempts.due, self._redial, connection, connection.dial)

    def _redial(self, connection: Connection, dial: int) -> None:
        if dial == connection.dial and connection.wanted:
            self._dial(connection)

    def _lose(self, connection: Connection, *, keep_calls: bool = False) -> None:
        """Lose the connection. Calls on one that the balancer closes still end normally."""
        if connection.up:
            connection.up = False
            connection.member.connections -= 1
        calls, connection.calls = connection.calls, {}
        for attempt in calls if not keep_calls else ():
            self._failed(attempt, Cause.BROKEN)

    def broken(self, name: str) -> None:
        """Lose the connection to a member, if there is one."""
        connection = self._connections[name]
        if connection.up:
            self._lose(connection)
            self._dial_again(connection)
            self._report(Disconnected(name, "lost"))
            if self.watch is connection:
                self._move_watch()

    # Calls

    def _next_call(self) -> float:
        return self._clock.now + self._random.expovariate(self._rate)

    def _call(self) -> None:
        self._clock.at(self._next_call(), self._call)
        self._tally.calls += 1
        self._attempt(Call(SMALL_READ if self._random.random() < 0.5 else WRITE, self._clock.now))

    def _pick(self, request: PickInfo, tried: Sequence[str]) -> Connection | None:
        name = self._balancer.pick_for(request, self._clock.now, tried)
        return None if name is None else self._connections[name]

    def _done(
        self,
        connection: Connection,
        request: PickInfo,
        failure: Failure | None,
        sent: float,
        *,
        lost: bool = False,
    ) -> None:
        now, member, cluster = self._clock.now, connection.member, self._cluster
        header = None if failure else Header(1, cluster.id_of(member), 1, cluster.term)
        outcome = DoneInfo(request, failure, now - sent, header, lost)
        self._execute(self._balancer.done_for(member.name, outcome, now))

    def _attempt(self, call: Call) -> None:
        now = self._clock.now
        left = call.started + DEADLINE_SECONDS - now
        if left <= 0:
            self._tally.failed += 1
            return
        connection = self._pick(call.request, call.tried)
        if connection is None:
            self._wait(call)
            return
        attempt = self._start(call, call.request, connection)
        if call.request is SMALL_READ:
            if delay := self._hedges.delays[call.request.kind]:
                self._clock.at(now + delay, self._hedge, attempt)
            if (delay := self._limits.delay(READ, now)) < left:
                self._clock.at(now + delay, self._race, call)

    def _start(self, call: Call, request: PickInfo, connection: Connection) -> Attempt:
        now, member = self._clock.now, connection.member
        attempt = Attempt(call, request, connection, now)
        self._tally.retries[int(now)] += bool(call.running)
        call.running.append(attempt)
        connection.calls[attempt] = None
        member.picks[int(now)] += 1
        requires_leader = (
            request is WRITE or self._limits.is_throttled(now)
        ) and self._table.requires_leader
        if requires_leader and member.is_responsive and not member.knows_a_leader(now):
            taken = member.response_seconds(now, LOCAL_SECONDS)
            self._clock.at(now + taken, self._failed, attempt, Cause.NO_LEADER)
        else:
            deadline = call.started + DEADLINE_SECONDS
            self._send(member, request is not WRITE, deadline, partial(self._ended, attempt))
        return attempt

    def _wait(self, call: Call) -> None:
        """Park a call until the next event. If its deadline passes first, it fails then."""
        now = self._clock.now
        if not call.has_waited:
            self._clock.at(call.started + DEADLINE_SECONDS, self._give_up, call)
        call.has_waited = True
        self._waiting.append(call)
        for connection in self._connections.values():
            due = connection.attempts.due
            connection.attempts.bring_forward(now)
            if connection.attempts.due != due:
                self._redial_when_due(connection)
        self._execute(self._balancer.update_for(CallWaiting(call.request), now))

    def _give_up(self, call: Call) -> None:
        if call in self._waiting:
            self._waiting.remove(call)
            self._tally.failed += 1

    def _send(
        self, member: Member, is_read: bool, until: float, then: Callable[[bool], None]
    ) -> None:
        """Send a request that needs a quorum, and tell ``then`` whether it completed in time."""
        now, elected_at = self._clock.now, self._cluster.elected_at
        if is_read and now < elected_at < until:
            self._clock.at(elected_at, self._send, member, is_read, until, then)
        elif now < elected_at or not member.is_responsive or member.partitioned_at is not None:
            self._clock.at(until, then, False)
        else:
            answered_at = now + member.response_seconds(now, SERVICE_SECONDS)
            self._clock.at(min(answered_at, until), self._arrive, member, until, then)

    def _arrive(self, member: Member, until: float, then: Callable[[bool], None]) -> None:
        if self._clock.now < until and member.is_responsive and member.partitioned_at is None:
            then(True)
        else:
            self._clock.at(until, then, False)

    def _hedge(self, first: Attempt) -> None:
        call = first.call
        is_due = call.running == [first] and self._hedges.spend(HEDGE.kind, self._clock.now)
        if is_due and not self._join(call, HEDGE):
            self._hedges.refund()

    def _race(self, call: Call) -> None:
        """Add a retry to a read whose attempts are overdue."""
        now, size = self._clock.now, len(self._connections)
        sent_at = [each.started for each in call.running]
        if not sent_at or now + TIMER_SECONDS >= call.started + DEADLINE_SECONDS:
            return
        if now >= sent_at[-1] + STALL_SECONDS:
            overdue = CallOverdue(call.running[-1].connection.member.name)
            self._execute(self._balancer.update_for(overdue, now))
        unused = sum(each.up for each in self._connections.values()) - len(sent_at)
        if now >= self._limits.retry_at(READ, sent_at, size, max(unused, 0), now):
            call.raced_at = min(call.raced_at, now)
            call.races += self._join(call, call.request)
        self._clock.at(now + RECHECK_SECONDS, self._race, call)

    def _join(self, call: Call, request: PickInfo) -> bool:
        """Start an attempt on a member that has none of this call, and return whether it did."""
        used = [each.connection.member.name for each in call.running]
        connection = self._pick(request, [*call.tried, *used])
        if connection is None:
            return False
        if connection.member.name in used:
            self._done(connection, request, Failure.CANCELLED, self._clock.now)
            return False
        self._start(call, request, connection)
        return True

    def _end(self, attempt: Attempt, failure: Failure | None, *, lost: bool = False) -> None:
        attempt.call.running.remove(attempt)
        attempt.connection.calls.pop(attempt, None)
        self._done(attempt.connection, attempt.request, failure, attempt.started, lost=lost)

    def _ended(self, attempt: Attempt, is_answered: bool) -> None:
        """Handle the response, or the timeout if there is none."""
        call, now = attempt.call, self._clock.now
        if attempt not in call.running:
            return
        if not is_answered:
            self._failed(attempt, Cause.DEADLINE_EXCEEDED)
            return
        self._hedges.succeeded(call.request.kind, now - attempt.started, now)
        self._tally.slow += now - call.started > SLOW_SECONDS
        self._end(attempt, None)
        if attempt.started < call.raced_at < inf:
            self._limits.race_was_futile(call.raced_at, call.races, now)
        if attempt.request is HEDGE:
            self._hedges.won()
        for loser in list(call.running):
            is_overtaken = loser.started < attempt.started
            is_overdue = is_overtaken and attempt.request is not HEDGE
            failure = Failure.TIMED_OUT if is_overdue else Failure.CANCELLED
            self._end(loser, failure, lost=is_overtaken and not is_overdue)

    def _failed(self, attempt: Attempt, cause: Cause) -> None:
        now, call, name = self._clock.now, attempt.call, attempt.connection.member.name
        if attempt not in call.running:
            return
        call.failures += 1
        call.tried.append(name)
        self._end(attempt, FAILURES[cause])
        kind = Idempotency.IDEMPOTENT if call.request is SMALL_READ else Idempotency.NON_IDEMPOTENT
        decision = self._table.verdict(cause, kind)
        if decision in (RetryDecision.FAIL_OVER, RetryDecision.FAIL_OVER_AND_RAISE):
            self._report(FailedOver(name, FAILURES[cause]))
        if call.running:
            return
        delay = self._retry_rule.seconds_before_retry(call.failures, len(self._connections))
        ends = decision in (RetryDecision.RAISE, RetryDecision.FAIL_OVER_AND_RAISE)
        if ends or now + delay >= call.started + DEADLINE_SECONDS:
            if call.raced_at < inf:
                self._limits.race_was_futile(call.raced_at, call.races, now)
            self._tally.failed += 1
            return
        self._tally.retries[int(now)] += 1
        self._clock.at(now + delay, self._attempt, call)
