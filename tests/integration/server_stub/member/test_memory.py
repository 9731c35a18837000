"""A member's memory use while it receives large values, and when it starts with them."""

import sys
from pathlib import Path

import grpc
import pytest

from etcd_pinwheel.protos.etcdserverpb import PutRequest
from etcd_pinwheel.protos.rpcs import KV_PUT
from etcd_pinwheel.server_stub.local import LocalMember
from tests.support.plugins.skips import not_applicable

pytestmark = [
    pytest.mark.process,
    not_applicable(sys.platform != "linux", "reads /proc"),
]

VALUES = 200
MB = 1_000_000


def memory_mb(member: LocalMember, what: str) -> float:
    """Read a line of the process's status."""
    lines = Path(f"/proc/{member.pid}/status").read_text().splitlines()
    (line,) = (line for line in lines if line.startswith(what + ":"))
    return int(line.split()[1]) * 1024 / MB


@pytest.mark.parametrize("ending", ["kill", "stop"])
@pytest.mark.slow
def test_written_data_does_not_stay_in_memory(ending: str) -> None:
    """200 MB of values: neither running nor starting takes as much memory."""
    # With fsync, the restart would have to write all of it to a shared disk within its timeout
    member = LocalMember("--unsafe-no-fsync")
    with member, grpc.insecure_channel(member.endpoint) as channel:
        put = channel.unary_unary(
            KV_PUT.path,
            request_serializer=PutRequest.SerializeToString,
            response_deserializer=lambda reply: reply,
        )
        for number in range(VALUES):
            put(PutRequest(key=b"%d" % number, value=bytes(MB)), timeout=30)
        assert memory_mb(member, "RssAnon") < 130
        getattr(member, ending)()
        member.start()
        assert memory_mb(member, "VmHWM") < 130
