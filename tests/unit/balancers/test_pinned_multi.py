"""pinned_multi: the behavior of clientv3 on grpc 1.0, each point with its test.

- Every endpoint is passed to gRPC once and stays: it_connects_to_every_endpoint
- The first endpoint that connects is the pin: the_first_to_connect_is_the_pin
- Later ones are only recorded: the_first_to_connect_is_the_pin
- Every RPC goes to the pin: every_call_goes_to_the_pin
- No error of an RPC moves the pin, not even a black hole: no_error_moves_the_pin
- The pin disconnects: a random connected endpoint replaces it: if_the_pin_disconnects
- The last connection is lost: calls wait: without_any_connection_calls_wait
- Another connection is lost: it is only removed: the_loss_of_another_connection
- No endpoint is connected: no address: without_a_connection
- SetEndpoints with the same endpoints in any order: no change: the_same_endpoints_again
- SetEndpoints with others: they are connected or dropped: new_endpoints_are_connected
- An error moves the pin (only in etcd's design notes): switch_

Errors, retries and tokens are in test_policy_tables.py. grpc does the reconnecting and its
backoff. etcd 3.2.0 to 3.2.9, which drop all connections except the pin's, are not modeled.
"""

from collections import Counter
from random import Random

import pytest

from etcd_pinwheel.balancers.api import (
    Connect,
    Connected,
    Consistency,
    Disconnect,
    Disconnected,
    EndpointsChanged,
    FailedOver,
    Failure,
    Health,
    Probed,
    TimerFired,
)
from etcd_pinwheel.balancers.pinned_multi import PinnedMulti

A, B, C = "http://a:2379", "http://b:2379", "http://c:2379"


def over(*endpoints: str, seed: int = 0, on_error: str = "stay") -> PinnedMulti:
    """Return a policy whose endpoints connected in this order."""
    balancer = PinnedMulti(Random(seed), on_error=on_error)
    balancer.update(EndpointsChanged(tuple(sorted(endpoints))), 0.0)
    for endpoint in endpoints:
        balancer.update(Connected(endpoint), 0.0)
    return balancer


def pick(balancer: PinnedMulti, *tried: str) -> str | None:
    return balancer.pick(Consistency.QUORUM, 0.0, tried)


def test_it_connects_to_every_endpoint_and_keeps_the_connections() -> None:
    balancer = PinnedMulti(Random(0))
    assert balancer.update(EndpointsChanged((A, B, C)), 0.0) == [Connect(A), Connect(B), Connect(C)]
    for endpoint in (B, A, C):
        assert balancer.update(Connected(endpoint), 0.0) == ()


def test_without_a_connection_there_is_no_address() -> None:
    balancer = PinnedMulti(Random(0))
    balancer.update(EndpointsChanged((A, B)), 0.0)
    for need in Consistency:
        assert balancer.pick(need, 0.0) is None
    balancer.update(Disconnected(A, "refused"), 0.0)
    assert pick(balancer) is None
    assert not any(status.eligible for status in balancer.standings(0.0).values())


def test_the_first_to_connect_is_pinned_and_later_ones_are_only_recorded() -> None:
    balancer = over(B, A, C)
    assert {pick(balancer) for _ in range(20)} == {B}
    standings = balancer.standings(0.0)
    assert [each for each, status in standings.items() if status.pinned] == [B]
    assert [each for each, status in standings.items() if status.eligible] == [B]
    assert all(status.connected for status in standings.values())


def test_every_call_goes_to_the_pin() -> None:
    balancer = over(A, B, C)
    for need in Consistency:
        assert balancer.pick(need, 0.0, [A, A]) == A


@pytest.mark.parametrize("failure", Failure)
def test_no_error_moves_the_pin(failure: Failure) -> None:
    """A known weakness: a partitioned or black-holed member stays pinned."""
    balancer = over(A, B, C)
    for _ in range(50):
        assert balancer.done(A, failure, 5.0, 0.0) == ()
        assert balancer.update(FailedOver(A, failure), 0.0) == ()
        assert balancer.update(Probed(A, Health(serving=False, has_leader=False)), 0.0) == ()
        assert balancer.update(TimerFired(), 0.0) == ()
    assert pick(balancer) == A


def test_if_the_pin_disconnects_a_random_connected_endpoint_replaces_it() -> None:
    successors: Counter[str | None] = Counter()
    for seed in range(100):
        balancer = over(A, B, C, seed=seed)
        assert balancer.update(Disconnected(A, "reset"), 0.0) == ()
        successors[pick(balancer)] += 1
        assert {pick(balancer) for _ in range(5)} == {pick(balancer)}
    assert set(successors) == {B, C}
    assert min(successors.values()) > 25


