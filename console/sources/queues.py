"""Who held which lock when, from the keys of their claims. No I/O.

How claims are stored is in client/recipes/lock_queue.py: a key ends with the id of its own lease,
and who was there first holds the lock. An election is stored in the same way. How many may hold a
semaphore is not stored, so it looks like a lock.
"""

from __future__ import annotations

import math
import re
from collections import defaultdict
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from typing import Final

from ...client.recipes.lock_queue import SHARED
from ...client.results import KeyValue
from ..names import folder_name
from ..values import short

_CLAIM: Final = re.compile(rb"(.+?)/(%s)?([1-9a-f][0-9a-f]{0,15})" % SHARED, re.DOTALL)
_NO_LOCKS: Final = re.compile(
    rb"(services|settings|/microservices|/skydns|traefik|/registry)/"  # those of other recipes
    rb"|.*(\.party|\.barrier/arrived|\.queue/[^/]*|/[\d.]+:\d+|/\[[\da-f:]+\]:\d+)/[^/]*$",
    re.DOTALL,
)
_REGISTRATION: Final = b'{"Op":'
"""What the value of an instance begins with, whatever its service's keys begin with."""
MAX_LOCKS: Final = 50
"""How many locks are shown."""
MAX_NAMED: Final = 4
"""How many of those who hold a lock, or wait for it, are named."""
MAX_LETTERS: Final = 80
_ONCE: Final = ".once/turn"
"""What the name of work ends with that is done once in a period."""


@dataclass(frozen=True, slots=True)
class Claim:
    """Somebody who holds a lock, waits for it, or did so."""

    key: bytes
    lock: str
    is_shared: bool
    lease: int
    joined: int
    """The revision since when it waits. Of two claims the earlier one comes first."""
    ended: int = 0
    """The revision that ended it; 0: it is there."""
    value: bytes = b""
    """What it says about itself, if that was read."""

    @property
    def who(self) -> str:
        """What to call it: what it says, or else its lease. etcdctl's locks say nothing."""
        return short(self.value, MAX_LETTERS) if self.value else f"{self.lease:x}"


@dataclass(frozen=True, slots=True)
class Turn:
    """A claim, and when it held the lock."""

    claim: Claim
    begin: float
    """The revision from which on it held; infinite: it waits, or left before."""

    def is_there(self, revision: int) -> bool:
        """Whether it held or waited at a revision; 0: now."""
        if not revision:
            return not self.claim.ended
        return self.claim.joined <= revision and not 0 < self.claim.ended <= revision

    def holds(self, revision: int) -> bool:
        """Whether it held the lock at a revision; 0: now."""
        has_begun = self.begin <= revision if revision else self.begin < math.inf
        return has_begun and self.is_there(revision)


def lease_in(key: bytes) -> int:
    """Return the lease that a key may be named for; 0: it is named for none."""
    found = _CLAIM.fullmatch(key)
    return int(found[3], 16) if found else 0


def is_claim(key: bytes) -> bool:
    """Whether a key that is named for its lease belongs to a lock, not to another recipe."""
    return not _NO_LOCKS.match(key)


def claim_of(kv: KeyValue, ended: int = 0) -> Claim | None:
    """Return the claim that a key stands for, which may have come without its value; None: none."""
    found = _CLAIM.fullmatch(kv.key)
    if found is None or kv.value.startswith(_REGISTRATION):
        return None
    name, is_shared = folder_name(found[1]), found[2] is not None
    lease = int(found[3], 16)
    return Claim(kv.key, name, is_shared, lease, kv.create_revision, ended, kv.value)


def by_lock(claims: Iterable[Claim]) -> Mapping[str, list[Claim]]:
    """Return the claims of each lock, in the order in which they came."""
    found: defaultdict[str, list[Claim]] = defaultdict(list)
    for claim in sorted(claims, key=lambda each: each.joined):
        found[claim.lock].append(claim)
    return found


def in_rank(queues: Mapping[str, Sequence[Claim]]) -> Sequence[Sequence[Claim]]:
    """Return the queues that people want to see most: the longest ones, then the oldest."""
    return sorted(queues.values(), key=lambda queue: (-len(queue), queue[0].joined))[:MAX_LOCKS]


def turns(claims: Iterable[Claim]) -> list[Turn]:
    """Return when each claim of one lock held it. They are given in the order in which they came.

    A claim waits for all that were there before it; a shared one only for those that are not.
    """
    found: list[Turn] = []
    free = free_to_share = 0.0
    for claim in claims:
        end = claim.ended or math.inf
        begin = max(claim.joined, free_to_share if claim.is_shared else free)
        found.append(Turn(claim, begin if begin < end else math.inf))
        free = max(free, end)
        if not claim.is_shared:
            free_to_share = max(free_to_share, end)
    return found


def title_of(lock: str) -> tuple[str, str, bool]:
    """Return the folder and the name of a lock, and whether it is for work that is done once."""
    folder, slash, name = lock.removesuffix(_ONCE).rpartition("/")
    return folder + slash, name, lock.endswith(_ONCE)
