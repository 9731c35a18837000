"""Fixtures that run one test with the sync client, the asyncio client and both transports."""

from __future__ import annotations

import asyncio
import os
from collections.abc import Callable, Iterator
from contextlib import ExitStack
from functools import cache
from typing import Any

import pytest
import structlog

from etcd_pinwheel import AsyncClient, Client
from etcd_pinwheel.client.runtime import events
from etcd_pinwheel.client.runtime.events import Throttle
from etcd_pinwheel.server_stub.local import LocalMember
from tests.support.client.blocking import (
    LOOPS,
    Blocked,
    LoopThread,
    NewLoop,
    _has_coroutines,
)


@pytest.fixture
def no_variables(monkeypatch: pytest.MonkeyPatch) -> None:
    """Clear the client's environment variables, which some runs use to choose the transport."""
    for name in [name for name in os.environ if name.startswith("ETCD_PINWHEEL_")]:
        monkeypatch.delenv(name)


@pytest.fixture
def own_transport(monkeypatch: pytest.MonkeyPatch) -> None:
    """For what works only over the client's own HTTP/2, whatever the other tests use."""
    monkeypatch.setenv("ETCD_PINWHEEL_TRANSPORT", "http2")


@pytest.fixture(scope="session")
def loop_threads() -> Iterator[Callable[[str], LoopThread]]:
    """The loops of all async clients that are driven as if blocking, one of each kind."""
    with ExitStack() as stack:

        @cache
        def thread_of(kind: str) -> LoopThread:
            thread = LoopThread(LOOPS[kind])
            stack.callback(thread.close)
            return thread

        yield thread_of


@pytest.fixture
def loop_thread(
    loop_threads: Callable[[str], LoopThread], request: pytest.FixtureRequest
) -> LoopThread:
    """The loop that the test's face names."""
    is_on_uvloop = request.node.callspec.params["face"] == "uvloop"
    return loop_threads("uvloop" if is_on_uvloop else "asyncio")


@pytest.fixture(params=["http2", "grpcio"])
def transport(request: pytest.FixtureRequest, monkeypatch: pytest.MonkeyPatch) -> str:
    """What carries the calls of all clients in a test, and in the programs that it starts."""
    if request.param == "grpcio":
        monkeypatch.setenv("ETCD_PINWHEEL_TRANSPORT", "grpcio")
    else:
        monkeypatch.delenv("ETCD_PINWHEEL_TRANSPORT", raising=False)
    return str(request.param)


@pytest.fixture
def connect(
    face: str, transport: str, request: pytest.FixtureRequest
) -> Iterator[Callable[..., Any]]:
    """Make clients of either face, to be used as if blocking; all are closed with the test."""
    with ExitStack() as stack:
        if face == "sync":

            def connect_one(*args: Any, **settings: Any) -> Any:
                client = Client(*args, **settings)
                stack.callback(client.close)
                return client

        else:
            thread: LoopThread = request.getfixturevalue("loop_thread")
            before = thread.tasks()
            stack.callback(lambda: _assert_no_new_tasks(thread, before))

            def connect_one(*args: Any, **settings: Any) -> Any:
                client = AsyncClient(*args, **settings)
                stack.callback(lambda: thread.do(client.close))
                return Blocked(client, thread)

        yield connect_one


def _assert_no_new_tasks(thread: LoopThread, before: set[asyncio.Task[Any]]) -> None:
    assert thread.tasks() <= before


@pytest.fixture
def etcd(server: LocalMember, connect: Callable[..., Any]) -> Any:
    """A client of the server."""
    return connect([server.endpoint])


@pytest.fixture
def logged(monkeypatch: pytest.MonkeyPatch) -> Iterator[list[dict[str, Any]]]:
    """What clients report, to an application that has configured structlog."""
    monkeypatch.setattr(events, "_throttle", Throttle(0.0))
    structlog.configure()
    with structlog.testing.capture_logs() as lines:
        yield lines  # type: ignore[misc]
    structlog.reset_defaults()


@pytest.fixture(params=list(LOOPS))
def new_loop(request: pytest.FixtureRequest) -> NewLoop:
    """Make an event loop, for tests that run one themselves."""
    return LOOPS[request.param]


@pytest.fixture(params=["sync", "async", "uvloop"])
def face(request: pytest.FixtureRequest) -> str:
    """Which of the two clients a test drives: ``uvloop`` is the async one, on that loop."""
    return "sync" if request.param == "sync" else "async"


@pytest.fixture
def work(face: str, request: pytest.FixtureRequest) -> Callable[[Any], Any]:
    """Make a blocking function what this face of the client calls: for asyncio, a coroutine."""
    if face == "sync":
        return lambda function: function
    thread: LoopThread = request.getfixturevalue("loop_thread")

    def awaitable(function: Any) -> Any:
        async def called(*args: Any) -> Any:
            blocked = (
                Blocked(each, thread) if _has_coroutines(type(each)) else each for each in args
            )
            return await asyncio.to_thread(function, *blocked)

        return called

    return awaitable
