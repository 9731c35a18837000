"""Reads, writes and checks that the tests of clusters share."""

import socket
from collections.abc import Callable

from etcd_pinwheel.protos.etcdserverpb import PutRequest, RangeRequest
from etcd_pinwheel.protos.rpcs import KV_PUT, KV_RANGE
from etcd_pinwheel.server_stub.local import AnyMember, LocalCluster
from etcd_pinwheel.server_stub.local.calls import call

CUT_OFF_SECONDS = 1.0
"""Timeout of a call that must not succeed."""

Start = Callable[..., LocalCluster]


def assert_nothing_is_left(cluster: LocalCluster) -> None:
    for member in cluster:
        assert not member.is_alive
        assert not member.data_dir.exists()
        for port in (member.client_port, member.peer_port):
            with socket.socket() as heir:
                heir.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
                heir.bind(("127.0.0.1", port))
                heir.listen()


def put(member: AnyMember, key: bytes, timeout_seconds: float = 10.0) -> int:
    request = PutRequest(key=key, value=b"v")
    return int(call(member.endpoint, KV_PUT, request, timeout_seconds).header.revision)


def has(member: AnyMember, key: bytes, timeout_seconds: float = 10.0) -> bool:
    return bool(call(member.endpoint, KV_RANGE, RangeRequest(key=key), timeout_seconds).count)


def has_itself(member: AnyMember, key: bytes) -> bool:
    """Return whether the key is in the member's own store (a serializable read)."""
    request = RangeRequest(key=key, serializable=True)
    return bool(call(member.endpoint, KV_RANGE, request, 10.0).count)


def follower(cluster: LocalCluster) -> AnyMember:
    """Return one of the first members that is not the leader."""
    leader = cluster.wait_for_leader()
    return next(member for member in cluster.members[:3] if member is not leader)
