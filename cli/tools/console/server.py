"""The console's HTTP server and its listening socket."""

import errno
import logging
import socket
import ssl
from collections.abc import Collection
from dataclasses import dataclass
from pathlib import Path
from typing import Final

import uvicorn

from ....base.text.pem_files import Pem, PemError, load_key_pair
from ....client.config import Config
from ....console.access.gate import LOCAL_HOSTS
from ....console.access.sessions import Sessions
from ....console.api import ConsoleConfig
from ....console.notes import Notes
from ....console.standalone import standalone
from ...exits import Failure

DEFAULT_PORT: Final = 2378
"""The preferred port. It is fixed because browsers store the language and theme per origin."""
SHUTDOWN_SECONDS: Final = 1


@dataclass(frozen=True, slots=True)
class Certificate:
    """The paths of the console's TLS certificate and private key, in PEM format."""

    cert: Path
    key: Path

    def context(self) -> ssl.SSLContext:
        """Return a server context with the certificate. Raise ``Failure`` if a file is unusable."""
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        try:
            cert, key = Pem.read("--https-cert", self.cert), Pem.read("--https-key", self.key)
            load_key_pair(context, cert, key)
        except PemError as error:
            raise Failure(f"cannot use {error}") from None
        return context


def listen(host: str, port: int | None) -> socket.socket:
    """Open a listening socket, or raise ``Failure``.

    If ``port`` is None, use ``DEFAULT_PORT``, or a free port if that one is taken.
    """
    family = socket.AF_INET6 if ":" in host else socket.AF_INET
    number = DEFAULT_PORT if port is None else port
    try:
        return socket.create_server((host, number), family=family)
    except OSError as error:
        if port is None and error.errno == errno.EADDRINUSE:
            return listen(host, 0)
        # create_server appends the address, and turns a resolver error into a plain OSError.
        reason = (error.strerror or str(error)).partition(" (while attempting")[0]
        fix = "set --listen to an address of this machine"
        if error.errno in (errno.EADDRINUSE, errno.EACCES):
            fix = "choose another port with --port"
        raise Failure(f"cannot listen on {host}, port {number}: {reason}; {fix}") from None


class Server(uvicorn.Server):
    """A uvicorn server that serves the console on an open socket.

    Args:
        console: The console's name, write mode and settings models.
        config: The client configuration.
        notes: The record of revision timestamps and member roles.
        listener: The listening socket.
        allowed_hosts: Host names to accept in addition to the loopback names.
        certificate: The certificate for remote access, where every user must log in. Without it,
            the console is local, and the token in ``address`` grants access.
    """

    def __init__(
        self,
        console: ConsoleConfig,
        config: Config,
        notes: Notes,
        *,
        listener: socket.socket,
        allowed_hosts: Collection[str] = (),
        certificate: Certificate | None = None,
    ) -> None:
        self._socket = listener
        host, port = listener.getsockname()[:2]
        is_shared = certificate is not None
        sessions = Sessions(config, notes, console.models, port=port, is_shared=is_shared)
        hosts = LOCAL_HOSTS | {name.lower() for name in allowed_hosts}
        app = standalone(sessions, console, hosts)
        if is_shared:
            self.address = f"https://{next(iter(allowed_hosts), host)}:{port}/"
        else:
            self.address = f"http://{host}:{port}/enter?token={sessions.token}"
        super().__init__(
            uvicorn.Config(
                app,
                ws="none",
                lifespan="on",
                log_config=None,
                access_log=False,  # it would contain the token
                proxy_headers=False,
                ssl_context_factory=(lambda *_: certificate.context()) if certificate else None,
                timeout_graceful_shutdown=SHUTDOWN_SECONDS,
            )
        )

    async def serve_until_signal(self) -> None:
        await self.serve([self._socket])

    async def shutdown(self, sockets: list[socket.socket] | None = None) -> None:
        """Shut down without logging the interrupted requests as errors."""
        logging.getLogger("uvicorn.error").setLevel(logging.CRITICAL)
        await super().shutdown(sockets)
