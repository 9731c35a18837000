"""A balancer driver for tests, which checks the policy's contract at every step."""

from collections.abc import Sequence
from random import Random

from etcd_pinwheel.balancers.api import (
    Action,
    Balancer,
    Connect,
    Connected,
    Consistency,
    Disconnect,
    Disconnected,
    Drain,
    EndpointsChanged,
    Event,
    Failure,
    Health,
    Probe,
    Probed,
    SetBalancerTimer,
    TimerFired,
)
from etcd_pinwheel.client.balancing import BUILT_IN

HEALTHY = Health(serving=True)
TIMER_SLACK_SECONDS = 0.001
"""The delay with which timers fire, in seconds."""


class Driver:
    """A driver whose connections and clock the test controls."""

    def __init__(self, policy: str, seed: int = 0) -> None:
        self.policy = policy
        self.now = 0.0
        self.balancer: Balancer = BUILT_IN[policy].balancer(Random(seed), {})
        self.endpoints: tuple[str, ...] = ()
        self.wanted: set[str] = set()
        self.connected: set[str] = set()
        self.open_picks: list[str] = []
        """The picks that have not had a ``done`` yet."""
        self.probes: list[str] = []
        self.wake_at: float | None = None
        self.last_pin: str | None = None

    # Events

    def change(self, *endpoints: str) -> None:
        gone = set(self.endpoints) - set(endpoints)
        self.endpoints = endpoints
        self.send(EndpointsChanged(endpoints))
        assert self.wanted, "without a connection a policy has to connect to some endpoint"
        assert not (gone & self.wanted), "removed endpoints are disconnected"

    def connect(self, endpoint: str) -> None:
        self.connected.add(endpoint)
        self.send(Connected(endpoint))

    def connect_all(self) -> None:
        """Connect the endpoints that the policy requests, until it requests no more."""
        while waiting := sorted(self.wanted - self.connected):
            self.connect(waiting[0])

    def disconnect(self, endpoint: str) -> None:
        self.connected.discard(endpoint)
        self.send(Disconnected(endpoint, "refused"))

    def answer_probes(self, health: Health = HEALTHY) -> None:
        while self.probes:
            self.answer_one(health)

    def answer_one(self, health: Health) -> None:
        self.send(Probed(self.probes.pop(0), health))

    def pass_time(self, seconds: float) -> None:
        """Advance the clock and fire a due timer, which must then be rescheduled for later."""
        self.now += seconds
        for _ in range(2):
            if self.wake_at is None or self.wake_at > self.now:
                return
            self.wake_at = None
            self.send(TimerFired())
        assert self.wake_at is None or self.wake_at > self.now, "the timer fires in an endless loop"

    def sleep_until_woken(self) -> None:
        if self.wake_at is not None:
            self.pass_time(max(0.0, self.wake_at - self.now) + TIMER_SLACK_SECONDS)

    # Calls

    def pick(self, need: Consistency = Consistency.QUORUM, tried: Sequence[str] = ()) -> str | None:
        """Pick without ``done``."""
        picked = self.balancer.pick(need, self.now, tried)
        if picked is not None:
            assert picked in self.endpoints, "only an endpoint can be picked"
            assert picked in self.connected, "only a connected endpoint can be picked"
        return picked

    def done(self, endpoint: str, failure: Failure | None = None, seconds: float = 0.001) -> None:
        actions = self.balancer.done(endpoint, failure, seconds, self.now)
        assert len(actions) <= 2 * len(self.endpoints) + 2, (
            "done runs on every call, so it is cheap"
        )
        self.execute(actions)

    def picked(
        self, need: Consistency = Consistency.ANY_MEMBER, tried: Sequence[str] = ()
    ) -> str | None:
        """Pick, and call ``done`` immediately."""
        picked = self.pick(need, tried)
        if picked is not None:
            self.done(picked)
        return picked

    def pinned(self) -> str | None:
        pins = [each for each, how in self.balancer.standings(self.now).items() if how.pinned]
        assert len(pins) <= 1
        return pins[0] if pins else None

    def send(self, event: Event) -> None:
        known = len(self.endpoints) + len(self.wanted)
        actions = self.balancer.update(event, self.now)
        assert len(actions) <= 3 * known + 2, "the number of actions is bounded"
        meanwhile = self._call_before_the_actions() if self.endpoints else ()
        self.execute([*actions, *meanwhile])

    def _call_before_the_actions(self) -> Sequence[Action]:
        """Make a call before the actions are executed, as other threads may."""
        if (picked := self.pick(Consistency.ANY_MEMBER)) is None:
            return ()
        return self.balancer.done(picked, None, 0.001, self.now)

    def execute(self, actions: Sequence[Action]) -> None:
        for action in actions:
            match action:
                case Connect(endpoint):
                    assert endpoint in self.endpoints
                    self.wanted.add(endpoint)
                case Disconnect(endpoint):
                    self.wanted.discard(endpoint)
                    if endpoint in self.connected:
                        self.connected.discard(endpoint)
                        self.send(Disconnected(endpoint, "closed on request"))
                case Probe(endpoint, timeout):
                    assert endpoint in self.endpoints
                    assert timeout > 0
                    self.probes.append(endpoint)
                case Drain(endpoint):
                    assert endpoint in self.endpoints
                case SetBalancerTimer(time):
                    self.wake_at = time


def settled(policy: str, *endpoints: str, seed: int = 0) -> Driver:
    """Return a driver with all the connections that the policy wants."""
    driver = Driver(policy, seed)
    driver.change(*endpoints)
    driver.connect_all()
    return driver


# Invariants of the clientv3 models


def keeps_all_and_picks_any(driver: Driver) -> None:
    """Check that a call finds an endpoint as long as any is connected."""
    assert driver.wanted == set(driver.endpoints)
    for need in Consistency:
        for tried in ((), driver.endpoints, driver.endpoints * 2):
            assert (driver.picked(need, tried) is not None) == bool(driver.connected)


def keeps_all_and_picks_one(driver: Driver) -> None:
    """Check that all calls go to the pinned endpoint as long as it is connected."""
    keeps_all_and_picks_any(driver)
    pin = driver.picked()
    assert pin == driver.pinned()
    assert pin == driver.picked(tried=[pin, pin] if pin else [])
    if driver.last_pin in driver.connected:
        assert pin == driver.last_pin
    driver.last_pin = pin


def keeps_one_and_picks_it(driver: Driver) -> None:
    """Check that one endpoint is pinned and picked, unless all connected ones are ejected."""
    pin = driver.picked()
    assert pin == driver.pinned()
    if pin is not None:
        assert driver.wanted == driver.connected == {pin}
        assert pin == driver.picked(tried=[pin, pin])
        return
    standings = driver.balancer.standings(driver.now)
    held_back = {each for each in driver.endpoints if standings[each].ejected_until is not None}
    assert driver.connected <= held_back, "a healthy connected endpoint is the pin"
    assert held_back < set(driver.endpoints) or not driver.connected
    assert driver.wake_at is not None, "without a timer it would never get another endpoint"


MODELS = {
    "pinned_multi": keeps_all_and_picks_one,
    "pinned_single": keeps_one_and_picks_it,
    "round_robin": keeps_all_and_picks_any,
    "health_aware": keeps_all_and_picks_any,
}
