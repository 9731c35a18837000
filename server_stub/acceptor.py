"""Accepts connections without losing or leaking a socket, whenever it is closed.

asyncio's own server does not manage that. Closed in the turn of the loop that accepts a connection,
it leaves the socket to the garbage collector; closed during a TLS handshake, it still opens the
connection afterwards.
"""

from __future__ import annotations

import asyncio
import errno
import logging
import os
import resource
import socket
import ssl
import sys
import time
from collections.abc import Callable, Coroutine
from contextlib import suppress
from pathlib import Path
from typing import Any, Final
from urllib.parse import SplitResult

from .rate_limited_log import RateLimitedLog

log = logging.getLogger(__name__)

_BACKLOG: Final = 1024
_ACCEPTED_AT_ONCE: Final = 32
_OUT_OF_SOCKETS_SECONDS: Final = 0.1
_LOG_INTERVAL_SECONDS: Final = 30.0
_FIRST_BYTE_SECONDS: Final = 60.0
"""As long as asyncio waits for a TLS handshake."""
_TLS_HANDSHAKE: Final = b"\x16"
"""How a record of a handshake begins, and no request of HTTP/1.1 or HTTP/2."""
_RESERVED: Final = 150
"""Descriptors that clients cannot use up: as many as etcd reserves."""

Receive = Callable[[socket.socket, str, ssl.SSLContext | None], None]


