"""The source for the leases that expire first, and their keys."""

import asyncio
import re
from collections.abc import Collection, Sequence
from contextlib import suppress
from dataclasses import dataclass
from time import monotonic
from typing import Final

from ...client.errors import EtcdError, LeaseNotFound, PermissionDenied
from ...client.recipes.mirroring.progress import OWN_KEYS
from ..notes import Notes
from ..reader import Reader
from .source import Source

MAX_LEASES: Final = 24
"""The number of leases that are polled, at one request each."""
POLL_SECONDS: Final = 3.0
TIMEOUT_SECONDS: Final = 2.0
KEYS_REFRESH_SECONDS: Final = 15.0

_TASK_MARKER: Final = b".once/done/"
"""Part of the key that marks a run-once task as done (client/recipes/periods.py)."""
_WRITE_MARKER_KEY: Final = re.compile(rb"(?s).+[0-9a-f]{32}/[1-9][0-9]*")
_WRITE_MARKER_VALUE: Final = re.compile(rb"(?s).{16}[01-]")
"""An exactly-once marker under any ``exactly_once_prefix``: its key ends with a client ID and a
slot number, and its value is an operation ID and a branch (see guarded_write.py)."""


@dataclass(frozen=True, slots=True)
class KnownLease:
    """Snapshot of a lease."""

    id: int
    left_seconds: int
    granted_seconds: int
    keys: tuple[bytes, ...]
    keys_read_at: float
    """When the keys were read, on the monotonic clock."""

    @property
    def is_ending(self) -> bool:
        """Whether the lease seems to have no keep-alive, which renews after a third of the TTL."""
        return self.left_seconds + 1 < self.granted_seconds / 2  # etcd rounds the time left down


class EndingLeases(Source):
    """A sample of the leases, preferring those that expire soon.

    The leader lists leases in order of expiry, but followers list them in no order. Leases that are
    known to expire soon therefore stay in the sample.
    """

    def __init__(self, etcd: Reader, notes: Notes) -> None:
        super().__init__(etcd, notes)
        self._excluded: Collection[int] = ()
        self._exclusions_changed = asyncio.Event()
        self.ids: Sequence[int] = ()
        """The IDs of all leases."""
        self.internal: set[int] = set()
        """The leases that were found to have only a client's internal keys. Such leases are meant
        to expire, and are not sampled."""
        self.leases: Sequence[KnownLease] = ()
        self.may_list = True
        """Whether the user has permission to list leases."""

    def exclude(self, leases: Collection[int]) -> None:
        """Stop sampling leases that are shown elsewhere."""
        if leases != self._excluded:
            self._excluded = leases
            self._exclusions_changed.set()

    async def follow(self) -> None:
        while True:
            began = monotonic()
            try:
                self.ids = await self.etcd.leases()
            except PermissionDenied:
                self.may_list = False
                return self.changed()
            self.internal.intersection_update(self.ids)
            known = {each.id: each for each in self.leases}
            polled = await asyncio.gather(*(self._poll(i, known.get(i)) for i in self._sample()))
            self.leases = sorted(filter(None, polled), key=_order)
            self.changed()
            with suppress(TimeoutError):
                async with asyncio.timeout(max(POLL_SECONDS, 10 * (monotonic() - began))):
                    await self._exclusions_changed.wait()
            self._exclusions_changed.clear()

    def _sample(self) -> Sequence[int]:
        ending = [each.id for each in self.leases if each.is_ending][: MAX_LEASES // 2]
        skipped = {*self._excluded, *self.internal}
        return [i for i in dict.fromkeys([*ending, *self.ids]) if i not in skipped][:MAX_LEASES]

    async def _poll(self, lease: int, known: KnownLease | None) -> KnownLease | None:
        """Return a new snapshot of a lease, or None if it has expired or is internal."""
        now = monotonic()
        is_fresh = known and known.keys and now - known.keys_read_at < KEYS_REFRESH_SECONDS
        try:
            found = await self.etcd.time_to_live(lease, keys=not is_fresh, timeout=TIMEOUT_SECONDS)
            if found.keys and await self._are_internal(found.keys):
                self.internal.add(lease)
                return None
        except LeaseNotFound:
            return None
        except EtcdError:
            return known
        keys, at = (known.keys, known.keys_read_at) if known and is_fresh else (found.keys, now)
        return KnownLease(lease, found.ttl, found.granted_ttl, keys, at)

    async def _are_internal(self, keys: Sequence[bytes]) -> bool:
        """Return whether all keys are a client's own markers, in any namespace."""
        if all(OWN_KEYS in key or _TASK_MARKER in key for key in keys):
            return True
        if not all(map(_WRITE_MARKER_KEY.fullmatch, keys)):
            return False
        first = await self.etcd.get(keys[0], timeout=TIMEOUT_SECONDS)
        return first is not None and _WRITE_MARKER_VALUE.fullmatch(first.value) is not None


def _order(lease: KnownLease) -> tuple[bool, int, tuple[bytes, ...]]:
    """Sort expiring leases first by time left, and the others by key so that they stay in place."""
    return not lease.is_ending, lease.left_seconds if lease.is_ending else 0, lease.keys[:1]
