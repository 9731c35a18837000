"""Proxy programs and an HTTP CONNECT tunnel between a client and a server."""

import socket
import subprocess
from collections.abc import Iterator
from contextlib import closing, contextmanager, suppress

from tests.support.tcp_server import TcpServer
from tests.support.waiting import eventually

WAIT_SECONDS = 20.0


@contextmanager
def running(command: list[str], port: int) -> Iterator[str]:
    endpoint = f"127.0.0.1:{port}"
    with subprocess.Popen(command, stderr=subprocess.DEVNULL) as process:
        try:
            eventually(lambda: _accepts(port), WAIT_SECONDS)
            yield endpoint
        finally:
            process.kill()


def _accepts(port: int) -> bool:
    with suppress(OSError), closing(socket.create_connection(("127.0.0.1", port), 1)):
        return True
    return False


class Tunnel(TcpServer):
    """An HTTP CONNECT proxy that records the requested targets."""

    def __init__(self, answer: bytes = b"HTTP/1.1 200 OK\r\n\r\n") -> None:
        self.asked: list[bytes] = []
        self._answer = answer
        super().__init__(self._serve)

    def _serve(self, client: socket.socket) -> None:
        request = b""
        while b"\r\n\r\n" not in request:
            if not (byte := client.recv(1)):
                return
            request += byte
        self.asked.append(request)
        client.sendall(self._answer)
        if b" 200 " in self._answer:
            self.relay(client, self.connect(request.split()[1].decode()))
        else:
            client.shutdown(socket.SHUT_RDWR)
