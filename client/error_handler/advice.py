"""What an error adds when the caller probably meant something else. No I/O."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final

from google.protobuf.message import Message

from ...protos.etcdserverpb import AuthenticateRequest, PutRequest, TxnRequest
from ..errors import CallError, LeaseNotFound, Unauthenticated

LIKE_SECONDS: Final = 10**9
"""Up to here the id of a lease looks like seconds; etcd chooses much larger ones."""


def advice_on(request: Message, error: CallError) -> str:
    """Return what the caller of a request that was refused may want to know; maybe nothing."""
    if isinstance(error, LeaseNotFound):
        for lease in _leases(request):
            if 0 < lease <= LIKE_SECONDS:
                return (
                    f"lease={lease} was taken for the id of a lease, not for seconds;"
                    f" for those: with client.lease(ttl={lease}) as lease"
                )
    if (
        isinstance(request, AuthenticateRequest)
        and isinstance(error, Unauthenticated)
        and request.password.endswith(("\n", "\r"))
    ):
        return "the password ends with a newline, as files do: is that a part of it?"
    return ""


def _leases(request: Message) -> Iterator[int]:
    """Yield the leases that a request attaches keys to."""
    if isinstance(request, PutRequest):
        yield request.lease
    elif isinstance(request, TxnRequest):
        for op in (*request.success, *request.failure):
            yield from _leases(op.request_put if op.HasField("request_put") else op.request_txn)
