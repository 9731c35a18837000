"""The ``--etcd-isolate`` option, and the client fixtures that complement the server's fixtures.

Every pytest run loads this module, so it imports the clients and asyncio only on first use.
"""

import sys
from collections.abc import AsyncIterator, Iterator
from importlib import import_module
from types import ModuleType
from typing import TYPE_CHECKING, Any, Final

import pytest

if TYPE_CHECKING:  # pytest reads every attribute of a plugin, which would resolve a lazy import
    from asyncio import AbstractEventLoop

    from .aio.client import AsyncClient
    from .sync.client import Client

_LOOP_SCOPES: Final = ("function", "class", "module", "package", "session")
_LOOPS_PLUGIN: Final = "etcd-pinwheel-loops"
_ISOLATION_PLUGIN: Final = "etcd-pinwheel-isolation"


def pytest_addoption(parser: pytest.Parser) -> None:
    """Add ``--etcd-isolate`` and its ini option."""
    text = "Redirect every etcd client to a test server, and reset its store after each test."
    parser.getgroup("etcd-pinwheel").addoption("--etcd-isolate", action="store_true", help=text)
    parser.addini("etcd_isolate", text, type="bool", default=False)


@pytest.hookimpl(hookwrapper=True, tryfirst=True)
def pytest_load_initial_conftests(early_config: pytest.Config) -> Iterator[None]:
    """Isolate clients before any conftest.py is imported, and before Django's settings are."""
    _isolate(early_config, has_flag=early_config.known_args_namespace.etcd_isolate)
    yield


def _isolate(config: pytest.Config, *, has_flag: bool) -> None:
    plugins = config.pluginmanager
    if (has_flag or config.getini("etcd_isolate")) and not plugins.has_plugin(_ISOLATION_PLUGIN):
        # Loaded by name like any plugin, because it is a layer above the client and the server.
        module = import_module("..testing.isolation_plugin", __package__)
        plugins.register(module.IsolationPlugin(), _ISOLATION_PLUGIN)


@pytest.fixture
def etcd_client(request: pytest.FixtureRequest) -> "Iterator[Client]":
    """Provide a client for ``etcd_cluster`` if the test uses it, and for ``etcd_member`` otherwise.

    With ``--etcd-isolate``, it connects to the application's test server, unless the test uses one
    of those fixtures or the ``etcd_options`` marker. In a test with the ``etcd_simulation`` marker,
    it connects to all members of the simulated cluster.

    Args:
        request: The requesting test, supplied by pytest.

    Yields:
        A blocking client that is closed when the test ends.
    """
    from .sync.client import Client

    with Client(**_settings(request)) as client:
        yield client


@pytest.fixture
def etcd_async_client(request: pytest.FixtureRequest) -> "Iterator[AsyncClient]":
    """Provide an asyncio client for ``etcd_cluster`` if the test uses it, or for ``etcd_member``.

    It works with pytest-asyncio and with anyio's asyncio backend. ``--etcd-isolate`` and the
    ``etcd_simulation`` marker select its server as they do for ``etcd_client``.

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
        client = AsyncClient(**_settings(request))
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
    from .config import resolve_config
    from .endpoints import active_isolation
    from .redirection import DIRECT_CONNECTION, NO_CREDENTIALS

    # Variables still select behavior, such as the namespace, but nothing about the connection.
    settings = {
        **DIRECT_CONNECTION,
        **NO_CREDENTIALS,
        "grpc_options": {},
        "metadata": None,
        "sync_interval": None,
    }
    if request.node.get_closest_marker("etcd_simulation"):
        server = request.getfixturevalue("_etcd_simulation").cluster
        endpoints = server.endpoints
        settings["transport"] = "auto"  # grpcio cannot be simulated
        if _uses_test_server(request):  # to share a namespace from the URL, as below
            return {"endpoints": endpoints, "config": resolve_config(arguments=settings)}
    elif "etcd_cluster" in request.fixturenames:
        server = request.getfixturevalue("etcd_cluster")
        endpoints = server.endpoints
    elif _uses_test_server(request) and (isolation := active_isolation()):
        # Resolved without the endpoint, to share a namespace from the application's connection URL.
        return {"endpoints": isolation.url, "config": resolve_config(arguments=settings)}
    else:
        server = request.getfixturevalue("etcd_member")
        endpoints = [server.endpoint]
    # A project may override those fixtures with objects that have only the endpoints.
    return {**settings, "endpoints": endpoints, **getattr(server, "client_settings", {})}


def _uses_test_server(request: pytest.FixtureRequest) -> bool:
    return (
        request.config.pluginmanager.has_plugin(_ISOLATION_PLUGIN)
        and "etcd_member" not in request.fixturenames
        and request.node.get_closest_marker("etcd_options") is None
    )


def _test_loop(request: pytest.FixtureRequest) -> "AbstractEventLoop | None":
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
async def _etcd_anyio_loop() -> "AsyncIterator[AbstractEventLoop]":
    import asyncio

    yield asyncio.get_running_loop()  # noqa: PT022 (anyio keeps its loop open for a generator)


def pytest_configure(config: pytest.Config) -> None:
    """Register the plugins that depend on the options and on other plugins."""
    # The earlier hook does not run if a conftest.py loads this plugin.
    _isolate(config, has_flag=bool(config.getoption("etcd_isolate")))
    _register_loop_fixtures(config)


def _register_loop_fixtures(config: pytest.Config) -> None:
    """Register a fixture for each loop scope of pytest-asyncio, if that plugin is active."""
    plugin = sys.modules.get("pytest_asyncio.plugin")
    if plugin is None or not config.pluginmanager.is_registered(plugin):
        return
    if hasattr(plugin, "event_loop"):  # Before 1.0, it has such a fixture itself.
        return
    fixtures = ModuleType(_LOOPS_PLUGIN)
    for scope in _LOOP_SCOPES:
        # It is not async, so that anyio does not take it over when both plugins claim a test.
        def current_loop() -> "AbstractEventLoop":
            import asyncio

            return asyncio.get_event_loop()

        name = f"_etcd_{scope}_loop"
        setattr(fixtures, name, plugin.fixture(current_loop, loop_scope=scope, name=name))
    config.pluginmanager.register(fixtures, _LOOPS_PLUGIN)
