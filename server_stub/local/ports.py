"""Reservation of free loopback ports."""

import socket
import weakref
from collections.abc import Sequence
from contextlib import ExitStack, suppress
from random import SystemRandom
from typing import Final

from ...base import isolation
from ..system import CAN_RESERVE_PORTS, CAN_REUSE_ADDRESS, socket_error_text
from .errors import LocalMemberError

HOST: Final = "127.0.0.1"
_CLAIMABLE: Final = range(24_000, 30_000)
"""Ports below every system's default ephemeral range, so no outgoing connection takes one."""
_CLAIM_ATTEMPTS: Final = 200


class ReservedPorts:
    """Free loopback ports that stay reserved until ``release()`` or garbage collection.

    ``numbers`` lists the ports. A server must set SO_REUSEADDR to listen on one, as most servers
    do. Only Linux supports the reservation. Elsewhere, a program that asks for one of the ports by
    number can take it, but other instances and outgoing connections do not.

    Args:
        count: The number of ports.
        first: A specific number for the first port, or 0 for any free port.

    Raises:
        LocalMemberError: The port ``first`` is unavailable, or no port is free.
    """

    def __init__(self, count: int, first: int = 0) -> None:
        self._held: list[int] = []
        self.release = weakref.finalize(self, _release, self._held)
        try:
            self.numbers: Sequence[int] = [
                self._reserve(first) if first else self._reserve_any(),
                *(self._reserve_any() for _ in range(count - 1)),
            ]
        except BaseException:
            self.release()
            raise

    def _extend(self) -> None:
        """Reserve one more free port."""
        self.numbers = [*self.numbers, self._reserve_any()]

    def _reserve(self, port: int) -> int:
        if CAN_RESERVE_PORTS:
            return self._hold(_bind(port))
        _bind(port).close()
        # If the UDP port is in use, its owner already excludes other instances
        with socket.socket(type=socket.SOCK_DGRAM) as claim, suppress(OSError):
            claim.bind((HOST, port))
            self._hold(claim)
        return port

    def _reserve_any(self) -> int:
        return self._hold(_bind() if CAN_RESERVE_PORTS else _claim())

    def _hold(self, bound: socket.socket) -> int:
        """Keep a socket bound until the release, and return its port."""
        port: int = bound.getsockname()[1]
        self._held.append(bound.detach())
        isolation.allow(f"{HOST}:{port}")  # the port was free, so it is not a real cluster's
        return port


def reserve_pairs(client_ports: Sequence[int]) -> list[ReservedPorts]:
    """Reserve a client port and a peer port for each member. 0 stands for any free port.

    The explicit ports come first, because any of them could otherwise be drawn as a free port.
    """
    reserved: dict[int, ReservedPorts] = {}
    with ExitStack() as on_failure:
        for index, port in sorted(enumerate(client_ports), key=lambda each: not each[1]):
            reserved[index] = ReservedPorts(1, port)
            on_failure.callback(reserved[index].release)
        for ports in reserved.values():
            ports._extend()
        on_failure.pop_all()
    return [reserved[index] for index in range(len(client_ports))]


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


def _claim() -> socket.socket:
    """Find a free TCP port, and bind the UDP port of that number to exclude other instances."""
    failure = None
    for _ in range(_CLAIM_ATTEMPTS):
        port = SystemRandom().choice(_CLAIMABLE)
        claim = socket.socket(type=socket.SOCK_DGRAM)
        try:
            claim.bind((HOST, port))
            for host in (HOST, ""):  # on Windows, these two do not conflict with each other
                with socket.socket() as probe:
                    probe.bind((host, port))
        except OSError as error:
            claim.close()
            failure = socket_error_text(error)
        else:
            return claim
    raise LocalMemberError(f"no free port from {_CLAIMABLE[0]} to {_CLAIMABLE[-1]}: {failure}")


def _release(held: list[int]) -> None:
    for descriptor in held:
        socket.close(descriptor)
