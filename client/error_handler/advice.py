"""Hints that are added to errors caused by common mistakes."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final

from google.protobuf.message import Message

from ...protos.etcdserverpb import AuthenticateRequest, PutRequest, TxnRequest
from ..errors import CallError, LeaseNotFound, Unauthenticated

MAX_TTL_LIKE_ID: Final = 10**9
"""The largest lease ID that looks like a TTL. IDs that etcd chooses are much larger."""


def advice_on(request: Message, error: CallError) -> str:
    """Return a hint for a rejected request, or an empty string."""
    if isinstance(error, LeaseNotFound):
        for lease in _leases(request):
            if 0 < lease <= MAX_TTL_LIKE_ID:
                return (
                    f"lease={lease} is a lease ID, not a TTL in seconds;"
                    f" for a TTL, use: with client.lease(ttl={lease}) as lease"
                )
    if (
        isinstance(request, AuthenticateRequest)
        and isinstance(error, Unauthenticated)
        and request.password.endswith(("\n", "\r"))
    ):
        return "the password ends with a newline; strip it if it was read from a file"
    return ""


def marker_advice(prefix: bytes) -> str:
    """Return the hint for an exactly-once write whose marker was denied."""
    return (
        "exactly-once writes need readwrite permission on the marker prefix"
        f" {prefix.decode(errors='replace')!r}; grant it, or set exactly_once_prefix to a prefix"
        " that the user may read and write"
    )


def _leases(request: Message) -> Iterator[int]:
    """Yield the leases that a request attaches keys to."""
    if isinstance(request, PutRequest):
        yield request.lease
    elif isinstance(request, TxnRequest):
        for op in (*request.success, *request.failure):
            yield from _leases(op.request_put if op.HasField("request_put") else op.request_txn)
