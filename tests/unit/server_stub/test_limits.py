"""The limits for clients and other members that result from the flags."""

from pathlib import Path

import pytest

from etcd_pinwheel.protos import raftpb
from etcd_pinwheel.server_stub.config import parse
from etcd_pinwheel.server_stub.peers import PeerLimits
from etcd_pinwheel.server_stub.peers.frames import AppendFormat
from etcd_pinwheel.server_stub.peers.wire import Encoder
from etcd_pinwheel.server_stub.raft.messages import Message
from etcd_pinwheel.server_stub.server import limits_of
from tests.support.effort import scaled
from tests.support.server_stub.inprocess.served import Served

MIB = 1 << 20


def pings_with(*flags: str) -> tuple[float, float]:
    limits = limits_of(parse(list(flags), {}))
    return limits.keepalive_interval_seconds, limits.keepalive_timeout_seconds


def test_the_flags_set_the_keepalive() -> None:
    assert pings_with("--grpc-keepalive-interval=10s", "--grpc-keepalive-timeout=2s") == (10, 2)


@pytest.mark.parametrize("flag", ["interval", "timeout"])
def test_grpcs_keepalive_is_kept_unless_both_flags_are_set(flag: str) -> None:
    """As in etcd, which passes both to grpc or neither."""
    assert pings_with(f"--grpc-keepalive-{flag}=0s") == (7200, 20)


def test_messages_may_exceed_requests_by_the_overhead() -> None:
    assert limits_of(parse(["--max-request-bytes=1000"], {})).max_message_bytes == 1000 + 512 * 1024


@pytest.mark.scaled
@pytest.mark.parametrize("request_mib", [1, 65, *scaled([], [63, 64, 256])])
def test_every_accepted_request_can_be_sent_to_peers(request_mib: int) -> None:
    """An entry that cannot be sent would block all entries after it.

    From 256 MiB on, the entry's length takes five bytes in protobuf.
    """
    limits = PeerLimits.for_requests(request_mib * MIB)
    largest = raftpb.Entry(Term=2**64 - 1, Index=2**64 - 1, Data=bytes(request_mib * MIB))
    message = Message(raftpb.MsgApp, 2**64 - 1, 2**64 - 1, 2**64 - 1, entries=[largest])
    size = sum(map(len, AppendFormat(Encoder(), 1, 2, 0).write(message)))
    assert size <= limits.max_frame_bytes <= limits.max_queued_bytes


def test_small_requests_do_not_lower_the_peer_limits() -> None:
    assert PeerLimits.for_requests(1000) == PeerLimits()


async def test_a_member_applies_the_flag(tmp_path: Path) -> None:
    async with Served(tmp_path / "data", max_request_bytes=100 * MIB) as served:
        limits = served.member.peers._context.limits
    assert limits == PeerLimits.for_requests(100 * MIB)
