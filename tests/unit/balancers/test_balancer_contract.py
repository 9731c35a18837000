"""Every built-in policy keeps the contract of balancers/api.py, whatever happens.

A state machine plays a driver that keeps the contract (driver.py), and hypothesis chooses the
events. Where the model of a generation deviates from the rules, its own rules are checked: see
``MODELS``. Longer scenarios are in test_balancer_scenarios.py.
"""

from collections import Counter
from random import Random

import pytest
from hypothesis import settings
from hypothesis import strategies as st
from hypothesis.stateful import RuleBasedStateMachine, initialize, invariant, precondition, rule

from etcd_pinwheel.balancers.api import (
    Connected,
    Consistency,
    Disconnected,
    EndpointsChanged,
    FailedOver,
    Failure,
    Health,
    Probed,
)
from etcd_pinwheel.client.balancing import BUILT_IN
from tests.support.balancers.driver import MODELS, Driver
from tests.support.effort import scaled

POLICIES = list(BUILT_IN)
ENDPOINTS = [f"http://10.0.0.{n}:2379" for n in range(1, 6)]
SPREADING = {"round_robin", "health_aware"}
REMOVED = "http://10.0.0.99:2379"
HEALTHS = st.builds(
    Health,
    serving=st.booleans(),
    has_leader=st.booleans(),
    learner=st.booleans(),
    corrupt=st.booleans(),
    answered=st.booleans(),
    applied_index=st.integers(0, 100),
)


class Contract(RuleBasedStateMachine):
    """All events of a driver, in any order."""

    policy = ""

    def __init__(self) -> None:
        super().__init__()
        self.driver = Driver(self.policy)

    @initialize(count=st.integers(1, 5))
    def begin(self, count: int) -> None:
        self.driver.change(*ENDPOINTS[:count])

    @rule(endpoints=st.lists(st.sampled_from(ENDPOINTS), min_size=1, unique=True))
    def endpoints_change(self, endpoints: list[str]) -> None:
        self.driver.change(*endpoints)

    @precondition(lambda self: self.driver.wanted - self.driver.connected)
    @rule(data=st.data())
    def an_endpoint_connects(self, data: st.DataObject) -> None:
        waiting = sorted(self.driver.wanted - self.driver.connected)
        self.driver.connect(data.draw(st.sampled_from(waiting)))

    @precondition(lambda self: self.driver.wanted)
    @rule(data=st.data())
    def an_endpoint_disconnects(self, data: st.DataObject) -> None:
        self.driver.disconnect(data.draw(st.sampled_from(sorted(self.driver.wanted))))

    @rule(need=st.sampled_from(Consistency), data=st.data())
    def call_begins(self, need: Consistency, data: st.DataObject) -> None:
        tried = data.draw(st.lists(st.sampled_from(self.driver.endpoints), max_size=6))
        if picked := self.driver.pick(need, tried):
            self.driver.open_picks.append(picked)

    @precondition(lambda self: self.driver.open_picks)
    @rule(failure=st.none() | st.sampled_from(Failure), seconds=st.floats(0, 10), data=st.data())
    def call_ends(self, failure: Failure | None, seconds: float, data: st.DataObject) -> None:
        open_picks = self.driver.open_picks
        endpoint = open_picks.pop(data.draw(st.integers(0, len(open_picks) - 1)))
        self.driver.done(endpoint, failure, seconds)
        if failure is not None and data.draw(st.booleans()):
            self.driver.send(FailedOver(endpoint, failure))

    @precondition(lambda self: self.driver.probes)
    @rule(health=HEALTHS)
    def probe_is_answered(self, health: Health) -> None:
        self.driver.send(Probed(self.driver.probes.pop(0), health))

    @rule(seconds=st.floats(0.001, 60))
    def time_passes(self, seconds: float) -> None:
        self.driver.pass_time(seconds)

    @rule(failure=st.sampled_from(Failure))
    def an_event_is_about_a_removed_endpoint(self, failure: Failure) -> None:
        """A late event does not make it an endpoint again."""
        for event in (
            Connected(REMOVED),
            FailedOver(REMOVED, failure),
            Probed(REMOVED, Health(serving=True)),
            Disconnected(REMOVED, "late"),
        ):
            self.driver.send(event)
        self.driver.done(REMOVED, failure)

    @invariant()
    def standings_match_the_endpoints_and_connections(self) -> None:
        standings = self.driver.balancer.standings(self.driver.now)
        assert set(standings) == set(self.driver.endpoints)
        for endpoint, status in standings.items():
            assert status.connected == (endpoint in self.driver.connected)

    @invariant()
    def some_endpoint_is_picked(self) -> None:
        """With all endpoints connected, a call finds one even if it has failed on all of them."""
        if self.driver.endpoints and self.driver.connected >= set(self.driver.endpoints):
            assert self.driver.picked(tried=self.driver.endpoints) is not None

    @invariant()
    def the_model_of_the_policy_holds(self) -> None:
        if self.driver.endpoints:
            MODELS[self.policy](self.driver)

    def teardown(self) -> None:
        """Once all endpoints have recovered, the policy uses them all."""
        driver = self.driver
        if not driver.endpoints:
            return
        while driver.open_picks:
            driver.done(driver.open_picks.pop(), Failure.CANCELLED)
        for _ in range(30):
            driver.connect_all()
            driver.answer_probes()
            driver.sleep_until_woken()
        standings = driver.balancer.standings(driver.now)
        eligible = {each for each, status in standings.items() if status.eligible}
        if self.policy in SPREADING:
            assert eligible == set(driver.endpoints)
            driver.answer_probes()  # or else their round trip would be a minute
            driver.pass_time(60.0)
            driver.answer_probes()
            served = {driver.picked(Consistency.QUORUM) for _ in range(100 * len(driver.endpoints))}
            assert served == set(driver.endpoints)
        else:
            assert eligible == {driver.pinned()} == {driver.picked(Consistency.QUORUM)}


@pytest.mark.parametrize("policy", POLICIES)
def test_every_policy_keeps_the_contract(policy: str) -> None:
    machine = type(f"ContractOf_{policy}", (Contract,), {"policy": policy})
    case = machine.TestCase
    case.settings = settings(max_examples=scaled(15, 60), stateful_step_count=40)
    case().runTest()


@pytest.mark.parametrize("policy", POLICIES)
def test_without_a_connection_nothing_is_picked(policy: str) -> None:
    balancer = BUILT_IN[policy].balancer(Random(0), {})
    balancer.update(EndpointsChanged((ENDPOINTS[0],)), 0.0)
    assert balancer.pick(Consistency.ANY_MEMBER, 0.0) is None


@pytest.mark.parametrize("policy", POLICIES)
def test_a_policy_uses_only_its_own_random_numbers(policy: str) -> None:
    def picks(seed: int) -> Counter[str | None]:
        balancer = BUILT_IN[policy].balancer(Random(seed), {})
        balancer.update(EndpointsChanged(tuple(ENDPOINTS)), 0.0)
        for endpoint in ENDPOINTS:
            balancer.update(Connected(endpoint), 0.0)
        return Counter(balancer.pick(Consistency.QUORUM, 0.0) for _ in range(7))

    assert picks(4) == picks(4)
