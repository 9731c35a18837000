"""pinned_single: the behavior of clientv3 on grpc 1.7, point by point.

The sections are the pin cycle, the live list, the unhealthy list, mayPin and SetEndpoints. Which
errors switch the pin (of reads, of writes, a caller's short deadline), what is retried, tokens and
streams are in test_generation_tables.py, and calls that wait for a pin in test_generation_calls.py.
test_probe.py has the health check (an unknown service counts as healthy). Keepalive is grpc's part:
a lost ping ends the connection. A switch that blocks until the old pin is closed needs no test,
since there is no pin until then.
"""

from __future__ import annotations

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


class Stage:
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


def pinned(*endpoints: str, **options: float) -> Stage:
    """Return a policy that has pinned the first endpoint."""
    stage = Stage(*endpoints, **options)
    stage.up(endpoints[0])
    assert stage.pin == endpoints[0]
    return stage


# The pin cycle


def test_without_a_pin_all_live_endpoints_are_dialed() -> None:
    stage = Stage(A, B, C)
    assert stage.dialed == [Connect(A), Connect(B), Connect(C)]
    assert stage.pin is None


def test_the_first_to_connect_is_pinned_and_the_others_are_closed() -> None:
    stage = Stage(A, B, C)
    assert stage.up(B) == [close(A), close(C)]
    assert stage.pin == B
    status = stage.balancer.standings(stage.now)[B]
    assert status.pinned
    assert status.connected
    assert status.eligible


def test_others_that_connect_later_are_ignored() -> None:
    stage = pinned(A, B, C)
    assert stage.up(C) == []
    assert stage.pin == A
    assert not stage.balancer.standings(stage.now)[C].connected


def test_every_call_goes_to_the_pin() -> None:
    stage = pinned(A, B, C)
    for need in Consistency:
        assert stage.balancer.pick(need, stage.now, [A, A]) == A


def test_a_disconnected_pin_is_unhealthy_and_the_live_endpoints_are_dialed() -> None:
    stage = pinned(A, B, C)
    assert stage.send(Disconnected(A, "ping timeout")) == [Connect(B), Connect(C), close(A)]
    assert stage.pin is None
    assert stage.unhealthy == {A}
    assert stage.up(C) == [close(B)]
    assert stage.pin == C


def test_another_unreachable_endpoint_changes_nothing() -> None:
    stage = Stage(A, B)
    assert stage.send(Disconnected(A, "refused")) == []
    assert stage.unhealthy == set()
    stage.up(B)
    assert stage.send(Disconnected(A, "closed on request")) == []
    assert stage.pin == B


def test_a_failover_closes_everything_and_dials_the_live_endpoints() -> None:
    stage = pinned(A, B, C)
    actions = stage.send(FailedOver(A, Failure.TIMED_OUT))
    assert actions == [Connect(B), Connect(C), close(A)]
    assert stage.pin is None
    assert stage.unhealthy == {A}


@pytest.mark.parametrize("reason", ["reset", "GOAWAY", "keepalive ping timeout"])
def test_any_end_of_the_pins_connection_makes_it_unhealthy(reason: str) -> None:
    stage = pinned(A, B)
    stage.send(Disconnected(A, reason))
    assert stage.unhealthy == {A}
    assert stage.pin is None


def test_the_old_pin_gets_no_calls_while_it_is_closed() -> None:
    stage = pinned(A, B)
    stage.send(FailedOver(A, Failure.TIMED_OUT))
    assert stage.pin is None
    stage.send(Disconnected(A, "closed on request"))
    assert stage.pin is None
    stage.up(B)
    assert stage.pin == B


def test_the_requested_close_of_the_old_pin_changes_nothing() -> None:
    stage = pinned(A, B)
    stage.send(FailedOver(A, Failure.TIMED_OUT))
    stage.up(B)
    stage.now += 1
    assert stage.send(Disconnected(A, "closed on request")) == []
    assert stage.balancer.standings(stage.now)[A].ejected_until == 100.0 + HOLD
    assert stage.balancer.standings(stage.now)[A].ejected_at == 100.0


def test_only_the_first_of_many_failed_calls_switches() -> None:
    stage = pinned(A, B, C)
    stage.send(FailedOver(A, Failure.BROKEN))
    stage.up(B)
    for _ in range(20):
        assert stage.send(FailedOver(A, Failure.BROKEN)) == []
    assert stage.pin == B


def test_a_call_that_only_failed_does_not_move_the_pin() -> None:
    """Only FailedOver switches the pin, not the outcome of a call."""
    stage = pinned(A, B)
    for failure in Failure:
        assert stage.balancer.done(A, failure, 1.0, stage.now) == ()
    assert stage.pin == A
    assert stage.unhealthy == set()


# The live list


def test_a_single_endpoint_is_live_even_if_unhealthy() -> None:
    stage = pinned(A)
    assert stage.send(FailedOver(A, Failure.TIMED_OUT)) == [close(A), Connect(A)]
    assert stage.up(A) == []
    assert stage.pin == A
    assert stage.unhealthy == {A}


