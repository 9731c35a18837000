"""Blocking links between members, and identifying callers."""

import os
import socket
import struct
import sys
import time
from collections.abc import Iterator
from typing import Any

import pytest

from etcd_pinwheel.server_stub.local.callers import UNKNOWN, caller_id
from etcd_pinwheel.server_stub.local.loop_thread import LoopThread
from etcd_pinwheel.server_stub.local.network import Network
from etcd_pinwheel.server_stub.system import owner_of_port
from tests.support.plugins.skips import skip_as_not_applicable
from tests.support.waiting import eventually

A, B, C = 0xA, 0xB, 0xC
WAIT_SECONDS = 20.0
SILENCE_SECONDS = 0.1


def hello(sender: int) -> bytes:
    """As a bundled member begins."""
    return b"POST /raft HTTP/1.1\r\nhost: h\r\nx-server-from: %x\r\n\r\n" % sender


def stream(sender: int) -> bytes:
    return (
        b"GET /raft/stream/msgapp/b HTTP/1.1\r\nHost: h\r\nX-Raft-To: b\r\n"
        b"X-Server-From: %x\r\nX-Server-Version: 3.5.1\r\n\r\n" % sender
    )


PROBE = b"GET /raft/probing HTTP/1.1\r\nHost: somewhere.example:2380\r\n\r\n"


class TestCallers:
    @pytest.mark.parametrize("first", [hello(A), stream(A)])
    def test_callers_are_identified_by_their_first_bytes(self, first: bytes) -> None:
        for end in range(len(first)):
            assert caller_id(first[:end]) is None
        assert caller_id(first) == A
        assert caller_id(first + b"and more") == A

    @pytest.mark.parametrize(
        "first",
        [
            PROBE,
            b"\x16\x03\x01" + bytes(100),
            b"GET /" + b"x" * 20_000,
        ],
    )
    def test_callers_may_be_unknown(self, first: bytes) -> None:
        assert caller_id(first) == UNKNOWN

    def test_callers_are_identified_by_their_process(self) -> None:
        if sys.platform != "linux" or not os.path.exists("/proc/net/tcp"):
            skip_as_not_applicable("needs Linux's /proc")
        with (
            socket.create_server(("127.0.0.1", 0)) as server,
            socket.create_connection(server.getsockname()) as client,
        ):
            port = client.getsockname()[1]
            assert owner_of_port(port, [1 << 30, os.getpid()]) == os.getpid()
            assert owner_of_port(port, [1 << 30]) is None


class Between:
    """A network before the echo server b, to which a, c and unknown callers connect."""

    def __init__(self, network: Network, port: int) -> None:
        self.network = network
        self._port = port
        self._open: list[socket.socket] = []

    def call(self, first: bytes) -> socket.socket:
        connection = socket.create_connection(("127.0.0.1", self._port), WAIT_SECONDS)
        self._open.append(connection)
        connection.sendall(first)
        return connection

    def close(self) -> None:
        for each in self._open:
            each.close()


@pytest.fixture
def between(echo: Any) -> Iterator[Between]:
    loop = LoopThread("network")
    network = Network(loop, lambda: {A: "a", B: "b", C: "c"}, dict)
    between = Between(network, network.add("b", echo.port))
    for name in ("a", "c"):
        network.add(name, 1)
    yield between
    between.close()
    network.close()
    loop.close()


def assert_answers(connection: socket.socket, said: bytes) -> None:
    data = b""
    while len(data) < len(said):
        block = connection.recv(len(said) - len(data))
        assert block
        data += block
    assert data == said


def assert_silent(connection: socket.socket) -> None:
    connection.settimeout(SILENCE_SECONDS)
    with pytest.raises(TimeoutError):
        connection.recv(1)
    connection.settimeout(WAIT_SECONDS)


