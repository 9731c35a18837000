"""Listening sockets and an accept loop that can be closed at any time without leaking a socket.

asyncio's server has two shutdown races. If it is closed in the loop iteration that accepts a
connection, it leaves the socket to the garbage collector. If it is closed during a TLS handshake,
it still opens the connection afterwards.
"""

import asyncio
import errno
import logging
import os
import socket
import ssl
import sys
from collections.abc import Callable, Coroutine
from contextlib import suppress
from pathlib import Path
from typing import Any, Final
from urllib.parse import SplitResult

from ..base import environment
from ..base.environment import unix_family
from .rate_limited_log import RateLimitedLog
from .system import soft_limit

log = logging.getLogger(__name__)

_BACKLOG: Final = 1024
_ACCEPT_BATCH_SIZE: Final = 32
_ACCEPT_BACKOFF_SECONDS: Final = 0.1
_LOG_INTERVAL_SECONDS: Final = 30.0
_FIRST_BYTE_SECONDS: Final = 60.0
"""The same as asyncio's TLS handshake timeout."""
_TLS_HANDSHAKE: Final = b"\x16"
"""The first byte of a TLS handshake record. No HTTP/1.1 or HTTP/2 request starts with it."""
_RESERVED_DESCRIPTORS: Final = 150
"""The number of file descriptors that client connections cannot use, as in etcd."""

Receive = Callable[[socket.socket, str, ssl.SSLContext | None], None]


