"""The transports of the blocking client: grpcio and the built-in HTTP/2 transport."""

import weakref
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from functools import cache, partial
from typing import Any, Final, Protocol, TypeAlias

from ...channel.endpoint_set import EndpointSet
from ...channel.subchannel import Subchannel, SubchannelChanged
from ...config import Config
from ...endpoints import Endpoint
from ...process.green_threads import check_threads
from ...runtime.workers import Workers
lazy from ...transport.grpcio.channels import channel_setup
lazy from ...transport.grpcio.thread_driver import GrpcioTransport
lazy from ...transport.http2.setup import connection_setup
lazy from ...transport.http2.thread_driver import Http2Transport
lazy from ...transport.key_cache import KeyCache

InBackground: TypeAlias = Callable[[Callable[[], None]], None]

_reused: Final = ContextVar[dict[Endpoint, Any] | None]("etcd-pinwheel setups", default=None)


class Transport(Protocol):
    """The interface between the runtime and a transport."""

    def begin(self) -> None:
        """Prepare for the first connection. Raises InvalidArgument for bad monkey patching."""

    def open(self, subchannel: Subchannel, changed: weakref.WeakMethod[SubchannelChanged]) -> None:
        """Connect a subchannel; see :meth:`.Runtime.open`."""

    def discard_all(self) -> None:
        """Close a forked child's copies of the sockets, leaving the parent's connections intact."""

    def close(self, subchannel: Subchannel) -> None:
        """Close a subchannel's connection in the background."""

    def close_all(self, subchannels: list[Subchannel]) -> None:
        """Close these subchannels. The caller waits for the background threads."""

    def at_exit(self) -> None:
        """Stop the transport's threads before the interpreter exits."""


def make_transport(
    name: str,
    config: Config,
    in_background: InBackground,
    look_up: Callable[..., Any],
    workers: Workers,
) -> tuple[Transport, EndpointSet[Any]]:
    """Create a client's transport and the matching endpoint set.

    Only the selected transport is imported, because grpcio takes longer to load than the rest of
    the client.

    Args:
        name: ``http2`` or ``grpcio``.
        config: The client's configuration.
        in_background: Runs a function on a thread. Raises RuntimeError if none can be started.
        look_up: Calls a function that may block indefinitely. Closing does not wait for it.
        workers: The threads that block inside grpcio.

    Raises:
        InvalidArgument: gevent or eventlet patched threading too late, or only partially.
    """
    check_threads()
    keys = cache(lambda: KeyCache())  # imported with the first TLS endpoint
    endpoint_set: EndpointSet[Any]
    if name == "grpcio":
        endpoint_set = EndpointSet(config, _unless_reused(partial(channel_setup, keys=keys)))
        return GrpcioTransport(endpoint_set, in_background, workers), endpoint_set
    endpoint_set = EndpointSet(config, _unless_reused(partial(connection_setup, keys=keys)))
    return Http2Transport(endpoint_set, in_background, look_up), endpoint_set


@contextmanager
def reusing_setups(source: EndpointSet[Any]) -> Iterator[None]:
    """Give the transports that are created in this block another's settings, for good.

    Loading certificates again would slow down the exit, and fails during interpreter shutdown.
    """
    token = _reused.set(source.last_setups)
    try:
        yield
    finally:
        _reused.reset(token)


def _unless_reused(prepare: Callable[[Config, Endpoint], Any]) -> Callable[[Config, Endpoint], Any]:
    if (reused := _reused.get()) is None:
        return prepare
    return lambda config, endpoint: reused.get(endpoint) or prepare(config, endpoint)
