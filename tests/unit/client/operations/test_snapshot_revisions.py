"""The search for the revision of the linearizable read in a snapshot's data."""

from contextlib import nullcontext

import pytest

from etcd_pinwheel import StaleRead
from etcd_pinwheel.client.operations.snapshot_freshness import FreshnessCheck
from etcd_pinwheel.protos.etcdserverpb import RangeResponse, ResponseHeader
from tests.support.client.harness import run_flow


def record(revision):
    return revision.to_bytes(8) + b"_" + bytes(8)


@pytest.mark.parametrize(
    ("revision", "data", "is_current"),
    [
        (10, record(9) + record(10), True),
        (10, record(8) + record(9), False),
        (10, b"scheduledCompactRev" + record(266), True),
        (10, b"scheduledCompactRev" + record(9), False),
        (1, b"", True),
    ],
    ids=["current", "behind", "compacted_since", "compacted_before", "empty"],
)
def test_the_revision_is_found_wherever_the_chunks_end(revision, data, is_current):
    for split in range(len(data) + 1):
        check = FreshnessCheck()
        response = RangeResponse(header=ResponseHeader(revision=revision))
        run_flow(check.prepare(None, (), 1.0), lambda _, response=response: response)
        check.receive(bytes(100) + data[:split])
        check.receive(data[split:] + bytes(100))
        with nullcontext() if is_current else pytest.raises(StaleRead, match="revision 10"):
            check.finish()
