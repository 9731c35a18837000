"""The TCP server behind the proxies and echo servers of other tests."""

import socket
import threading

import pytest

from tests.support.tcp_server import TcpServer


def test_closing_stops_listening_and_closes_idle_connections():
    accepted, has_accepted = [], threading.Event()

    def wait(connection):
        accepted.append((connection, threading.current_thread()))
        has_accepted.set()
        connection.recv(1)

    server = TcpServer(wait)
    address = "127.0.0.1", server.port
    with socket.create_connection(address) as client:
        assert has_accepted.wait(20)
        server.close()
        ((connection, thread),) = accepted
        assert (connection.fileno(), thread.is_alive(), client.recv(1)) == (-1, False, b"")
        with pytest.raises(ConnectionRefusedError):
            socket.create_connection(address)


def test_a_connection_that_is_dialed_too_late_is_closed():
    server = TcpServer(print)
    server.close()
    with socket.create_server(("127.0.0.1", 0)) as target:
        with pytest.raises(ConnectionAbortedError):
            server.connect(f"127.0.0.1:{target.getsockname()[1]}")
        with target.accept()[0] as dialed:
            assert dialed.recv(1) == b""
