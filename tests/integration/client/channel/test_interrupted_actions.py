"""What was interrupted, or failed for lack of a thread, is done by the next call.

Ctrl-C can come anywhere, and a thread may fail to start: neither may leave a client that cannot
connect any more, or connections that are never closed.
"""

from __future__ import annotations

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
    Need,
    Probe,
)
from etcd_pinwheel.client.aio.drivers.runtime import AsyncRuntime
from etcd_pinwheel.client.channel.channel import Connections, Link
from etcd_pinwheel.client.endpoints import Endpoint
from etcd_pinwheel.client.sync.drivers.runtime import SyncRuntime
from etcd_pinwheel.server_stub.local import LocalMember
from tests.support.client.scripted import A, B, Runtime, Scripted
from tests.support.waiting import sockets, wait_until

pytestmark = pytest.mark.release_independent

SOON = 30.0


class Interrupted(Runtime):
    """A runtime that is interrupted in the first action of one kind."""

    def __init__(self, action: str) -> None:
        super().__init__()
        self.action: str | None = action

    def open(self, link: Link, changed: weakref.WeakMethod[Any]) -> None:
        self.interrupt("open")
        super().open(link, changed)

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
    connections = Connections(balancer, runtime, lambda: 50.0)
    with pytest.raises(KeyboardInterrupt):
        connections.set_endpoints(ENDPOINTS)
    assert runtime.did == []
    connections.set_endpoints(ENDPOINTS)
    assert runtime.did == [("open", A), ("open", B)]


def connected(runtime: Runtime) -> tuple[Scripted, Connections]:
    balancer = Scripted()
    balancer.actions[EndpointsChanged] = [Connect(A), Connect(B)]
    connections = Connections(balancer, runtime, lambda: 50.0)
    connections.set_endpoints(ENDPOINTS)
    return balancer, connections


def test_a_call_without_an_endpoint_continues_interrupted_actions() -> None:
    balancer, connections = connected(runtime := Interrupted("spawn"))
    balancer.actions[FailedOver] = [Probe(B, 1.0), Disconnect(B), Connect(B)]
    with pytest.raises(KeyboardInterrupt):
        connections.failed_over(connections.link(B), Failure.BROKEN)
    assert runtime.did[2:] == []
    balancer.next = None
    assert connections.pick(Need.QUORUM, 50.0) is None
    assert runtime.did[2:] == [("probe", B), ("close", B), ("open", B)]
    assert connections.view()[B].streams == 0, "the interrupted probe has ended its registration"


def test_a_connection_is_closed_after_an_interrupted_drain() -> None:
    balancer, connections = connected(runtime := Runtime())
    link = connections.link(A)
    connections.register_stream(link, interrupt)
    balancer.actions[FailedOver] = [Disconnect(A), Drain(B)]
    with pytest.raises(KeyboardInterrupt):
        connections.failed_over(link, Failure.BROKEN)
    assert runtime.did[2:] == [("close", A)]
    assert balancer.told[-1] == Disconnected(A, "closed by the balancer")


def test_a_separate_connection_that_failed_to_open_is_forgotten() -> None:
    runtime = Runtime()
    _, connections = connected(runtime)
    runtime.open = lambda *_: interrupt()  # type: ignore[method-assign]
    with pytest.raises(KeyboardInterrupt):
        connections.visit(Endpoint("c"))
    assert {link.url for link in connections.close()} == {A, B}


def test_closing_again_returns_the_links_of_an_interrupted_close() -> None:
    _, connections = connected(Runtime())
    registration = connections.register_stream(connections.link(A), interrupt)
    with pytest.raises(KeyboardInterrupt):
        connections.close()
    registration.leave()
    assert {link.url for link in connections.close()} == {A, B}
    assert connections.close() == []


# With both clients