def test_a_single_disconnected_endpoint_is_still_dialed() -> None:
    stage = pinned(A)
    assert stage.send(Disconnected(A, "reset")) == [Connect(A)]
    stage.up(A)
    assert stage.pin == A


def test_if_all_are_unhealthy_all_are_live() -> None:
    stage = pinned(A, B)
    stage.send(FailedOver(A, Failure.BROKEN))
    stage.up(B)
    assert stage.send(FailedOver(B, Failure.BROKEN)) == [close(B), Connect(A), Connect(B)]
    stage.up(A)
    assert stage.pin == A
    assert stage.unhealthy == {A, B}


# The unhealthy list


@pytest.mark.parametrize(("dial_timeout", "hold"), [(0.0, 3.0), (2.0, 3.0), (5.0, 5.0), (30, 30.0)])
def test_the_hold_time_is_the_dial_timeout_or_3_seconds(dial_timeout: float, hold: float) -> None:
    stage = pinned(A, B, dial_timeout_seconds=dial_timeout)
    stage.send(Disconnected(A, "reset"))
    assert stage.balancer.hold_seconds == hold
    assert stage.balancer.standings(stage.now)[A].ejected_until == stage.now + hold
    assert stage.wake_at == stage.now + hold


def test_entries_are_dropped_by_the_tick_once_they_are_old_enough() -> None:
    """So an entry stays for one to two hold times."""
    stage = pinned(A, B, C)
    stage.now += 1.0
    stage.send(FailedOver(A, Failure.BROKEN))
    stage.up(B)
    assert stage.tick() == []
    assert stage.now == 100.0 + HOLD
    assert stage.unhealthy == {A}
    assert stage.tick() == []
    assert stage.now == 100.0 + 2 * HOLD
    assert stage.unhealthy == set()
    assert stage.pin == B


@pytest.mark.parametrize("hold", [3.1, 3.3, 4.7, 5.1])
def test_rounding_does_not_change_the_interval_of_ticks(hold: float) -> None:
    """A tick must not request itself again for the same time: that would be a busy loop."""
    stage = Stage(A, B, dial_timeout_seconds=hold)
    times = [stage.now]
    for _ in range(40):
        stage.tick()  # no endpoint connects, so ticks continue
        times.append(stage.now)
    gaps = [after - before for before, after in pairwise(times)]
    assert gaps == pytest.approx([hold] * 40)


def test_no_tick_is_requested_if_it_would_change_nothing() -> None:
    stage = pinned(A, B)
    assert stage.tick() == []
    assert stage.wake_at is None


def test_a_tick_without_a_pin_dials_again() -> None:
    stage = Stage(A, B)
    assert stage.tick() == [close(A), close(B), Connect(A), Connect(B)]
    assert stage.now == 100.0 + HOLD


def test_a_tick_lets_an_endpoint_be_dialed_again() -> None:
    stage = pinned(A, B)
    stage.send(Disconnected(A, "reset"))
    assert stage.tick() == [close(B), Connect(A), Connect(B)]


def test_a_tick_replaces_an_unhealthy_pin() -> None:
    """An unhealthy endpoint is pinned if there is no healthy one."""
    stage = pinned(A, B)
    stage.now += 1.0
    stage.send(FailedOver(A, Failure.BROKEN))
    stage.up(B)
    stage.send(FailedOver(B, Failure.BROKEN))
    stage.up(A)
    assert stage.pin == A
    assert stage.tick() == [close(A), Connect(A), Connect(B)]
    assert stage.pin is None
    stage.up(A)
    assert stage.tick() == []  # their hold time is over
    assert stage.unhealthy == set()
    assert stage.pin == A


def test_a_restarted_member_is_not_used_for_the_hold_time() -> None:
    """A known weakness."""
    stage = pinned(A, B, C)
    stage.send(Disconnected(A, "restarted"))
    stage.up(B)
    assert stage.send(Disconnected(B, "restarted")) == [Connect(C), close(B)]
    for _ in range(3):
        assert stage.send(Disconnected(C, "refused")) == []  # A and B are healthy, but not dialed
    assert stage.pin is None
    assert Connect(A) in stage.tick()


def test_an_error_of_a_removed_endpoint_is_ignored() -> None:
    stage = pinned(A, B)
    assert stage.send(FailedOver(C, Failure.BROKEN)) == []
    assert stage.unhealthy == set()
    assert stage.pin == A


def test_a_removed_endpoint_does_not_count_as_unhealthy() -> None:
    stage = Stage(A, B)
    stage.send(FailedOver(C, Failure.BROKEN))
    stage.send(FailedOver(A, Failure.BROKEN))
    stage.up(A)
    assert stage.pin is None  # since B is healthy


# mayPin


def test_may_not_pin_a_removed_endpoint() -> None:
    stage = Stage(A, B)
    assert stage.up(C) == []
    assert stage.pin is None
    stage.send(EndpointsChanged((A,)))
    assert stage.up(B) == []
    assert stage.pin is None


