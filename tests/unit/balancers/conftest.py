"""A driver for ``health_aware`` whose clock the test sets."""

from collections import Counter
from collections.abc import Callable, Sequence
from random import Random

import pytest

from etcd_pinwheel.balancers.api import (
    Action,
    Connected,
    Consistency,
    EndpointsChanged,
    Event,
    Failure,
    Health,
    Probe,
    Probed,
    SetBalancerTimer,
    TimerFired,
)
from etcd_pinwheel.balancers.health_aware import HealthAware, HealthAwareOptions

A, B, C = "http://a:2379", "http://b:2379", "http://c:2379"
HEALTHY = Health(serving=True, raft_term=2, applied_index=10)
QUICK = HealthAwareOptions(slow_start=0.001, probe_interval=5.0)
"""Almost no slow start, which has its own tests, and frequent probes."""


class ScriptedDriver:
    """A driver whose clock and probe results the test sets."""

    def __init__(
        self,
        *endpoints: str,
        options: HealthAwareOptions = QUICK,
        seed: int = 0,
        connect: bool = True,
    ) -> None:
        self.now = 100.0
        self.balancer = HealthAware(Random(seed), options)
        self.members = self.balancer._HealthAware__policy.members
        self.executed: list[Action] = []
        self.wake_at: float | None = None
        self.probed: list[str] = []
        self.health = dict.fromkeys(endpoints, HEALTHY)
        self.send(EndpointsChanged(endpoints))
        for endpoint in endpoints if connect else ():
            self.send(Connected(endpoint))
            self.answer(endpoint)

    def execute(self, actions: Sequence[Action]) -> Sequence[Action]:
        self.executed += actions
        for action in actions:
            if isinstance(action, SetBalancerTimer):
                self.wake_at = action.time
        return actions

    def send(self, event: Event) -> Sequence[Action]:
        return self.execute(self.balancer.update(event, self.now))

    def answer(self, endpoint: str) -> Sequence[Action]:
        return self.send(Probed(endpoint, self.health[endpoint]))

    def probes(self) -> list[Probe]:
        """Return the probes requested since the last call of this."""
        requested = [action for action in self.executed if isinstance(action, Probe)]
        self.executed = [action for action in self.executed if not isinstance(action, Probe)]
        return requested

    def run(self, seconds: float) -> None:
        """Let time pass; probes complete immediately with the current health."""
        until = self.now + seconds
        self._answer_all()
        while self.wake_at is not None and self.wake_at <= until:
            self.now, self.wake_at = max(self.now, self.wake_at), None
            self.send(TimerFired())
            self._answer_all()
        self.now = until

    def _answer_all(self) -> None:
        while requested := self.probes():
            for probe in requested:
                self.probed.append(probe.endpoint)
                self.answer(probe.endpoint)

    def call(
        self,
        failure: Failure | None = None,
        seconds: float = 0.002,
        need: Consistency = Consistency.QUORUM,
        tried: Sequence[str] = (),
    ) -> str:
        """Make a call on the endpoint that the policy picks, and end it."""
        picked = self.balancer.pick(need, self.now, tried)
        assert picked is not None
        self.now += seconds
        self.execute(self.balancer.done(picked, failure, seconds, self.now))
        return picked

    def fail_at(self, endpoint: str, failure: Failure, seconds: float = 1.0) -> None:
        """Let one call fail on an endpoint, whatever is picked first."""
        others = [each for each in self.health if each != endpoint]
        while (picked := self.balancer.pick(Consistency.QUORUM, self.now, others)) != endpoint:
            assert picked is not None
            self.balancer.done(picked, Failure.CANCELLED, 0.0, self.now)
        self.now += seconds
        self.execute(self.balancer.done(endpoint, failure, seconds, self.now))

    def hang(self, endpoint: str, calls: int = 1) -> None:
        """Start calls on an endpoint that never end."""
        others = [each for each in self.health if each != endpoint]
        for _ in range(calls):
            assert self.balancer.pick(Consistency.QUORUM, self.now, others) == endpoint

    def shares(self, calls: int = 300, need: Consistency = Consistency.QUORUM) -> Counter[str]:
        return Counter(self.call(need=need) for _ in range(calls))

    def reason(self, endpoint: str) -> str:
        return self.balancer.standings(self.now)[endpoint].reason


@pytest.fixture
def make_harness() -> Callable[..., ScriptedDriver]:
    """Return the class, for other endpoints or options."""
    return ScriptedDriver


@pytest.fixture
def harness() -> ScriptedDriver:
    """Three members, all connected and healthy."""
    made = ScriptedDriver(A, B, C)
    made.run(0.0)
    return made
