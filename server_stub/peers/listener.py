"""Accepts connections at the peer port, reads their requests, and refuses what is none."""

from __future__ import annotations

import asyncio
import socket
import ssl
from collections import Counter
from collections.abc import Awaitable, Callable, Mapping
from contextlib import suppress
from http import HTTPStatus
from typing import Any, Final, cast
from urllib.parse import urlsplit

from ..acceptor import Acceptor, bind, bind_path, bound_to, socket_path
from ..client_certificates import CallerRules
from . import legacy_protocol
from .connection import BadHttp, Connection, Request, Response
from .context import TransportContext
from .headers import Rejected

Serve = Callable[[Connection, Request], Awaitable[Response | None]]
"""Returns the answer to a request, or None if it keeps the connection. Raises ``Rejected``."""

_LAST: Final = {"connection": "close"}
_OTHER_PROTOCOLS: Final[Mapping[bytes, str]] = {
    legacy_protocol.BEGINNING: legacy_protocol.ADVICE,
    b"\x16\x03": "TLS on a port without TLS",
    b"PRI * HTTP/2": "HTTP/2, or gRPC: this is not the port for clients",
}


class Listener:
    """The listening sockets, and the accepted connections that are not streams."""

    def __init__(
        self,
        context: TransportContext,
        serve: Serve,
        tls: ssl.SSLContext | None,
        callers: CallerRules,
    ) -> None:
        """``callers``: which certificates a caller may have, with ``tls``."""
        self._context = context
        self._serve = serve
        self._tls = tls
        self._callers = callers
        self._acceptor = Acceptor(self._receive)
        self._pending: dict[asyncio.Task[Any], str] = {}
        """The addresses of callers that have not sent a request yet, the oldest first."""
        self._served: Counter[bool] = Counter()
        """The other connections, by whether they began with a request of Raft."""

    async def listen(self, url: str) -> tuple[str, int]:
        """Listen at a URL; return the host and port bound.

        Raises ``OSError``, or ValueError for an unusable URL.
        """
        parts = urlsplit(url)
        path = socket_path(parts)
        if not path and (parts.scheme not in {"http", "https"} or parts.port is None):
            raise ValueError(f"not the URL of a member: {url}")
        is_secure = parts.scheme in {"https", "unixs"}
        if is_secure and self._tls is None:
            raise ValueError(f"cannot listen on TLS for {url}: TLS is not configured")
        listener = bind_path(path) if path else await bind(parts.hostname or "", parts.port or 0)
        self._acceptor.add(listener, self._tls if is_secure else None)
        return bound_to(listener)

    def close(self) -> None:
        """Stop accepting. ``Peers.close`` closes the accepted connections."""
        self._acceptor.close()

    def _receive(self, accepted: socket.socket, address: str, tls: ssl.SSLContext | None) -> None:
        """Wait for a caller's first request; if too many callers wait, drop the oldest."""
        if len(self._pending) >= self._context.limits.max_pending:
            oldest = next(iter(self._pending))
            self._warn(self._pending.pop(oldest), "too many connections without a request")
            oldest.cancel()
        pending = _PendingConnection(accepted, tls)
        task = self._context.spawn(self._converse(pending, address))
        self._pending[task] = address

        def ended(task: asyncio.Task[None]) -> None:
            self._pending.pop(task, None)
            pending.release()

        task.add_done_callback(ended)

    async def _converse(self, pending: _PendingConnection, address: str) -> None:
        try:
            async with asyncio.timeout(self._context.limits.handshake_seconds):
                connection = await pending.connect(self._context)
                request = await self._first_request(connection)
        except TimeoutError:
            self._warn(address, "no request in time")
            return
        except OSError as error:
            self._warn(address, str(error) or type(error).__name__)
            return
        self._pending.pop(cast("asyncio.Task[Any]", asyncio.current_task()), None)
        if request is None:  # as after a check whether the port is open
            return
        is_of_raft = request.path.startswith("/raft")  # questions must not keep these out
        self._served[is_of_raft] += 1
        try:
            is_too_many = self._served[is_of_raft] > self._context.limits.max_callers
            if await self._serve_all(connection, request, address, is_too_many=is_too_many):
                pending.keep()
        except BadHttp as error:
            self._warn(address, str(error))
        except OSError:  # the caller is gone, or has no further request
            pass
        finally:
            self._served[is_of_raft] -= 1

    async def _first_request(self, connection: Connection) -> Request | None:
        beginning = await connection.beginning()
        if beginning.startswith(legacy_protocol.BEGINNING):
            connection.write(self._context.dialer.greeting)
        elif beginning.startswith(legacy_protocol.MAGIC):  # it only wants to know what this is
            return None
        for known, reason in _OTHER_PROTOCOLS.items():
            if beginning.startswith(known):
                raise BadHttp(reason)
        return await connection.request()

    async def _serve_all(
        self, connection: Connection, request: Request | None, address: str, *, is_too_many: bool
    ) -> bool:
        """Answer one request after the other; return whether the last has become a stream."""
        context = self._context
        while request is not None:
            try:
                self._check(connection, is_too_many=is_too_many)
                response = await self._serve(connection, request)
            except Rejected as rejected:
                self._warn(address, str(rejected), rejected.event)
                refusal = Response.saying(rejected.status, rejected.text)
                connection.respond(refusal, {**context.identity.of_response(), **_LAST})
                return False
            if response is None:
                return True
            connection.respond(response, context.identity.of_response())
            if not connection.reuse():
                return False
            async with asyncio.timeout(context.limits.idle_seconds):
                await connection.drained()
                request = await connection.request()
        return False

    def _check(self, connection: Connection, *, is_too_many: bool) -> None:
        certificate = cast("Mapping[str, Any] | None", connection.certificate)
        if problem := self._callers.problem(certificate):
            raise Rejected(HTTPStatus.UNAUTHORIZED, "the certificate is not accepted", problem)
        if is_too_many:
            raise Rejected(HTTPStatus.SERVICE_UNAVAILABLE, "too many connections")

    def _warn(self, address: str, reason: str, event: str = "") -> None:
        """Log a refusal, rate-limited by host and by how the reason begins."""
        key = address.rpartition(":")[0], reason[:12]
        said = {"remote-addr": address, "error": reason}
        text = event or "rejected connection on peer endpoint"
        self._context.limited_log.log(key, text, extra=lambda: said)


