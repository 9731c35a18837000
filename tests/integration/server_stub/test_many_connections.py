"""A client that opens connections without end cannot use up a member's file descriptors."""

import socket
from contextlib import ExitStack

import grpc
import psutil
import pytest

from etcd_pinwheel.protos.etcdserverpb import PutRequest
from etcd_pinwheel.protos.rpcs import KV_PUT
from etcd_pinwheel.server_stub.local import LocalMember
from tests.support.waiting import wait_for_output

pytestmark = pytest.mark.process

DESCRIPTORS = 80
REQUEST = b"GET /version HTTP/1.1\r\nHost: member\r\n\r\n"
WAIT_SECONDS = 30


def is_answered(connection: socket.socket) -> bool:
    """Send a request; return whether the connection stays open."""
    try:
        connection.sendall(REQUEST)
        return bool(connection.recv(1 << 16))
    except ConnectionError:
        return False


def test_idle_connections_do_not_use_up_descriptors() -> None:
    with LocalMember("--snapshot-count=20") as member, ExitStack() as kept:
        psutil.Process(member.pid).rlimit(psutil.RLIMIT_NOFILE, (DESCRIPTORS, DESCRIPTORS))
        channel = kept.enter_context(grpc.insecure_channel(member.endpoint))
        put = channel.unary_unary(
            KV_PUT.path, PutRequest.SerializeToString, KV_PUT.reply.FromString
        )
        put(PutRequest(key=b"k"), timeout=WAIT_SECONDS, wait_for_ready=True)
        address = ("127.0.0.1", member.client_port)
        flood = [
            kept.enter_context(socket.create_connection(address, timeout=WAIT_SECONDS))
            for _ in range(DESCRIPTORS)
        ]
        answered = [is_answered(each) for each in flood]
        assert any(answered)
        assert not all(answered)
        for _ in range(40):
            put(PutRequest(key=b"k"), timeout=WAIT_SECONDS)
        wait_for_output(member, "saved snapshot")
