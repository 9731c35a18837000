"""The mapping of HTTP/2 errors to gRPC statuses (gRPC's PROTOCOL-HTTP2, "Errors")."""

from collections.abc import Mapping
from typing import Final

from ....http2.client import StreamFailure
from ....http2.delivery import Delivery
from ....http2.frames import ErrorCode
from ....protos.errors import Code
from ...error_handler.classification import REFUSED_STREAM_TEXT
from ...runtime.flow import DEADLINE_TEXT, AttemptFailed
from .response_head import ResponseHead

_CODE_OF_RESET: Final[Mapping[int, Code]] = {
    ErrorCode.REFUSED_STREAM: Code.UNAVAILABLE,
    ErrorCode.CANCEL: Code.CANCELLED,
    ErrorCode.ENHANCE_YOUR_CALM: Code.RESOURCE_EXHAUSTED,
    ErrorCode.INADEQUATE_SECURITY: Code.PERMISSION_DENIED,
}
_CODE_OF_HTTP_STATUS: Final[Mapping[int, Code]] = {
    400: Code.INTERNAL,
    401: Code.UNAUTHENTICATED,
    403: Code.PERMISSION_DENIED,
    404: Code.UNIMPLEMENTED,
    429: Code.UNAVAILABLE,
    502: Code.UNAVAILABLE,
    503: Code.UNAVAILABLE,
    504: Code.UNAVAILABLE,
}


def of_stream(failure: StreamFailure) -> AttemptFailed:
    """Return the failure for a stream that ended without a response."""
    code = Code.UNAVAILABLE
    if failure.code is not None:
        code = _CODE_OF_RESET.get(failure.code, Code.INTERNAL)
    if failure.code == ErrorCode.REFUSED_STREAM and failure.delivery is Delivery.UNKNOWN:
        return AttemptFailed(code, REFUSED_STREAM_TEXT, failure.delivery)
    return AttemptFailed(code, failure.text, failure.delivery)


def of_non_grpc_response(head: ResponseHead) -> AttemptFailed:
    """Return the failure for a response that does not come from a gRPC server."""
    if head.http_status != 200:
        code = _CODE_OF_HTTP_STATUS.get(head.http_status, Code.UNKNOWN)
        text = f"received http2 header with status: {head.http_status}"
        return AttemptFailed(code, text, Delivery.ANSWERED)
    text = f"the response is not gRPC; got content type {head.content_type!r}"
    return AttemptFailed(Code.UNKNOWN, text, Delivery.ANSWERED)


def malformed(text: str, code: Code = Code.INTERNAL) -> AttemptFailed:
    """Return the failure for a response that violates the protocol. The outcome is unknown."""
    return AttemptFailed(code, text, Delivery.UNKNOWN)


def expired(delivery: Delivery) -> AttemptFailed:
    """Return the failure for a call whose deadline has passed."""
    if delivery is Delivery.NOT_SENT:
        text = "timed out waiting for a free stream on the connection"
        return AttemptFailed(Code.UNAVAILABLE, text, delivery)
    return AttemptFailed(Code.DEADLINE_EXCEEDED, DEADLINE_TEXT, delivery)
