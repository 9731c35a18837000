"""The marker keys of exactly-once writes.

A *slot* is a key that belongs to this client and is attached to a lease. One call at a time uses
it, as guarded_write.py describes. This module does no I/O, and no write depends on its clock for
safety. The clock only ensures that a slot is replaced before its lease can expire during a call.
"""

import math
import re
from collections.abc import Callable
from dataclasses import dataclass, field
from random import Random
from typing import Final

from ...base import environment
from ..config import EXACTLY_ONCE_PREFIX
from ..metadata import Metadata
from ..process.clock import clock_that_counts_sleep

MIN_TTL_SECONDS: Final = 60
MAX_TTL_SECONDS: Final = 3600
"""Applies to calls without a deadline. The slots of a dead client stay for this long."""
CALLS_PER_TTL: Final = 4
"""The lease's TTL as a multiple of the default timeout."""
MAX_PREFIXES: Final = 256
"""The number of namespaces whose slots share a lease. etcd checks a restricted user's permission on
every key of a lease before it attaches another."""
MAX_USERS: Final = 1024
"""The number of tokens in metadata whose slots are remembered."""

is_slot_name: Final = re.compile(rb"[0-9a-f]{32}/\d+").fullmatch
"""Matches what follows the prefix in a slot's key: the IDs of the client and the slot."""


@dataclass(slots=True, eq=False)
class KeyLease:
    """A lease for slots. It is replaced instead of renewed."""

    lease_id: int
    """Chosen by the client, so that concurrent calls request the same lease."""
    ttl_seconds: int
    requested_at: float
    """When the lease was first requested. The server's countdown cannot have started earlier."""
    is_granted: bool = False
    prefixes: set[bytes] = field(default_factory=set)
    """The prefixes under which it has slots."""


@dataclass(slots=True, eq=False)
class Slot:
    """A marker key that one call at a time may use."""

    prefix: bytes
    key: bytes
    lease: KeyLease
    mod_revision: int = 0
    """The revision of its last change, or 0 if the key has not been created."""


class IdempotencyKeys:
    """The slots of one client and all its namespaces. ``random`` must differ in a forked child."""

    def __init__(
        self,
        prefix: bytes = EXACTLY_ONCE_PREFIX.encode(),
        random: Random | None = None,
        *,
        timeout_seconds: float = 5.0,
        clock: Callable[[], float] = clock_that_counts_sleep,
    ) -> None:
        self.prefix = prefix
        self.denied: set[bytes] = set()
        """The prefixes outside of a namespace under which the user may not write."""
        self.clock = clock
        """The clock that leases are measured by."""
        self._random = random or environment.current().random
        self._ttl_seconds = max(MIN_TTL_SECONDS, _whole(CALLS_PER_TTL * timeout_seconds))
        self._timeout_seconds = timeout_seconds
        self._lock = environment.new_lock()
        self._by_tokens: dict[Metadata, IdempotencyKeys] = {}
        """The least recently used comes first."""
        self._owner = b""
        self._created = 0
        self._lease: KeyLease | None = None
        self._free: dict[bytes, list[Slot]] = {}
        """By prefix. Invariant: all belong to the current lease."""

    def of_user(self, tokens: Metadata) -> IdempotencyKeys:
        """Return the slots for the token in a call's metadata, whose user may be anyone."""
        if not tokens:
            return self
        with self._lock:
            keys = self._by_tokens.pop(tokens, None) or IdempotencyKeys(
                self.prefix, self._random, timeout_seconds=self._timeout_seconds, clock=self.clock
            )
            self._by_tokens[tokens] = keys
            if len(self._by_tokens) > MAX_USERS:
                del self._by_tokens[next(iter(self._by_tokens))]
            return keys

    def operation_id(self) -> bytes:
        """Return an ID that no other operation of any client has."""
        return self._random.randbytes(16)

    def deny(self, prefix: bytes) -> None:
        """Record that the user may not write under a prefix."""
        if len(self.denied) >= MAX_PREFIXES:
            self.denied.clear()
        self.denied.add(prefix)

    def take(self, now: float, seconds: float, prefix: bytes = b"") -> Slot:
        """Return a free or new slot for a call that has ``seconds`` left.

        The call owns the slot until it gives it back. A slot in an unknown state is never reused.
        """
        prefix = prefix or self.prefix
        with self._lock:
            lease = self._lease
            is_full = lease and len(lease.prefixes) >= MAX_PREFIXES and prefix not in lease.prefixes
            if lease is None or is_full or not _lasts(lease, now, seconds):
                lease = self._new_lease(now, seconds)
            if free := self._free.get(prefix):
                return free.pop()
            self._owner = self._owner or self._random.randbytes(16).hex().encode()
            self._created += 1
            return Slot(prefix, b"%s%s/%d" % (prefix, self._owner, self._created), lease)

    def give_back(self, slot: Slot) -> None:
        """Take back a slot whose ``mod_revision`` is known to be right."""
        with self._lock:
            if slot.lease is self._lease and slot.mod_revision:
                self._free.setdefault(slot.prefix, []).append(slot)

    def end(self, lease: KeyLease) -> None:
        """Stop using a lease that is gone."""
        with self._lock:
            if lease is self._lease:
                self._lease = None
                self._free.clear()

    def _new_lease(self, now: float, seconds: float) -> KeyLease:
        ttl = self._ttl_seconds
        if not _is_very_long(seconds):
            ttl = max(ttl, _whole(2 * seconds))
        self._free.clear()
        self._lease = KeyLease(self._random.getrandbits(62) + 1, ttl, now)
        return self._lease


def _lasts(lease: KeyLease, now: float, seconds: float) -> bool:
    """Return whether a lease has half of its TTL left, and at least ``seconds``."""
    left = lease.requested_at + lease.ttl_seconds - now
    return left >= lease.ttl_seconds / 2 and (_is_very_long(seconds) or left >= seconds)


def _is_very_long(seconds: float) -> bool:
    """Return whether a call may take so long that no lease is sure to outlive it."""
    return seconds > MAX_TTL_SECONDS / 2


def _whole(seconds: float) -> int:
    return math.ceil(min(seconds, MAX_TTL_SECONDS))
