"""Servers and clients for the tests of the client: each live test runs on both of each."""

from __future__ import annotations

import asyncio
import inspect
import os
import threading
from collections.abc import AsyncIterator, Callable, Iterator, Mapping
from contextlib import AbstractContextManager, ExitStack, contextmanager
from functools import cache
from typing import Any

import pytest
import structlog
import uvloop
from real_etcds import ETCD

from etcd_pinwheel import AsyncClient, Client
from etcd_pinwheel.client import events
from etcd_pinwheel.client.events import Throttle
from etcd_pinwheel.server_stub.local import FaultProxy, LocalMember

BINARIES = {"etcd": ETCD, "ours": None}
QUICK = "--unsafe-no-fsync"
NewLoop = Callable[[], asyncio.AbstractEventLoop]
LOOPS: Mapping[str, NewLoop] = {
    "asyncio": asyncio.new_event_loop,
    "uvloop": uvloop.new_event_loop,
}
"""The event loops that the asyncio client runs on; uvicorn chooses uvloop if it is installed."""


def pytest_asyncio_loop_factories() -> Mapping[str, NewLoop]:
    """Run the tests that are coroutines on each loop."""
    return LOOPS


@pytest.fixture(params=list(LOOPS))
def new_loop(request: pytest.FixtureRequest) -> NewLoop:
    """Make an event loop, for tests that run one themselves."""
    return LOOPS[request.param]


@pytest.fixture(scope="session")
def members() -> Iterator[Callable[[str], LocalMember]]:
    """The long-lived member of each make; a dead one is started again."""
    alive: dict[str, LocalMember] = {}

    def living(make: str) -> LocalMember:
        if make not in alive:
            alive[make] = LocalMember(QUICK, binary=BINARIES[make])
        if not alive[make].is_alive:
            alive[make].start()
        return alive[make]

    yield living
    for member in alive.values():
        member.close()


@pytest.fixture
def no_variables(monkeypatch: pytest.MonkeyPatch) -> None:
    """Clear the client's environment variables, which some runs use to choose the transport."""
    for name in [name for name in os.environ if name.startswith("ETCD_PINWHEEL_")]:
        monkeypatch.delenv(name)


@pytest.fixture
def own_transport(monkeypatch: pytest.MonkeyPatch) -> None:
    """For what works only over the client's own HTTP/2, whatever the other tests use."""
    monkeypatch.setenv("ETCD_PINWHEEL_TRANSPORT", "http2")


@pytest.fixture(params=list(BINARIES))
def make(request: pytest.FixtureRequest) -> str:
    """Which server a test is about."""
    return str(request.param)


@pytest.fixture(scope="session")
def sweepers() -> Iterator[Callable[[LocalMember], Client]]:
    """A client for each long-lived member, to clean it between tests."""
    with ExitStack() as stack:
        clients: dict[str, Client] = {}

        def sweeper(member: LocalMember) -> Client:
            url = member.endpoint
            if url not in clients:
                client = Client([url], balancer="round_robin")  # nothing of it in the background
                clients[url] = stack.enter_context(client)
            return clients[url]

        yield sweeper


@pytest.fixture
def server(
    make: str,
    members: Callable[[str], LocalMember],
    sweepers: Callable[[LocalMember], Client],
) -> LocalMember:
    """A member that several tests use one after the other, emptied for each."""
    member = members(make)
    sweepers(member).delete("", prefix=True)
    return member


@pytest.fixture
def own_server(make: str) -> Iterator[LocalMember]:
    """A member of the test's own, to be killed, stopped and filled as it likes."""
    with LocalMember(QUICK, binary=BINARIES[make]) as member:
        yield member


@pytest.fixture
def paused() -> Callable[[LocalMember], AbstractContextManager[None]]:
    """Hold a member still within a ``with``: connected, and deaf."""

    @contextmanager
    def hold(member: LocalMember) -> Iterator[None]:
        member.pause()
        try:
            yield
        finally:
            member.resume()

    return hold


class LoopThread:
    """An event loop that runs in a thread of its own, for driving an AsyncClient from a test."""

    def __init__(self, new_loop: NewLoop = asyncio.new_event_loop) -> None:
        self.loop = new_loop()
        self._thread = threading.Thread(target=self.loop.run_forever)
        self._thread.start()

    def do(self, work: Callable[[], Any]) -> Any:
        """Call ``work`` on the loop and await what it returns, if that can be awaited."""

        async def done() -> Any:
            result = work()
            return await result if inspect.isawaitable(result) else result

        return asyncio.run_coroutine_threadsafe(done(), self.loop).result()

    def tasks(self) -> set[asyncio.Task[Any]]:
        """What is left on the loop."""

        async def others() -> set[asyncio.Task[Any]]:
            return asyncio.all_tasks() - {asyncio.current_task()}  # type: ignore[arg-type]

        return asyncio.run_coroutine_threadsafe(others(), self.loop).result()

    def close(self) -> None:
        self.loop.call_soon_threadsafe(self.loop.stop)
        self._thread.join()
        self.loop.close()


