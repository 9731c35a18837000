"""The source for all locks and elections: holders, waiters, blockers and history."""

import asyncio
from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import replace
from itertools import batched
from time import monotonic
from typing import Final

from ...client.errors import PermissionDenied
from ...client.results import KeyValue
from ...client.watch.watch import WatchEvent, WatchFilter
from ..key_range import KeyRange
from ..notes import Notes
from ..reader import Reader
from .blockers import KeyScan, blocker_of, blocks
from .history_source import HistorySource
from .queues import (
    MAX_LOCKS,
    MAX_NAMED,
    Claim,
    by_lock,
    claim_of,
    is_lock_key,
    is_named_after,
    parse_claim_key,
    top_locks,
)
from .source import together
from .versions import Versions

PAGE_KEYS: Final = 5_000
POLL_SECONDS: Final = 2.0
MAX_SCAN_SHARE: Final = 0.1
"""The fraction of the time that scanning may take."""
RESCAN_SECONDS: Final = 30.0
"""The scan repeats this often even without writes, because a member may list a new lease late."""
MIN_HISTORY_PER_LOCK: Final = 100
MIN_HISTORY: Final = 5_000
"""The number of former claims that are kept, across all locks."""
MAX_VERIFIED_CLAIMS: Final = 500
"""The number of claims whose leases are verified, in addition to those that are listed by name."""
MAX_LOOKALIKES: Final = 50
"""The number of newest lookalikes that are read, in case their leases were not listed."""
MAX_ORPHANS: Final = 50
MAX_FOREIGN_KEYS: Final = 8
"""The number of keys that are read under a lock's prefix to find its blockers."""
MAX_CONCURRENT_READS: Final = 20


