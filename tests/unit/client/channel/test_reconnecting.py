"""Endpoints that fail and come back: when they are connected to again, on a clock of the test's."""

import math
import weakref
from collections.abc import Callable, Iterator
from random import Random
from typing import Any

import pytest

from etcd_pinwheel.balancers.api import DoneInfo, Failure
from etcd_pinwheel.balancers.round_robin import RoundRobin
from etcd_pinwheel.client.channel.channel import Channel
from etcd_pinwheel.client.channel.endpoint_view import ConnectivityState
from etcd_pinwheel.client.channel.pool import CONNECTION_LOST, MAX_IDLE_SECONDS
from etcd_pinwheel.client.channel.reconnect_backoff import (
    EAGER_SECONDS,
    FIRST_BACKOFF_SECONDS,
    JITTER,
    STEADY_SECONDS,
    ReconnectBackoff,
)
from etcd_pinwheel.client.channel.subchannel import Subchannel
from etcd_pinwheel.client.channel.targets import reach
from etcd_pinwheel.client.endpoints import Endpoint, Tls
from etcd_pinwheel.client.runtime.dispatcher import POLL_SECONDS
from etcd_pinwheel.client.runtime.flow import AwaitChange
from tests.support.client.harness import READ, StubRuntime, reach_now
from tests.support.client.scripted import A, B

LONGEST, ATTEMPT_SECONDS = 2.0, 4.0
READY, FAILING, CLOSED = (
    ConnectivityState.READY,
    ConnectivityState.FAILING,
    ConnectivityState.CLOSED,
)


class Attempted(StubRuntime):
    """A runtime with a fake clock, which counts attempts to connect."""

    def __init__(self, *urls: str) -> None:
        super().__init__()
        self.now = 1000.0
        self.slept = 0.0
        """How long the machine was suspended, which the other clock does not count."""
        self.attempts: list[tuple[float, str]] = []
        self.unanswered: list[str] = []
        self.has_threads = True
        self.channel = Channel(
            RoundRobin(Random(1)),
            self,
            lambda: self.now,
            new_backoff=lambda: ReconnectBackoff(LONGEST, attempt_timeout_seconds=ATTEMPT_SECONDS),
            idle_clock=lambda: self.now + self.slept,
        )
        self.channel.set_endpoints(map(Endpoint, urls))

    def open(self, subchannel: Subchannel, changed: weakref.WeakMethod[Any]) -> None:
        self.need_thread()
        super().open(subchannel, changed)
        self.attempts.append((self.now, subchannel.url))
        self.unanswered.append(subchannel.url)

    def wake_at(self, moment: float, wake: Callable[[], None]) -> None:
        self.need_thread()
        super().wake_at(moment, wake)

    def need_thread(self) -> None:
        if not self.has_threads:
            raise RuntimeError("can't start new thread")

    def say(self, url: str, state: ConnectivityState, reason: str = "") -> None:
        self.channel.pool.subchannel_changed(self.channel.pool.current[url], state, reason)

    def pass_time(self, seconds: float, answer: Callable[[str], None] = lambda _: None) -> int:
        """Let time pass, with every alarm in it, and have each attempt answered.

        Returns how many attempts were made.
        """
        until, before = self.now + seconds, len(self.attempts)
        while True:
            while self.unanswered:
                answer(self.unanswered.pop(0))
            if self.wake_time > until:
                break
            self.now = self.wake_time
            self.fire_timer()
        self.now = until
        return len(self.attempts) - before

    def pick(self) -> Subchannel | None:
        return self.channel.pick(READ, self.now)


@pytest.fixture
def runtime() -> Attempted:
    """One endpoint that is connected."""
    runtime = Attempted(A)
    runtime.say(A, READY)
    runtime.pass_time(STEADY_SECONDS)
    runtime.attempts.clear()
    return runtime


# The pauses


def pauses(attempts: ReconnectBackoff, now: float) -> Iterator[float]:
    while True:
        attempts.fail(now)
        assert attempts.due is not None
        yield attempts.due - now
        now = attempts.due
        attempts.begin(now)


