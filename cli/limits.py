"""Client-side enforcement of ``--max-request-bytes``."""

from google.protobuf.message import Message

from ..client.interceptors import Call, Interceptor
from ..protos.rpcs import AUTH_AUTHENTICATE
from .exits import Failure


class RequestSizeLimit(Interceptor):
    """Interceptor that applies :func:`check_size` to every request except the login."""

    def __init__(self, max_bytes: int) -> None:
        self._max_bytes = max_bytes

    def before(self, call: Call) -> None:
        if call.rpc is not AUTH_AUTHENTICATE:
            check_size(self._max_bytes, call.request)


def check_size(max_bytes: int | None, request: Message) -> None:
    """Raise Failure if a request is too large. None and 0 mean no limit."""
    if max_bytes and (size := request.ByteSize()) > max_bytes:
        raise Failure(f"request not sent: its {size} bytes exceed --max-request-bytes={max_bytes}")
