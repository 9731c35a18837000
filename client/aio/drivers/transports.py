"""The transports of the asyncio client: grpc.aio and the built-in HTTP/2 transport."""

import asyncio
import weakref
from collections.abc import Callable, Coroutine
from functools import cache, partial
from typing import Any, Protocol, TypeAlias

from ...channel.endpoint_set import EndpointSet
from ...channel.subchannel import Subchannel, SubchannelChanged
from ...config import Config
lazy from ...transport.grpcio.async_driver import GrpcioTransport
lazy from ...transport.grpcio.channels import channel_setup
lazy from ...transport.http2.async_driver import Http2Transport
lazy from ...transport.http2.setup import connection_setup
lazy from ...transport.key_cache import KeyCache

InBackground: TypeAlias = Callable[[Coroutine[Any, Any, None]], asyncio.Task[None]]


class Transport(Protocol):
    """The interface between the runtime and a transport."""

    def open(self, subchannel: Subchannel, changed: weakref.WeakMethod[SubchannelChanged]) -> None:
        """Connect a subchannel; see :meth:`.Runtime.open`."""

    def discard_all(self) -> None:
        """Close a forked child's copies of the sockets, leaving the parent's connections intact."""

    def close(self, subchannel: Subchannel) -> None:
        """Close a subchannel's connection in the background."""

    async def close_all(self, subchannels: list[Subchannel]) -> None:
        """Close these subchannels and wait until their resources are released."""

    async def close_orphans(self, subchannels: list[Subchannel]) -> None:
        """Close subchannels whose event loop is closed and whose tasks no longer run."""


def make_transport(
    name: str, config: Config, in_background: InBackground, may_block: Callable[[], bool]
) -> tuple[Transport, EndpointSet[Any]]:
    """Create a client's transport and the matching endpoint set.

    ``in_background`` runs a coroutine in a separate task. Only the selected transport is imported,
    because grpcio takes longer to load than the rest of the client. ``may_block`` returns whether
    the calling thread may decrypt a key.
    """
    keys = cache(lambda: KeyCache(may_block))  # imported with the first TLS endpoint
    endpoint_set: EndpointSet[Any]
    if name == "grpcio":
        endpoint_set = EndpointSet(config, partial(channel_setup, keys=keys))
        return GrpcioTransport(endpoint_set, in_background), endpoint_set
    endpoint_set = EndpointSet(config, partial(connection_setup, keys=keys))
    return Http2Transport(endpoint_set, in_background), endpoint_set
