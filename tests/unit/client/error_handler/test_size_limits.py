"""Size limits on the way to etcd and back, and whether the write may have been applied."""

import pytest

from etcd_pinwheel import OutcomeUnknown, ReplyTooLarge, RequestTooLarge
from etcd_pinwheel.client.error_handler.size_limits import Oversized, oversized
from etcd_pinwheel.client.interceptors import AttemptFailed, Code
from etcd_pinwheel.client.operations import kv
from etcd_pinwheel.protos import etcdserverpb as pb
from etcd_pinwheel.protos.etcdserverpb import PutRequest
from tests.support.client.scene import A, Scene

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
    scene = Scene("health_aware", A)
    with pytest.raises((OutcomeUnknown, RequestTooLarge)) as raised:
        scene.script(kv.put(scene.call, "k", "v" * 100), AttemptFailed(code, text))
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
OTHER = pb.TxnRequest(success=[{"request_put": PUT}], failure=[{"request_range": {"key": b"l"}}])


@pytest.mark.parametrize(
    ("message", "limit", "expected"),
    [
        (pb.PutRequest(key=b"k", value=PUT.value, prev_kv=True), 250_000, Oversized.RESPONSE),
        (SWAP, 250_000, Oversized.RESPONSE),
        (OTHER, 250_000, Oversized.REQUEST),
        (SWAP, 2 * 2**20, Oversized.REQUEST),
    ],
    ids=["prev_kv", "compare and swap", "another key", "etcd's own limit"],
)
def test_a_response_with_the_previous_value_may_have_the_requests_size(message, limit, expected):
    text = f"grpc: received message larger than max ({message.ByteSize()} vs. {limit})"
    assert oversized(text, message) is expected
