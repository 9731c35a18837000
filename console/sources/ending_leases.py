"""The leases that end first, and the keys that vanish with them."""

from __future__ import annotations

import asyncio
from collections.abc import Collection, Sequence
from contextlib import suppress
from dataclasses import dataclass
from time import monotonic
from typing import Final

from ...client.errors import EtcdError, LeaseNotFound, PermissionDenied
from ..notes import Notes
from ..reader import Reader
from .source import Source

MAX_LEASES: Final = 24
"""How many are asked for each time: etcd needs a call for each."""
INTERVAL_SECONDS: Final = 3.0
PATIENCE_SECONDS: Final = 2.0
KEYS_SECONDS: Final = 15.0
"""How often to look which keys a lease has."""


@dataclass(frozen=True, slots=True)
class KnownLease:
    """A lease, as it was when it was asked for."""

    id: int
    left_seconds: int
    granted_seconds: int
    keys: tuple[bytes, ...]
    looked_at: float
    """When its keys were read, by the monotonic clock."""

    @property
    def is_ending(self) -> bool:
        """Whether nobody seems to renew it: programs do that after a third of its time."""
        return self.left_seconds < self.granted_seconds / 2


class EndingLeases(Source):
    """Some leases, first those that end soon.

    The leader lists them in the order in which they end, and other members in none. So those that
    were found to end soon stay among those that are asked for.
    """

    def __init__(self, etcd: Reader, notes: Notes) -> None:
        super().__init__(etcd, notes)
        self._renewed: Collection[int] = ()
        self._other_wanted = asyncio.Event()
        self.ids: Sequence[int] = ()
        """All that there are."""
        self.leases: Sequence[KnownLease] = ()
        self.may_list = True
        """Whether this person may."""

    def leave_out(self, renewed: Collection[int]) -> None:
        """Do not ask for these, because their programs are known to renew them."""
        if renewed != self._renewed:
            self._renewed = renewed
            self._other_wanted.set()

    async def follow(self) -> None:
        while True:
            began = monotonic()
            try:
                self.ids = await self.etcd.leases()
            except PermissionDenied:
                self.may_list = False
                return self.changed()
            ids = [each for each in self.ids if each not in self._renewed]
            known = {each.id: each for each in self.leases}
            ending = [each.id for each in self.leases if each.is_ending]
            wanted = list(dict.fromkeys([*ending[: MAX_LEASES // 2], *ids]))[:MAX_LEASES]
            found = await asyncio.gather(*(self._ask(each, known.get(each)) for each in wanted))
            self.leases = sorted(filter(None, found), key=_order)
            self.changed()
            with suppress(TimeoutError):
                async with asyncio.timeout(max(INTERVAL_SECONDS, 10 * (monotonic() - began))):
                    await self._other_wanted.wait()
            self._other_wanted.clear()

    async def _ask(self, lease: int, known: KnownLease | None) -> KnownLease | None:
        now = monotonic()
        is_known = known is not None and known.keys and now - known.looked_at < KEYS_SECONDS
        try:
            found = await self.etcd.time_to_live(lease, keys=not is_known, timeout=PATIENCE_SECONDS)
        except LeaseNotFound:
            return None
        except EtcdError:
            return known
        keys, looked_at = (known.keys, known.looked_at) if known and is_known else (found.keys, now)
        return KnownLease(lease, found.ttl, found.granted_ttl, keys, looked_at)


def _order(lease: KnownLease) -> tuple[bool, int, tuple[bytes, ...]]:
    """Those that end come first, the first one at the top; the others have a fixed order."""
    return not lease.is_ending, lease.left_seconds if lease.is_ending else 0, lease.keys[:1]