def descriptors_for_clients() -> int:
    """Return the exclusive upper bound for the file descriptors of client connections.

    The top 150 descriptors are reserved, or the top quarter if that is fewer, because a member that
    cannot open a WAL segment has to shut down.
    """
    soft = soft_limit("RLIMIT_NOFILE")
    return sys.maxsize if soft < 0 else soft - min(_RESERVED_DESCRIPTORS, soft // 4)


async def bind(host: str, port: int) -> socket.socket:
    """Open a listening socket on an exclusive port, which a restarted server can bind at once.

    Like Go, this binds only one address of a host name and prefers IPv4. An empty host binds all
    addresses.

    Raises:
        OSError: The address cannot be resolved or bound. A bind error names the address.
    """
    if not host and socket.has_dualstack_ipv6():
        return environment.current().listen(
            ("::", port), family=socket.AF_INET6, dualstack_ipv6=True, backlog=_BACKLOG
        )
    found = await asyncio.get_running_loop().getaddrinfo(
        host or None, port, type=socket.SOCK_STREAM, flags=socket.AI_PASSIVE
    )
    family, _, _, _, address = min(found, key=lambda info: info[0] != socket.AF_INET)
    return environment.current().listen(address[:2], family=family, backlog=_BACKLOG)


def bind_path(path: str) -> socket.socket:
    """Open a listening Unix socket, replacing a stale socket file from a killed server.

    Raises:
        OSError: The path cannot be bound, for example because another server is listening on it.
    """
    if Path(path).is_socket():
        with socket.socket(unix_family()) as probe, suppress(ConnectionRefusedError):
            probe.connect(path)
            raise OSError(errno.EADDRINUSE, os.strerror(errno.EADDRINUSE), path)
        os.unlink(path)
    listener = socket.socket(unix_family())
    try:
        listener.bind(path)
        listener.listen(_BACKLOG)
    except OSError:
        listener.close()
        raise
    return listener


def socket_path(url: SplitResult) -> str:
    """Return the path in a URL such as ``unix:///run/etcd.sock``, or "" for other schemes."""
    return url.netloc + url.path if url.scheme in ("unix", "unixs") else ""


def bound_to(listener: socket.socket) -> tuple[str, int]:
    """Return a listener's host and port. For a Unix socket, return its path and 0."""
    bound = listener.getsockname()
    return (bound, 0) if isinstance(bound, str) else (bound[0], bound[1])


def close_listener(listener: socket.socket) -> None:
    """Close a listening socket, and delete its file if it is a Unix socket."""
    if listener.family not in (socket.AF_INET, socket.AF_INET6):
        with suppress(OSError):
            os.unlink(listener.getsockname())
    listener.close()


class Acceptor:
    """An accept loop that hands the ownership of each new socket to a callback."""

    def __init__(self, receive: Receive, descriptors: Callable[[], int] | None = None) -> None:
        """Create an acceptor on the running event loop.

        Args:
            receive: Called with the socket, the remote ``host:port`` and the TLS context.
            descriptors: Returns the exclusive upper bound for an accepted socket's descriptor.
                Other connections are closed immediately. The kernel assigns the lowest free
                descriptor, so the higher ones stay available for files under any load.
        """
        self._loop = asyncio.get_running_loop()
        self._receive = receive
        self._descriptors = descriptors
        self._listeners: list[socket.socket] = []
        self._limited_log = RateLimitedLog(log, _LOG_INTERVAL_SECONDS, self._loop.time)

    def add(self, listener: socket.socket, tls: ssl.SSLContext | None = None) -> None:
        """Start accepting on ``listener``, and take ownership of it."""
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
        for _ in range(_ACCEPT_BATCH_SIZE):
            try:
                accepted, caller = listener.accept()
            except BlockingIOError, InterruptedError, ConnectionError:
                return
            except OSError as error:
                address = _format_address(listener.getsockname())
                self._limited_log.log(
                    address, "cannot accept connections at %s: %s", address, error
                )
                self._loop.remove_reader(listener)
                self._loop.call_later(_ACCEPT_BACKOFF_SECONDS, self._resume, listener, tls)
                return
            if self._descriptors is not None and accepted.fileno() >= self._descriptors():
                accepted.close()
                self._log_too_many(_format_address(listener.getsockname()))
                continue
            accepted.setblocking(False)
            self._receive(accepted, _format_address(caller), tls)

    def _log_too_many(self, address: str) -> None:
        text = "rejected a connection at %s: too many open connections"
        self._limited_log.log((address, "many"), text, address)


class ProtocolServer:
    """A server that attaches a protocol from ``make_protocol`` to each accepted connection.

    ``descriptors`` limits the number of connections, as described for :class:`Acceptor`.
    """

    def __init__(
        self,
        make_protocol: Callable[[], asyncio.Protocol],
        descriptors: Callable[[], int] | None = None,
    ) -> None:
        self._make_protocol = make_protocol
        self._acceptor = Acceptor(self._receive, descriptors)
        self._sniffing_acceptor = Acceptor(self._receive_and_sniff, descriptors)
        self._handshakes: dict[asyncio.Task[None], socket.socket] = {}
        self._limited_log = RateLimitedLog(log, _LOG_INTERVAL_SECONDS, environment.monotonic)
        self._is_closed = False

    def serve(
        self,
        listener: socket.socket,
        tls: ssl.SSLContext | None = None,
        *,
        also_plain: bool = False,
    ) -> None:
        """Start accepting on ``listener``, and take ownership of it.

        With ``also_plain``, the listener accepts both TLS and plaintext connections.
        """
        (self._sniffing_acceptor if also_plain else self._acceptor).add(listener, tls)

    async def close(self) -> None:
        """Stop accepting connections. No new connection is opened after this returns.

        Handshakes in progress are aborted. Established connections stay open.
        """
        self._is_closed = True
        self._acceptor.close()
        self._sniffing_acceptor.close()
        for accepted in self._handshakes.values():
            with suppress(OSError):  # the client may have disconnected
                accepted.shutdown(socket.SHUT_RDWR)  # aborts the handshake
        if self._handshakes:
            await asyncio.wait(self._handshakes)

    def _receive(self, accepted: socket.socket, caller: str, tls: ssl.SSLContext | None) -> None:
        self._start(accepted, self._handshake(accepted, caller, tls))

    def _receive_and_sniff(
        self, accepted: socket.socket, caller: str, tls: ssl.SSLContext | None
    ) -> None:
        self._start(accepted, self._sniff_and_handshake(accepted, caller, tls))

    def _start(self, accepted: socket.socket, handshake: Coroutine[Any, Any, None]) -> None:
        task = asyncio.ensure_future(handshake)
        self._handshakes[task] = accepted
        task.add_done_callback(self._handshakes.pop)

    async def _sniff_and_handshake(
        self, accepted: socket.socket, caller: str, tls: ssl.SSLContext | None
    ) -> None:
        """Detect TLS from the first byte. The client sends first in every supported protocol."""
        try:
            async with asyncio.timeout(_FIRST_BYTE_SECONDS):
                first = await _peek_first_byte(accepted)
        except OSError, TimeoutError:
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
        except OSError as error:  # includes ssl.SSLError
            host = caller.rpartition(":")[0]
            fields = {"remote-addr": caller, "error": str(error)}
            text = "rejected connection on client endpoint"
            self._limited_log.log(host, text, extra=lambda: fields)
            return
        if self._is_closed:
            transport.abort()


async def _peek_first_byte(accepted: socket.socket) -> bytes:
    """Wait for the first byte and return it without consuming it. Return b"" at EOF."""
    loop = asyncio.get_running_loop()
    readable = asyncio.Event()
    loop.add_reader(accepted, readable.set)
    try:
        await readable.wait()
    finally:
        loop.remove_reader(accepted)
    return accepted.recv(1, socket.MSG_PEEK)


def _format_address(address: tuple[str, int] | str) -> str:
    return address if isinstance(address, str) else f"{address[0]}:{address[1]}"
