"""Deferred writes on a connection that is shared between threads."""

import socket
import threading
import time
from collections.abc import Iterator

import pytest

from etcd_pinwheel import Config, Endpoint
from etcd_pinwheel.client.transport.http2.session import Http2Session
from etcd_pinwheel.client.transport.http2.setup import connection_setup
from etcd_pinwheel.client.transport.http2.shared_socket import SharedSocket
from etcd_pinwheel.http2 import frames

PING = frames.ping(b"how long")
ANSWER = frames.ping(b"how long", frames.ACK)


class Hears:
    """A call that finishes as soon as any data arrives."""

    wake = None

    def __init__(self, session: Http2Session) -> None:
        self._session = session
        self._received_at = session.received_at

    @property
    def is_settled(self) -> bool:
        return self._session.received_at != self._received_at


@pytest.fixture
def ends() -> Iterator[tuple[SharedSocket, socket.socket]]:
    """A connection, and the server's end of it."""
    ours, server = socket.socketpair()
    ours.setblocking(False)
    server.settimeout(30)
    setup = connection_setup(Config(), Endpoint("127.0.0.1:2379"))
    session = Http2Session(setup, time.monotonic, lambda goaway: None)
    session.receive(frames.settings({}))
    shared = SharedSocket(ours, session, lambda lost: None, lambda goaway: None)
    server.recv(10_000)
    with server:
        yield shared, server
        shared.close()
        shared.unwatch()


@pytest.mark.parametrize("is_calling", [False, True])
def test_a_ping_is_acknowledged_although_no_call_follows(
    ends: tuple[SharedSocket, socket.socket], is_calling: bool
) -> None:
    shared, server = ends
    thread = threading.Thread(target=shared.watch)
    thread.start()
    for _ in range(8):
        call = Hears(shared.session)
        server.sendall(PING)
        if is_calling:
            assert shared.await_settled(call, time.monotonic() + 30)
        assert server.recv(10_000) == ANSWER
    shared.close()
    thread.join(30)
    assert not thread.is_alive()