@cache
def _has_coroutines(kind: type) -> bool:
    """Whether objects of a type are of the client and have coroutine methods."""
    return "etcd_pinwheel" in kind.__module__ and any(
        inspect.iscoroutinefunction(member) or name in ("commit", "status", "list", "grant")
        for name, member in inspect.getmembers(kind, callable)
        if not name.startswith("__")
    )


class Blocked:
    """An object with coroutine methods, used as if they were blocking."""

    def __init__(self, inner: Any, thread: LoopThread) -> None:
        self._inner = inner
        self._thread = thread

    def __getattr__(self, name: str) -> Any:
        value = getattr(self._inner, name)
        if not callable(value):
            return self._blocked(value)

        def method(*args: Any, **kwargs: Any) -> Any:
            bare = [_bare(each) for each in args]
            named = {name: _bare(each) for name, each in kwargs.items()}
            return self._blocked(self._thread.do(lambda: value(*bare, **named)))

        return method

    def _blocked(self, value: Any) -> Any:
        if _has_coroutines(type(value)):
            return Blocked(value, self._thread)
        is_generator = isinstance(value, AsyncIterator) and not hasattr(value, "__aenter__")
        return self._each(value) if is_generator else value

    def _each(self, values: AsyncIterator[Any]) -> Iterator[Any]:
        end = object()
        while (value := self._thread.do(lambda: anext(values, end))) is not end:
            yield self._blocked(value)

    def __iter__(self) -> Iterator[Any]:
        if hasattr(self._inner, "__iter__"):  # a mapping
            return iter(self._inner)
        return self._each(self._thread.do(lambda: aiter(self._inner)))

    def __getitem__(self, key: Any) -> Any:
        return self._inner[key]

    def __len__(self) -> int:
        return len(self._inner)

    def __contains__(self, key: Any) -> bool:
        return key in self._inner

    def __enter__(self) -> Any:
        entered = self._thread.do(lambda: self._inner.__aenter__())
        return self if entered is self._inner else self._blocked(entered)

    def __exit__(self, *error: Any) -> None:
        self._thread.do(lambda: self._inner.__aexit__(*error))


def _bare(value: Any) -> Any:
    return value._inner if isinstance(value, Blocked) else value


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


@pytest.fixture(params=["sync", "async", "uvloop"])
def face(request: pytest.FixtureRequest) -> str:
    """Which of the two clients a test drives: ``uvloop`` is the async one, on that loop."""
    return "sync" if request.param == "sync" else "async"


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


def _assert_no_new_tasks(thread: LoopThread, before: set[asyncio.Task[Any]]) -> None:
    assert thread.tasks() <= before


@pytest.fixture
def etcd(server: LocalMember, connect: Callable[..., Any]) -> Any:
    """A client of the server."""
    return connect([server.endpoint])


@pytest.fixture
def proxy(server: LocalMember) -> Iterator[FaultProxy]:
    """A connection to the server that can be made to fail."""
    with FaultProxy(server.endpoint) as proxy:
        yield proxy


@pytest.fixture
def direct(server: LocalMember) -> Iterator[Client]:
    """A client that reads and writes beside the proxy, whatever the proxy does.

    Its policy sets no timers, for some tests count threads.
    """
    with Client([server.endpoint], balancer="round_robin") as client:
        yield client


@pytest.fixture
def logged(monkeypatch: pytest.MonkeyPatch) -> Iterator[list[dict[str, Any]]]:
    """What clients report, to an application that has configured structlog."""
    monkeypatch.setattr(events, "_throttle", Throttle(0.0))
    structlog.configure()
    with structlog.testing.capture_logs() as lines:
        yield lines  # type: ignore[misc]
    structlog.reset_defaults()


@pytest.hookimpl(tryfirst=True)  # before the sample for `make test` is chosen
def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    """Let one kind of client log in at our server: all kinds do at etcd, which asks the same."""
    kept, left_out = [], []
    for item in items:
        kind = getattr(item, "callspec", None)
        values = kind.params if kind is not None else {}
        repeats = (
            values.get("make") == "ours"
            and hasattr(getattr(item, "module", None), "secured")
            and (values.get("face"), values.get("transport")) != ("async", "http2")
        )
        (left_out if repeats else kept).append(item)
    if left_out:
        config.hook.pytest_deselected(items=left_out)
        items[:] = kept