@pytest.mark.parametrize("endpoints", [(A,), (A, B, C)])
def test_may_pin_the_only_endpoint_or_if_none_is_unhealthy_without_a_check(
    endpoints: tuple[str, ...],
) -> None:
    stage = Stage(*endpoints)
    if len(endpoints) == 1:
        stage.send(FailedOver(A, Failure.BROKEN))
        assert stage.unhealthy == {A}
    assert stage.up(A) == [close(each) for each in endpoints if each != A]
    assert stage.pin == A


def test_may_pin_a_healthy_endpoint_without_a_check() -> None:
    stage = pinned(A, B, C)
    stage.send(FailedOver(A, Failure.BROKEN))
    assert stage.up(B) == [close(C)]
    assert stage.pin == B


def test_the_health_check_uses_a_new_connection_and_at_most_a_second() -> None:
    stage = refused(age=HOLD)
    assert stage.up(C) == [Probe(C, 1.0, fresh_connection=True, linearizable=False)]


def refused(*, age: float) -> Stage:
    """Return a policy without a pin, on which C has failed ``age`` seconds ago and can connect."""
    stage = pinned(A, B, C)
    stage.send(FailedOver(A, Failure.BROKEN))  # B and C are dialed
    stage.send(FailedOver(C, Failure.BROKEN))
    stage.now += age
    return stage


def test_may_not_pin_within_the_hold_time() -> None:
    stage = refused(age=HOLD - 0.01)
    assert stage.up(C) == []
    assert stage.pin is None
    assert stage.up(B) == [close(C)]
    assert stage.pin == B


def test_may_pin_later_only_if_healthy() -> None:
    stage = refused(age=HOLD)
    assert stage.up(C) == [Probe(C, CHECK_SECONDS, fresh_connection=True)]
    assert stage.pin is None
    assert stage.send(Probed(C, HEALTHY)) == [close(B)]
    assert stage.pin == C
    assert stage.unhealthy == {A}


def test_a_failed_health_check_restarts_the_hold_time() -> None:
    stage = refused(age=HOLD)
    stage.up(C)
    assert stage.send(Probed(C, UNHEALTHY)) == []
    assert stage.pin is None
    assert stage.balancer.standings(stage.now)[C].ejected_until == stage.now + HOLD


def test_may_pin_a_member_without_a_leader() -> None:
    """A known weakness: a partitioned member reports that it serves."""
    stage = refused(age=HOLD)
    stage.up(C)
    stage.send(Probed(C, Health(serving=True, has_leader=False, reason="no leader")))
    assert stage.pin == C


def test_a_health_check_that_ends_after_another_was_pinned() -> None:
    stage = refused(age=HOLD)
    stage.up(C)
    stage.up(B)
    assert stage.send(Probed(C, HEALTHY)) == []
    assert stage.pin == B
    assert stage.unhealthy == {A}


def test_a_health_check_that_ends_after_the_connection() -> None:
    stage = refused(age=HOLD)
    stage.up(C)
    stage.send(Disconnected(C, "reset"))
    assert stage.send(Probed(C, HEALTHY)) == []
    assert stage.pin is None


def test_may_pin_any_endpoint_if_all_are_unhealthy() -> None:
    stage = refused(age=0.0)
    stage.send(FailedOver(B, Failure.BROKEN))
    assert stage.up(C) == [close(B)]
    assert stage.pin == C


def test_an_endpoint_counts_as_closed_once_the_close_is_requested() -> None:
    """Before the driver reports it."""

    def connected() -> set[str]:
        standings = stage.balancer.standings(stage.now)
        return {each for each, status in standings.items() if status.connected}

    stage = refused(age=0.0)
    stage.up(C)
    assert connected() == {C}
    stage.up(B)
    assert connected() == {B}
    stage.send(FailedOver(B, Failure.BROKEN))
    assert connected() == set()


# Other endpoints


def test_the_same_endpoints_again_change_nothing() -> None:
    stage = pinned(A, B)
    stage.send(FailedOver(A, Failure.BROKEN))
    stage.up(B)
    assert stage.send(EndpointsChanged((B, A))) == []
    assert stage.unhealthy == {A}


def test_new_endpoints_clear_the_list_and_keep_the_pin_if_it_is_among_them() -> None:
    stage = pinned(A, B)
    stage.send(FailedOver(A, Failure.BROKEN))
    stage.up(B)
    assert stage.send(EndpointsChanged((A, B, C))) == []
    assert stage.unhealthy == set()
    assert stage.pin == B


def test_a_pin_that_is_not_among_them_is_closed() -> None:
    stage = pinned(A, B)
    assert stage.send(EndpointsChanged((B, C))) == [Connect(B), Connect(C), close(A)]
    assert stage.pin is None


def test_an_earlier_health_check_does_not_count() -> None:
    stage = refused(age=HOLD)
    stage.up(C)
    stage.send(EndpointsChanged((B, C)))
    assert stage.send(Probed(C, UNHEALTHY)) == []
    assert stage.unhealthy == set()


@pytest.mark.parametrize(
    ("value", "error"),
    [(-1, ValueError), (float("inf"), ValueError), ("5", TypeError), (True, TypeError)],
)
def test_a_bad_option(value: object, error: type[Exception]) -> None:
    with pytest.raises(error, match="dial_timeout_seconds"):
        PinnedSingle(dial_timeout_seconds=value)