class Claims(HistorySource):
    """The claims and blockers of all locks in a key range.

    Any key may be a claim, so all keys are scanned. The scan repeats after a write, and less often
    the longer it takes. A watch on deletions reports releases immediately and supplies the history.
    """

    filters = (WatchFilter.NOPUT,)

    def __init__(self, etcd: Reader, notes: Notes, keys: KeyRange) -> None:
        super().__init__(etcd, notes, keys)
        self.count = 0
        """The number of keys in the range."""
        self.scanned = 0
        """The number of keys that the current scan has covered."""
        self.has_scanned = False
        """Whether the first scan is complete."""
        self.is_truncated = False
        """Whether there were too many possible blockers to check them all."""
        self.unverified = 0
        """The number of claims that are assumed to be attached to their leases."""
        self.recipe_leases: Collection[int] = frozenset()
        """The leases that keys are named after: those of locks, services and other recipes."""
        self.former = FormerClaims()
        self.blockers: list[Claim] = []
        self._claims: dict[bytes, Claim] = {}
        self._cache: dict[bytes, KeyValue] = {}
        """The keys that were read with their leases and values."""
        self._previous_cache: dict[bytes, KeyValue] = {}

    def locks(self) -> Mapping[str, Sequence[Claim]]:
        """Return each lock's current and former queue entries."""
        return by_lock([*self._claims.values(), *self.blockers, *self.former])

    async def follow(self) -> None:
        self.versions, self.former = Versions(), FormerClaims()
        page = await self.etcd.range(self.keys.start, self.keys.end, limit=1, keys_only=True)
        self.count = page.count
        await together(self.follow_from(page.revision), self._keep_scanning())

    def take(self, events: Iterable[WatchEvent]) -> None:
        blocker_keys = {each.key for each in self.blockers}
        for event in events:
            deleted = event.prev_kv
            if deleted and is_named_after(event.key, deleted.lease) and is_lock_key(event.key):
                super().take([event])
                self._end_claim(deleted, event.revision)
            if event.key in blocker_keys:
                super().take([event])
                self._end_blocker(event.key, event.revision)

    def _end_claim(self, deleted: KeyValue, revision: int) -> None:
        current = self._claims.get(deleted.key)
        if current is not None and current.joined < revision:
            del self._claims[deleted.key]
        if claim := claim_of(deleted, revision):
            self.former.add(claim)

    def _end_blocker(self, key: bytes, revision: int) -> None:
        for blocker in [each for each in self.blockers if each.key == key]:
            if blocker.joined < revision:
                self.blockers.remove(blocker)
                self.former.add(replace(blocker, ended=revision))

    async def _keep_scanning(self) -> None:
        await self.reach(1)  # the history identifies orphans, so give it a head start
        scanned_state, scanned_at = None, float("-inf")
        while True:
            began = monotonic()
            state = await self.latest_revision(), self.progress is None
            if state != scanned_state or began - scanned_at > RESCAN_SECONDS:
                scanned_state, scanned_at = state, began
                await self._refresh()
            await asyncio.sleep(max(POLL_SECONDS, (monotonic() - began) / MAX_SCAN_SHARE))

    async def _refresh(self) -> None:
        """Scan all keys, and read the lock-related ones to learn their leases and values."""
        scan = await self._scan()
        self._previous_cache, self._cache = self._cache, {}
        orphans = scan.possible_orphans()
        wanted = [*_keys_to_verify(scan), *scan.known_blockers, *orphans[:MAX_ORPHANS]]
        read = await self._read(wanted)
        unread = scan.claims.keys() - {kv.key for kv in wanted}
        attached = (kv for kv in read if is_named_after(kv.key, kv.lease))
        claims = _claims_of([*attached, *(scan.claims[key] for key in unread)])
        mixed = [each for each in by_lock(claims).values() if each[0].prefix in scan.mixed_prefixes]
        blockers = await self._find_blockers(scan, read, mixed[:MAX_LOCKS])
        before = self._snapshot()
        self._claims = {each.key: each for each in claims if not self._was_deleted(each)}
        self.blockers = [each for each in blockers if not self._was_deleted(each)]
        self.is_truncated = len(orphans) > MAX_ORPHANS or len(mixed) > MAX_LOCKS
        self.unverified = len(unread)
        self.recipe_leases, self.has_scanned = scan.named_leases, True
        if before != self._snapshot():
            self.changed()

    def _snapshot(self) -> object:
        """Return everything that a scan updates, for comparison."""
        bounds = self.is_truncated, self.unverified
        return self._claims, self.blockers, self.recipe_leases, self.has_scanned, bounds

    async def _scan(self) -> KeyScan:
        known = [*self._claims.values(), *self.blockers, *self.former]
        scan, self.scanned = KeyScan(await self._lease_ids(), known), 0
        async for page in self.etcd.pages(
            self.keys.start, self.keys.end, page_size=PAGE_KEYS, keys_only=True
        ):
            for kv in page:
                scan.add(kv)
            self.scanned += len(page)
            self.count = max(self.count, self.scanned)
            if not self.has_scanned:
                self.changed()
        return scan

    async def _lease_ids(self) -> Collection[int]:
        """Return the IDs of all leases, or none if the user may not list them."""
        try:
            return frozenset(await self.etcd.leases())
        except PermissionDenied:
            return ()

    async def _find_blockers(
        self, scan: KeyScan, read: Sequence[KeyValue], queues: Iterable[Sequence[Claim]]
    ) -> Sequence[Claim]:
        """Return the orphans among the keys that were ``read``, and the blockers of ``queues``."""
        found = [
            blocker_of(kv, name.prefix)
            for kv in read
            if scan.is_orphan(kv) and (name := parse_claim_key(kv.key))
        ]
        # A blocker stays listed after its waiters time out, because it will block their retries
        current = {kv.key: kv for kv in read}
        found += [
            blocker_of(kv, each.prefix)
            for each in self.blockers
            if (kv := current.get(each.key)) and not is_named_after(kv.key, kv.lease)
        ]
        for queue in queues:
            foreign = await self._read(await self._oldest_foreign_keys(queue))
            found += [blocker_of(kv, queue[0].prefix) for kv in foreign if blocks(kv, queue)]
        return sorted(set(found), key=lambda each: (each.joined, each.key, each.lock))

    async def _oldest_foreign_keys(self, queue: Sequence[Claim]) -> Sequence[KeyValue]:
        """List the keys under a lock's prefix that are older than its last claim."""
        readable = KeyRange.prefix(queue[0].prefix).part(self.keys)
        assert readable is not None  # it contains the claims
        page = await self.etcd.range(
            readable.start,
            readable.end,
            keys_only=True,
            sort_by="create_revision",
            order="ascend",
            max_create_revision=queue[-1].joined - 1,
            limit=len(queue) + MAX_FOREIGN_KEYS,
        )
        claim_keys = {each.key for each in queue}
        return [kv for kv in page if kv.key not in claim_keys][:MAX_FOREIGN_KEYS]

    async def _read(self, listed: Iterable[KeyValue]) -> Sequence[KeyValue]:
        """Read the listed keys that still exist. Only those that have changed cost a request."""
        revisions, missing = {kv.key: kv.mod_revision for kv in listed}, []
        for key, revision in revisions.items():
            cached = self._cache.get(key) or self._previous_cache.get(key)
            if cached is not None and cached.mod_revision == revision:
                self._cache[key] = cached
            else:
                missing.append(key)
        for batch in batched(missing, MAX_CONCURRENT_READS, strict=False):
            for kv in filter(None, await asyncio.gather(*map(self.etcd.get, batch))):
                is_claim = is_named_after(kv.key, kv.lease)  # other values may be large
                self._cache[kv.key] = kv if is_claim else replace(kv, value=b"")
        return [self._cache[key] for key in revisions if key in self._cache]

    def _was_deleted(self, claim: Claim) -> bool:
        """Return whether the watch has reported a deletion that the scan missed."""
        last = self.versions.at(claim.key)
        return last is not None and last.value is None and last.revision > claim.joined


