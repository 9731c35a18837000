"""The next call completes work that was interrupted, or that failed for lack of a thread.

Ctrl-C can come anywhere, and a thread may fail to start: neither may leave a client that cannot
connect any more, or connections that are never closed.
"""

import asyncio
import threading
import weakref
from collections.abc import Callable
from typing import Any

import grpc
import pytest

from etcd_pinwheel import AsyncClient, Client, ClientClosed, Config
from etcd_pinwheel.balancers.api import (
    Connect,
    Disconnect,
    Disconnected,
    Drain,
    EndpointsChanged,
    FailedOver,
    Failure,
    Probe,
)
from etcd_pinwheel.client.aio.drivers.runtime import AsyncRuntime
from etcd_pinwheel.client.channel.channel import Channel
from etcd_pinwheel.client.channel.subchannel import Subchannel
from etcd_pinwheel.client.channel.targets import visit
from etcd_pinwheel.client.endpoints import Endpoint
from etcd_pinwheel.client.sync.drivers.runtime import SyncRuntime
from etcd_pinwheel.server_stub.local import LocalMember
from tests.support.client.harness import READ
from tests.support.client.scripted import A, B, Runtime, Scripted
from tests.support.waiting import eventually, sockets

pytestmark = pytest.mark.release_independent

WAIT_SECONDS = 30.0


class Interrupted(Runtime):
    """A runtime that is interrupted in the first action of one kind."""

    def __init__(self, action: str) -> None:
        super().__init__()
        self.action: str | None = action

    def open(self, subchannel: Subchannel, changed: weakref.WeakMethod[Any]) -> None:
        self.interrupt("open")
        super().open(subchannel, changed)

    def spawn(self, *flow: Any) -> None:
        self.interrupt("spawn")
        super().spawn(*flow)

    def interrupt(self, action: str) -> None:
        if action == self.action:
            self.action = None
            raise KeyboardInterrupt


def interrupt() -> None:
    raise KeyboardInterrupt


ENDPOINTS = [Endpoint("a"), Endpoint("b")]


def test_connecting_continues_after_an_interrupted_attempt() -> None:
    balancer, runtime = Scripted(), Interrupted("open")
    balancer.actions[EndpointsChanged] = [Connect(A), Connect(B)]
    channel = Channel(balancer, runtime, lambda: 50.0)
    with pytest.raises(KeyboardInterrupt):
        channel.set_endpoints(ENDPOINTS)
    assert runtime.did == []
    channel.set_endpoints(ENDPOINTS)
    assert runtime.did == [("open", A), ("open", B)]


def connected(runtime: Runtime) -> tuple[Scripted, Channel]:
    balancer = Scripted()
    balancer.actions[EndpointsChanged] = [Connect(A), Connect(B)]
    channel = Channel(balancer, runtime, lambda: 50.0)
    channel.set_endpoints(ENDPOINTS)
    return balancer, channel


def test_a_call_without_an_endpoint_continues_interrupted_actions() -> None:
    balancer, channel = connected(runtime := Interrupted("spawn"))
    balancer.actions[FailedOver] = [Probe(B, 1.0), Disconnect(B), Connect(B)]
    with pytest.raises(KeyboardInterrupt):
        channel.failed_over(channel.pool.current[B], Failure.BROKEN)
    assert runtime.did[2:] == []
    balancer.next = None
    assert channel.pick(READ, 50.0) is None
    assert runtime.did[2:] == [("probe", B), ("close", B), ("open", B)]
    assert channel.view()[B].streams == 0, "the interrupted probe has ended its registration"


def test_a_connection_is_closed_after_an_interrupted_drain() -> None:
    balancer, channel = connected(runtime := Runtime())
    subchannel = channel.pool.current[A]
    channel.pool.register(subchannel, interrupt)
    balancer.actions[FailedOver] = [Disconnect(A), Drain(B)]
    with pytest.raises(KeyboardInterrupt):
        channel.failed_over(subchannel, Failure.BROKEN)
    assert runtime.did[2:] == [("close", A)]
    assert balancer.told[-1] == Disconnected(A, "closed by the balancer")