def test_backoff_doubles_up_to_the_maximum_with_jitter() -> None:
    for seed in range(100):
        made = pauses(ReconnectBackoff(LONGEST, Random(seed)), 0.0)
        for most in (0.1, 0.2, 0.4, 0.8, 1.6, 2.0, 2.0, 2.0):
            pause = next(made)
            assert most * (1 - JITTER) <= pause <= most + 1e-9, seed
    assert (
        len({next(pauses(ReconnectBackoff(LONGEST, Random(seed)), 0.0)) for seed in range(10)})
        == 10
    )


def test_unbounded_backoff_stays_within_the_timers_range() -> None:
    made = pauses(ReconnectBackoff(), 0.0)
    assert max(next(made) for _ in range(100)) < 1e9


# What fails, and comes back


def test_a_member_that_is_down_is_retried_repeatedly(runtime: Attempted) -> None:
    runtime.say(A, CLOSED)
    assert runtime.attempts == [(runtime.now, A)], "a connection that is lost is made again at once"
    runtime.say(A, FAILING, "refused")
    made = runtime.pass_time(60, lambda url: runtime.say(url, FAILING, "refused"))
    assert 60 / LONGEST <= made <= 60 / LONGEST / (1 - JITTER) + 5
    assert len(runtime.open_links) == 1, "the channels of failed attempts are closed"
    assert runtime.pick() is None
    runtime.pass_time(LONGEST, lambda url: runtime.say(url, READY))
    assert runtime.pick() is runtime.channel.pool.current[A]


def test_an_attempt_that_cannot_start_is_retried(runtime: Attempted) -> None:
    wake_time = runtime.wake_time
    runtime.has_threads = False
    runtime.say(A, CLOSED)
    assert runtime.wake_time == wake_time, "nor could a timer be set"
    assert runtime.channel.reasons() == {A: "can't start new thread"}
    assert runtime.pick() is None
    assert runtime.channel.dispatcher.seconds_to_wait(math.inf) == POLL_SECONDS
    runtime.has_threads = True
    runtime.now += POLL_SECONDS
    assert runtime.pick() is None
    assert runtime.attempts == [(runtime.now, A)]
    assert runtime.channel.dispatcher.seconds_to_wait(math.inf) is None
    runtime.say(A, READY)
    assert runtime.pick() is runtime.channel.pool.current[A]


def test_the_latest_error_is_reported_even_during_an_attempt(runtime: Attempted) -> None:
    runtime.say(A, CLOSED)
    assert runtime.channel.reasons() == {A: CONNECTION_LOST}
    runtime.say(A, FAILING, "refused")
    assert runtime.channel.reasons() == {A: "refused"}
    runtime.pass_time(LONGEST)  # and the next attempt is in progress
    assert runtime.channel.reasons() == {A: "refused"}
    assert runtime.channel.view()[A].state is FAILING
    runtime.say(A, FAILING, "certificate expired")
    assert runtime.channel.reasons() == {A: "certificate expired"}
    runtime.pass_time(LONGEST, lambda url: runtime.say(url, READY))
    assert runtime.channel.reasons() == {}
    assert runtime.channel.view()[A].reason == ""


def test_reconnects_back_off_if_a_member_drops_each_connection(
    runtime: Attempted,
) -> None:
    def accept_and_drop(url: str) -> None:
        runtime.say(url, READY)
        runtime.now += 0.001
        runtime.say(url, CLOSED)

    accept_and_drop(A)
    assert runtime.pass_time(60, accept_and_drop) < 60 / LONGEST / (1 - JITTER) + 7


def test_calls_on_a_draining_connection_complete_normally(
    runtime: Attempted,
) -> None:
    """A server that stops in good order lets the calls end that it has."""
    in_flight = runtime.pick()
    assert in_flight is not None
    runtime.say(A, CLOSED)
    assert in_flight in runtime.open_links
    runtime.say(A, READY)
    assert runtime.pick() is not in_flight
    runtime.channel.done(in_flight, DoneInfo(READ, None, 0.1), runtime.now)
    assert in_flight not in runtime.open_links
    assert runtime.channel.view()[A].calls == 1


