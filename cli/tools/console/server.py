"""Serves the console, until a signal ends it."""

from __future__ import annotations

import errno
import logging
import os
import socket
import ssl
from collections.abc import Collection
from dataclasses import dataclass
from pathlib import Path
from typing import Final

import uvicorn

from ....client.config import Config
from ....console.access.gate import LOCAL_HOSTS
from ....console.access.sessions import Sessions
from ....console.api import Place
from ....console.notes import Notes
from ....console.standalone import standalone
from ....pem_files import Pem, PemError, load_key_pair
from ...exits import Failure

PORT: Final = 2378
"""The same one each time, if it is free: browsers keep language and colours by address."""
LAST_ANSWERS_SECONDS: Final = 1


@dataclass(frozen=True, slots=True)
class Certificate:
    """What browsers on other machines are shown: two PEM files."""

    cert: Path
    key: Path

    def context(self) -> ssl.SSLContext:
        """Return a server context with the certificate. Raises Failure if a file is unusable."""
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        try:
            cert, key = Pem.read("--https-cert", self.cert), Pem.read("--https-key", self.key)
            load_key_pair(context, cert, key)
        except PemError as error:
            raise Failure(f"cannot use {error}") from None
        return context


def listening(host: str, port: int | None) -> socket.socket:
    """Return a socket that listens. ``port``: None: the usual one, or else a free one.

    Raises Failure.
    """
    family = socket.AF_INET6 if ":" in host else socket.AF_INET
    try:
        return socket.create_server((host, PORT if port is None else port), family=family)
    except OSError as error:
        if port is None and error.errno == errno.EADDRINUSE:
            return listening(host, 0)
        problem = os.strerror(error.errno) if error.errno else error
        told = f"the console cannot listen at {host}, port {PORT if port is None else port}"
        raise Failure(f"{told}: {problem}; --port chooses another one") from None


class Server(uvicorn.Server):
    """The console at a socket."""

    def __init__(
        self,
        place: Place,
        config: Config,
        notes: Notes,
        *,
        at: socket.socket,
        names: Collection[str] = (),
        certificate: Certificate | None = None,
    ) -> None:
        """``names``: other ones than this machine's own that it answers for.

        ``certificate``: for other machines, whose people all log in; None: it is for this one.
        """
        self._socket = at
        host, port = at.getsockname()[:2]
        is_shared = certificate is not None
        sessions = Sessions(config, notes, place.models, port=port, is_shared=is_shared)
        hosts = LOCAL_HOSTS | {name.lower() for name in names}
        app = standalone(sessions, place, hosts)
        if is_shared:
            self.address = f"https://{next(iter(names), host)}:{port}/"
        else:
            self.address = f"http://{host}:{port}/enter?token={sessions.token}"
        super().__init__(
            uvicorn.Config(
                app,
                ws="none",
                lifespan="on",
                log_config=None,
                access_log=False,  # it would have the token
                proxy_headers=False,
                ssl_context_factory=(lambda *_: certificate.context()) if certificate else None,
                timeout_graceful_shutdown=LAST_ANSWERS_SECONDS,
            )
        )

    async def serve_until_signal(self) -> None:
        await self.serve([self._socket])

    async def shutdown(self, sockets: list[socket.socket] | None = None) -> None:
        """Stop. What is cut off then is no error, and so not logged."""
        logging.getLogger("uvicorn.error").setLevel(logging.CRITICAL)
        await super().shutdown(sockets)
