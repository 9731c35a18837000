"""The connection pool drives the balancer: events in, actions executed, picks reported."""

import threading
import weakref
from typing import Any

import pytest

from etcd_pinwheel import ClientClosed
from etcd_pinwheel.balancers.api import (
    Connect,
    Connected,
    Disconnect,
    Disconnected,
    DoneInfo,
    Drain,
    EndpointsChanged,
    FailedOver,
    Failure,
    Health,
    Probe,
    Probed,
    SetBalancerTimer,
    TimerFired,
)
from etcd_pinwheel.client.channel.channel import Channel
from etcd_pinwheel.client.channel.endpoint_view import ConnectivityState
from etcd_pinwheel.client.channel.subchannel import Subchannel
from etcd_pinwheel.client.endpoints import Endpoint
from etcd_pinwheel.client.runtime.flow import AttemptFailed
from etcd_pinwheel.protos.rpcs import KV_RANGE
from tests.support.client.harness import READ, reach_now
from tests.support.client.scripted import A, B, Runtime, Scripted


@pytest.fixture
def balancer() -> Scripted:
    return Scripted()


@pytest.fixture
def runtime() -> Runtime:
    return Runtime()


@pytest.fixture
def channel(balancer: Scripted, runtime: Runtime) -> Channel:
    balancer.actions[EndpointsChanged] = [Connect(A), Connect(B)]
    made = Channel(balancer, runtime, lambda: 50.0)
    made.set_endpoints([Endpoint("a"), Endpoint("b")])
    return made


def test_the_endpoints_are_the_first_event(balancer: Scripted, channel: Channel) -> None:
    assert balancer.told == [EndpointsChanged((A, B))]


def test_connect_opens_once(balancer: Scripted, runtime: Runtime, channel: Channel) -> None:
    balancer.actions[Connected] = [Connect(A), Connect(B)]
    channel.pool.subchannel_changed(channel.pool.current[A], ConnectivityState.READY, "")
    assert runtime.did == [("open", A), ("open", B)]


def test_states_become_events(balancer: Scripted, channel: Channel) -> None:
    subchannel = channel.pool.current[A]
    for state, reason in [
        (ConnectivityState.CONNECTING, ""),
        (ConnectivityState.READY, ""),
        (ConnectivityState.READY, ""),
        (ConnectivityState.CONNECTING, ""),
        (ConnectivityState.FAILING, ""),
        (ConnectivityState.FAILING, "refused"),
        (ConnectivityState.FAILING, "refused"),
    ]:
        channel.pool.subchannel_changed(subchannel, state, reason)
    assert balancer.told[1:] == [
        Connected(A),
        Disconnected(A),
        Disconnected(A),
        Disconnected(A, "refused"),
    ]


def test_disconnect_closes_and_notifies_streams_and_balancer(
    balancer: Scripted, runtime: Runtime, channel: Channel
) -> None:
    subchannel = channel.pool.current[A]
    moved: list[str] = []
    channel.pool.register(subchannel, lambda: moved.append(A))
    balancer.actions[FailedOver] = [Disconnect(A)]
    channel.failed_over(subchannel, Failure.BROKEN)
    assert runtime.did[2:] == [("close", A)]
    assert moved == [A]
    assert balancer.told[-1] == Disconnected(A, "closed by the balancer")
    channel.pool.subchannel_changed(
        subchannel, ConnectivityState.READY, ""
    )  # late news of the old connection
    assert balancer.told[-1] == Disconnected(A, "closed by the balancer")
    balancer.actions[FailedOver] = [Connect(A)]
    channel.failed_over(subchannel, Failure.BROKEN)
    assert runtime.did[3:] == [("open", A)]


def test_a_graceful_disconnect_lets_calls_and_streams_end_first(
    balancer: Scripted, runtime: Runtime, channel: Channel
) -> None:
    first, second = (channel.pick(READ, 50.0) for _ in range(2))
    assert first is not None
    assert second is first
    moved: list[str] = []
    registration = channel.pool.register(first, lambda: moved.append(A))
    balancer.actions[FailedOver] = [Disconnect(A, graceful=True), Connect(A)]
    channel.failed_over(first, Failure.TIMED_OUT)
    assert runtime.did[2:] == [("open", A)]  # next to the old connection
    assert balancer.told[-1] == Disconnected(A, "closed by the balancer")
    later = channel.pick(READ, 50.0)
    assert later is not first
    channel.pool.subchannel_changed(
        first, ConnectivityState.READY, ""
    )  # its state no longer matters
    assert balancer.told[-1] == Disconnected(A, "closed by the balancer")
    channel.done(first, DoneInfo(READ, None, 0.1), 50.0)
    registration.leave()
    assert ("close", A) not in runtime.did
    channel.done(first, DoneInfo(READ, None, 0.1), 50.0)
    assert runtime.did[3:] == [("close", A)]
    assert moved == []


