"""Reservation of free loopback ports."""

from __future__ import annotations

import os
import socket
import sys
import weakref
from collections.abc import Sequence
from typing import Final

from .errors import LocalMemberError

HOST: Final = "127.0.0.1"
_CAN_RESERVE: Final = sys.platform == "linux"
"""Whether a server can listen on a port that a non-listening socket is bound to."""


class ReservedPorts:
    """Free loopback ports that stay reserved until ``release()`` or garbage collection.

    ``numbers`` lists the ports. A server must set SO_REUSEADDR to listen on one, as most servers
    do. Only Linux supports the reservation. Elsewhere, the ports are merely free at creation.

    Args:
        count: The number of ports.
        first: A specific number for the first port, or 0 for any free port.

    Raises:
        LocalMemberError: The port ``first`` is unavailable.
    """

    def __init__(self, count: int, first: int = 0) -> None:
        sockets = [_bind(first), *(_bind() for _ in range(count - 1))]
        self.numbers: Sequence[int] = [_port_of(each) for each in sockets]
        held = [each.detach() for each in sockets]
        self.release = weakref.finalize(self, _close, held)
        if not _CAN_RESERVE:
            self.release()


def _bind(port: int = 0) -> socket.socket:
    bound = socket.socket()
    bound.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
    try:
        bound.bind((HOST, port))
    except (OSError, OverflowError) as error:
        bound.close()
        reason = error.strerror if isinstance(error, OSError) else error
        raise LocalMemberError(f"cannot bind port {port}: {reason}") from error
    return bound


def _port_of(bound: socket.socket) -> int:
    number: int = bound.getsockname()[1]
    return number


def _close(held: list[int]) -> None:
    for descriptor in held:
        os.close(descriptor)
