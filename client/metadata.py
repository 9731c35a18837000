"""Validation of gRPC metadata, so that a name or a value cannot inject a header."""

import math
import re
from collections.abc import Mapping
from typing import Final, TypeAlias

from .errors import InvalidArgument

MetadataValue: TypeAlias = str | bytes

Metadata: TypeAlias = tuple[tuple[str, MetadataValue], ...]
"""Validated name-value pairs, in the form that the transports send."""

MAX_METADATA_BYTES: Final = 16 * 1024
"""The limit for the metadata of one request. It leaves room for the other headers, because a server
may close the shared connection when the headers exceed its own limit."""

_ENTRY_OVERHEAD_BYTES: Final = 32
"""The size that HTTP/2 adds for each header (RFC 9113, 6.5.2)."""

_NAME: Final = re.compile(r"[0-9A-Za-z_.-]+")
_VALUE: Final = re.compile(r"[\x20-\x7e]*")
_RESERVED: Final = frozenset(
    {
        *("content-length", "content-type", "host", "te", "user-agent"),
        # Forbidden in HTTP/2 (RFC 9113, 8.2.2)
        *("connection", "keep-alive", "proxy-connection", "transfer-encoding", "upgrade"),
    }
)


def merge_metadata(base: Metadata, extra: Mapping[str, MetadataValue]) -> Metadata:
    """Validate ``extra`` and add it to ``base``, replacing entries that have the same name.

    Errors never quote a value, because it may be a credential.

    Raises:
        InvalidArgument: A name or a value is invalid, or the result is too large.
    """
    if not isinstance(extra, Mapping):
        raise InvalidArgument(f"metadata must be a mapping; got {type(extra).__name__}")
    merged = dict(base)
    for given, value in extra.items():
        name = _check_name(given)
        _check_value(name, value)
        merged[name] = value
    if (size := sum(_size(*entry) for entry in merged.items())) > MAX_METADATA_BYTES:
        raise InvalidArgument(f"metadata must be at most {MAX_METADATA_BYTES} bytes; got {size}")
    return tuple(merged.items())


def override(base: Metadata, extra: Metadata) -> Metadata:
    """Combine validated metadata. Entries of ``extra`` replace those with the same name."""
    return tuple(dict(base + extra).items()) if base else extra


def _size(name: str, value: MetadataValue) -> int:
    """Return the size of an entry as a server counts it. Binary values are sent in base64."""
    encoded = len(value) if isinstance(value, str) else 4 * math.ceil(len(value) / 3)
    return len(name) + encoded + _ENTRY_OVERHEAD_BYTES


def _check_name(name: object) -> str:
    if not isinstance(name, str) or not _NAME.fullmatch(name):
        rule = "a metadata name must consist of ASCII letters, digits, '-', '_' and '.'"
        shown = repr(name)
        if isinstance(name, str) and (joined := re.match(r"[\w.-]+[:=\s](?=.)", name)):
            shown = f"one that starts with {joined[0]!r}"  # the rest may be a credential
        raise InvalidArgument(f"{rule}; got {shown}")
    name = name.lower()
    if name in _RESERVED or name.startswith("grpc-"):
        raise InvalidArgument(f"the metadata name {name!r} is reserved by gRPC or HTTP/2")
    return name


def _check_value(name: str, value: object) -> None:
    if name.endswith("-bin"):
        if not isinstance(value, bytes):
            raise InvalidArgument(f"metadata {name!r} must be bytes; got {type(value).__name__}")
    elif not isinstance(value, str):
        raise InvalidArgument(f"metadata {name!r} must be a string; got {type(value).__name__}")
    elif not _VALUE.fullmatch(value) or value != value.strip():
        raise InvalidArgument(
            f"metadata {name!r} must be printable ASCII without leading or trailing spaces;"
            " send other data as bytes, under a name that ends in '-bin'"
        )
