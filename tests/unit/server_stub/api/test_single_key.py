"""The fast path for gets returns what the general path returns."""

from etcd_pinwheel.protos import rpcs
from etcd_pinwheel.protos.etcdserverpb import RangeRequest
from etcd_pinwheel.server_stub.api.single_key import is_single_key
from etcd_pinwheel.server_stub.apply.ranges import read_range
from tests.support.server_stub.inprocess.served import Served


def options():
    """Yield every option of a Range request by itself, including options that are added later."""
    yield {}
    for field in RangeRequest.DESCRIPTOR.fields:
        if field.type == field.TYPE_BOOL:
            yield {field.name: True}
        elif field.type != field.TYPE_BYTES:
            yield from ({field.name: 1}, {field.name: 2})
    yield {"range_end": b"z"}
    yield {"min_mod_revision": 99}
    yield {"min_create_revision": 99}


async def test_every_option_gives_the_response_of_the_general_path(tmp_path):
    assert is_single_key(RangeRequest(key=b"k"))
    async with Served(tmp_path / "data") as served:
        for value in (b"", b"small", b"large" * 10_000):
            await served.put(b"k", value)
            await served.put(b"deleted")
            header = (await served(rpcs.KV_DELETE_RANGE, key=b"deleted")).header
            for key in (b"k", b"deleted", b"missing"):
                for option in options():
                    expected = read_range(served.member.store, RangeRequest(key=key, **option))
                    expected.header.CopyFrom(header)
                    assert await served(rpcs.KV_RANGE, key=key, **option) == expected, option
