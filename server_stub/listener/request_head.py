"""Parsing of HTTP/2 request headers, for gRPC and plain requests."""

import re
from collections.abc import Iterable, Mapping, Sequence
from types import MappingProxyType
from typing import Final, NamedTuple

from ...http2 import grpc_wire
from ...http2.header_blocks import Malformed
from ...http2.hpack_decoder import Header
from ...protos.errors import Code, Refusal

_PSEUDO: Final = frozenset({b":method", b":path", b":scheme", b":authority"})
_REQUIRED: Final = frozenset({b":method", b":path", b":scheme"})
_CONNECTION_HEADERS: Final = frozenset(
    {b"connection", b"keep-alive", b"proxy-connection", b"transfer-encoding", b"upgrade"}
)
_PROTOCOL_HEADERS: Final = frozenset(
    {b"te", b"content-type", b"grpc-timeout", b"grpc-encoding", b"grpc-accept-encoding"}
)
_GRPC: Final = re.compile(r"application/grpc(\+.*)?", re.IGNORECASE)
"""The subtype names the message encoding. It is ignored, as in grpc-go."""
_NAME: Final = re.compile(rb"[!#$%&'*+\-.^_`|~0-9a-z]+")
_BAD_IN_VALUE: Final = re.compile(rb"[\x00\r\n]")
_CACHED_HEADS: Final = 16


class RequestHead(NamedTuple):
    """The parsed headers of a request. Requests with identical headers share an instance."""

    method: str
    path: str
    authority: str
    content_type: str
    is_grpc: bool
    encoding: str
    timeout_seconds: float | None
    metadata: Mapping[str, str | bytes]
    refusal: Refusal | None
    """The error for any gRPC call with these headers, if they are invalid."""
    is_oversized: bool = False


class HeadParser:
    """A caching :func:`parse` for one connection.

    grpc-go sends the time left until the deadline, so its headers never repeat exactly. This
    recognizes headers that differ only in ``grpc-timeout``.
    """

    def __init__(self) -> None:
        self._known: dict[tuple[object, ...], RequestHead] = {}

    def __call__(self, headers: Sequence[Header], oversized: bool) -> RequestHead:
        found = [at for at, (name, _) in enumerate(headers) if name == b"grpc-timeout"]
        if oversized or not found:
            return parse(headers, oversized)
        at = found[0]
        try:
            seconds = grpc_wire.timeout_seconds(_text(headers[at][1]))
        except ValueError:
            return parse(headers)
        key = (*headers[:at], None, *headers[at + 1 :])
        head = self._known.get(key)
        if head is not None:
            return head._replace(timeout_seconds=seconds)
        if len(self._known) >= _CACHED_HEADS:
            self._known.clear()
        head = self._known[key] = parse(headers)
        return head


def parse(headers: Iterable[Header], oversized: bool = False) -> RequestHead:
    """Parse request headers, which may be ``oversized``. Raises ``Malformed``."""
    fields = _fields(headers)
    refusal: Refusal | None = None
    timeout: float | None = None
    metadata: dict[str, str | bytes] = {}
    try:
        if b"grpc-timeout" in fields:
            timeout = grpc_wire.timeout_seconds(_text(fields[b"grpc-timeout"]))
        metadata = _metadata(fields)
    except ValueError as error:
        refusal = Refusal(Code.INTERNAL, str(error))
    content_type = _text(fields.get(b"content-type", b""))
    encoding = _text(fields.get(b"grpc-encoding", b"")) or "identity"
    if encoding not in grpc_wire.ENCODINGS:
        text = f'grpc: Decompressor is not installed for grpc-encoding "{encoding}"'
        refusal = Refusal(Code.UNIMPLEMENTED, text)
    if oversized:
        refusal = Refusal(Code.RESOURCE_EXHAUSTED, "grpc: too many request headers")
    return RequestHead(
        method=_text(fields[b":method"]),
        path=_text(fields[b":path"]),
        authority=_text(fields.get(b":authority", b"")),
        content_type=content_type,
        is_grpc=_GRPC.fullmatch(content_type.partition(";")[0].strip()) is not None,
        encoding=encoding,
        timeout_seconds=timeout,
        metadata=MappingProxyType(metadata),
        refusal=refusal,
        is_oversized=oversized,
    )


def _fields(headers: Iterable[Header]) -> dict[bytes, bytes]:
    """Validate headers, and return the first value of each name, which is the one etcd reads."""
    fields: dict[bytes, bytes] = {}
    regular = False
    for name, value in headers:
        if name.startswith(b":"):
            if regular or name not in _PSEUDO or name in fields:
                raise Malformed(f"pseudo-header {name!r} is unknown, repeated or out of order")
        else:
            regular = True
            if _NAME.fullmatch(name) is None or name in _CONNECTION_HEADERS:
                raise Malformed(f"header {name!r} is not allowed in a request")
        if _BAD_IN_VALUE.search(value) is not None:
            raise Malformed(f"header {name!r} has a line break or NUL in its value")
        fields.setdefault(name, value)
    if not fields.keys() >= _REQUIRED or not fields[b":path"]:
        raise Malformed("a pseudo-header is missing")
    if fields.get(b"te", b"trailers") != b"trailers":
        raise Malformed("header te must be 'trailers'")
    return fields


def _metadata(fields: Mapping[bytes, bytes]) -> dict[str, str | bytes]:
    """Return the client's metadata. Raises ``ValueError`` for an invalid ``-bin`` value."""
    metadata: dict[str, str | bytes] = {}
    for name, value in fields.items():
        if name in _PSEUDO or name in _PROTOCOL_HEADERS:
            continue
        key = name.decode("ascii")
        if key.endswith("-bin"):
            try:
                metadata[key] = grpc_wire.decode_binary(value)
            except ValueError as error:
                raise ValueError(f"malformed binary metadata in header {key!r}: {error}") from error
        else:
            metadata[key] = _text(value)
    return metadata


def _text(value: bytes) -> str:
    return value.decode("utf-8", "replace")
