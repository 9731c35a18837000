"""A threaded TCP server for test doubles, which leaves no socket or thread behind."""

import socket
import sys
import threading
from contextlib import suppress


class TcpServer:
    """Calls ``handle(connection)`` in a new thread for each connection, until ``close``.

    A leaked socket fails whichever later test is running when the garbage collector finds it. So
    the server owns every socket, including one that is accepted or dialed while it is closing.
    """

    def __init__(self, handle, listener=None):
        self._handle = handle
        self._listener = listener or socket.create_server(("127.0.0.1", 0))
        self._lock = threading.Lock()
        self._is_closed = False
        self._sockets = [self._listener]
        self._threads = []
        self._start(self._accept)

    @property
    def port(self):
        return self._listener.getsockname()[1]

    def connect(self, address):
        """Return a connection to ``host:port`` that is closed with the server."""
        host, _, port = address.rpartition(":")
        return self._own(socket.create_connection((host, int(port))))

    def relay(self, one, other, copy=None):
        """Run ``copy(source, target)`` in both directions. By default, forward everything."""
        self._start(copy or _copy, one, other)
        self._start(copy or _copy, other, one)

    def close(self):
        with self._lock:
            self._is_closed = True
        for each in self._sockets:
            with suppress(OSError):
                each.shutdown(socket.SHUT_RDWR)  # unlike close(), this wakes a blocked thread
        if sys.platform != "linux":  # elsewhere, only close() interrupts accept()
            self._listener.close()
        for thread in self._threads:
            thread.join()
        for each in self._sockets:
            each.close()

    def _accept(self):
        while True:
            self._start(self._handle, self._own(self._listener.accept()[0]))

    def _own(self, connection):
        with self._lock:
            if self._is_closed:
                connection.close()
                raise ConnectionAbortedError("the server is closed")
            self._sockets.append(connection)
        return connection

    def _start(self, work, *arguments):
        def run():
            with suppress(OSError):
                work(*arguments)

        with self._lock:
            if not self._is_closed:
                self._threads.append(threading.Thread(target=run, daemon=True))
                self._threads[-1].start()


def _copy(source, target):
    while data := source.recv(65_536):
        target.sendall(data)
    target.shutdown(socket.SHUT_WR)
