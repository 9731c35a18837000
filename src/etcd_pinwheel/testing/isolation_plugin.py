"""The pytest plugin that ``--etcd-isolate`` loads. It runs the test server and resets its store.

Isolation lasts until the process exits, because ``atexit`` handlers may use or create clients.
"""

import asyncio
import atexit
import warnings
from collections.abc import Generator, Iterator
from functools import cache, partial
from inspect import iscoroutinefunction
from itertools import count
from typing import Any, Final

import pytest

from ..base import isolation
from ..client.errors import EtcdError
from ..server_stub.local.errors import LocalMemberError
from ..server_stub.local.resettable_server import ResettableServer
lazy from ..client.core.service_base import whole_core

RESYNC_SECONDS: Final = 15.0
"""The time that a recipe gets to follow a reset. It exceeds the longest backoff of a watch loop."""


class Store:
    """The test server's store, and the copies of its data in this process."""

    def __init__(self, server: ResettableServer) -> None:
        self._server = server
        self._isolation = isolation.activate(server.url, server.directory)
        self._layers = count()
        self._revision = 0

    def begin_layer(self) -> int:
        """Start recording changes that outlast a test, and return the number of their layer."""
        layer = next(self._layers)
        self._call("begin", layer=layer)
        return layer

    def end_layer(self, layer: int) -> None:
        """Make the recorded changes part of the state that each test starts with."""
        clients = list(isolation.clients)
        held = [lease.id for client in clients for lease in list(client._core.shared.leases)]
        self._call("end", layer=layer, held=held)

    def reset(self, dropped_layer: int | None = None) -> None:
        """Undo all changes outside the layers, and wait until the open recipes have followed."""
        self._isolation.is_resetting = True
        try:
            known, self._revision = self._revision, self._call("restore", dropped=dropped_layer)
            if self._revision != known:
                for recipe in self._recipes():
                    self._resync(recipe)
        finally:
            self._isolation.is_resetting = False

    def _call(self, method: str, **arguments: Any) -> Any:
        # An open registration would write its keys again at some point of the next test.
        leases = [getattr(recipe, "_lease", None) for recipe in self._recipes()]
        ignored = [lease.id for lease in leases if lease is not None]
        return self._server.call(method, ignored=ignored, **arguments)

    def _recipes(self) -> list[Any]:
        """Return the running recipes that use the test server."""
        return [
            recipe
            for reference in self._isolation.recipes.valuerefs()  # another thread may add one
            if (recipe := reference()) is not None
            and not recipe._watch_loop.is_over
            and whole_core(recipe._core).runtime.endpoint_set.destination() == self._server.url
            and not ((loop := _loop_of(recipe)) and loop.is_closed())
        ]

    def _resync(self, recipe: Any) -> None:
        resync = partial(recipe._resync, RESYNC_SECONDS)
        try:
            if (loop := _loop_of(recipe)) is None:
                resync()
            elif loop.is_running():
                asyncio.run_coroutine_threadsafe(resync(), loop).result(RESYNC_SECONDS)
            else:
                loop.run_until_complete(resync())
        except (EtcdError, TimeoutError) as error:
            if not recipe._watch_loop.is_over:
                del self._isolation.recipes[id(recipe)]  # do not wait for it after every test
                text = f"{recipe!r} may keep data from earlier tests: {error!r}"
                warnings.warn(pytest.PytestWarning(text), stacklevel=1)


class IsolationPlugin:
    """The hooks that decide how long each write to the test server lasts."""

    def __init__(self) -> None:
        self._store = _start()
        self._imports: int | None = self._store.begin_layer()

    @pytest.hookimpl(tryfirst=True)
    def pytest_runtest_protocol(self) -> None:
        """Keep everything that was written before the first test."""
        if self._imports is not None:
            self._store.end_layer(self._imports)
            self._imports = None

    @pytest.hookimpl(wrapper=True)
    def pytest_fixture_setup(self, request: pytest.FixtureRequest) -> Generator[None, Any, Any]:
        """Keep the writes of a fixture that several tests share, until its teardown has run."""
        if request.scope == "function":
            return (yield)
        layer = self._store.begin_layer()
        request.addfinalizer(partial(self._store.reset, layer))
        try:
            return (yield)
        finally:
            self._store.end_layer(layer)

    @pytest.fixture(autouse=True)
    def _etcd_reset(self) -> Iterator[None]:
        yield
        self._store.reset()

    def pytest_report_header(self) -> str:
        """Show that the option is in effect."""
        return "etcd: clients are redirected to a test server"


@cache
def _start() -> Store:
    """Start the test server of this process. Raises ``pytest.UsageError``."""
    if early := [each for each in list(isolation.clients) if not each._core.closed]:
        raise pytest.UsageError(
            f"--etcd-isolate cannot redirect {early[0]!r}, which was created before pytest read its"
            " options; import your application from conftest.py instead of from a plugin"
        )
    try:
        server = ResettableServer()
    except LocalMemberError as error:
        raise pytest.UsageError(f"--etcd-isolate: {error}") from None
    atexit.register(server.close)  # runs after the handlers that the application registers later
    return Store(server)


def _loop_of(recipe: Any) -> asyncio.AbstractEventLoop | None:
    return whole_core(recipe._core).runtime._loop if iscoroutinefunction(recipe._resync) else None
