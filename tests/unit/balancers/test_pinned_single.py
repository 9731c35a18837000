"""pinned_single: the behavior of clientv3 on grpc 1.7, point by point.

The sections are the pin cycle, the live list, the unhealthy list, mayPin and SetEndpoints. Which
errors switch the pin (of reads, of writes, a caller's short deadline), what is retried, tokens and
streams are in test_policy_tables.py, and calls that wait for a pin in test_policy_calls.py.
test_probe.py has the health check (an unknown service counts as healthy). Keepalive is grpc's part:
a lost ping ends the connection. A switch that blocks until the old pin is closed needs no test,
since there is no pin until then.
"""

from collections.abc import Sequence
from itertools import pairwise

import pytest

from etcd_pinwheel.balancers.api import (
    Action,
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
from etcd_pinwheel.balancers.pinned_single import CHECK_SECONDS, PinnedSingle

A, B, C = "http://a:2379", "http://b:2379", "http://c:2379"
HOLD = 3.0
HEALTHY, UNHEALTHY = Health(serving=True), Health(serving=False)


def close(endpoint: str) -> Disconnect:
    return Disconnect(endpoint, graceful=True)


class PolicyHarness:
    """A policy and its clock; SetBalancerTimer is kept apart from the other actions."""

    def __init__(self, *endpoints: str, dial_timeout_seconds: float = 0.0) -> None:
        self.now = 100.0
        self.wake_at: float | None = None
        self.balancer = PinnedSingle(dial_timeout_seconds=dial_timeout_seconds)
        self.dialed = self.send(EndpointsChanged(endpoints))

    def send(self, event: Event) -> list[Action]:
        actions: Sequence[Action] = self.balancer.update(event, self.now)
        for action in actions:
            if isinstance(action, SetBalancerTimer):
                assert action.time > self.now
                assert self.wake_at is None, "one request is enough, since a timer is a thread"
                self.wake_at = action.time
        return [action for action in actions if not isinstance(action, SetBalancerTimer)]

    def up(self, *endpoints: str) -> list[Action]:
        return [action for endpoint in endpoints for action in self.send(Connected(endpoint))]

    def tick(self) -> list[Action]:
        """Let time pass until the timer fires."""
        assert self.wake_at is not None
        self.now, self.wake_at = self.wake_at, None
        return self.send(TimerFired())

    @property
    def pin(self) -> str | None:
        return self.balancer.pick(Consistency.QUORUM, self.now)

    @property
    def unhealthy(self) -> set[str]:
        standings = self.balancer.standings(self.now)
        return {each for each, status in standings.items() if status.ejected_until is not None}


def pinned(*endpoints: str, **options: float) -> PolicyHarness:
    """Return a policy that has pinned the first endpoint."""
    harness = PolicyHarness(*endpoints, **options)
    harness.up(endpoints[0])
    assert harness.pin == endpoints[0]
    return harness


# The pin cycle


def test_without_a_pin_all_live_endpoints_are_dialed() -> None:
    harness = PolicyHarness(A, B, C)
    assert harness.dialed == [Connect(A), Connect(B), Connect(C)]
    assert harness.pin is None


def test_the_first_to_connect_is_pinned_and_the_others_are_closed() -> None:
    harness = PolicyHarness(A, B, C)
    assert harness.up(B) == [close(A), close(C)]
    assert harness.pin == B
    status = harness.balancer.standings(harness.now)[B]
    assert status.pinned
    assert status.connected
    assert status.eligible


def test_others_that_connect_later_are_ignored() -> None:
    harness = pinned(A, B, C)
    assert harness.up(C) == []
    assert harness.pin == A
    assert not harness.balancer.standings(harness.now)[C].connected


def test_every_call_goes_to_the_pin() -> None:
    harness = pinned(A, B, C)
    for need in Consistency:
        assert harness.balancer.pick(need, harness.now, [A, A]) == A


def test_a_disconnected_pin_is_unhealthy_and_the_live_endpoints_are_dialed() -> None:
    harness = pinned(A, B, C)
    assert harness.send(Disconnected(A, "ping timeout")) == [Connect(B), Connect(C), close(A)]
    assert harness.pin is None
    assert harness.unhealthy == {A}
    assert harness.up(C) == [close(B)]
    assert harness.pin == C


def test_another_unreachable_endpoint_changes_nothing() -> None:
    harness = PolicyHarness(A, B)
    assert harness.send(Disconnected(A, "refused")) == []
    assert harness.unhealthy == set()
    harness.up(B)
    assert harness.send(Disconnected(A, "closed on request")) == []
    assert harness.pin == B


def test_a_failover_closes_everything_and_dials_the_live_endpoints() -> None:
    harness = pinned(A, B, C)
    actions = harness.send(FailedOver(A, Failure.TIMED_OUT))
    assert actions == [Connect(B), Connect(C), close(A)]
    assert harness.pin is None
    assert harness.unhealthy == {A}


@pytest.mark.parametrize("reason", ["reset", "GOAWAY", "keepalive ping timeout"])
def test_any_end_of_the_pins_connection_makes_it_unhealthy(reason: str) -> None:
    harness = pinned(A, B)
    harness.send(Disconnected(A, reason))
    assert harness.unhealthy == {A}
    assert harness.pin is None


def test_the_old_pin_gets_no_calls_while_it_is_closed() -> None:
    harness = pinned(A, B)
    harness.send(FailedOver(A, Failure.TIMED_OUT))
    assert harness.pin is None
    harness.send(Disconnected(A, "closed on request"))
    assert harness.pin is None
    harness.up(B)
    assert harness.pin == B


def test_the_requested_close_of_the_old_pin_changes_nothing() -> None:
    harness = pinned(A, B)
    harness.send(FailedOver(A, Failure.TIMED_OUT))
    harness.up(B)
    harness.now += 1
    assert harness.send(Disconnected(A, "closed on request")) == []
    assert harness.balancer.standings(harness.now)[A].ejected_until == 100.0 + HOLD
    assert harness.balancer.standings(harness.now)[A].ejected_at == 100.0


def test_only_the_first_of_many_failed_calls_switches() -> None:
    harness = pinned(A, B, C)
    harness.send(FailedOver(A, Failure.BROKEN))
    harness.up(B)
    for _ in range(20):
        assert harness.send(FailedOver(A, Failure.BROKEN)) == []
    assert harness.pin == B


def test_a_call_that_only_failed_does_not_move_the_pin() -> None:
    """Only FailedOver switches the pin, not the outcome of a call."""
    harness = pinned(A, B)
    for failure in Failure:
        assert harness.balancer.done(A, failure, 1.0, harness.now) == ()
    assert harness.pin == A
    assert harness.unhealthy == set()


# The live list


def test_a_single_endpoint_is_live_even_if_unhealthy() -> None:
    harness = pinned(A)
    assert harness.send(FailedOver(A, Failure.TIMED_OUT)) == [close(A), Connect(A)]
    assert harness.up(A) == []
    assert harness.pin == A
    assert harness.unhealthy == {A}


def test_a_single_disconnected_endpoint_is_still_dialed() -> None:
    harness = pinned(A)
    assert harness.send(Disconnected(A, "reset")) == [Connect(A)]
    harness.up(A)
    assert harness.pin == A


def test_if_all_are_unhealthy_all_are_live() -> None:
    harness = pinned(A, B)
    harness.send(FailedOver(A, Failure.BROKEN))
    harness.up(B)
    assert harness.send(FailedOver(B, Failure.BROKEN)) == [close(B), Connect(A), Connect(B)]
    harness.up(A)
    assert harness.pin == A
    assert harness.unhealthy == {A, B}


# The unhealthy list


@pytest.mark.parametrize(("dial_timeout", "hold"), [(0.0, 3.0), (2.0, 3.0), (5.0, 5.0), (30, 30.0)])
def test_the_hold_time_is_the_dial_timeout_or_3_seconds(dial_timeout: float, hold: float) -> None:
    harness = pinned(A, B, dial_timeout_seconds=dial_timeout)
    harness.send(Disconnected(A, "reset"))
    assert harness.balancer.hold_seconds == hold
    assert harness.balancer.standings(harness.now)[A].ejected_until == harness.now + hold
    assert harness.wake_at == harness.now + hold


def test_entries_are_dropped_by_the_tick_once_they_are_old_enough() -> None:
    """So an entry stays for one to two hold times."""
    harness = pinned(A, B, C)
    harness.now += 1.0
    harness.send(FailedOver(A, Failure.BROKEN))
    harness.up(B)
    assert harness.tick() == []
    assert harness.now == 100.0 + HOLD
    assert harness.unhealthy == {A}
    assert harness.tick() == []
    assert harness.now == 100.0 + 2 * HOLD
    assert harness.unhealthy == set()
    assert harness.pin == B


@pytest.mark.parametrize("hold", [3.1, 3.3, 4.7, 5.1])
def test_rounding_does_not_change_the_interval_of_ticks(hold: float) -> None:
    """A tick must not request itself again for the same time: that would be a busy loop."""
    harness = PolicyHarness(A, B, dial_timeout_seconds=hold)
    times = [harness.now]
    for _ in range(40):
        harness.tick()  # no endpoint connects, so ticks continue
        times.append(harness.now)
    gaps = [after - before for before, after in pairwise(times)]
    assert gaps == pytest.approx([hold] * 40)


def test_no_tick_is_requested_if_it_would_change_nothing() -> None:
    harness = pinned(A, B)
    assert harness.tick() == []
    assert harness.wake_at is None


def test_a_tick_without_a_pin_dials_again() -> None:
    harness = PolicyHarness(A, B)
    assert harness.tick() == [close(A), close(B), Connect(A), Connect(B)]
    assert harness.now == 100.0 + HOLD


def test_a_tick_lets_an_endpoint_be_dialed_again() -> None:
    harness = pinned(A, B)
    harness.send(Disconnected(A, "reset"))
    assert harness.tick() == [close(B), Connect(A), Connect(B)]


def test_a_tick_replaces_an_unhealthy_pin() -> None:
    """An unhealthy endpoint is pinned if there is no healthy one."""
    harness = pinned(A, B)
    harness.now += 1.0
    harness.send(FailedOver(A, Failure.BROKEN))
    harness.up(B)
    harness.send(FailedOver(B, Failure.BROKEN))
    harness.up(A)
    assert harness.pin == A
    assert harness.tick() == [close(A), Connect(A), Connect(B)]
    assert harness.pin is None
    harness.up(A)
    assert harness.tick() == []  # their hold time is over
    assert harness.unhealthy == set()
    assert harness.pin == A


def test_a_restarted_member_is_not_used_for_the_hold_time() -> None:
    """A known weakness."""
    harness = pinned(A, B, C)
    harness.send(Disconnected(A, "restarted"))
    harness.up(B)
    assert harness.send(Disconnected(B, "restarted")) == [Connect(C), close(B)]
    for _ in range(3):
        assert harness.send(Disconnected(C, "refused")) == []  # A and B are healthy, but not dialed
    assert harness.pin is None
    assert Connect(A) in harness.tick()


def test_an_error_of_a_removed_endpoint_is_ignored() -> None:
    harness = pinned(A, B)
    assert harness.send(FailedOver(C, Failure.BROKEN)) == []
    assert harness.unhealthy == set()
    assert harness.pin == A


def test_a_removed_endpoint_does_not_count_as_unhealthy() -> None:
    harness = PolicyHarness(A, B)
    harness.send(FailedOver(C, Failure.BROKEN))
    harness.send(FailedOver(A, Failure.BROKEN))
    harness.up(A)
    assert harness.pin is None  # since B is healthy


# mayPin


def test_may_not_pin_a_removed_endpoint() -> None:
    harness = PolicyHarness(A, B)
    assert harness.up(C) == []
    assert harness.pin is None
    harness.send(EndpointsChanged((A,)))
    assert harness.up(B) == []
    assert harness.pin is None


@pytest.mark.parametrize("endpoints", [(A,), (A, B, C)])
def test_may_pin_the_only_endpoint_or_if_none_is_unhealthy_without_a_check(
    endpoints: tuple[str, ...],
) -> None:
    harness = PolicyHarness(*endpoints)
    if len(endpoints) == 1:
        harness.send(FailedOver(A, Failure.BROKEN))
        assert harness.unhealthy == {A}
    assert harness.up(A) == [close(each) for each in endpoints if each != A]
    assert harness.pin == A


def test_may_pin_a_healthy_endpoint_without_a_check() -> None:
    harness = pinned(A, B, C)
    harness.send(FailedOver(A, Failure.BROKEN))
    assert harness.up(B) == [close(C)]
    assert harness.pin == B


def test_the_health_check_uses_a_new_connection_and_at_most_a_second() -> None:
    harness = refused(age=HOLD)
    assert harness.up(C) == [Probe(C, 1.0, fresh_connection=True, linearizable=False)]


def refused(*, age: float) -> PolicyHarness:
    """Return a policy without a pin, on which C has failed ``age`` seconds ago and can connect."""
    harness = pinned(A, B, C)
    harness.send(FailedOver(A, Failure.BROKEN))  # B and C are dialed
    harness.send(FailedOver(C, Failure.BROKEN))
    harness.now += age
    return harness


def test_may_not_pin_within_the_hold_time() -> None:
    harness = refused(age=HOLD - 0.01)
    assert harness.up(C) == []
    assert harness.pin is None
    assert harness.up(B) == [close(C)]
    assert harness.pin == B


def test_may_pin_later_only_if_healthy() -> None:
    harness = refused(age=HOLD)
    assert harness.up(C) == [Probe(C, CHECK_SECONDS, fresh_connection=True)]
    assert harness.pin is None
    assert harness.send(Probed(C, HEALTHY)) == [close(B)]
    assert harness.pin == C
    assert harness.unhealthy == {A}


def test_a_failed_health_check_restarts_the_hold_time() -> None:
    harness = refused(age=HOLD)
    harness.up(C)
    assert harness.send(Probed(C, UNHEALTHY)) == []
    assert harness.pin is None
    assert harness.balancer.standings(harness.now)[C].ejected_until == harness.now + HOLD


def test_may_pin_a_member_without_a_leader() -> None:
    """A known weakness: a partitioned member reports that it serves."""
    harness = refused(age=HOLD)
    harness.up(C)
    harness.send(Probed(C, Health(serving=True, has_leader=False, reason="no leader")))
    assert harness.pin == C


def test_a_health_check_that_ends_after_another_was_pinned() -> None:
    harness = refused(age=HOLD)
    harness.up(C)
    harness.up(B)
    assert harness.send(Probed(C, HEALTHY)) == []
    assert harness.pin == B
    assert harness.unhealthy == {A}


def test_a_health_check_that_ends_after_the_connection() -> None:
    harness = refused(age=HOLD)
    harness.up(C)
    harness.send(Disconnected(C, "reset"))
    assert harness.send(Probed(C, HEALTHY)) == []
    assert harness.pin is None


def test_may_pin_any_endpoint_if_all_are_unhealthy() -> None:
    harness = refused(age=0.0)
    harness.send(FailedOver(B, Failure.BROKEN))
    assert harness.up(C) == [close(B)]
    assert harness.pin == C


def test_an_endpoint_counts_as_closed_once_the_close_is_requested() -> None:
    """Before the driver reports it."""

    def connected() -> set[str]:
        standings = harness.balancer.standings(harness.now)
        return {each for each, status in standings.items() if status.connected}

    harness = refused(age=0.0)
    harness.up(C)
    assert connected() == {C}
    harness.up(B)
    assert connected() == {B}
    harness.send(FailedOver(B, Failure.BROKEN))
    assert connected() == set()


# Other endpoints


def test_the_same_endpoints_again_change_nothing() -> None:
    harness = pinned(A, B)
    harness.send(FailedOver(A, Failure.BROKEN))
    harness.up(B)
    assert harness.send(EndpointsChanged((B, A))) == []
    assert harness.unhealthy == {A}


def test_new_endpoints_clear_the_list_and_keep_the_pin_if_it_is_among_them() -> None:
    harness = pinned(A, B)
    harness.send(FailedOver(A, Failure.BROKEN))
    harness.up(B)
    assert harness.send(EndpointsChanged((A, B, C))) == []
    assert harness.unhealthy == set()
    assert harness.pin == B


def test_a_pin_that_is_not_among_them_is_closed() -> None:
    harness = pinned(A, B)
    assert harness.send(EndpointsChanged((B, C))) == [Connect(B), Connect(C), close(A)]
    assert harness.pin is None


def test_an_earlier_health_check_does_not_count() -> None:
    harness = refused(age=HOLD)
    harness.up(C)
    harness.send(EndpointsChanged((B, C)))
    assert harness.send(Probed(C, UNHEALTHY)) == []
    assert harness.unhealthy == set()


@pytest.mark.parametrize(
    ("value", "error"),
    [(-1, ValueError), (float("inf"), ValueError), ("5", TypeError), (True, TypeError)],
)
def test_an_invalid_option_is_rejected(value: object, error: type[Exception]) -> None:
    with pytest.raises(error, match="dial_timeout_seconds"):
        PinnedSingle(dial_timeout_seconds=value)
