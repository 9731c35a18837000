"""Lock queues, reconstructed from their keys. No I/O.

client/recipes/lock_queue.py describes the layout: a claim is a key named after its own lease, and
the oldest claim holds the lock. Elections use the same layout. A semaphore's limit is not stored,
so a semaphore looks like a lock.
"""

import math
import re
from collections import defaultdict
from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass
from typing import Final, Literal, NamedTuple, TypeAlias

from ...client.recipes.configuration.masking import mask
from ...client.recipes.lock_queue import SHARED
from ...client.results import KeyValue
from ..names import folder_name, key_of, name_of
from ..values import masked_short

MAX_LOCKS: Final = 50
"""The number of locks that are listed."""
MAX_NAMED: Final = 4
"""The number of a lock's holders or waiters that are listed by name."""
MAX_OWNER_LENGTH: Final = 80

_CLAIM_KEY: Final = re.compile(rb"(.+?/)(%s)?([1-9a-f][0-9a-f]{0,15})" % SHARED, re.DOTALL)
_OTHER_RECIPES: Final = re.compile(
    rb"(services|settings|/microservices|/skydns|traefik|/registry)/"
    rb"|.*(\.party|\.barrier/[^/]*|\.queue/[^/]*|/[\d.]+:\d+|/\[[\da-f:]+\]:\d+)/[^/]*$",
    re.DOTALL,
)
"""Keys that are named after their leases, but do not belong to locks."""
_REGISTRATION: Final = b'{"Op":'
"""The start of a service instance's value, under any prefix."""
_ONCE: Final = ".once/turn"
"""The name suffix of the election for a task that runs once per period."""

BlockerKind: TypeAlias = Literal["no-lease", "other-lease", "nested"]
"""A key without a lease, a key on a lease that it is not named after, or a nested lock's claim."""


class ClaimName(NamedTuple):
    """The parts of a key that has the form ``<lock>/[shared/]<lease ID in hex>``."""

    prefix: bytes
    is_shared: bool
    lease: int


@dataclass(frozen=True, slots=True)
class Claim:
    """An entry in a lock's queue: a current or former holder or waiter, or a blocker."""

    key: bytes
    lock: str
    is_shared: bool
    lease: int
    joined: int
    """The key's create revision, which determines its position in the queue."""
    ended: int = 0
    """The revision that deleted the key, or 0 if it still exists."""
    value: bytes = b""
    """The key's value, if it was read."""
    blocker: BlockerKind | None = None
    """Why the key is not a claim of this lock, although later claims wait for it."""
    mod_revision: int = 0

    @property
    def prefix(self) -> bytes:
        """The key prefix of the lock."""
        return key_of(self.lock) + b"/"

    @property
    def is_stuck(self) -> bool:
        """Whether the key blocks the queue, and no lock holder will release it."""
        return self.blocker in ("no-lease", "other-lease")

    @property
    def owner(self) -> str:
        """The display name: the masked value, or the lease ID, since etcdctl stores no value."""
        if self.blocker:
            return name_of(self.key)
        if not self.value:
            return f"{self.lease:x}"
        # The key's name is left out, because a lock named "token-refresh" holds no token
        return masked_short(b"", self.value, mask, MAX_OWNER_LENGTH)


@dataclass(frozen=True, slots=True)
class Turn:
    """A claim, and when it reached the front of the queue."""

    claim: Claim
    begin: float
    """The revision at which it acquired the lock, or infinity if it has not or never did."""

    def is_queued(self, revision: int) -> bool:
        """Return whether the key existed at a revision (0 means now)."""
        if not revision:
            return not self.claim.ended
        return self.claim.joined <= revision and not 0 < self.claim.ended <= revision

    def holds(self, revision: int) -> bool:
        """Return whether it was at the front of the queue at a revision (0 means now)."""
        has_begun = self.begin <= revision if revision else self.begin < math.inf
        return has_begun and self.is_queued(revision)


def parse_claim_key(key: bytes) -> ClaimName | None:
    """Split a key that has the form of a claim, or return None for any other key."""
    found = _CLAIM_KEY.fullmatch(key)
    return ClaimName(found[1], found[2] is not None, int(found[3], 16)) if found else None


def is_named_after(key: bytes, lease: int) -> bool:
    """Return whether a key ends with a lease's ID."""
    name = parse_claim_key(key)
    return name is not None and name.lease == lease


def is_lock_key(key: bytes) -> bool:
    """Return whether a key that is named after a lease belongs to a lock, not another recipe."""
    return not _OTHER_RECIPES.match(key)


def claim_of(kv: KeyValue, ended: int = 0) -> Claim | None:
    """Return the claim that a key represents, if any. The key may lack its value and lease."""
    name = parse_claim_key(kv.key)
    if name is None or kv.value.startswith(_REGISTRATION):
        return None
    lock = lock_name(name.prefix)
    return Claim(kv.key, lock, name.is_shared, name.lease, kv.create_revision, ended, kv.value)


def lock_name(prefix: bytes) -> str:
    """Return the display name of the lock with a key prefix."""
    return folder_name(prefix.removesuffix(b"/"))


def by_lock(claims: Iterable[Claim]) -> Mapping[str, list[Claim]]:
    """Group claims by lock, in queue order."""
    queues: defaultdict[str, list[Claim]] = defaultdict(list)
    for claim in sorted(claims, key=lambda each: each.joined):
        queues[claim.lock].append(claim)
    return queues


def top_locks(queues: Mapping[str, Sequence[Claim]], urgent: Collection[str]) -> Sequence[str]:
    """Return the locks to list: the ``urgent`` ones, then the longest queues, then the oldest."""

    def rank(lock: str) -> tuple[bool, int, int]:
        return lock not in urgent, -len(queues[lock]), queues[lock][0].joined

    return sorted(queues, key=rank)[:MAX_LOCKS]


def turns(claims: Iterable[Claim]) -> list[Turn]:
    """Compute when each claim of one lock acquired it. The claims must be in queue order.

    An exclusive claim waits for all earlier claims, and a shared one only for the exclusive ones.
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
    """Return a lock's parent prefix, its short name, and whether it guards a run-once task."""
    parent, slash, name = lock.removesuffix(_ONCE).rpartition("/")
    return parent + slash, name, lock.endswith(_ONCE)
