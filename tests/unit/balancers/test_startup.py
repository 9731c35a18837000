"""health_aware: the order of a new client's connections."""

from random import Random

import pytest

from etcd_pinwheel.balancers import (
    Connect,
    Connected,
    Disconnect,
    Disconnected,
    EndpointsChanged,
    HandshakeCompleted,
    HealthAware,
    SetBalancerTimer,
    TimerFired,
)

FIVE = tuple("abcde")


class Start:
    """A balancer that has just got its endpoints, at time 0."""

    def __init__(self, endpoints=FIVE, seed=0, **zones):
        self.balancer = HealthAware(Random(seed))
        self.dialed, self.timer = [], None
        self.report(EndpointsChanged(endpoints, **zones), 0)

    def report(self, event, now):
        for action in self.balancer.update_for(event, now):
            if isinstance(action, Connect):
                self.dialed.append(action.endpoint)
            elif isinstance(action, SetBalancerTimer):
                self.timer = action.time

    def connect_slowly(self):
        self.report(HandshakeCompleted(self.dialed[0]), 0.5)
        for endpoint in self.dialed[:3]:
            self.report(Connected(endpoint), 1)

    def wait_for_the_rest(self):
        while len(self.dialed) < len(FIVE):
            self.report(TimerFired(), now := self.timer)
        return now


@pytest.mark.parametrize(("endpoints", "first"), [(1, 1), (2, 2), (3, 2), (5, 3)])
def test_each_quick_handshake_adds_an_endpoint_to_the_majority(endpoints, first):
    start = Start(FIVE[:endpoints])
    assert len(start.dialed) == first
    for done in range(first):
        start.report(HandshakeCompleted(start.dialed[done]), 0.01)
        assert len(start.dialed) == min(first + done + 1, endpoints)
    assert sorted(start.dialed) == list(FIVE[:endpoints])


def test_one_quick_handshake_leaves_the_last_endpoint_for_later():
    start = Start()
    start.report(HandshakeCompleted(start.dialed[0]), 0.01)
    assert 5 <= start.wait_for_the_rest() <= 15.5


def test_clients_start_with_different_members_but_always_with_their_zone():
    zones = {"labels": {"e": {"zone": "here"}}, "zone": "here"}
    firsts = {frozenset(Start(seed=seed, **zones).dialed) for seed in range(20)}
    assert frozenset.union(*firsts) == set(FIVE)
    assert frozenset.intersection(*firsts) == {"e"}


def test_a_slow_handshake_postpones_the_other_endpoints():
    start = Start()
    start.connect_slowly()
    assert 5.5 <= start.wait_for_the_rest() <= 15.5


def test_the_other_endpoints_follow_if_no_handshake_completes():
    assert Start().wait_for_the_rest() == 2


def test_the_other_endpoints_follow_a_failure():
    start = Start()
    start.connect_slowly()
    start.report(Disconnected(start.dialed[0]), 2)
    assert len(start.dialed) == 5


def test_a_removed_endpoint_is_not_connected_later():
    start = Start()
    start.connect_slowly()
    first = tuple(start.dialed)
    start.report(EndpointsChanged(first), 2)
    start.report(TimerFired(), 60)
    assert set(start.dialed) == set(first)


def test_a_name_that_is_replaced_with_its_addresses_does_not_end_the_pacing():
    start = Start(("name",))
    start.dialed.clear()
    start.report(EndpointsChanged(FIVE), 0.01)
    start.report(Disconnected("name"), 0.01)
    assert len(start.dialed) == 3


@pytest.mark.parametrize("seed", range(5))
def test_a_subclass_can_disconnect_an_endpoint_before_it_is_connected(seed):
    class WithoutE(HealthAware):
        def update(self, event, now):
            extra = [Disconnect("e")] if isinstance(event, EndpointsChanged) else []
            return [*super().update(event, now), *extra]

    balancer = WithoutE(Random(seed))
    assert Connect("e") in balancer.update_for(EndpointsChanged(FIVE), 0)
    assert Connect("e") not in balancer.update_for(Disconnected("a"), 1)