def test_a_removed_endpoint_is_not_retried(runtime: Attempted) -> None:
    runtime.say(A, FAILING, "refused")
    runtime.channel.set_endpoints([Endpoint("b")])
    runtime.say(B, READY)
    runtime.attempts.clear()
    assert runtime.pass_time(60) == 0
    assert {subchannel.url for subchannel in runtime.open_links} == {B}


def test_a_stalled_attempt_is_abandoned(runtime: Attempted) -> None:
    runtime.say(A, CLOSED)
    assert runtime.pass_time(ATTEMPT_SECONDS - 0.01) == 0
    assert runtime.pass_time(LONGEST) == 1
    runtime.say(A, READY)
    assert runtime.pass_time(60) == 0


def in_a_pause(runtime: Attempted) -> None:
    """Have a connection drop at once, so that the next attempt is yet to come."""
    runtime.say(A, CLOSED)
    runtime.say(A, READY)
    runtime.say(A, CLOSED)


def test_the_balancer_may_stop_attempts_during_backoff(runtime: Attempted) -> None:
    in_a_pause(runtime)
    runtime.channel.set_endpoints([Endpoint("b")])
    runtime.say(B, READY)
    runtime.attempts.clear()
    assert runtime.pass_time(60) == 0


def test_new_tls_settings_apply_during_backoff() -> None:
    first, other = (Endpoint("https://a", Tls(server_name=name)) for name in ("one", "two"))
    runtime = Attempted(first.url)
    runtime.channel.set_endpoints([first])
    for state in (READY, CLOSED):
        runtime.say(first.url, state)
    runtime.channel.set_endpoints([other])
    assert [subchannel.endpoint for subchannel in runtime.open_links] == [other]


# Calls that need a member that is down


def down_for_long(runtime: Attempted) -> None:
    """Have an endpoint fail until its pauses are the longest; one of them has just begun."""
    runtime.say(A, CLOSED)
    runtime.say(A, FAILING, "refused")
    runtime.pass_time(20, lambda url: runtime.say(url, FAILING, "refused"))
    for _ in range(1000):
        if runtime.pass_time(0.01, lambda url: runtime.say(url, FAILING, "refused")):
            return
    pytest.fail("no attempt within ten seconds")


def test_a_call_without_an_endpoint_advances_the_next_attempt(runtime: Attempted) -> None:
    down_for_long(runtime)
    assert runtime.pick() is None
    assert runtime.pass_time(EAGER_SECONDS) == 1
    runtime.say(A, READY)
    assert runtime.pick() is not None


def test_a_thousand_calls_cause_no_more_attempts_than_one(runtime: Attempted) -> None:
    down_for_long(runtime)
    made = 0
    for _ in range(1000):  # in ten seconds
        assert runtime.pick() is None
        made += runtime.pass_time(0.01, lambda url: runtime.say(url, FAILING, "refused"))
    assert made <= 10 / EAGER_SECONDS


def test_a_direct_call_does_not_report_an_earlier_failure(runtime: Attempted) -> None:
    down_for_long(runtime)
    flow = reach(runtime.channel, A, runtime.now + 5)
    step = next(flow)
    assert isinstance(step, AwaitChange)
    assert step.seconds is not None
    assert step.seconds <= EAGER_SECONDS
    runtime.pass_time(EAGER_SECONDS)
    with pytest.raises(StopIteration) as reached:
        flow.send(None)
    assert reached.value.value is runtime.channel.pool.current[A]
    assert runtime.channel.pool.current[A].record.backoff.due is None, "an attempt is running"


def test_a_targeted_call_uses_a_connection_that_recovers_by_itself(runtime):
    down_for_long(runtime)
    next(flow := reach(runtime.channel, A, runtime.now + 5))
    runtime.say(A, READY)
    with pytest.raises(StopIteration):
        next(flow)


def test_a_direct_call_waits_only_until_its_timeout(runtime: Attempted) -> None:
    down_for_long(runtime)
    with pytest.raises(StopIteration) as reached:
        next(reach(runtime.channel, A, runtime.now))
    assert reached.value.value is runtime.channel.pool.current[A]
    with pytest.raises(KeyError):
        next(reach(runtime.channel, B, runtime.now))


