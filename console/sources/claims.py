"""All locks and elections: who holds them, who waits, and who did."""

from __future__ import annotations

import asyncio
from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from time import monotonic
from typing import Final

from ...client.errors import PermissionDenied
from ...client.results import KeyValue
from ...client.streams.watch import WatchEvent, WatchFilter
from ..key_range import KeyRange
from ..notes import Notes
from ..reader import Reader
from .past import HistorySource
from .queues import MAX_NAMED, Claim, by_lock, claim_of, in_rank, is_claim, lease_in
from .source import together
from .versions import Versions

PAGE_KEYS: Final = 5_000
PAUSE_SECONDS: Final = 2.0
SHARE: Final = 0.1
"""How much of the time may be spent on looking through the names of all keys."""
LONGEST_SECONDS: Final = 30.0
"""After so long they are looked through in any case: a member may have known a lease late."""
KEPT_OF_LOCK: Final = 100
"""How many former claims of a lock are kept, at least."""
KEPT_CLAIMS: Final = 5_000
"""How many former claims of all locks are kept, at least."""
MAX_UNSURE: Final = 50
"""Keys may be named like claims, and have no lease. So many of them, the latest, are read."""
CALLS_AT_ONCE: Final = 20


class Claims(HistorySource):
    """The claims of all locks. Any key may be one, so the names of all are looked through.

    That is done again when something has changed, but the longer it takes, the less often. The
    deletions tell at once who has left, and all that was before.
    """

    filters = (WatchFilter.NOPUT,)

    def __init__(self, etcd: Reader, notes: Notes, keys: KeyRange) -> None:
        super().__init__(etcd, notes, keys)
        self.count = self.looked_through = 0
        """How many keys there are, and how many of them were looked through so far."""
        self.has_looked = False
        """Whether all were looked through once."""
        self.renewed: Collection[int] = frozenset()
        """The leases that keys are named for: programs keep them alive."""
        self.former = FormerClaims()
        self._present: dict[bytes, KeyValue] = {}
        self._whole: dict[bytes, KeyValue] = {}
        """Those of them that were read with their values."""

    async def follow(self) -> None:
        self.versions, self.former = Versions(), FormerClaims()
        page = await self.etcd.range(self.keys.start, self.keys.end, limit=1, keys_only=True)
        self.count = page.count
        await together(self.follow_from(page.revision), self._keep_looking())

    def take(self, events: Iterable[WatchEvent]) -> None:
        ended = [
            event
            for event in events
            if event.prev_kv and event.prev_kv.lease and lease_in(event.key) == event.prev_kv.lease
            if is_claim(event.key)
        ]
        super().take(ended)
        for event in ended:
            present = self._present.get(event.key)
            if present is not None and present.create_revision < event.revision:
                del self._present[event.key]
            if event.prev_kv and (claim := claim_of(event.prev_kv, event.revision)):
                self.former.add(claim)

    async def _keep_looking(self) -> None:
        seen, looked_at = 0, float("-inf")
        while True:
            began = monotonic()
            page = await self.etcd.range(self.keys.start, self.keys.end, limit=1, keys_only=True)
            if page.header.revision != seen or began - looked_at > LONGEST_SECONDS:
                seen, looked_at = page.header.revision, began
                await self._look_through()
            await asyncio.sleep(max(PAUSE_SECONDS, (monotonic() - began) / SHARE))

    async def _look_through(self) -> None:
        """Find the keys that are named for their own lease. A list of names tells no leases."""
        leases = await self._leases()
        found: dict[bytes, KeyValue] = {}
        unsure: dict[bytes, KeyValue] = {}
        renewed: set[int] = set()
        self.looked_through = 0
        async for page in self.etcd.pages(
            self.keys.start, self.keys.end, page_size=PAGE_KEYS, keys_only=True
        ):
            for kv in page:
                if lease := lease_in(kv.key):
                    if lease in leases:
                        renewed.add(lease)
                    if is_claim(kv.key):
                        (found if lease in leases else unsure)[kv.key] = kv
            self.looked_through += len(page)
            self.count = max(self.count, self.looked_through)
            if not self.has_looked:
                self.changed()
        newest = sorted(unsure, key=lambda key: unsure[key].create_revision)[-MAX_UNSURE:]
        foremost = _foremost(found)
        self._whole = await self._read([*foremost, *newest], found | unsure)
        for key in foremost:
            del found[key]  # unless it was read, it is gone
        found |= self._whole
        found = {key: kv for key, kv in found.items() if not self._has_ended(kv)}
        if found != self._present or renewed != self.renewed or not self.has_looked:
            self._present, self.renewed, self.has_looked = found, renewed, True
            self.changed()

    async def _leases(self) -> Collection[int]:
        """Return the ids of all leases, as far as a member knows them, and tells this person."""
        try:
            return frozenset(await self.etcd.leases())
        except PermissionDenied:
            return ()

    def _has_ended(self, kv: KeyValue) -> bool:
        """Whether a key was deleted after it was read."""
        last = self.versions.at(kv.key)
        return last is not None and last.value is None and last.revision > kv.mod_revision

    async def _read(
        self, keys: Sequence[bytes], names: Mapping[bytes, KeyValue]
    ) -> dict[bytes, KeyValue]:
        """Return those of some keys that are claims, with what they say about themselves.

        ``names``: the keys without their values, which tell whether a known value is current.
        """
        whole, wanted = {}, []
        for key in keys:
            known = self._whole.get(key)
            if known is not None and known.mod_revision == names[key].mod_revision:
                whole[key] = known
            else:
                wanted.append(key)
        for begin in range(0, len(wanted), CALLS_AT_ONCE):
            part = wanted[begin : begin + CALLS_AT_ONCE]
            read = await asyncio.gather(*map(self.etcd.get, part))
            whole |= {kv.key: kv for kv in read if kv and kv.lease == lease_in(kv.key)}
        return whole

    def locks(self) -> Mapping[str, Sequence[Claim]]:
        """Return the claims of each lock, present and former ones."""
        present = filter(None, map(claim_of, self._present.values()))
        return by_lock([*present, *self.former])


def _foremost(found: Mapping[bytes, KeyValue]) -> Sequence[bytes]:
    """Return the keys of the claims that people see."""
    claims = filter(None, map(claim_of, found.values()))
    return [each.key for queue in in_rank(by_lock(claims)) for each in queue[:MAX_NAMED]]


class FormerClaims:
    """The latest claims that have ended, some of each lock. They may be added in any order."""

    def __init__(self) -> None:
        self._by_lock: defaultdict[str, list[Claim]] = defaultdict(list)
        self._count = 0

    def add(self, claim: Claim) -> None:
        """Add one; of too many, the oldest are forgotten."""
        claims = self._by_lock[claim.lock]
        claims.append(claim)
        self._count += 1
        if len(claims) > 2 * KEPT_OF_LOCK:
            claims.sort(key=_end)
            self._count -= len(claims) - KEPT_OF_LOCK
            del claims[:-KEPT_OF_LOCK]
        if self._count > 2 * KEPT_CLAIMS:
            for lock in sorted(self._by_lock, key=lambda lock: max(map(_end, self._by_lock[lock]))):
                self._count -= len(self._by_lock.pop(lock))
                if self._count <= KEPT_CLAIMS:
                    break

    def __iter__(self) -> Iterator[Claim]:
        for claims in self._by_lock.values():
            yield from claims


def _end(claim: Claim) -> int:
    return claim.ended
