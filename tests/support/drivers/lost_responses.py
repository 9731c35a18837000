"""A proxy that drops the response to a write."""

import select
import socket
import threading
from contextlib import ExitStack, suppress
from typing import Self

from etcd_pinwheel import Client


class ResponseDropper:
    """A context manager that forwards connections to the client's member, one at a time."""

    def __init__(self, etcd: Client) -> None:
        self._etcd = etcd
        self._listener = socket.create_server(("127.0.0.1", 0))
        self._thread = threading.Thread(target=self._serve)
        self._awaited: tuple[str, int] | None = None
        self.endpoint = f"127.0.0.1:{self._listener.getsockname()[1]}"
        self.lost = 0
        """The number of dropped responses."""

    def lose_answer(self, key: str) -> None:
        """Cut the connection once the key has changed, before the response reaches the caller."""
        self._awaited = key, self._mod_revision(key)

    def _mod_revision(self, key: str) -> int:
        found = self._etcd.get(key)
        return found.mod_revision if found else 0

    def _serve(self) -> None:
        host, _, port = self._etcd.config.endpoints[0].target.rpartition(":")
        while True:
            with ExitStack() as stack:
                try:
                    caller = stack.enter_context(self._listener.accept()[0])
                except OSError:  # closed
                    return
                member = stack.enter_context(socket.create_connection((host, int(port))))
                with suppress(ConnectionError):
                    self._forward(caller, member)

    def _forward(self, caller: socket.socket, member: socket.socket) -> None:
        while True:
            source = select.select([caller, member], [], [])[0][0]
            if not (data := source.recv(65536)):
                return
            if source is member and self._awaited is not None:
                key, before = self._awaited
                if self._mod_revision(key) != before:
                    self._awaited, self.lost = None, self.lost + 1
                    return
            (caller if source is member else member).sendall(data)

    def __enter__(self) -> Self:
        self._thread.start()
        return self

    def __exit__(self, *_: object) -> None:
        self._listener.shutdown(socket.SHUT_RDWR)
        self._thread.join()
        self._listener.close()
