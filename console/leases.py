"""How long leases have left. Each costs a call, so only those in view are asked for."""

from __future__ import annotations

import asyncio
from collections.abc import Mapping, Sequence
from typing import Final

from ..client.errors import EtcdError, InvalidArgument
from .view_context import ViewContext

MAX_LEASES: Final = 36
PATIENCE_SECONDS: Final = 2.0


def lease_name(lease: int) -> str:
    """Return a lease's id as etcdctl writes it; empty: there is none."""
    return f"{lease:x}" if lease else ""


def lease_id(name: str) -> int:
    """Return the id that such a name stands for. Raises InvalidArgument."""
    try:
        return int(name, 16)
    except ValueError:
        raise InvalidArgument(f"{name!r:.40} is no lease") from None


async def times_left(context: ViewContext, thing: str) -> Mapping[str, Sequence[int]]:
    """Return for each of the ``leases`` in the address its seconds: those left, and those granted.

    One that has ended, or that nobody answers for in time, is left out.
    """
    names = context.options.get("leases", "").split(",")[:MAX_LEASES]
    ids = [lease_id(name) for name in names if name]
    found = await asyncio.gather(*(_time_left(context, each) for each in ids))
    return {lease_name(each): left for each, left in zip(ids, found, strict=True) if left}


async def _time_left(context: ViewContext, lease: int) -> Sequence[int] | None:
    try:
        found = await context.etcd.time_to_live(lease, timeout=PATIENCE_SECONDS)
    except EtcdError:
        return None
    return found.ttl, found.granted_ttl
