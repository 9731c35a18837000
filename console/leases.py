"""Lease IDs and remaining TTLs. Each TTL costs a request, so only visible rows are polled."""

import asyncio
from collections.abc import Mapping, Sequence
from typing import Final

from ..client.errors import EtcdError, InvalidArgument
from .view_context import ViewContext

MAX_LEASES: Final = 36
TIMEOUT_SECONDS: Final = 2.0


def lease_name(lease: int) -> str:
    """Format a lease ID in hex, as etcdctl does. Return an empty string for no lease."""
    return f"{lease:x}" if lease else ""


def lease_id(name: str) -> int:
    """Parse a lease ID in hex. Raises InvalidArgument."""
    try:
        return int(name, 16)
    except ValueError:
        raise InvalidArgument(f"lease must be an ID in hex; got {name!r:.40}") from None


async def times_left(context: ViewContext, thing: str) -> Mapping[str, Sequence[int]]:
    """Return the remaining and the granted TTL, in seconds, of each ID in the ``leases`` option.

    A lease is omitted if it has expired or its request fails.
    """
    names = context.options.get("leases", "").split(",")[:MAX_LEASES]
    ids = [lease_id(name) for name in names if name]
    found = await asyncio.gather(*(_time_left(context, each) for each in ids))
    return {lease_name(each): left for each, left in zip(ids, found, strict=True) if left}


async def _time_left(context: ViewContext, lease: int) -> Sequence[int] | None:
    try:
        found = await context.etcd.time_to_live(lease, timeout=TIMEOUT_SECONDS)
    except EtcdError:
        return None
    return found.ttl, found.granted_ttl
