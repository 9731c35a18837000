"""The leases behind the TTLs of keys."""

from collections.abc import Iterable
from contextlib import suppress
from secrets import randbits
from typing import Final

from ....client.aio.client import AsyncClient
from ....client.errors import EtcdError, InvalidArgument, LeaseNotFound
from ....client.operations.lease import MAX_TTL_SECONDS, LeaseTimeToLive
from ...fields import Fields
from ...reader import Reader

_RANDOM_BITS: Final = 40
_CONSOLE_TAG: Final = int.from_bytes(b"pwl")
"""The high bits of the lease IDs that the console grants.

An application may still need its lease after the last key is gone, so the console revokes only
leases with this tag.
"""


class LeaseCache:
    """The leases that one request has looked up."""

    def __init__(self, etcd: Reader) -> None:
        self._etcd = etcd
        self._found: dict[int, LeaseTimeToLive | None] = {}

    @property
    def lookups(self) -> int:
        """The number of calls made so far."""
        return len(self._found)

    async def get(self, lease: int) -> LeaseTimeToLive | None:
        """Return a lease's TTL, or None if the lease has expired or was revoked."""
        if lease not in self._found:
            try:
                self._found[lease] = await self._etcd.time_to_live(lease)
            except LeaseNotFound:
                self._found[lease] = None
        return self._found[lease]


def ttl_in(fields: Fields, default: int | None = None) -> int:
    """Return a request's ``ttl`` in seconds, where 0 means no TTL. Raises InvalidArgument."""
    seconds = fields.number("ttl", default)
    if not 0 <= seconds <= MAX_TTL_SECONDS:
        raise InvalidArgument(f"ttl must be from 0 to {MAX_TTL_SECONDS:,} seconds; got {seconds}")
    return seconds


def new_lease_id() -> int:
    """Return a random lease ID that :func:`is_console_lease` recognizes."""
    return _CONSOLE_TAG << _RANDOM_BITS | randbits(_RANDOM_BITS)


def is_console_lease(lease: int) -> bool:
    """Check whether a console granted a lease."""
    return lease >> _RANDOM_BITS == _CONSOLE_TAG


async def revoke_unused(etcd: AsyncClient, leases: Iterable[int]) -> None:
    """Revoke those leases that a console granted and that have no keys."""
    for lease in filter(is_console_lease, leases):
        with suppress(EtcdError):  # The lease then expires by itself.
            if not (await etcd.leases.time_to_live(lease, keys=True)).keys:
                await etcd.leases.revoke(lease)