def test_a_former_pin_that_reconnects_is_not_pinned() -> None:
    balancer = over(A, B)
    balancer.update(Disconnected(A, "reset"), 0.0)
    balancer.update(Connected(A), 0.0)
    assert pick(balancer) == B
    balancer.update(Disconnected(B, "reset"), 0.0)
    assert pick(balancer) == A


def test_the_loss_of_another_connection_changes_nothing() -> None:
    balancer = over(A, B, C)
    balancer.update(Disconnected(B, "reset"), 0.0)
    assert pick(balancer) == A
    balancer.update(Disconnected(A, "reset"), 0.0)
    assert pick(balancer) == C


def test_without_any_connection_calls_wait_for_the_next_one() -> None:
    balancer = over(A, B)
    for endpoint in (A, B):
        balancer.update(Disconnected(endpoint, "reset"), 0.0)
    assert pick(balancer) is None
    balancer.update(Connected(B), 0.0)
    assert pick(balancer) == B


def test_the_same_endpoints_again_change_nothing() -> None:
    balancer = over(A, B)
    assert balancer.update(EndpointsChanged((A, B)), 0.0) == [Connect(A), Connect(B)]  # no new ones
    assert pick(balancer) == A
    assert balancer.update(EndpointsChanged((B, A)), 0.0) == [Connect(B), Connect(A)]
    assert pick(balancer) == A
    assert all(status.connected for status in balancer.standings(0.0).values())


def test_a_removed_pin_has_no_successor_if_no_other_is_connected() -> None:
    balancer = over(A)
    balancer.update(EndpointsChanged((B, C)), 0.0)
    assert pick(balancer) is None
    balancer.update(Connected(C), 0.0)
    assert pick(balancer) == C


def test_new_endpoints_are_connected_and_removed_ones_dropped() -> None:
    balancer = over(A, B)
    actions = balancer.update(EndpointsChanged((A, C)), 0.0)
    assert actions == [Connect(A), Connect(C), Disconnect(B, graceful=True)]
    assert pick(balancer) == A


def test_a_pin_that_is_removed_is_replaced_at_once() -> None:
    balancer = over(A, B)
    actions = balancer.update(EndpointsChanged((B, C)), 0.0)
    assert actions == [Connect(B), Connect(C), Disconnect(A, graceful=True)]
    assert pick(balancer) == B
    balancer.update(Disconnected(A, "closed on request"), 0.0)
    balancer.update(Connected(A), 0.0)  # a late event
    assert set(balancer.standings(0.0)) == {B, C}
    balancer.update(Disconnected(B, "reset"), 0.0)
    assert pick(balancer) is None


# on_error="switch": as in etcd's design notes, unlike its code

MOVING = (Failure.NOT_SENT, Failure.BROKEN, Failure.TIMED_OUT, Failure.UNAVAILABLE)


@pytest.mark.parametrize("failure", MOVING)
def test_with_switch_an_error_pins_a_random_other_endpoint(failure: Failure) -> None:
    successors: Counter[str | None] = Counter()
    for seed in range(50):
        balancer = over(A, B, C, seed=seed, on_error="switch")
        assert balancer.done(A, failure, 1.0, 0.0) == ()
        successors[pick(balancer)] += 1
    assert set(successors) == {B, C}


@pytest.mark.parametrize("failure", [None, *sorted(set(Failure) - set(MOVING), key=str)])
def test_with_switch_a_rejection_does_not_move_the_pin(failure: Failure | None) -> None:
    balancer = over(A, B, C, on_error="switch")
    balancer.done(A, failure, 1.0, 0.0)
    assert pick(balancer) == A


def test_with_switch_many_errors_of_one_pin_switch_once() -> None:
    balancer = over(A, B, C, on_error="switch")
    balancer.done(A, Failure.BROKEN, 1.0, 0.0)
    successor = pick(balancer)
    for _ in range(20):
        balancer.done(A, Failure.BROKEN, 1.0, 0.0)
        assert pick(balancer) == successor


def test_with_switch_the_only_connected_endpoint_stays_pinned() -> None:
    balancer = over(A, on_error="switch")
    balancer.done(A, Failure.TIMED_OUT, 1.0, 0.0)
    assert pick(balancer) == A


def test_an_invalid_option_is_rejected() -> None:
    with pytest.raises(ValueError, match="on_error must be one of 'stay', 'switch'; got 'move'"):
        PinnedMulti(Random(0), on_error="move")
