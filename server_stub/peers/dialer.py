"""Outgoing peer connections over TCP or Unix sockets, with optional TLS."""

import asyncio
import ssl
from collections.abc import Awaitable, Callable
from dataclasses import dataclass
from typing import Any, Final
from urllib.parse import urlsplit

from ...base.environment import unix_family
from ..acceptor import socket_path
from .connection import PeerConnection
from .limits import PeerLimits
from .receiver import PeerUnreachable

UNIX_SERVER_NAME: Final = "localhost"
"""The TLS server name for a Unix socket, which has no host name."""


@dataclass(frozen=True, slots=True)
class Dialer:
    """A factory for outgoing peer connections."""

    tls: ssl.SSLContext | None
    limits: PeerLimits
    opened: Callable[[PeerConnection], None] = lambda _: None
    """Called with each new connection."""

    async def dial(self, url: str) -> PeerConnection:
        """Connect to a URL within ``connect_seconds``. Raises ``PeerUnreachable``."""
        return (await self.dial_and(url, lambda _: asyncio.sleep(0)))[0]

    async def dial_and[T](
        self, url: str, exchange: Callable[[PeerConnection], Awaitable[T]]
    ) -> tuple[PeerConnection, T]:
        """Connect and run ``exchange`` within ``connect_seconds``, and return both results.

        Raises ``PeerUnreachable`` with the URL and the reason.
        """
        seconds = self.limits.connect_seconds
        try:
            async with asyncio.timeout(seconds):
                connection = await self._connect(url)
                try:
                    return connection, await exchange(connection)
                except BaseException:
                    connection.abort()
                    raise
        except TimeoutError:
            raise PeerUnreachable(f"{url}: no response within {seconds:g} s") from None
        except (OSError, ValueError) as error:
            raise PeerUnreachable(f"{url}: {error}") from None

    async def _connect(self, text: str) -> PeerConnection:
        url, limits, loop = urlsplit(text), self.limits, asyncio.get_running_loop()
        path = socket_path(url)
        if not path and (url.scheme not in {"http", "https"} or not url.hostname or not url.port):
            raise ValueError("not a valid peer URL")
        options: dict[str, Any] = {}
        if url.scheme in {"https", "unixs"}:
            if self.tls is None:
                raise ValueError("the URL requires TLS, but TLS is not configured")
            name = (url.hostname or "").removesuffix(".")  # RFC 6066 forbids a final dot
            options = {
                "ssl": self.tls,
                "server_hostname": UNIX_SERVER_NAME if path else name,
                "ssl_handshake_timeout": limits.handshake_seconds,
                "ssl_shutdown_timeout": limits.close_seconds,
            }
        if path:
            unix_family()  # raises OSError where asyncio would raise NotImplementedError
            _, connection = await loop.create_unix_connection(
                lambda: PeerConnection(limits, UNIX_SERVER_NAME), path, **options
            )
        else:
            if limits.local_address:
                options["local_addr"] = (limits.local_address, 0)
            _, connection = await loop.create_connection(
                lambda: PeerConnection(limits, url.netloc),
                url.hostname or "",
                url.port or 0,
                **options,
            )
        self.opened(connection)
        return connection
