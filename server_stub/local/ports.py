"""Reservation of free loopback ports."""

from __future__ import annotations

import socket
import weakref
from collections.abc import Sequence
from contextlib import ExitStack
from typing import Final

from ..system import CAN_RESERVE_PORTS, CAN_REUSE_ADDRESS, socket_error_text
from .errors import LocalMemberError

HOST: Final = "127.0.0.1"
_assigned: set[int] = set()
"""The ports of all unreleased instances. The system may offer one again unless it is reserved."""


class ReservedPorts:
    """Free loopback ports that stay reserved until ``release()`` or garbage collection.

    ``numbers`` lists the ports. A server must set SO_REUSEADDR to listen on one, as most servers
    do. Only Linux supports the reservation. Elsewhere, the ports are free at creation and
    differ from those of other instances.

    Args:
        count: The number of ports.
        first: A specific number for the first port, or 0 for any free port.

    Raises:
        LocalMemberError: The port ``first`` is unavailable.
    """

    def __init__(self, count: int, first: int = 0) -> None:
        with ExitStack() as opened:
            sockets = [opened.enter_context(_bind(first))] if first else []
            while len(sockets) < max(count, 1):
                bound = opened.enter_context(_bind())
                if _port_of(bound) not in _assigned:
                    sockets.append(bound)
            self.numbers: Sequence[int] = [_port_of(each) for each in sockets]
            _assigned.update(self.numbers)
            held = [each.detach() for each in sockets if CAN_RESERVE_PORTS]
        self.release = weakref.finalize(self, _release, self.numbers, held)


def _bind(port: int = 0) -> socket.socket:
    bound = socket.socket()
    bound.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, CAN_REUSE_ADDRESS)
    try:
        bound.bind((HOST, port))
    except (OSError, OverflowError) as error:
        bound.close()
        reason = socket_error_text(error) if isinstance(error, OSError) else error
        raise LocalMemberError(f"cannot bind port {port}: {reason}") from error
    return bound


def _port_of(bound: socket.socket) -> int:
    number: int = bound.getsockname()[1]
    return number


def _release(numbers: Sequence[int], held: list[int]) -> None:
    _assigned.difference_update(numbers)
    for descriptor in held:
        socket.close(descriptor)