def test_a_stream_keeps_a_connection_open_that_was_closed_gracefully(
    balancer: Scripted, runtime: Runtime, channel: Channel
) -> None:
    """As clientv3 does (etcd#9212)."""
    subchannel = channel.pool.current[A]
    registration = channel.pool.register(subchannel, lambda: None)
    balancer.actions[FailedOver] = [Disconnect(A, graceful=True)]
    channel.failed_over(subchannel, Failure.TIMED_OUT)
    assert ("close", A) not in runtime.did
    assert channel.view()[A].streams == 1
    registration.leave()
    assert channel.view()[A].streams == 0
    assert runtime.did[2:] == [("close", A)]


def test_a_graceful_disconnect_of_an_idle_connection_closes_it_at_once(
    balancer: Scripted, runtime: Runtime, channel: Channel
) -> None:
    balancer.actions[FailedOver] = [Disconnect(A, graceful=True)]
    channel.failed_over(channel.pool.current[A], Failure.TIMED_OUT)
    assert runtime.did[2:] == [("close", A)]


def test_counts_outlive_a_connection(balancer: Scripted, channel: Channel) -> None:
    subchannel = channel.pick(READ, 50.0)
    assert subchannel is not None
    channel.done(subchannel, DoneInfo(READ, Failure.BROKEN, 0.1), 50.0)
    balancer.actions[FailedOver] = [Disconnect(A)]
    channel.failed_over(subchannel, Failure.BROKEN)
    view = channel.view()[A]
    assert (view.calls, view.failures) == (1, 1)


def test_closing_ends_what_is_left_on_connections_that_were_closed_gracefully(
    balancer: Scripted, runtime: Runtime, channel: Channel
) -> None:
    subchannel = channel.pool.current[A]
    ended: list[str] = []
    registration = channel.pool.register(subchannel, lambda: ended.append(A))
    balancer.actions[FailedOver] = [Disconnect(A, graceful=True)]
    channel.failed_over(subchannel, Failure.TIMED_OUT)
    assert subchannel in channel.close()
    assert ended == [A]
    registration.leave()
    assert ("close", A) not in runtime.did  # that is its closer's to do


def test_a_connection_that_is_made_while_the_client_closes_is_closed(
    balancer: Scripted, runtime: Runtime, channel: Channel, monkeypatch: pytest.MonkeyPatch
) -> None:
    opening = runtime.open

    def open_while_closing(subchannel: Subchannel, changed: weakref.WeakMethod[Any]) -> None:
        channel.close()
        opening(subchannel, changed)

    balancer.actions[FailedOver] = [Disconnect(A), Connect(A)]
    monkeypatch.setattr(runtime, "open", open_while_closing)
    channel.failed_over(channel.pool.current[A], Failure.BROKEN)
    assert runtime.did[2:] == [("close", A), ("open", A), ("close", A)]


def test_a_temporary_connection_is_opened_where_the_balancer_keeps_none(
    balancer: Scripted, runtime: Runtime, channel: Channel
) -> None:
    assert reach_now(channel, A) is channel.pool.current[A]
    balancer.actions[FailedOver] = [Disconnect(A)]
    channel.failed_over(channel.pool.current[A], Failure.BROKEN)
    subchannel = reach_now(channel, A)
    registration = channel.pool.register(subchannel, lambda: None)
    assert runtime.did[3:] == [("open", A)]
    assert subchannel is not channel.pool.current[A]
    told = len(balancer.told)
    channel.pool.subchannel_changed(subchannel, ConnectivityState.READY, "")
    assert len(balancer.told) == told
    registration.leave()
    assert runtime.did[4:] == [("close", A)]
    with pytest.raises(KeyError):
        reach_now(channel, "http://c:2379")


def test_callers_are_woken_before_connections_are_made_and_closed(
    balancer: Scripted, runtime: Runtime, channel: Channel
) -> None:
    channel.dispatcher.when_changed(
        channel.dispatcher.version, lambda: runtime.did.append(("woken", ""))
    )
    balancer.actions[FailedOver] = [Disconnect(B)]
    channel.failed_over(channel.pool.current[A], Failure.BROKEN)
    assert runtime.did[2:] == [("woken", ""), ("close", B)]


def test_a_call_on_a_closed_connection_counts_as_not_sent(
    runtime: Runtime, channel: Channel
) -> None:
    subchannel = channel.pool.current[A]
    runtime.close(subchannel)
    with pytest.raises(AttemptFailed, match="before the call was sent"):
        subchannel.callables[KV_RANGE]


