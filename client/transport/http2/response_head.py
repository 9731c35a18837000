"""Parsing of response headers and trailers."""

import re
from collections.abc import Sequence
from typing import Final, NamedTuple

from ....http2.grpc_wire import percent_decode
from ....http2.header_blocks import Malformed
from ....http2.hpack_decoder import Header
from ....protos.errors import Code

_GRPC: Final = re.compile(rb"application/grpc(\Z|[+;])")
_CODES: Final = {b"%d" % code: code for code in Code}


class ResponseHead(NamedTuple):
    """Parsed headers or trailers. Responses with identical headers share one instance."""

    http_status: int
    """0 if absent, as in trailers."""
    content_type: str
    encoding: str
    """The message compression, or ``identity``."""
    code: Code | None
    """The gRPC status, or None if this block has none."""
    text: str
    """The server's error message."""
    is_grpc: bool
    """Whether the HTTP status is 200 and the content type is gRPC."""
    is_plain: bool
    """Whether these are ordinary initial gRPC headers, without a status."""

    @property
    def is_interim(self) -> bool:
        """Whether this is an informational (1xx) response that precedes the final headers."""
        return 100 <= self.http_status < 200


def parse(headers: Sequence[Header], oversized: bool) -> ResponseHead:
    """Parse headers or trailers. Raises Malformed if they exceed the limit.

    A malformed ``grpc-message`` never raises, so the status code is always preserved.
    """
    if oversized:
        raise Malformed("too many headers")
    fields: dict[bytes, bytes] = {}
    for name, value in headers:
        fields.setdefault(name, value)
    status = fields.get(b":status", b"0")
    http_status = int(status) if status.isdigit() else 0
    code = fields.get(b"grpc-status")
    content_type = fields.get(b"content-type", b"").lower()
    is_grpc = http_status == 200 and _GRPC.match(content_type) is not None
    return ResponseHead(
        http_status=http_status,
        content_type=content_type.decode("latin-1"),
        encoding=fields.get(b"grpc-encoding", b"identity").decode("latin-1"),
        code=None if code is None else _CODES.get(code, Code.UNKNOWN),
        text=percent_decode(fields.get(b"grpc-message", b"")),
        is_grpc=is_grpc,
        is_plain=is_grpc and code is None,
    )