def descriptors_for_clients() -> int:
    """Return below which file descriptor connections of clients are accepted.

    The last 150 (or the last quarter, where there are few) are reserved: a member that cannot open
    a file of its log has to stop.
    """
    soft, _ = resource.getrlimit(resource.RLIMIT_NOFILE)
    return sys.maxsize if soft == resource.RLIM_INFINITY else soft - min(_RESERVED, soft // 4)


async def bind(host: str, port: int) -> socket.socket:
    """Open a listening socket, with SO_REUSEADDR and without SO_REUSEPORT: a port is not shared.

    A name is bound at one of its addresses, IPv4 if there is one, as Go does; no host means every
    address. Raises OSError, naming the address.
    """
    if not host and socket.has_dualstack_ipv6():
        return socket.create_server(
            ("::", port), family=socket.AF_INET6, dualstack_ipv6=True, backlog=_BACKLOG
        )
    found = await asyncio.get_running_loop().getaddrinfo(
        host or None, port, type=socket.SOCK_STREAM, flags=socket.AI_PASSIVE
    )
    family, _, _, _, address = min(found, key=lambda info: info[0] != socket.AF_INET)
    return socket.create_server(address[:2], family=family, backlog=_BACKLOG)


def bind_path(path: str) -> socket.socket:
    """Open a listening unix socket; a file that a killed server has left is replaced.

    Raises OSError, also if another server listens there.
    """
    if Path(path).is_socket():
        with socket.socket(socket.AF_UNIX) as probe, suppress(ConnectionRefusedError):
            probe.connect(path)
            raise OSError(errno.EADDRINUSE, os.strerror(errno.EADDRINUSE), path)
        os.unlink(path)
    listener = socket.socket(socket.AF_UNIX)
    try:
        listener.bind(path)
        listener.listen(_BACKLOG)
    except OSError:
        listener.close()
        raise
    return listener


def socket_path(url: SplitResult) -> str:
    """Return the file of a unix socket (``unix:///run/etcd.sock``); empty for other URLs."""
    return url.netloc + url.path if url.scheme in ("unix", "unixs") else ""


def bound_to(listener: socket.socket) -> tuple[str, int]:
    """Return where a socket listens: host and port, or the file of a unix socket and 0."""
    bound = listener.getsockname()
    return (bound, 0) if isinstance(bound, str) else (bound[0], bound[1])


def close_listener(listener: socket.socket) -> None:
    """Close a listening socket; a unix socket leaves no file."""
    if listener.family == socket.AF_UNIX:
        with suppress(OSError):
            os.unlink(listener.getsockname())
    listener.close()


class Acceptor:
    """Accepts on listening sockets; passes each connection to ``receive``, which then owns it."""

    def __init__(self, receive: Receive, descriptors: Callable[[], int] | None = None) -> None:
        """``receive`` gets a socket, the caller's address (``host:port``) and the port's TLS.

        A connection whose descriptor is not below ``descriptors()`` is closed at once. The kernel
        gives the lowest free descriptor, so those above stay free for files, however many call.
        """
        self._loop = asyncio.get_running_loop()
        self._receive = receive
        self._descriptors = descriptors
        self._listeners: list[socket.socket] = []
        self._limited_log = RateLimitedLog(log, _LOG_INTERVAL_SECONDS, self._loop.time)

    def add(self, listener: socket.socket, tls: ssl.SSLContext | None = None) -> None:
        """Accept on this socket too; ``close`` closes it."""
        listener.setblocking(False)
        self._listeners.append(listener)
        self._resume(listener, tls)

    def close(self) -> None:
        """Stop accepting, and close the listening sockets."""
        for each in self._listeners:
            self._loop.remove_reader(each)
            close_listener(each)
        self._listeners.clear()

    def _resume(self, listener: socket.socket, tls: ssl.SSLContext | None) -> None:
        if listener in self._listeners:
            self._loop.add_reader(listener, self._accept, listener, tls)

    def _accept(self, listener: socket.socket, tls: ssl.SSLContext | None) -> None:
        for _ in range(_ACCEPTED_AT_ONCE):
            try:
                accepted, caller = listener.accept()
            except (BlockingIOError, InterruptedError, ConnectionAbortedError):
                return
            except OSError as error:
                where = _text(listener.getsockname())
                self._limited_log.log(where, "cannot accept connections at %s: %s", where, error)
                self._loop.remove_reader(listener)
                self._loop.call_later(_OUT_OF_SOCKETS_SECONDS, self._resume, listener, tls)
                return
            if self._descriptors is not None and accepted.fileno() >= self._descriptors():
                accepted.close()
                self._log_too_many(_text(listener.getsockname()))
                continue
            accepted.setblocking(False)
            self._receive(accepted, _text(caller), tls)

    def _log_too_many(self, where: str) -> None:
        text = "closed a new connection at %s: too many are open"
        self._limited_log.log((where, "many"), text, where)


class ProtocolServer:
    """Serves each accepted connection with a protocol from ``make_protocol``.

    ``descriptors`` limits how many are accepted, see :class:`Acceptor`.
    """

    def __init__(
        self,
        make_protocol: Callable[[], asyncio.Protocol],
        descriptors: Callable[[], int] | None = None,
    ) -> None:
        self._make_protocol = make_protocol
        self._acceptor = Acceptor(self._receive, descriptors)
        self._acceptor_of_both = Acceptor(self._receive_either, descriptors)
        self._handshakes: dict[asyncio.Task[None], socket.socket] = {}
        self._limited_log = RateLimitedLog(log, _LOG_INTERVAL_SECONDS, time.monotonic)
        self._is_closed = False

    def serve(
        self,
        listener: socket.socket,
        tls: ssl.SSLContext | None = None,
        *,
        also_plain: bool = False,
    ) -> None:
        """Accept on this socket, with ``also_plain`` callers without TLS, too.

        ``close`` closes it.
        """
        (self._acceptor_of_both if also_plain else self._acceptor).add(listener, tls)

    async def close(self) -> None:
        """Stop accepting. When it returns, no new connection begins.

        Unfinished handshakes are dropped; open connections stay with their protocols.
        """
        self._is_closed = True
        self._acceptor.close()
        self._acceptor_of_both.close()
        for accepted in self._handshakes.values():
            with suppress(OSError):  # the other side may have closed it
                accepted.shutdown(socket.SHUT_RDWR)  # which ends a handshake
        if self._handshakes:
            await asyncio.wait(self._handshakes)

    def _receive(self, accepted: socket.socket, caller: str, tls: ssl.SSLContext | None) -> None:
        self._start(accepted, self._handshake(accepted, caller, tls))

    def _receive_either(
        self, accepted: socket.socket, caller: str, tls: ssl.SSLContext | None
    ) -> None:
        self._start(accepted, self._chosen_handshake(accepted, caller, tls))

    def _start(self, accepted: socket.socket, handshake: Coroutine[Any, Any, None]) -> None:
        task = asyncio.ensure_future(handshake)
        self._handshakes[task] = accepted
        task.add_done_callback(self._handshakes.pop)

    async def _chosen_handshake(
        self, accepted: socket.socket, caller: str, tls: ssl.SSLContext | None
    ) -> None:
        """Use TLS if the caller begins with it. In every protocol here the caller speaks first."""
        try:
            async with asyncio.timeout(_FIRST_BYTE_SECONDS):
                first = await _first_byte(accepted)
        except (OSError, TimeoutError):
            first = b""
        if first:
            await self._handshake(accepted, caller, tls if first == _TLS_HANDSHAKE else None)
        else:
            accepted.close()

    async def _handshake(
        self, accepted: socket.socket, caller: str, tls: ssl.SSLContext | None
    ) -> None:
        if self._is_closed:
            accepted.close()
            return
        try:
            transport, _ = await asyncio.get_running_loop().connect_accepted_socket(
                self._make_protocol, accepted, ssl=tls
            )
        except OSError as error:  # also TLS errors
            host = caller.rpartition(":")[0]
            said = {"remote-addr": caller, "error": str(error)}
            text = "rejected connection on client endpoint"
            self._limited_log.log(host, text, extra=lambda: said)
            return
        if self._is_closed:
            transport.abort()


async def _first_byte(accepted: socket.socket) -> bytes:
    """Wait for the first byte, which stays to be read; empty if there will be none."""
    loop = asyncio.get_running_loop()
    readable = asyncio.Event()
    loop.add_reader(accepted, readable.set)
    try:
        await readable.wait()
    finally:
        loop.remove_reader(accepted)
    return accepted.recv(1, socket.MSG_PEEK)


def _text(address: tuple[str, int] | str) -> str:
    return address if isinstance(address, str) else f"{address[0]}:{address[1]}"
