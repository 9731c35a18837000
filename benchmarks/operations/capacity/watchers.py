"""Watchers that discard their events, so they cost the load generator almost no CPU time."""

import socket
import struct
import threading
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from typing import Final

from hpack import Encoder

from benchmarks.client.throughput.wire import (
    DATA,
    END_HEADERS,
    HEAD,
    HEADERS,
    PREFACE,
    SETTINGS,
    WINDOW,
    WINDOW_UPDATE,
    frame,
)
from benchmarks.client.throughput.worker import KEYS
from etcd_pinwheel.protos.etcdserverpb import WatchCreateRequest, WatchRequest
from etcd_pinwheel.protos.rpcs import WATCH_WATCH

STREAM: Final = 1


@contextmanager
def watched(target: str, watchers: int) -> Iterator[None]:
    """Run ``watchers`` watches on all benchmark keys over one connection until the block ends."""
    host, _, port = target.rpartition(":")
    with socket.create_connection((host, int(port)), timeout=30.0) as connection:
        connection.sendall(_preface(target) + _create_request() * watchers)
        with connection.makefile("rb") as responses:
            for _ in range(watchers):
                while HEAD.unpack(head := responses.read(HEAD.size))[2] != DATA:
                    responses.read(_length(head))
                responses.read(_length(head))
        reader = threading.Thread(target=_discard, args=(connection,))
        reader.start()
        yield
        connection.shutdown(socket.SHUT_RDWR)
        reader.join()


def _preface(target: str) -> bytes:
    headers = [
        (":method", "POST"),
        (":scheme", "http"),
        (":path", WATCH_WATCH.path),
        (":authority", target),
        ("te", "trailers"),
        ("content-type", "application/grpc"),
    ]
    return (
        PREFACE
        + frame(SETTINGS, 0, 0, struct.pack(">HI", 4, WINDOW))
        + frame(WINDOW_UPDATE, 0, 0, struct.pack(">I", WINDOW - 65535))
        + frame(HEADERS, END_HEADERS, STREAM, Encoder().encode(headers))
    )


def _create_request() -> bytes:
    create = WatchCreateRequest(key=KEYS[0], range_end=KEYS[-1] + b"\0")
    message = WatchRequest(create_request=create).SerializeToString()
    return frame(DATA, 0, STREAM, b"\0" + struct.pack(">I", len(message)) + message)


def _length(head: bytes) -> int:
    return int.from_bytes(head[:3], "big")


def _discard(connection: socket.socket) -> None:
    buffer = bytearray(1 << 20)
    with suppress(ConnectionResetError):  # the socket is closed with events in flight
        while connection.recv_into(buffer):
            pass
