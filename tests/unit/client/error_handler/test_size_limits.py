"""Size limits on the way to etcd and back, and whether the write may have been applied."""

import pytest

from etcd_pinwheel import OutcomeUnknown, ReplyTooLarge, RequestTooLarge
from etcd_pinwheel.client.interceptors import AttemptFailed, Code
from etcd_pinwheel.client.operations import kv
from etcd_pinwheel.protos import etcdserverpb as pb
from etcd_pinwheel.protos.etcdserverpb import PutRequest
from etcd_pinwheel.protos.rpcs import KV_PUT, KV_TXN
from tests.support.client.harness import A, ClientHarness

SIZE = PutRequest(key=b"k", value=b"v" * 100).ByteSize()
EITHER_WAY = [
    "grpc: received message larger than max ({} vs. 64)",
    "grpc: received message after decompression larger than max ({} vs. 64)",
    "grpc: trying to send message larger than max ({} vs. 64)",
    "trying to send message larger than max ({} vs. 64)",
    "SERVER: Received message larger than max ({} vs. 64)",
    "CLIENT: Sent message larger than max ({} vs. 64)",
]


def error_of_put(text, code=Code.RESOURCE_EXHAUSTED):
    harness = ClientHarness("health_aware", A)
    with pytest.raises((OutcomeUnknown, RequestTooLarge)) as raised:
        harness.script(kv.put(harness.call, "k", "v" * 100), AttemptFailed(code, text))
    return type(raised.value)


@pytest.mark.parametrize("text", EITHER_WAY)
def test_only_the_requests_own_size_means_that_nothing_changed(text):
    assert error_of_put(text.format(SIZE)) is RequestTooLarge
    assert error_of_put(text.format(SIZE + 1)) is ReplyTooLarge


@pytest.mark.parametrize(
    "text",
    [
        f"CLIENT: Received message larger than max ({SIZE} vs. 64)",
        "grpc: message too large (9 bytes)",
    ],
)
def test_some_errors_are_always_about_the_response(text):
    assert error_of_put(text) is ReplyTooLarge


@pytest.mark.parametrize(
    ("code", "text"),
    [
        (Code.RESOURCE_EXHAUSTED, "received metadata size exceeds hard limit (20000 vs. 16384)"),
        (Code.OUT_OF_RANGE, "Error, decoded message length too large: found 9 bytes"),
    ],
)
def test_a_limit_of_another_implementation_leaves_the_outcome_unknown(code, text):
    assert error_of_put(text, code) is OutcomeUnknown


PUT = pb.PutRequest(key=b"k", value=bytes(300_000))
SWAP = pb.TxnRequest(success=[{"request_put": PUT}], failure=[{"request_range": {"key": b"k"}}])
REPLACE = pb.PutRequest(key=b"k", value=PUT.value, prev_kv=True)


@pytest.mark.parametrize(("rpc", "write"), [(KV_PUT, REPLACE), (KV_TXN, SWAP)], ids=["put", "txn"])
@pytest.mark.parametrize(
    ("outcome", "expected"),
    [
        (None, RequestTooLarge),
        (pb.TxnResponse(), ReplyTooLarge),
        (AttemptFailed(Code.UNAVAILABLE, "connection reset"), ReplyTooLarge),
    ],
    ids=["too large as well", "served", "lost"],
)
def test_a_read_tests_the_limit_if_the_response_may_have_the_requests_size(
    rpc, write, outcome, expected
):
    harness, sent = ClientHarness("health_aware", A), []
    too_large = AttemptFailed(Code.RESOURCE_EXHAUSTED, EITHER_WAY[0].format(write.ByteSize()))

    def respond(send):
        sent.append(send.request)
        return too_large if len(sent) == 1 or outcome is None else outcome

    with pytest.raises(expected):
        harness.run_flow(harness.call.invoke(rpc, write), respond)
    _, read = sent
    assert read.ByteSize() == write.ByteSize()
    assert [*read.success, *read.failure] == []
