"""Each transport limits the messages of a scan's stream."""

import pytest

from etcd_pinwheel import Client
from etcd_pinwheel.client.runtime.flow import AttemptFailed
from etcd_pinwheel.client.streams.range_stream import RangeStream
from etcd_pinwheel.protos.errors import Code

pytestmark = [pytest.mark.process, pytest.mark.release_independent]


def test_large_values_after_small_ones_end_the_stream(own_server, transport, monkeypatch):
    codes, take = [], RangeStream.take

    def recording(*arguments):
        try:
            return (yield from take(*arguments))
        except AttemptFailed as failed:
            codes.append(failed.code)
            raise

    monkeypatch.setattr(RangeStream, "take", recording)
    items = {b"%05d" % number: bytes(1 if number < 7000 else 15_000) for number in range(8500)}
    with Client(own_server.endpoint, transport=transport, timeout=60) as etcd:
        etcd.put_many(items)
        found = {kv.key: kv.value for page in etcd.pages("", prefix=True) for kv in page}
    assert found == items
    assert codes in ([Code.RESOURCE_EXHAUSTED], [Code.UNIMPLEMENTED])  # before etcd 3.7
