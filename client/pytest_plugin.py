"""The client fixtures, which complement the bundled server's fixtures.

Every pytest run loads this module, so it imports the clients and asyncio only on first use.
"""

from __future__ import annotations

import sys
from collections.abc import AsyncIterator, Iterator
from types import ModuleType
from typing import TYPE_CHECKING, Any, Final

import pytest

if TYPE_CHECKING:
    from asyncio import AbstractEventLoop

    from .aio.client import AsyncClient
    from .sync.client import Client

_LOOP_SCOPES: Final = ("function", "class", "module", "package", "session")
_LOOPS_PLUGIN: Final = "etcd-pinwheel-loops"


@pytest.fixture
def etcd_client(request: pytest.FixtureRequest) -> Iterator[Client]:
    """Provide a client for ``etcd_cluster`` if the test uses it, and for ``etcd_member`` otherwise.

    Args:
        request: The requesting test, supplied by pytest.

    Yields:
        A blocking client that is closed when the test ends.
    """
    from .sync.client import Client

    with Client(**_settings(request)) as client:
        yield client


@pytest.fixture
def etcd_async_client(request: pytest.FixtureRequest) -> Iterator[AsyncClient]:
    """Provide an asyncio client for ``etcd_cluster`` if the test uses it, or for ``etcd_member``.

    It works with pytest-asyncio and with anyio's asyncio backend. In a test with the
    ``etcd_simulation`` marker, it connects to all members of the simulated cluster.

    Args:
        request: The requesting test, supplied by pytest.

    Yields:
        A client that is closed on the test's event loop when the test ends.
    """
    # This is not an async fixture, which would belong to one plugin and to one loop scope.
    import asyncio

    from .aio.client import AsyncClient

    if request.node.get_closest_marker("etcd_simulation"):
        simulation = request.getfixturevalue("_etcd_simulation")
        client = AsyncClient(simulation.cluster.endpoints)
        simulation.cleanup.push_async_callback(client.close)
        yield client
        return
    loop = _test_loop(request)
    client = AsyncClient(**_settings(request))
    yield client
    if loop is None:
        asyncio.run(client.close())
    else:
        loop.run_until_complete(client.close())


def _settings(request: pytest.FixtureRequest) -> dict[str, Any]:
    """Start the test's cluster or member, and return the arguments for a client of it."""
    if "etcd_cluster" in request.fixturenames:
        server = request.getfixturevalue("etcd_cluster")
        endpoints = server.endpoints
    else:
        server = request.getfixturevalue("etcd_member")
        endpoints = [server.endpoint]
    # A project may override those fixtures with objects that have only the endpoints.
    return {"endpoints": endpoints, **getattr(server, "client_settings", {})}


def _test_loop(request: pytest.FixtureRequest) -> AbstractEventLoop | None:
    """Return the loop that will run the test, and keep it open until the requester's teardown."""
    marker = request.node.get_closest_marker("asyncio")
    if marker is not None and request.config.pluginmanager.has_plugin(_LOOPS_PLUGIN):
        scope = marker.kwargs.get("loop_scope") or marker.kwargs.get("scope")
        name = f"_etcd_{scope or request.config.getini('asyncio_default_test_loop_scope')}_loop"
    elif marker is not None and "event_loop" in request.fixturenames:  # pytest-asyncio before 1.0
        name = "event_loop"
    elif "anyio_backend" in request.fixturenames:
        if (backend := request.getfixturevalue("anyio_backend_name")) != "asyncio":
            pytest.skip(f"etcd_async_client requires anyio's asyncio backend; got {backend!r}")
        name = "_etcd_anyio_loop"
    else:
        return None
    loop: AbstractEventLoop = request.getfixturevalue(name)
    return loop


@pytest.fixture
async def _etcd_anyio_loop() -> AsyncIterator[AbstractEventLoop]:
    import asyncio

    yield asyncio.get_running_loop()  # noqa: PT022 (anyio keeps its loop open for a generator)


def pytest_configure(config: pytest.Config) -> None:
    """Register a fixture for each loop scope of pytest-asyncio, if that plugin is active."""
    plugin = sys.modules.get("pytest_asyncio.plugin")
    if plugin is None or not config.pluginmanager.is_registered(plugin):
        return
    if hasattr(plugin, "event_loop"):  # Before 1.0, it has such a fixture itself.
        return
    fixtures = ModuleType(_LOOPS_PLUGIN)
    for scope in _LOOP_SCOPES:
        # It is not async, so that anyio does not take it over when both plugins claim a test.
        def current_loop() -> AbstractEventLoop:
            import asyncio

            return asyncio.get_event_loop()

        name = f"_etcd_{scope}_loop"
        setattr(fixtures, name, plugin.fixture(current_loop, loop_scope=scope, name=name))
    config.pluginmanager.register(fixtures, _LOOPS_PLUGIN)