def _claims_of(kvs: Iterable[KeyValue]) -> Sequence[Claim]:
    return [claim for kv in kvs if (claim := claim_of(kv))]


def _keys_to_verify(scan: KeyScan) -> Sequence[KeyValue]:
    """Choose the keys to read: the claims that are listed by name, and a sample of the others."""
    queues = by_lock(_claims_of(scan.claims.values()))
    mixed = {lock for lock, queue in queues.items() if queue[0].prefix in scan.mixed_prefixes}
    listed = (each for lock in top_locks(queues, mixed) for each in queues[lock][:MAX_NAMED])
    # Rewritten keys come first, because a put without a lease detaches a key
    others = sorted(scan.claims.values(), key=lambda kv: (kv.version == 1, kv.create_revision))
    lookalikes = sorted(scan.lookalikes.values(), key=lambda kv: kv.create_revision)
    return [
        *(scan.claims[each.key] for each in listed),
        *others[:MAX_VERIFIED_CLAIMS],
        *lookalikes[-MAX_LOOKALIKES:],
    ]


class FormerClaims:
    """A bounded history of ended claims, which may be added in any order."""

    def __init__(self) -> None:
        self._by_lock: defaultdict[str, list[Claim]] = defaultdict(list)
        self._count = 0

    def add(self, claim: Claim) -> None:
        """Add a claim, and drop the oldest ones if there are too many."""
        claims = self._by_lock[claim.lock]
        claims.append(claim)
        self._count += 1
        if len(claims) > 2 * MIN_HISTORY_PER_LOCK:
            claims.sort(key=_end)
            self._count -= len(claims) - MIN_HISTORY_PER_LOCK
            del claims[:-MIN_HISTORY_PER_LOCK]
        if self._count > 2 * MIN_HISTORY:
            for lock in sorted(self._by_lock, key=lambda lock: max(map(_end, self._by_lock[lock]))):
                self._count -= len(self._by_lock.pop(lock))
                if self._count <= MIN_HISTORY:
                    break

    def __iter__(self) -> Iterator[Claim]:
        for claims in self._by_lock.values():
            yield from claims


def _end(claim: Claim) -> int:
    return claim.ended
