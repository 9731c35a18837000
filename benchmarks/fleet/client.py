"""A simulated client: a real balancer, error table and retry rule, and real pauses.

It drives the balancer (balancers/api.py) like client/channel/channel.py, and a call like
client/interceptors/caller.py: with the policy's deadlines, verdicts and backoff.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Sequence
from dataclasses import dataclass, field
from random import Random

from benchmarks.fleet.members import HANDSHAKE_SECONDS, SERVICE_SECONDS, Clock, Member
from etcd_pinwheel.balancers.api import (
    Action,
    Balancer,
    Connect,
    Connected,
    Consistency,
    Disconnect,
    Disconnected,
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
from etcd_pinwheel.client.balancing import BalancingPolicy, RetryRule
from etcd_pinwheel.client.channel.reconnect_backoff import ReconnectBackoff
from etcd_pinwheel.client.config import Config
from etcd_pinwheel.client.error_handler.attempt_timeouts import AttemptTimeouts
from etcd_pinwheel.client.error_handler.classification import Cause
from etcd_pinwheel.client.error_handler.decision import Idempotency, RetryDecision
from etcd_pinwheel.protos.etcdserverpb import RangeRequest
from etcd_pinwheel.protos.rpcs import KV_RANGE

DEADLINE_SECONDS = 3.0
SLOW_SECONDS = 0.25
CONNECT_TIMEOUT_SECONDS = 3.0
MAX_RECONNECT_SECONDS = Config().reconnect_backoff_max
TIMER_SECONDS = 0.001
"""The delay with which timers fire."""
READ = RangeRequest(key=b"k")
"""The request of an idempotent call."""
FAILURES = {
    Cause.BROKEN: Failure.BROKEN,
    Cause.DEADLINE_EXCEEDED: Failure.TIMED_OUT,
    Cause.SERVER_CANCELLED: Failure.TIMED_OUT,
    Cause.NO_LEADER: Failure.UNAVAILABLE,
}


@dataclass
class Tally:
    """What the callers of all clients saw."""

    calls: int = 0
    failed: int = 0
    slow: int = 0
    retries: Counter[int] = field(default_factory=Counter)
    """By second."""


@dataclass(slots=True, eq=False)
class Line:
    """A client's connection to one member."""

    member: Member
    attempts: ReconnectBackoff
    wanted: bool = False
    up: bool = False
    dial: int = 0
    """The number of the attempt; results of earlier ones are ignored."""
    calls: dict[Call, None] = field(default_factory=dict)


@dataclass(slots=True, eq=False)
class Call:
    """A request in flight."""

    kind: Idempotency
    started: float
    sent: float = 0.0
    attempts: int = 0
    unanswered: int = 0
    has_waited: bool = False
    tried: list[str] = field(default_factory=list)
    line: Line | None = None