def test_a_separate_connection_that_failed_to_open_is_forgotten() -> None:
    runtime = Runtime()
    _, channel = connected(runtime)
    runtime.open = lambda *_: interrupt()  # type: ignore[method-assign]
    with pytest.raises(KeyboardInterrupt):
        visit(channel, Endpoint("c"))
    assert {subchannel.url for subchannel in channel.close()} == {A, B}


def test_closing_again_releases_the_connections_of_an_interrupted_close() -> None:
    _, channel = connected(Runtime())
    registration = channel.pool.register(channel.pool.current[A], interrupt)
    with pytest.raises(KeyboardInterrupt):
        channel.close()
    registration.leave()
    assert {subchannel.url for subchannel in channel.close()} == {A, B}
    assert channel.close() == []


# With both clients


@pytest.mark.process
def test_a_call_survives_a_connection_attempt_that_cannot_start(
    server: LocalMember,
    api: str,
    connect: Callable[..., Any],
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    runtime = AsyncRuntime if api == "async" else SyncRuntime
    do_open, failures = runtime.open, ["can't start new thread"]

    def open_later(*subchannel: Any) -> None:
        if failures:
            raise RuntimeError(failures.pop())
        do_open(*subchannel)

    monkeypatch.setattr(runtime, "open", open_later)
    client = connect([server.endpoint])
    assert client.put("k", "v", timeout=WAIT_SECONDS)
    assert not failures


@pytest.mark.process
def test_a_grpcio_call_that_could_be_raced_needs_no_thread(server, monkeypatch):
    def fail(_):
        raise RuntimeError("can't start new thread")

    with Client([server.endpoint], transport="grpcio", timeout=WAIT_SECONDS) as client:
        client.put("k", "v")
        with monkeypatch.context() as patch:
            patch.setattr(threading.Thread, "start", fail)
            assert len(client.get_prefix("k")) == 1
        assert len(client.get_prefix("k")) == 1


@pytest.mark.process
def test_a_spare_that_is_closed_while_it_opens_does_not_leak(server, monkeypatch):
    with Client([server.endpoint], timeout=WAIT_SECONDS) as client:
        client.put("k", "v")
        channel, runtime, opened = client._core.caller.channel, client._core.runtime, []
        do_open, spare = runtime.open, channel._supervisor._spare

        def close_and_open(subchannel, changed):
            with channel.dispatcher.lock:
                spare._close()  # as another thread does at the next trial
            channel.pool.close_if_idle(subchannel)
            do_open(subchannel, changed)
            opened.append(subchannel)

        monkeypatch.setattr(runtime, "open", close_and_open)
        with channel.dispatcher.lock:
            spare._dial(*channel.pool.current.values(), channel.dispatcher.clock())
        channel.dispatcher.run()
        eventually(lambda: opened[0].handle is None)


@pytest.mark.process
def test_closing_that_is_interrupted_closes_the_connections(
    server: LocalMember, monkeypatch: pytest.MonkeyPatch
) -> None:
    before = sockets()
    client = Client([server.endpoint])
    watch = client.watch("k").open()
    opened = sockets() - before
    assert opened
    monkeypatch.setattr(client._core, "join", interrupt)
    with pytest.raises(KeyboardInterrupt):
        client.close()
    monkeypatch.undo()
    eventually(lambda: not opened & sockets())
    client.close()
    with pytest.raises(ClientClosed):
        watch.next_event()


@pytest.mark.process
async def test_a_canceled_close_can_be_repeated(server: LocalMember) -> None:
    before = asyncio.all_tasks()
    client = AsyncClient([server.endpoint])
    async with client.watch("k"):
        closing = asyncio.create_task(client.close())
        await asyncio.sleep(0)
        closing.cancel()
        with pytest.raises(asyncio.CancelledError):
            await closing
        async with asyncio.timeout(WAIT_SECONDS):
            await client.close()
        assert asyncio.all_tasks() == before


# Threads


@pytest.fixture
def runtime() -> SyncRuntime:
    """A runtime whose endpoint has no server."""
    return SyncRuntime(Config(endpoints=(Endpoint("127.0.0.1:1"),), transport="grpcio"))


class Reports:
    def changed(self, *report: Any) -> None:
        pass


def open_one(runtime: SyncRuntime) -> Subchannel:
    subchannel, reports = Subchannel(Endpoint("127.0.0.1:1")), Reports()
    runtime.open(subchannel, weakref.WeakMethod(reports.changed))
    return subchannel


@pytest.mark.process
def test_a_channel_that_cannot_be_watched_is_replaced(
    runtime: SyncRuntime, monkeypatch: pytest.MonkeyPatch
) -> None:
    subchannel, reports = Subchannel(Endpoint("127.0.0.1:1")), Reports()
    made: list[grpc.Channel] = []

    def subscribe(channel: grpc.Channel, *_: Any, **__: Any) -> None:
        made.append(channel)
        raise RuntimeError("can't start new thread")

    with monkeypatch.context() as patch:
        patch.setattr("grpc._channel.Channel.subscribe", subscribe)
        with pytest.raises(RuntimeError, match="new thread"):
            runtime.open(subchannel, weakref.WeakMethod(reports.changed))
    with pytest.raises(ValueError, match="closed"):
        made[0].unary_unary("/any")(b"", timeout=1.0)
    assert subchannel.handle is None
    runtime.open(subchannel, weakref.WeakMethod(reports.changed))
    assert subchannel.handle is not None
    runtime.close_all([subchannel])


@pytest.mark.process
def test_without_a_thread_to_close_it_a_channel_is_closed_later(
    runtime: SyncRuntime, monkeypatch: pytest.MonkeyPatch
) -> None:
    start = threading.Thread.start

    def no_thread(thread: threading.Thread) -> None:
        if thread.name == "etcd-pinwheel":  # grpc's own threads start
            raise RuntimeError("can't start new thread")
        start(thread)

    first, second, third = (open_one(runtime) for _ in range(3))
    with monkeypatch.context() as patch:
        patch.setattr(threading.Thread, "start", no_thread)
        runtime.close(first)
        assert first.handle is not None
        runtime.close_all([second])
        assert first.handle is second.handle is None
        runtime.close(third)
    runtime.close_all([])
    assert third.handle is None


@pytest.mark.process
@pytest.mark.parametrize("fails", [False, True])
def test_closing_waits_for_another_thread_that_closes(
    runtime: SyncRuntime, monkeypatch: pytest.MonkeyPatch, fails: bool
) -> None:
    first, second = open_one(runtime), open_one(runtime)
    open_still: list[Subchannel] = []

    def close_all() -> None:
        runtime.close_all([second])
        open_still.extend(
            subchannel for subchannel in (first, second) if subchannel.handle is not None
        )

    start, other = threading.Thread.start, threading.Thread(target=close_all)

    def meanwhile(thread: threading.Thread) -> None:
        if thread.name == "etcd-pinwheel" and not other.ident:
            start(other)
            other.join(0.2)  # it could end here, and must not
            if fails:
                raise RuntimeError("can't start new thread")
        start(thread)

    with monkeypatch.context() as patch:
        patch.setattr(threading.Thread, "start", meanwhile)
        runtime.close(first)
        other.join()
    assert open_still == []


@pytest.mark.process
def test_closing_works_after_another_thread_failed_to(
    runtime: SyncRuntime, monkeypatch: pytest.MonkeyPatch
) -> None:
    first, second = open_one(runtime), open_one(runtime)
    begun = threading.Event()

    def fail(subchannels: list[Subchannel]) -> None:
        close_channels(subchannels)
        begun.set()
        raise MemoryError

    channels = runtime._transport
    close_channels = channels._close_channels
    with monkeypatch.context() as patch:
        patch.setattr(channels, "_close_channels", fail)
        patch.setattr(threading, "excepthook", lambda _: None)
        runtime.close(first)
        assert begun.wait(WAIT_SECONDS)
        runtime.close_all([])
    runtime.close_all([second])
    assert second.handle is None
