"""The transports of the asyncio client: grpc.aio, and our own HTTP/2."""

from __future__ import annotations

import asyncio
import weakref
from collections.abc import Callable, Coroutine
from typing import Any, Protocol, TypeAlias

from ...channel.endpoint_set import EndpointSet
from ...channel.runtime import SubchannelChanged
from ...channel.subchannel import Subchannel
from ...config import Config

InBackground: TypeAlias = Callable[[Coroutine[Any, Any, None]], asyncio.Task[None]]


class Transport(Protocol):
    """What a client's transport does for its runtime."""

    def open(self, subchannel: Subchannel, changed: weakref.WeakMethod[SubchannelChanged]) -> None:
        """Connect a link; see :meth:`.Runtime.open`."""

    def discard_all(self) -> None:
        """Close the sockets in a forked child, where the connections are the parent's."""

    def close(self, subchannel: Subchannel) -> None:
        """Close a link's connection in the background."""

    async def close_all(self, subchannels: list[Subchannel]) -> None:
        """Close these links, and wait until nothing of them is left."""

    async def close_orphans(self, subchannels: list[Subchannel]) -> None:
        """Close links whose event loop was closed, and with it all that ran there."""


def make_transport(
    name: str, config: Config, in_background: InBackground
) -> tuple[Transport, EndpointSet[Any]]:
    """Make a client's transport, and its endpoints with what that needs to connect to them.

    ``in_background`` runs a coroutine in a task of its own. Only the transport that is used is
    imported: grpcio takes longer to load than the rest of the client.
    """
    endpoint_set: EndpointSet[Any]
    if name == "grpcio":
        from ...transport.grpcio.async_driver import GrpcioTransport
        from ...transport.grpcio.channels import channel_setup

        endpoint_set = EndpointSet(config, channel_setup)
        return GrpcioTransport(endpoint_set, in_background), endpoint_set
    from ...transport.http2.async_driver import Http2Transport
    from ...transport.http2.setup import connection_setup

    endpoint_set = EndpointSet(config, connection_setup)
    return Http2Transport(endpoint_set, in_background), endpoint_set