@pytest.mark.process
def test_a_call_outlasts_an_attempt_that_cannot_begin(
    server: LocalMember,
    face: str,
    connect: Callable[..., Any],
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    runtime = AsyncRuntime if face == "async" else SyncRuntime
    do_open, failures = runtime.open, ["can't start new thread"]

    def open_later(*link: Any) -> None:
        if failures:
            raise RuntimeError(failures.pop())
        do_open(*link)

    monkeypatch.setattr(runtime, "open", open_later)
    client = connect([server.endpoint])
    assert client.put("k", "v", timeout=SOON)
    assert not failures


@pytest.mark.process
def test_closing_that_is_interrupted_closes_the_connections(
    server: LocalMember, monkeypatch: pytest.MonkeyPatch
) -> None:
    before = sockets()
    client = Client([server.endpoint])
    watch = client.watch("k").open()
    opened = sockets() - before
    assert opened
    monkeypatch.setattr(client._streams, "join", interrupt)
    with pytest.raises(KeyboardInterrupt):
        client.close()
    monkeypatch.undo()
    assert wait_until(lambda: not opened & sockets())
    client.close()
    with pytest.raises(ClientClosed):
        watch.next_event()


@pytest.mark.process
async def test_closing_that_is_cancelled_ends_and_may_be_repeated(server: LocalMember) -> None:
    before = asyncio.all_tasks()
    client = AsyncClient([server.endpoint])
    async with client.watch("k"):
        closing = asyncio.create_task(client.close())
        await asyncio.sleep(0)
        closing.cancel()
        with pytest.raises(asyncio.CancelledError):
            await closing
        async with asyncio.timeout(SOON):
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


def open_one(runtime: SyncRuntime) -> Link:
    link, reports = Link(Endpoint("127.0.0.1:1")), Reports()
    runtime.open(link, weakref.WeakMethod(reports.changed))
    return link


@pytest.mark.process
def test_a_channel_that_cannot_be_watched_is_replaced(
    runtime: SyncRuntime, monkeypatch: pytest.MonkeyPatch
) -> None:
    link, reports = Link(Endpoint("127.0.0.1:1")), Reports()
    made: list[grpc.Channel] = []

    def subscribe(channel: grpc.Channel, *_: Any, **__: Any) -> None:
        made.append(channel)
        raise RuntimeError("can't start new thread")

    with monkeypatch.context() as patch:
        patch.setattr("grpc._channel.Channel.subscribe", subscribe)
        with pytest.raises(RuntimeError, match="new thread"):
            runtime.open(link, weakref.WeakMethod(reports.changed))
    with pytest.raises(ValueError, match="closed"):
        made[0].unary_unary("/any")(b"", timeout=1.0)
    assert link.channel is None
    runtime.open(link, weakref.WeakMethod(reports.changed))
    assert link.channel is not None
    runtime.close_all([link])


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
        assert first.channel is not None
        runtime.close_all([second])
        assert first.channel is second.channel is None
        runtime.close(third)
    runtime.close_all([])
    assert third.channel is None


@pytest.mark.process
@pytest.mark.parametrize("fails", [False, True])
def test_closing_waits_for_another_thread_that_closes(
    runtime: SyncRuntime, monkeypatch: pytest.MonkeyPatch, fails: bool
) -> None:
    first, second = open_one(runtime), open_one(runtime)
    open_still: list[Link] = []

    def close_all() -> None:
        runtime.close_all([second])
        open_still.extend(link for link in (first, second) if link.channel is not None)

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

    def fail(links: list[Link]) -> None:
        close_channels(links)
        begun.set()
        raise MemoryError

    channels = runtime._transport
    close_channels = channels._close_channels
    with monkeypatch.context() as patch:
        patch.setattr(channels, "_close_channels", fail)
        patch.setattr(threading, "excepthook", lambda _: None)
        runtime.close(first)
        assert begun.wait(SOON)
        runtime.close_all([])
    runtime.close_all([second])
    assert second.channel is None
