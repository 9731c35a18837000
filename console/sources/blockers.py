"""Detection of keys that block a lock's queue without being its claims. No I/O.

A claim waits for every older key under the lock's prefix, whatever that key's name or lease. This
holds for etcdctl's locks and elections, and for this client's. There are two cases:

* A claim is waiting. Any older key under the prefix is a blocker (:func:`blocks`).
* No claim is waiting. A key that is named like a claim, but is not attached to that lease, is an
  *orphan* that will block the next one. Ordinary keys end with hex digits too, so an orphan is
  reported only if there is more evidence than that (:meth:`KeyScan.is_orphan`).
"""

import re
from collections.abc import Collection, Iterable, Sequence
from typing import Final

from ...client.recipes.lock_queue import SHARED
from ...client.results import KeyValue
from .queues import (
    BlockerKind,
    Claim,
    claim_of,
    is_lock_key,
    is_named_after,
    lock_name,
    parse_claim_key,
)

MIN_GENERATED_LEASE_ID: Final = 1 << 44
"""IDs that etcd or a client generates have at least 12 hex digits, unlike most sequence numbers."""

LOCK_WORD: Final = re.compile(
    rb"(?i)(?:(?<![bc])lock|mutex|semaphore|(?<!s)election|leader)s?(?![a-z])"
)
"""Matches ``locks/`` and ``mylock/``, but not ``blocks/``, ``selections/`` or ``leaderboard/``."""


class KeyScan:
    """The lock-related keys of one pass over all keys. A keys-only read does not report leases.

    Args:
        leases: The IDs of the existing leases.
        known: The claims and blockers that were seen before, including deleted ones.
    """

    def __init__(self, leases: Collection[int], known: Collection[Claim]) -> None:
        self._leases = leases
        self._claim_keys = {each.key for each in known if not each.blocker}
        self._blocker_keys = {each.key for each in known if each.is_stuck and not each.ended}
        self._lock_prefixes = {each.prefix for each in known}
        self._previous_key = b""
        self._previous_prefix: bytes | None = None
        self._candidates: list[KeyValue] = []
        self.claims: dict[bytes, KeyValue] = {}
        """The lock keys that are named after an existing lease."""
        self.lookalikes: dict[bytes, KeyValue] = {}
        """The other keys that have the form of a claim."""
        self.known_blockers: list[KeyValue] = []
        """The blockers from ``known`` that still exist."""
        self.named_leases: set[int] = set()
        """The existing leases that a key of any recipe is named after."""
        self.mixed_prefixes: set[bytes] = set()
        """The lock prefixes that also contain keys other than the lock's ``claims``."""

    def add(self, kv: KeyValue) -> None:
        """Record the next key. Keys must arrive in ascending order."""
        name, prefix = parse_claim_key(kv.key), None
        if name is not None and name.lease in self._leases:
            self.named_leases.add(name.lease)
        if name is not None and is_lock_key(kv.key):
            prefix = name.prefix
            if name.lease in self._leases:
                self.claims[kv.key] = kv
            else:
                self.lookalikes[kv.key] = kv
                self.mixed_prefixes.add(prefix)
            if name.lease >= MIN_GENERATED_LEASE_ID or kv.key in self._claim_keys:
                self._candidates.append(kv)
            if name.lease >= MIN_GENERATED_LEASE_ID and name.lease in self._leases:
                self._lock_prefixes.add(prefix)
        if kv.key in self._blocker_keys:
            self.known_blockers.append(kv)
        self._compare_with_previous(kv.key, prefix)

    def _compare_with_previous(self, key: bytes, prefix: bytes | None) -> None:
        """Note a mixed prefix. Its keys are contiguous, so some foreign key is next to a claim."""
        if prefix != self._previous_prefix:
            if prefix and self._previous_key.startswith(prefix):
                self.mixed_prefixes.add(prefix)
            if self._previous_prefix and key.startswith(self._previous_prefix):
                self.mixed_prefixes.add(self._previous_prefix)
        self._previous_key, self._previous_prefix = key, prefix

    def possible_orphans(self) -> Sequence[KeyValue]:
        """Return the lookalikes that may be orphans, oldest first. Only their leases can tell."""
        found = (kv for kv in self._candidates if kv.key in self.lookalikes and self.is_orphan(kv))
        return sorted(found, key=lambda kv: kv.create_revision)

    def is_orphan(self, kv: KeyValue) -> bool:
        """Return whether a key is a claim that is no longer attached to its lease."""
        name = parse_claim_key(kv.key)
        if name is None or name.lease == kv.lease:
            return False
        if kv.key in self._claim_keys:
            return True
        if name.lease < MIN_GENERATED_LEASE_ID:
            return False
        if name.prefix in self._lock_prefixes:
            return True
        # Only the name is left as evidence. A leased key may be a healthy single-key lock, such as
        # python-etcd3's, and a decimal suffix is a timestamp or a row ID.
        is_decimal = f"{name.lease:x}".isdecimal()
        return not kv.lease and not is_decimal and LOCK_WORD.search(name.prefix) is not None


def blocks(kv: KeyValue, queue: Sequence[Claim]) -> bool:
    """Return whether a claim waits for a key under its lock's prefix that is not a claim."""
    prefix, name = queue[0].prefix, parse_claim_key(kv.key)
    if name is not None and name.prefix == prefix and name.lease == kv.lease:
        return False
    if any(each.lease == kv.lease and each.joined < kv.create_revision for each in queue):
        return False  # a holder's own data, which is deleted with its lease
    waiters: Iterable[Claim] = queue
    if kv.key >= prefix + SHARED:
        waiters = (each for each in queue if not each.is_shared)
    return any(kv.create_revision < each.joined for each in waiters)


def blocker_of(kv: KeyValue, prefix: bytes) -> Claim:
    """Return the queue entry for a key that blocks the lock with a prefix."""
    kind: BlockerKind = "other-lease" if kv.lease else "no-lease"
    if is_named_after(kv.key, kv.lease) and is_lock_key(kv.key) and claim_of(kv):
        kind = "nested"
    return Claim(
        kv.key,
        lock_name(prefix),
        is_shared=kv.key >= prefix + SHARED,  # outside the range that shared claims wait for
        lease=kv.lease,
        joined=kv.create_revision,
        blocker=kind,
        mod_revision=kv.mod_revision,
    )
