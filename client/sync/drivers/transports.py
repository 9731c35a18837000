"""The transports of the blocking client: grpcio, and our own HTTP/2."""

from __future__ import annotations

import weakref
from collections.abc import Callable
from typing import Any, Protocol, TypeAlias

from ...channel.endpoint_set import EndpointSet
from ...channel.runtime import SubchannelChanged
from ...channel.subchannel import Subchannel
from ...config import Config
from ...runtime.green_threads import check_threads

InBackground: TypeAlias = Callable[[Callable[[], None]], None]


class Transport(Protocol):
    """What a client's transport does for its runtime."""

    def begin(self) -> None:
        """Prepare for the first connection. Raises InvalidArgument if it cannot work here."""

    def open(self, subchannel: Subchannel, changed: weakref.WeakMethod[SubchannelChanged]) -> None:
        """Connect a link; see :meth:`.Runtime.open`."""

    def discard_all(self) -> None:
        """Close the sockets in a forked child, where the connections are the parent's."""

    def close(self, subchannel: Subchannel) -> None:
        """Close a link's connection in the background."""

    def close_all(self, subchannels: list[Subchannel]) -> None:
        """Close these links; the caller waits for the background threads."""

    def at_exit(self) -> None:
        """End the threads before the interpreter ends."""


def make_transport(
    name: str, config: Config, in_background: InBackground, look_up: Callable[..., Any]
) -> tuple[Transport, EndpointSet[Any]]:
    """Make a client's transport, and its endpoints with what that needs to connect to them.

    ``in_background`` runs a function on a thread; it raises RuntimeError without one. ``look_up``
    calls a function that may take any time, and that closing does not wait for. Only the transport
    that is used is imported: grpcio takes longer to load than the rest of the client. Raises
    InvalidArgument in a program whose threads were replaced too late, or only in part.
    """
    check_threads()
    endpoint_set: EndpointSet[Any]
    if name == "grpcio":
        from ...transport.grpcio.channels import channel_setup
        from ...transport.grpcio.thread_driver import GrpcioTransport

        endpoint_set = EndpointSet(config, channel_setup)
        return GrpcioTransport(endpoint_set, in_background), endpoint_set
    from ...transport.http2.setup import connection_setup
    from ...transport.http2.thread_driver import Http2Transport

    endpoint_set = EndpointSet(config, connection_setup)
    return Http2Transport(endpoint_set, in_background, look_up), endpoint_set
