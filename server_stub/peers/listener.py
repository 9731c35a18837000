"""The peer port listener, which accepts connections and reads their HTTP requests."""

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
from .connection import BadHttp, PeerConnection, Request, Response
from .context import TransportContext
from .headers import Rejected

Serve = Callable[[PeerConnection, Request], Awaitable[Response | None]]
"""A handler that returns the response, or None if it takes over the connection as a stream.

It may raise ``Rejected``.
"""

_CLOSE_HEADERS: Final = {"connection": "close"}
_OTHER_PROTOCOLS: Final[Mapping[bytes, str]] = {
    b"\x16\x03": "TLS handshake on a plaintext port",
    b"PRI * HTTP/2": "HTTP/2 or gRPC on the peer port: use the client port",
}


class PeerListener:
    """The peer port's listening sockets, and the accepted connections that are not streams."""

    def __init__(
        self,
        context: TransportContext,
        serve: Serve,
        tls: ssl.SSLContext | None,
        callers: CallerRules,
    ) -> None:
        """Create a listener. With ``tls``, ``callers`` restricts the accepted certificates."""
        self._context = context
        self._serve = serve
        self._tls = tls
        self._callers = callers
        self._acceptor = Acceptor(self._receive)
        self._pending: dict[asyncio.Task[Any], str] = {}
        """The addresses of the connections that have not sent a request yet, oldest first."""
        self._served: Counter[bool] = Counter()
        """The number of other connections, keyed by whether their first request was for Raft."""

    async def listen(self, url: str) -> tuple[str, int]:
        """Listen on a URL, and return the bound host and port.

        Raises ``OSError``, or ``ValueError`` for an invalid URL.
        """
        parts = urlsplit(url)
        path = socket_path(parts)
        if not path and (parts.scheme not in {"http", "https"} or parts.port is None):
            raise ValueError(f"not a valid peer URL: {url}")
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
        """Start serving a new connection, evicting the oldest pending one if there are too many."""
        if len(self._pending) >= self._context.limits.max_pending:
            oldest = next(iter(self._pending))
            self._warn(self._pending.pop(oldest), "too many connections without a request")
            oldest.cancel()
        pending = _PendingConnection(accepted, tls)
        task = self._context.spawn(self._serve_connection(pending, address))
        self._pending[task] = address

        def ended(task: asyncio.Task[None]) -> None:
            self._pending.pop(task, None)
            pending.release()

        task.add_done_callback(ended)

    async def _serve_connection(self, pending: _PendingConnection, address: str) -> None:
        try:
            async with asyncio.timeout(self._context.limits.handshake_seconds):
                connection = await pending.connect(self._context)
                request = await self._first_request(connection)
        except TimeoutError:
            self._warn(address, "timed out waiting for a request")
            return
        except OSError as error:
            self._warn(address, str(error) or type(error).__name__)
            return
        self._pending.pop(cast("asyncio.Task[Any]", asyncio.current_task()), None)
        if request is None:  # for example, a TCP health check
            return
        is_raft = request.path.startswith("/raft")  # counted apart, so Raft is never starved
        self._served[is_raft] += 1
        try:
            is_too_many = self._served[is_raft] > self._context.limits.max_callers
            if await self._serve_all(connection, request, address, is_too_many=is_too_many):
                pending.keep()
        except BadHttp as error:
            self._warn(address, str(error))
        except OSError:  # the client disconnected, or the connection was idle too long
            pass
        finally:
            self._served[is_raft] -= 1

    async def _first_request(self, connection: PeerConnection) -> Request | None:
        first_bytes = await connection.first_bytes()
        for known, reason in _OTHER_PROTOCOLS.items():
            if first_bytes.startswith(known):
                raise BadHttp(reason)
        return await connection.request()

    async def _serve_all(
        self,
        connection: PeerConnection,
        request: Request | None,
        address: str,
        *,
        is_too_many: bool,
    ) -> bool:
        """Serve requests in sequence, and return whether the connection became a stream."""
        context = self._context
        while request is not None:
            try:
                self._check(connection, is_too_many=is_too_many)
                response = await self._serve(connection, request)
            except Rejected as rejected:
                self._warn(address, str(rejected), rejected.event)
                rejection = Response.plain_text(rejected.status, rejected.text)
                connection.respond(rejection, {**context.identity.of_response(), **_CLOSE_HEADERS})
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

    def _check(self, connection: PeerConnection, *, is_too_many: bool) -> None:
        certificate = cast("Mapping[str, Any] | None", connection.certificate)
        if problem := self._callers.problem(certificate):
            raise Rejected(HTTPStatus.UNAUTHORIZED, "the certificate is not accepted", problem)
        if is_too_many:
            raise Rejected(HTTPStatus.SERVICE_UNAVAILABLE, "too many connections")

    def _warn(self, address: str, reason: str, event: str = "") -> None:
        """Log a rejection, rate-limited by host and by the start of the reason."""
        key = address.rpartition(":")[0], reason[:12]
        fields = {"remote-addr": address, "error": reason}
        text = event or "rejected connection on peer endpoint"
        self._context.limited_log.log(key, text, extra=lambda: fields)


class _PendingConnection:
    """An accepted socket, which ``release`` closes unless ``keep`` was called."""

    def __init__(self, accepted: socket.socket, tls: ssl.SSLContext | None) -> None:
        self._accepted = accepted
        self._tls = tls
        self._connection: PeerConnection | None = None
        self._is_owned_by_asyncio = False
        self._is_kept = False

    async def connect(self, context: TransportContext) -> PeerConnection:
        """Wrap the socket in a connection. Raises ``OSError``, which includes TLS errors."""
        self._is_owned_by_asyncio = True
        limits = context.limits
        _, connection = await asyncio.get_running_loop().connect_accepted_socket(
            lambda: PeerConnection(limits),
            self._accepted,
            ssl=self._tls,
            ssl_handshake_timeout=limits.handshake_seconds if self._tls else None,
            ssl_shutdown_timeout=limits.close_seconds if self._tls else None,
        )
        context.track(connection)
        self._connection = connection
        return connection

    def keep(self) -> None:
        """Keep the connection open, because it has become a stream."""
        self._is_kept = True

    def release(self) -> None:
        """Close the socket, unless it is kept."""
        if not self._is_owned_by_asyncio:
            self._accepted.close()
        elif self._connection is None:
            # If canceled before the TLS handshake starts, asyncio would still connect.
            with suppress(OSError):  # usually already closed
                self._accepted.shutdown(socket.SHUT_RDWR)
        elif not self._is_kept:
            self._connection.close()