def test_waiting_calls_do_not_lengthen_the_first_backoff() -> None:
    attempts = ReconnectBackoff(LONGEST, Random(1))
    attempts.fail(100.0)
    attempts.bring_forward(100.0)
    assert attempts.due is not None
    assert attempts.due <= 100.0 + FIRST_BACKOFF_SECONDS


# Connections that were quiet for long


def test_the_first_call_after_an_idle_period_reconnects(runtime: Attempted) -> None:
    old = runtime.channel.pool.current[A]
    runtime.pass_time(MAX_IDLE_SECONDS)
    seen = runtime.channel.dispatcher.version
    assert runtime.pick() is None
    assert old not in runtime.open_links
    assert runtime.attempts == [(runtime.now, A)]
    assert runtime.pick() is None, "it is not up yet"
    assert len(runtime.attempts) == 1
    woken: list[str] = []
    runtime.channel.dispatcher.when_changed(
        runtime.channel.dispatcher.version, lambda: woken.append(A)
    )
    runtime.say(A, READY)
    assert woken == [A]
    assert runtime.channel.dispatcher.version != seen
    assert runtime.pick() is runtime.channel.pool.current[A]


def test_the_first_call_after_system_sleep_reconnects(runtime: Attempted) -> None:
    runtime.slept += 3600
    assert runtime.pick() is None
    runtime.say(A, READY)
    assert runtime.pick() is not None


def test_a_connection_in_use_is_kept(runtime: Attempted) -> None:
    subchannel = runtime.channel.pool.current[A]
    for _ in range(10):
        runtime.pass_time(MAX_IDLE_SECONDS - 2)
        assert runtime.pick() is subchannel
        runtime.channel.done(subchannel, DoneInfo(READ, None, 0.01), runtime.now)
    registration = runtime.channel.pool.register(
        subchannel, lambda: None
    )  # a stream, on which grpc pings
    runtime.pass_time(MAX_IDLE_SECONDS * 10)
    assert runtime.pick() is subchannel
    runtime.channel.done(subchannel, DoneInfo(READ, None, 0.01), runtime.now)
    registration.leave()
    assert runtime.pick() is subchannel
    runtime.pass_time(MAX_IDLE_SECONDS * 2)
    assert runtime.pick() is subchannel, "the previous call is still in flight"


def test_calls_prefer_a_recently_used_connection() -> None:
    runtime = Attempted(A, B)
    runtime.say(A, READY)
    runtime.say(B, READY)
    runtime.pass_time(MAX_IDLE_SECONDS - 1)
    fresh = runtime.channel.pool.current[B]
    runtime.channel.pool.register(fresh, lambda: None).leave()
    runtime.pass_time(2)
    assert [runtime.pick() for _ in range(4)] == [fresh] * 4
    assert [url for _, url in runtime.attempts] == [A, B, A]


def test_a_member_that_disappeared_while_idle_gets_no_call() -> None:
    runtime = Attempted(A, B)
    runtime.say(A, READY)
    runtime.say(B, READY)
    runtime.pass_time(MAX_IDLE_SECONDS)
    assert runtime.pick() is None
    runtime.say(B, READY)  # and of A nothing is heard
    alive = runtime.channel.pool.current[B]
    assert [runtime.pick() for _ in range(4)] == [alive] * 4
    runtime.say(A, FAILING, "connect() timed out")
    assert runtime.channel.reasons() == {A: "connect() timed out"}


def test_a_direct_call_after_an_idle_period_reconnects(runtime: Attempted) -> None:
    old = runtime.channel.pool.current[A]
    runtime.pass_time(MAX_IDLE_SECONDS)
    subchannel = reach_now(runtime.channel, A)
    assert subchannel is not old
    assert subchannel.handle is not None
    registration = runtime.channel.pool.register(subchannel, lambda: None)
    assert runtime.pick() is None, "that it is used by one is no sign that it is up"
    registration.leave()
    runtime.channel.done(subchannel, DoneInfo(READ, Failure.NOT_SENT, 0.0), runtime.now)