def test_drain_notifies_only_that_connections_streams(balancer: Scripted, channel: Channel) -> None:
    moved: list[str] = []
    registration = channel.pool.register(channel.pool.current[A], lambda: moved.append(A))
    channel.pool.register(channel.pool.current[B], lambda: moved.append(B))
    balancer.actions_when_done = [Drain(A)]
    channel.done(channel.pool.current[A], DoneInfo(READ, None, 0.1), 50.0)
    assert moved == [A]
    registration.leave()
    assert channel.view()[A].streams == 0
    assert channel.view()[B].streams == 1


def test_probe_results_reach_the_balancer(
    balancer: Scripted, runtime: Runtime, channel: Channel
) -> None:
    balancer.actions_when_done = [Probe(B, timeout_seconds=1.0)]
    channel.done(channel.pool.current[A], DoneInfo(READ, None, 0.1), 50.0)
    assert ("probe", B) in runtime.did
    health = Health(serving=True, has_leader=False, learner=True, raft_term=4, leads=False)
    assert balancer.told[-1] == Probed(B, health)


def test_a_brief_probe_sends_one_request(
    balancer: Scripted, runtime: Runtime, channel: Channel
) -> None:
    balancer.actions_when_done = [Probe(B, timeout_seconds=1.0, linearizable=True, brief=True)]
    channel.done(channel.pool.current[A], DoneInfo(READ, None, 0.1), 50.0)
    assert ("brief probe", B) in runtime.did
    assert balancer.told[-1] == Probed(B, Health(serving=True))


def test_a_probe_may_use_a_dedicated_connection(
    balancer: Scripted, runtime: Runtime, channel: Channel
) -> None:
    balancer.actions_when_done = [Probe(B, timeout_seconds=1.0, fresh_connection=True)]
    channel.done(channel.pool.current[A], DoneInfo(READ, None, 0.1), 50.0)
    assert runtime.did[2:] == [("open", B), ("probe", B), ("close", B)]
    assert isinstance(balancer.told[-1], Probed)


def test_the_balancers_timer_fires(balancer: Scripted, runtime: Runtime, channel: Channel) -> None:
    balancer.actions_when_done = [SetBalancerTimer(60.0)]
    channel.done(channel.pool.current[A], DoneInfo(READ, None, 0.1), 50.0)
    assert runtime.did[-1] == ("wake_at", "60.0")
    assert runtime.wake is not None
    runtime.wake()
    assert balancer.told[-1] == TimerFired()


def test_actions_run_in_order_even_when_they_cause_new_ones(
    balancer: Scripted, runtime: Runtime, channel: Channel
) -> None:
    balancer.actions[FailedOver] = [Disconnect(A), Disconnect(B)]
    balancer.actions[Disconnected] = [Connect(A)]  # returned while B is still to be closed
    channel.failed_over(channel.pool.current[A], Failure.BROKEN)
    assert runtime.did[2:] == [("close", A), ("close", B), ("open", A)]


def test_picks_are_counted_on_completion(balancer: Scripted, channel: Channel) -> None:
    subchannel = channel.pick(READ, 50.0)
    assert subchannel is not None
    channel.done(subchannel, DoneInfo(READ, Failure.BROKEN, 0.5), 50.0)
    assert balancer.paid == [(A, Failure.BROKEN)]
    view = channel.view()[A]
    assert (view.calls, view.failures) == (1, 1)


def test_closing_ends_streams_rejects_calls_and_wakes_waiters(channel: Channel) -> None:
    ended: list[str] = []
    channel.pool.register(channel.pool.current[A], lambda: ended.append("stream"))
    channel.dispatcher.when_changed(channel.dispatcher.version, lambda: ended.append("waiter"))
    assert len(channel.close()) == 2
    assert ended == ["stream", "waiter"]
    assert channel.close() == []
    with pytest.raises(ClientClosed):
        channel.pick(READ, 0.0)
    with pytest.raises(ClientClosed):
        reach_now(channel, A)


def test_a_fork_invalidates_a_used_client_even_if_its_lock_was_held(
    channel: Channel,
) -> None:
    channel.dispatcher.lock.acquire()
    channel.forked()
    with pytest.raises(ClientClosed, match="forked"):
        channel.pick(READ, 0.0)


def test_a_fork_leaves_an_unused_client_alone(balancer: Scripted, runtime: Runtime) -> None:
    unused = Channel(balancer, runtime)
    unused.forked()
    unused.set_endpoints([Endpoint("a")])
    assert unused.pick(READ, 0.0) is not None


def test_many_threads_may_pick_and_complete(balancer: Scripted, channel: Channel) -> None:
    def work() -> None:
        for _ in range(500):
            subchannel = channel.pick(READ, 0.0)
            assert subchannel is not None
            channel.done(subchannel, DoneInfo(READ, None, 0.0), 0.0)

    threads = [threading.Thread(target=work) for _ in range(8)]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    assert channel.view()[A].calls == 4000
