"""Request header blocks, cached because most requests of an RPC share the same headers."""

import math
import re
from binascii import b2a_base64
from typing import Final

from ....http2.delivery import Delivery
from ....http2.header_blocks import encode
from ....protos.errors import Code
from ...runtime.flow import AttemptFailed, Metadata

_MAX_CACHED_BLOCKS: Final = 64
_MAX_TIMEOUT_VALUE: Final = 99_999_999
_NOT_ALLOWED: Final = re.compile(r"[^\x20-\x7e]")
USER_AGENT: Final = b"etcd-pinwheel"


class RequestHeads:
    """The header blocks of one RPC on one connection."""

    def __init__(self, path: str, authority: str, *, secure: bool) -> None:
        self._start = encode(
            [
                (b":method", b"POST"),
                (b":scheme", b"https" if secure else b"http"),
                (b":path", path.encode()),
                (b":authority", authority.encode("idna" if not authority.isascii() else "ascii")),
                (b"te", b"trailers"),
            ]
        )
        self._end = encode([(b"content-type", b"application/grpc"), (b"user-agent", USER_AGENT)])
        self._known: dict[tuple[int, Metadata | None], bytes] = {}

    def block(self, timeout_seconds: float | None, metadata: Metadata | None) -> bytes:
        """Return a request's header block. Raises AttemptFailed for metadata that cannot be sent.

        The timeout is sent to the server, rounded up to milliseconds so that blocks can be reused.
        """
        milliseconds = -1 if timeout_seconds is None else math.ceil(timeout_seconds * 1000)
        key = milliseconds, metadata
        block = self._known.get(key)
        if block is None:
            if len(self._known) >= _MAX_CACHED_BLOCKS:
                self._known.clear()
            self._known[key] = block = self._make(milliseconds, metadata or ())
        return block

    def _make(self, milliseconds: int, metadata: Metadata) -> bytes:
        timeout = b""
        if milliseconds >= 0:
            timeout = encode([(b"grpc-timeout", timeout_text(milliseconds))])
        own = encode((name.encode(), _encode_value(name, value)) for name, value in metadata)
        return self._start + timeout + self._end + own


def _encode_value(name: str, value: str | bytes) -> bytes:
    if isinstance(value, bytes):  # under a name that ends in -bin
        return b2a_base64(value, newline=False).rstrip(b"=")
    if _NOT_ALLOWED.search(value):  # a token, which is not validated as metadata
        text = f"the value of metadata {name!r} must contain only printable ASCII"
        raise AttemptFailed(Code.INTERNAL, text, Delivery.NOT_SENT)
    return value.encode()


def timeout_text(milliseconds: int) -> bytes:
    """Format a ``grpc-timeout`` value: at most eight digits and a unit, rounded up."""
    for unit, size in ((b"m", 1), (b"S", 1000), (b"M", 60_000)):
        number = -(-milliseconds // size)
        if number <= _MAX_TIMEOUT_VALUE:
            return b"%d%b" % (number, unit)
    return b"%dH" % min(-(-milliseconds // 3_600_000), _MAX_TIMEOUT_VALUE)