class SimulatedClient:
    """A client that calls at random times, at a given rate."""

    def __init__(
        self,
        clock: Clock,
        random: Random,
        members: Sequence[Member],
        policy: BalancingPolicy,
        retry_rule: RetryRule,
        tally: Tally,
        calls_per_second: float,
    ) -> None:
        self._clock = clock
        self._random = random
        self._balancer: Balancer = policy.balancer(random, {})
        self._table = policy.table
        self._limits = AttemptTimeouts(policy.first_attempt_share)
        self._retry_rule = retry_rule
        self._tally = tally
        self._rate = calls_per_second
        self._lines = {
            member.name: Line(member, ReconnectBackoff(MAX_RECONNECT_SECONDS, random))
            for member in members
        }
        self._waiting: list[Call] = []
        self._alarm = 0

    def start(self) -> None:
        """Connect, and start calling."""
        self._report(EndpointsChanged(tuple(self._lines)))
        self._clock.at(self._next_call(), self._call)

    # The balancer

    def _report(self, event: Event) -> None:
        self._execute(self._balancer.update(event, self._clock.now))
        waiting, self._waiting = self._waiting, []
        for call in waiting:
            self._attempt(call)

    def _execute(self, actions: Sequence[Action]) -> None:
        for action in actions:
            match action:
                case Connect(endpoint):
                    line = self._lines[endpoint]
                    if not line.wanted:
                        line.wanted = True
                        self._dial(line)
                case Disconnect(endpoint):
                    line = self._lines[endpoint]
                    line.wanted = False
                    line.attempts.end()
                    line.dial += 1
                    self._lose(line, keep_calls=True)
                    self._report(Disconnected(endpoint, "closed on request"))
                case Probe():
                    self._probe(action)
                case SetBalancerTimer(time):
                    self._alarm += 1
                    late = max(time, self._clock.now) + TIMER_SECONDS
                    self._clock.at(late, self._wake, self._alarm)

    def _wake(self, alarm: int) -> None:
        if alarm == self._alarm:
            self._report(TimerFired())

    def _probe(self, probe: Probe) -> None:
        now = self._clock.now
        member = self._lines[probe.endpoint].member
        member.probes[int(now)] += 1
        taken, health = self._examine(member, probe)
        self._clock.at(now + taken, self._report, Probed(probe.endpoint, health))

    def _examine(self, member: Member, probe: Probe) -> tuple[float, Health]:
        """Return how long a probe takes, and its result. An unanswered question is the last one."""
        now, timeout = self._clock.now, probe.timeout_seconds
        unanswered = timeout, Health(serving=False, reason="no answer", answered=False)
        if not member.answers or member.seconds_to_answer(now, SERVICE_SECONDS) > timeout:
            return unanswered
        health = Health(serving=True, has_leader=member.knows_a_leader(now))
        if probe.linearizable and member.cut_off_at is not None and health.has_leader:
            leaderless = Health(serving=True, has_leader=False)
            return unanswered if probe.brief else (timeout, leaderless)
        if probe.brief:  # it was the first question, and is queued already
            return member.seconds_to_answer(now, 0.0), health
        questions = 2 if probe.linearizable and health.has_leader else 1
        return member.seconds_to_answer(now, questions * SERVICE_SECONDS), health

    # Connections

    def _dial(self, line: Line) -> None:
        now, member = self._clock.now, line.member
        line.attempts.begin(now)
        line.dial += 1
        member.dials[int(now)] += 1
        taken = CONNECT_TIMEOUT_SECONDS
        if member.answers:
            taken = member.seconds_to_answer(now, HANDSHAKE_SECONDS)
        elif member.reachable:
            taken = 0.001  # refused
        taken += self._random.uniform(0.0, 0.004)
        self._clock.at(now + taken, self._dialled, line, line.dial)

    def _dialled(self, line: Line, dial: int) -> None:
        if dial != line.dial or not line.wanted:
            return
        if line.member.answers:
            line.up = True
            line.attempts.succeed(self._clock.now)
            line.member.connections += 1
            self._report(Connected(line.member.name))
        else:
            self._dial_again(line)
            self._report(Disconnected(line.member.name, "refused"))

    def _dial_again(self, line: Line) -> None:
        line.attempts.fail(self._clock.now)
        self._redial_when_due(line)

    def _redial_when_due(self, line: Line) -> None:
        if line.attempts.due is not None:
            self._clock.at(line.attempts.due, self._redial, line, line.dial)

    def _redial(self, line: Line, dial: int) -> None:
        if dial == line.dial and line.wanted:
            self._dial(line)

    def _lose(self, line: Line, *, keep_calls: bool = False) -> None:
        """Lose the connection. Calls on one that the balancer closes still end normally."""
        if line.up:
            line.up = False
            line.member.connections -= 1
        calls, line.calls = line.calls, {}
        for call in calls if not keep_calls else ():
            self._failed(call, Cause.BROKEN)

    def broken(self, name: str) -> None:
        """Lose the connection to a member, if there is one."""
        line = self._lines[name]
        if line.up:
            self._lose(line)
            self._dial_again(line)
            self._report(Disconnected(name, "lost"))

    # Calls

    def _next_call(self) -> float:
        return self._clock.now + self._random.expovariate(self._rate)

    def _call(self) -> None:
        self._clock.at(self._next_call(), self._call)
        self._tally.calls += 1
        kind = Idempotency.IDEMPOTENT if self._random.random() < 0.5 else Idempotency.NON_IDEMPOTENT
        self._attempt(Call(kind, self._clock.now))

    def _attempt(self, call: Call) -> None:
        now = self._clock.now
        left = call.started + DEADLINE_SECONDS - now
        if left <= 0:
            self._tally.failed += 1
            return
        name = self._balancer.pick(Consistency.QUORUM, now, call.tried)
        if name is None:
            call.has_waited = True
            self._waiting.append(call)
            for line in self._lines.values():
                due = line.attempts.due
                line.attempts.bring_forward(now)
                if line.attempts.due != due:
                    self._redial_when_due(line)
            return
        line = self._lines[name]
        member = line.member
        call.line, call.sent = line, now
        line.calls[call] = None
        member.picks[int(now)] += 1
        is_early = call.unanswered or not call.has_waited
        if is_early and call.kind is Idempotency.IDEMPOTENT and len(self._lines) > 1:
            left = self._limits.seconds(KV_RANGE, READ, left, call.unanswered)
        taken = left
        if member.answers and member.cut_off_at is None:
            taken = min(left, member.seconds_to_answer(now, SERVICE_SECONDS))
        self._clock.at(now + taken, self._due, call, call.attempts, now + left)

    def _due(self, call: Call, attempt: int, until: float) -> None:
        """Handle the response, or the timeout if there is none."""
        line = call.line
        if line is None or call.attempts != attempt:
            return  # it has ended already
        now = self._clock.now
        if now < until and line.member.answers and line.member.cut_off_at is None:
            line.calls.pop(call, None)
            call.line = None
            self._limits.answered(KV_RANGE, READ, now - call.sent)
            self._execute(self._balancer.done(line.member.name, None, now - call.sent, now))
            self._tally.slow += now - call.started > SLOW_SECONDS
        elif now < until:
            self._clock.at(until, self._due, call, attempt, until)
        else:
            out_of_time = until >= call.started + DEADLINE_SECONDS
            self._failed(call, Cause.DEADLINE_EXCEEDED if out_of_time else Cause.SERVER_CANCELLED)

    def _failed(self, call: Call, cause: Cause) -> None:
        now, line = self._clock.now, call.line
        assert line is not None
        line.calls.pop(call, None)
        call.line = None
        call.attempts += 1
        name = line.member.name
        call.tried.append(name)
        self._execute(self._balancer.done(name, FAILURES[cause], now - call.sent, now))
        if FAILURES[cause] is Failure.TIMED_OUT:
            self._limits.spend()
            call.unanswered += 1
        verdict = self._table.verdict(cause, call.kind)
        if verdict in (RetryDecision.FAIL_OVER, RetryDecision.FAIL_OVER_AND_RAISE):
            self._report(FailedOver(name, FAILURES[cause]))
        pause = self._retry_rule.seconds_before_retry(call.attempts, len(self._lines))
        ends = verdict in (RetryDecision.RAISE, RetryDecision.FAIL_OVER_AND_RAISE)
        if ends or now + pause >= call.started + DEADLINE_SECONDS:
            self._tally.failed += 1
            return
        self._tally.retries[int(now)] += 1
        self._clock.at(now + pause, self._attempt, call)
