"""Opens connections to other members: over TCP or Unix sockets, with or without TLS."""

from __future__ import annotations

import asyncio
import ssl
from collections.abc import Awaitable, Callable
from contextlib import suppress
from dataclasses import dataclass, field
from typing import Any, Final, TypeVar
from urllib.parse import urlsplit

from ..acceptor import socket_path
from . import legacy_protocol
from .connection import Connection, NoAnswer
from .limits import PeerLimits
from .receiver import PeerUnreachable

T = TypeVar("T")

UNIX_SERVER_NAME: Final = "localhost"
"""The host that a certificate must be for behind a unix socket, which has no name."""


@dataclass(frozen=True, slots=True)
class Dialer:
    """How a server connects to others."""

    tls: ssl.SSLContext | None
    limits: PeerLimits
    opened: Callable[[Connection], None] = lambda _: None
    """Called with every connection that is made."""
    greeting: bytes = field(default_factory=legacy_protocol.greeting)

    async def dial(self, url: str) -> Connection:
        """Connect to a URL within ``connect_seconds``. Raises ``PeerUnreachable``."""
        return (await self.dial_and(url, lambda _: asyncio.sleep(0)))[0]

    async def dial_and(
        self, url: str, ask: Callable[[Connection], Awaitable[T]]
    ) -> tuple[Connection, T]:
        """Connect and ``ask``, both within ``connect_seconds``; return connection and answer.

        Raises ``PeerUnreachable`` with the URL and the reason, perhaps ``FormerProtocol``.
        """
        seconds = self.limits.connect_seconds
        try:
            async with asyncio.timeout(seconds):
                connection = await self._connect(url)
                try:
                    return connection, await ask(connection)
                except BaseException:
                    connection.abort()
                    raise
        except TimeoutError:
            raise PeerUnreachable(f"{url}: no answer within {seconds:g} s") from None
        except (OSError, ValueError) as error:
            if isinstance(error, NoAnswer) and await self._speaks_former_protocol(url):
                raise legacy_protocol.FormerProtocol(f"{url}: {legacy_protocol.ADVICE}") from None
            raise PeerUnreachable(f"{url}: {error}") from None

    async def _speaks_former_protocol(self, url: str) -> bool:
        """Greet a server that has closed the connection at the sight of HTTP."""
        with suppress(OSError):
            async with asyncio.timeout(self.limits.connect_seconds):
                connection = await self._connect(url)
                try:
                    connection.write(self.greeting)
                    return (await connection.beginning()).startswith(legacy_protocol.BEGINNING)
                finally:
                    connection.abort()
        return False

    async def _connect(self, text: str) -> Connection:
        url, limits, loop = urlsplit(text), self.limits, asyncio.get_running_loop()
        path = socket_path(url)
        if not path and (url.scheme not in {"http", "https"} or not url.hostname or not url.port):
            raise ValueError("not the URL of a member")
        options: dict[str, Any] = {}
        if url.scheme in {"https", "unixs"}:
            if self.tls is None:
                raise ValueError("the URL needs TLS, which is not configured")
            options = {
                "ssl": self.tls,
                "server_hostname": UNIX_SERVER_NAME if path else url.hostname,
                "ssl_handshake_timeout": limits.handshake_seconds,
                "ssl_shutdown_timeout": limits.close_seconds,
            }
        if path:
            _, connection = await loop.create_unix_connection(
                lambda: Connection(limits, UNIX_SERVER_NAME), path, **options
            )
        else:
            if limits.local_address:
                options["local_addr"] = (limits.local_address, 0)
            _, connection = await loop.create_connection(
                lambda: Connection(limits, url.netloc), url.hostname or "", url.port or 0, **options
            )
        self.opened(connection)
        return connection
