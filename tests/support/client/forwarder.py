"""A TCP proxy that can forget connections like a NAT gateway, or give a member another address."""

import socket
from contextlib import suppress
from typing import Self

from tests.support.tcp_server import TcpServer


class Forwarder(TcpServer):
    """A context manager that forwards connections to ``target``, a host:port.

    With ``listener``, it accepts connections on that socket instead of a host and port.
    """

    def __init__(
        self,
        target: str,
        host: str = "127.0.0.1",
        port: int = 0,
        *,
        listener: socket.socket | None = None,
    ) -> None:
        self.target = target
        self._channel: list[socket.socket] = []
        self._forgotten: set[socket.socket] = set()
        self.accepted = 0
        super().__init__(self._serve, listener or socket.create_server((host, port)))
        self.endpoint = f"{host}:{self.port}" if listener is None else ""

    def forget(self) -> None:
        """Silently drop all further data on the existing connections."""
        self._forgotten.update(self._channel)

    def _serve(self, client: socket.socket) -> None:
        self.accepted += 1
        server = self.connect(self.target)
        self._channel += client, server
        self.relay(client, server, self._forward)

    def _forward(self, source: socket.socket, target: socket.socket) -> None:
        with suppress(OSError):
            while data := source.recv(65536):
                if source not in self._forgotten:
                    target.sendall(data)
        if source not in self._forgotten:
            target.shutdown(socket.SHUT_RDWR)

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()
