"""Fixtures that run one test with the sync client, the asyncio client and both transports."""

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
    """Select the built-in HTTP/2 transport, regardless of what other tests use."""
    monkeypatch.setenv("ETCD_PINWHEEL_TRANSPORT", "http2")


@pytest.fixture(scope="session")
def loop_threads() -> Iterator[Callable[[str], LoopThread]]:
    """Provide one shared loop of each kind, for async clients that tests drive as blocking ones."""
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
    """Return the loop that the test's ``api`` selects."""
    is_on_uvloop = request.node.callspec.params["api"] == "uvloop"
    return loop_threads("uvloop" if is_on_uvloop else "asyncio")


@pytest.fixture(params=["http2", "grpcio"])
def transport(request: pytest.FixtureRequest, monkeypatch: pytest.MonkeyPatch) -> str:
    """Select the transport for the test's clients, and for the programs that it starts."""
    if request.param == "grpcio":
        monkeypatch.setenv("ETCD_PINWHEEL_TRANSPORT", "grpcio")
    else:
        monkeypatch.delenv("ETCD_PINWHEEL_TRANSPORT", raising=False)
    return str(request.param)


@pytest.fixture
def connect(
    api: str, transport: str, request: pytest.FixtureRequest
) -> Iterator[Callable[..., Any]]:
    """Provide a factory for blocking or blocking-wrapped clients, which close with the test."""
    with ExitStack() as stack:
        if api == "sync":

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
    """Capture the clients' log events, as an application with structlog would."""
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
def api(request: pytest.FixtureRequest) -> str:
    """The client API under test. ``uvloop`` is the async client on that loop."""
    return "sync" if request.param == "sync" else "async"


@pytest.fixture
def work(api: str, request: pytest.FixtureRequest) -> Callable[[Any], Any]:
    """Adapt a blocking callback to the client API under test, as a coroutine for asyncio."""
    if api == "sync":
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
