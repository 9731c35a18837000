"""Endpoints that change while calls and streams are on them: the driver, in a runtime made up."""

import weakref
from random import Random
from typing import Any

import pytest

from etcd_pinwheel import ClientClosed
from etcd_pinwheel.balancers.api import (
    Connect,
    Disconnect,
    Disconnected,
    DoneInfo,
    Drain,
    EndpointsChanged,
    FailedOver,
    Failure,
    Probe,
)
from etcd_pinwheel.client.balancing import BUILT_IN
from etcd_pinwheel.client.channel.channel import Channel
from etcd_pinwheel.client.channel.endpoint_view import ConnectivityState
from etcd_pinwheel.client.channel.subchannel import StreamRegistration, Subchannel
from etcd_pinwheel.client.endpoints import Endpoint, Tls
from tests.support.client.harness import READ, StubRuntime
from tests.support.client.scripted import A, B, Runtime, Scripted
from tests.support.effort import scaled

C = "http://c:2379"
a, b, c = Endpoint("a"), Endpoint("b"), Endpoint("c")
NOW = 50.0


@pytest.fixture
def balancer() -> Scripted:
    return Scripted()


@pytest.fixture
def runtime() -> Runtime:
    return Runtime()


@pytest.fixture
def channel(balancer: Scripted, runtime: Runtime) -> Channel:
    """Connections to a and b, of which a is picked."""
    balancer.actions[EndpointsChanged] = [Connect(A), Connect(B)]
    made = Channel(balancer, runtime, lambda: NOW)
    made.set_endpoints([a, b])
    made.pool.subchannel_changed(made.pool.current[A], ConnectivityState.READY, "")
    runtime.did.clear()
    balancer.told.clear()
    return made


def pick(channel: Channel) -> Subchannel:
    subchannel = channel.pick(READ, NOW)
    assert subchannel is not None
    return subchannel


def test_calls_on_a_removed_endpoint_complete_normally(
    balancer: Scripted, runtime: Runtime, channel: Channel
) -> None:
    in_flight = pick(channel)
    balancer.actions[EndpointsChanged] = [Connect(B), Connect(C), Disconnect(A)]
    balancer.next = B
    channel.set_endpoints([b, c])
    assert runtime.did == [("open", C)]
    assert balancer.told == [
        EndpointsChanged((B, C)),
        Disconnected(A, "the endpoints have changed"),
    ]
    channel.done(in_flight, DoneInfo(READ, Failure.TIMED_OUT, 0.1), NOW)
    assert balancer.paid == [(A, Failure.TIMED_OUT)]
    assert runtime.did == [("open", C), ("close", A)]
    with pytest.raises(KeyError):
        channel.pool.current[A]


def test_an_idle_connection_is_closed_at_once(runtime: Runtime, channel: Channel) -> None:
    channel.set_endpoints([b])
    assert runtime.did == [("close", A)]


def test_streams_move_once_another_endpoint_is_ready(
    balancer: Scripted, runtime: Runtime, channel: Channel
) -> None:
    at_the_move: list[list[tuple[str, str]]] = []
    registration = channel.pool.register(
        channel.pool.current[A], lambda: at_the_move.append([*runtime.did])
    )
    stays = channel.pool.register(channel.pool.current[B], lambda: pytest.fail("moved"))
    balancer.actions[EndpointsChanged] = [Connect(B), Connect(C), Disconnect(A)]
    channel.set_endpoints([b, c])
    assert at_the_move == [[("open", C)]]
    registration.leave()
    assert runtime.did == [("open", C), ("close", A)]
    assert stays.subchannel is channel.pool.current[B]


def test_streams_on_a_draining_connection_move_too(
    balancer: Scripted, runtime: Runtime, channel: Channel
) -> None:
    moved: list[str] = []
    registration = channel.pool.register(channel.pool.current[A], lambda: moved.append(A))
    balancer.actions[FailedOver] = [Disconnect(A, graceful=True)]
    channel.failed_over(channel.pool.current[A], Failure.TIMED_OUT)
    assert moved == []
    channel.set_endpoints([b])
    assert moved == [A]
    registration.leave()
    assert runtime.did == [("close", A)]


def test_a_stream_opening_on_a_removed_endpoint_is_notified(channel: Channel) -> None:
    subchannel = pick(channel)
    channel.set_endpoints([b])
    moved: list[str] = []
    channel.pool.register(subchannel, lambda: moved.append(A))
    assert moved == [A]


def test_waiting_calls_wake_up_and_use_the_new_endpoints(
    balancer: Scripted, channel: Channel
) -> None:
    woken: list[str] = []
    channel.dispatcher.when_changed(channel.dispatcher.version, lambda: woken.append(C))
    channel.set_endpoints([c])
    assert woken == [C]
    balancer.next = C
    assert pick(channel).endpoint is c
    assert channel.size == 1