class _PendingConnection:
    """An accepted socket, which ``release`` closes unless ``keep`` was called."""

    def __init__(self, accepted: socket.socket, tls: ssl.SSLContext | None) -> None:
        self._accepted = accepted
        self._tls = tls
        self._connection: Connection | None = None
        self._is_asyncios = False
        self._is_kept = False

    async def connect(self, context: TransportContext) -> Connection:
        """Make a ``Connection`` of the socket. Raises OSError, also for TLS errors."""
        self._is_asyncios = True
        limits = context.limits
        _, connection = await asyncio.get_running_loop().connect_accepted_socket(
            lambda: Connection(limits),
            self._accepted,
            ssl=self._tls,
            ssl_handshake_timeout=limits.handshake_seconds if self._tls else None,
            ssl_shutdown_timeout=limits.close_seconds if self._tls else None,
        )
        context.track(connection)
        self._connection = connection
        return connection

    def keep(self) -> None:
        """Leave the connection open: it has become a stream."""
        self._is_kept = True

    def release(self) -> None:
        """Close the socket, unless it is kept."""
        if not self._is_asyncios:
            self._accepted.close()
        elif self._connection is None:
            # Cancelled before its TLS handshake begins, asyncio would still make the connection.
            with suppress(OSError):  # usually closed already
                self._accepted.shutdown(socket.SHUT_RDWR)
        elif not self._is_kept:
            self._connection.close()
