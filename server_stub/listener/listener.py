"""The listener: gRPC over HTTP/2 and plain HTTP/1.1 on one port."""

import asyncio
import socket
import ssl as tls
from collections.abc import Mapping

from ..acceptor import (
    ProtocolServer,
    bind,
    bind_path,
    bound_to,
    descriptors_for_clients,
)
from ..api.call import ClientBytes, HttpHandler, Method
from ..client_certificates import ANY_CALLER, CallerRules
from .connection import UnknownConnection
from .context import ListenerContext
from .limits import Limits
from .origins import Origins
from .request_log import RequestLog


class Listener:
    """The server on the client port, for gRPC methods and HTTP handlers.

    ``methods`` and ``routes`` are keyed by path. A listener is not thread-safe.
    """

    def __init__(
        self,
        methods: Mapping[str, Method],
        routes: Mapping[str, HttpHandler] | None = None,
        limits: Limits | None = None,
        origins: Origins | None = None,
        callers: CallerRules = ANY_CALLER,
        traffic: ClientBytes | None = None,
        slow_seconds: float = 0.3,
    ) -> None:
        """Create a listener that logs unary calls slower than ``slow_seconds``."""
        self._context = ListenerContext(
            methods,
            routes or {},
            limits or Limits(),
            origins or Origins(),
            callers,
            traffic or ClientBytes(),
            RequestLog(slow_seconds),
        )
        self._server = ProtocolServer(
            lambda: UnknownConnection(self._context), descriptors_for_clients
        )

    @property
    def accepts_http2(self) -> bool:
        """Whether new HTTP/2 connections are served, rather than dropped before the handshake."""
        return self._context.accepts_http2

    @accepts_http2.setter
    def accepts_http2(self, value: bool) -> None:
        self._context.accepts_http2 = value

    async def listen(
        self,
        host: str,
        port: int,
        ssl: tls.SSLContext | None = None,
        *,
        also_plain: bool = False,
    ) -> tuple[str, int]:
        """Accept connections at an address, and return the bound host and port.

        Call this once per address. A host name is bound to one of its addresses, preferably IPv4,
        as in Go. An empty host means all addresses. ``ssl`` is modified to offer ``h2`` and
        ``http/1.1`` through ALPN. With ``also_plain``, the port also serves clients without TLS.

        Raises ``OSError``, naming the address, if it cannot be bound. A port is never shared.
        """
        return self._serve(await bind(host, port), ssl, also_plain)

    def listen_at(
        self, path: str, ssl: tls.SSLContext | None = None, *, also_plain: bool = False
    ) -> tuple[str, int]:
        """Accept connections at a Unix socket, and return its path and 0. Raises ``OSError``."""
        return self._serve(bind_path(path), ssl, also_plain)

    def _serve(
        self, listener: socket.socket, ssl: tls.SSLContext | None, also_plain: bool
    ) -> tuple[str, int]:
        self._server.serve(listener, _with_alpn(ssl), also_plain=also_plain)
        return bound_to(listener)

    async def close(self, grace_seconds: float = 0.0) -> None:
        """Stop listening and close all connections.

        Clients get a GOAWAY immediately. In-flight calls have ``grace_seconds`` to finish. After
        that, they fail with "etcdserver: server stopped" and are canceled.
        """
        await self._server.close()
        connections = list(self._context.connections)
        await asyncio.gather(*(connection.close(grace_seconds) for connection in connections))
        self._context.deadlines.close()

    async def abort(self) -> None:
        """Stop listening and drop all connections, as if the process had been killed."""
        await self._server.close()
        for connection in list(self._context.connections):
            connection.abort()
        await asyncio.sleep(0)  # lets asyncio call connection_lost, which cancels the calls
        self._context.deadlines.close()


def _with_alpn(context: tls.SSLContext | None) -> tls.SSLContext | None:
    if context is not None:
        context.set_alpn_protocols(["h2", "http/1.1"])
    return context