def test_an_endpoint_with_new_tls_settings_reconnects(balancer: Scripted, runtime: Runtime) -> None:
    first, other = (Endpoint("https://a", Tls(server_name=name)) for name in ("one", "two"))
    url = first.url
    balancer.next = url
    balancer.actions[EndpointsChanged] = [Connect(url)]
    channel = Channel(balancer, runtime, lambda: NOW)
    channel.set_endpoints([first])
    in_flight = pick(channel)
    channel.set_endpoints([other])
    assert runtime.did == [("open", url), ("open", url)]
    assert balancer.told[1:] == [
        EndpointsChanged((url,)),
        Disconnected(url, "the endpoints have changed"),
    ]
    assert pick(channel).endpoint is other
    channel.done(in_flight, DoneInfo(READ, None, 0.1), NOW)
    assert runtime.did[2:] == [("close", url)]


def test_the_balancer_may_decline_the_new_connection(balancer: Scripted, runtime: Runtime) -> None:
    first, other = (Endpoint("https://a", Tls(server_name=name)) for name in ("one", "two"))
    channel = Channel(balancer, runtime, lambda: NOW)
    balancer.actions[EndpointsChanged] = [Connect(first.url)]
    channel.set_endpoints([first])
    balancer.actions[Disconnected] = [Disconnect(first.url)]
    channel.set_endpoints([other])
    assert channel.pool.current[first.url].handle is None
    assert runtime.did.count(("open", first.url)) == runtime.did.count(("close", first.url))


def test_actions_for_removed_endpoints_are_ignored(
    balancer: Scripted, runtime: Runtime, channel: Channel
) -> None:
    balancer.actions[EndpointsChanged] = [Drain(A), Probe(A, 1.0), Connect(A), Disconnect(A)]
    subchannel = pick(channel)
    channel.set_endpoints([b])
    assert runtime.did == []
    channel.failed_over(subchannel, Failure.BROKEN)
    channel.pool.subchannel_changed(subchannel, ConnectivityState.FAILING, "late news")
    assert balancer.told[-1] == Disconnected(A, "the endpoints have changed")


def test_actions_run_in_the_order_of_their_events(
    balancer: Scripted, runtime: Runtime, channel: Channel
) -> None:
    """A second change comes in the midst of the first one."""
    opened = runtime.open

    def change_meanwhile(subchannel: Subchannel, changed: weakref.WeakMethod[Any]) -> None:
        runtime.open = opened  # type: ignore[method-assign]
        balancer.actions[EndpointsChanged] = [Connect(A)]
        channel.set_endpoints([a])
        opened(subchannel, changed)

    runtime.open = change_meanwhile  # type: ignore[method-assign]
    balancer.actions[EndpointsChanged] = [Connect(C), Disconnect(A), Disconnect(B)]
    channel.set_endpoints([c])
    assert channel.pool.current[A].handle is not None
    assert runtime.did.count(("open", C)) == runtime.did.count(("close", C)) == 1


def test_nothing_changes_once_closed(balancer: Scripted, channel: Channel) -> None:
    channel.close()
    with pytest.raises(ClientClosed):
        channel.set_endpoints([c])
    assert balancer.told == []


class Crowd(StubRuntime):
    """A runtime that records the peak number of connections."""

    most = 0

    def open(self, subchannel: Subchannel, changed: weakref.WeakMethod[Any]) -> None:
        super().open(subchannel, changed)
        self.most = max(self.most, len(self.open_links))


@pytest.mark.parametrize("policy", BUILT_IN)
@pytest.mark.scaled
def test_many_changes_leave_nothing_behind(policy: str) -> None:
    """With calls that outlast their endpoints, and streams that leave when they are told to."""
    random = Random(11)
    runtime = Crowd()
    channel = Channel(BUILT_IN[policy].balancer(random, {}), runtime, lambda: NOW)
    everybody = [Endpoint(f"10.0.0.{n}") for n in range(1, 100)]
    in_flight: list[Subchannel] = []
    registrations: list[StreamRegistration] = []
    for at in range(scaled(100, 1000)):
        chosen = random.sample(everybody, random.randint(1, 5))
        channel.set_endpoints(chosen)
        runtime.connect(channel)
        urls = {each.url for each in chosen}
        assert set(channel.view()) == urls
        subchannel = pick(channel)
        assert subchannel.endpoint.url in urls
        in_flight.append(subchannel)
        told = list[int]()
        registration = channel.pool.register(pick(channel), lambda told=told: told.append(1))  # type: ignore[misc]
        channel.done(registration.subchannel, DoneInfo(READ, None, 0.01), NOW)
        registrations.append(registration)
        channel.set_endpoints(everybody[-2:])
        runtime.connect(channel)
        assert told or registration.subchannel.endpoint in everybody[-2:], (
            at,
            registration.subchannel.endpoint,
        )
        for _ in range(len(registrations) - 3):
            registrations.pop(0).leave()
        for _ in range(len(in_flight) - 3):
            channel.done(in_flight.pop(0), DoneInfo(READ, None, 0.01), NOW)
    for registration in registrations:
        registration.leave()
    for subchannel in in_flight:
        channel.done(subchannel, DoneInfo(READ, None, 0.01), NOW)
    assert {subchannel.endpoint for subchannel in runtime.open_links} <= set(everybody[-2:])
    assert len(runtime.open_links) <= 2
    assert runtime.most <= 5 + 2 + 3 + 3
    assert len(channel.close()) == 2