@pytest.mark.parametrize("greet", [hello, stream])
class TestNetwork:
    def test_a_link_forwards_data(self, between: Between, greet: Any) -> None:
        assert_answers(between.call(greet(A)), greet(A))
        assert between.network.bytes_sent("a", "b") == len(greet(A))
        assert between.network.bytes_sent("b", "a") == len(greet(A))

    def test_a_link_blocks_only_the_direction_to_the_target(
        self, between: Between, echo: Any, greet: Any
    ) -> None:
        old = between.call(greet(A))
        assert_answers(old, greet(A))
        between.network.cut([("a", "b")])
        received = echo.received
        old.sendall(b"old")
        new = between.call(greet(A))
        assert_silent(old)
        assert_silent(new)
        assert echo.received == received
        assert_answers(between.call(greet(C)), greet(C))
        between.network.heal()
        assert_answers(old, b"old")
        assert_answers(new, greet(A))

    def test_a_link_blocks_only_the_return_direction(
        self, between: Between, echo: Any, greet: Any
    ) -> None:
        old = between.call(greet(A))
        assert_answers(old, greet(A))
        between.network.cut([("b", "a")])
        old.sendall(b"old")
        new = between.call(greet(A))
        eventually(lambda: echo.received.count(greet(A)) == 2, WAIT_SECONDS)
        eventually(lambda: b"old" in echo.received, WAIT_SECONDS)
        assert_silent(old)
        assert_silent(new)
        between.network.heal()
        assert_answers(old, b"old")
        assert_answers(new, greet(A))

    def test_a_link_resets_connections(self, between: Between, greet: Any) -> None:
        old = between.call(greet(A))
        assert_answers(old, greet(A))
        between.network.cut([("a", "b"), ("b", "a")], resets=True)
        new = between.call(greet(A))
        for each in (old, new):
            with pytest.raises(ConnectionResetError):
                each.recv(1)
        assert_answers(between.call(greet(C)), greet(C))
        between.network.heal()
        assert_answers(between.call(greet(A)), greet(A))

    def test_partitions_accumulate(self, between: Between, greet: Any) -> None:
        between.network.cut([("a", "b")])
        between.network.cut([("c", "b")])
        from_a, from_c = between.call(greet(A)), between.call(greet(C))
        assert_silent(from_a)
        assert_silent(from_c)
        between.network.heal()
        assert_answers(from_a, greet(A))
        assert_answers(from_c, greet(C))

    def test_a_link_delays_data(self, between: Between, greet: Any) -> None:
        old = between.call(greet(A))
        assert_answers(old, greet(A))
        between.network.delay([("a", "b"), ("b", "a")], 0.05)
        for connection, said in ((old, b"old"), (between.call(b""), greet(A))):
            begun = time.monotonic()
            for byte in said:
                connection.sendall(bytes([byte]))
            assert_answers(connection, said)
            assert time.monotonic() >= begun + 0.05
        assert_answers(between.call(greet(C)), greet(C))
        between.network.delay([("a", "b"), ("b", "a")], 0.0)
        assert_answers(between.call(greet(A)), greet(A))

    def test_a_partition_holds_data_in_flight(self, between: Between, greet: Any) -> None:
        old = between.call(greet(A))
        assert_answers(old, greet(A))
        between.network.delay([("a", "b")], 3600)
        old.sendall(b"late")
        sent = len(greet(A) + b"late")
        eventually(lambda: between.network.bytes_sent("a", "b") == sent, WAIT_SECONDS)
        between.network.cut([("a", "b")])
        between.network.delay([("a", "b")], 0.01)  # now it is due
        assert_silent(old)
        between.network.heal()
        assert_answers(old, b"late")

    def test_a_shorter_delay_applies_to_data_in_flight(self, between: Between, greet: Any) -> None:
        between.network.delay([("a", "b")], 3600)
        connection = between.call(greet(A))
        assert_silent(connection)
        between.network.delay([("a", "b")], 0.0)
        assert_answers(connection, greet(A))

    def test_a_link_heals_after_its_caller_has_disconnected(
        self, between: Between, echo: Any, greet: Any
    ) -> None:
        gone, other = between.call(greet(A)), between.call(greet(C))
        assert_answers(gone, greet(A))
        assert_answers(other, greet(C))
        between.network.delay([("a", "b")], 0.01)
        between.network.cut([("a", "b"), ("c", "b")])
        gone.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
        gone.close()
        sent = between.network.bytes_sent("b", "a")
        echo.say(b"are you there")
        eventually(lambda: between.network.bytes_sent("b", "a") != sent, WAIT_SECONDS)
        assert_answers(other, b"are you there")
        between.network.heal()
        other.sendall(b"healed")
        assert_answers(other, b"healed")

    def test_counts_bytes_of_closed_connections(self, between: Between, greet: Any) -> None:
        for _ in range(2):
            connection = between.call(greet(A))
            assert_answers(connection, greet(A))
            connection.shutdown(socket.SHUT_WR)
            assert connection.recv(1) == b""
        assert between.network.bytes_sent("a", "b") == 2 * len(greet(A))


def test_an_unknown_caller_is_blocked_if_all_are(between: Between) -> None:
    between.network.cut([("a", "b"), ("b", "a")])
    known = between.call(PROBE)
    assert_answers(known, PROBE)
    between.network.cut([("c", "b")])
    known.sendall(b"more")
    assert_silent(known)
    between.network.heal()
    assert_answers(known, b"more")


def test_an_unknown_caller_is_identified_by_its_process(echo: Any) -> None:
    if sys.platform != "linux" or not os.path.exists("/proc/net/tcp"):
        skip_as_not_applicable("needs Linux's /proc")
    loop = LoopThread("network")
    network = Network(loop, dict, lambda: {os.getpid(): "a"})
    between = Between(network, network.add("b", echo.port))
    network.add("c", 1)
    network.cut([("a", "b")])
    connection = between.call(PROBE)
    assert_silent(connection)
    network.heal()
    assert_answers(connection, PROBE)
    between.close()
    network.close()
    loop.close()


def test_an_unknown_caller_gets_the_shortest_possible_delay(between):
    between.network.delay([("a", "b")], 3600)
    connection = between.call(PROBE)
    assert_answers(connection, PROBE)
    between.network.delay([("c", "b")], 3600)
    connection.sendall(b"late")
    assert_silent(connection)
