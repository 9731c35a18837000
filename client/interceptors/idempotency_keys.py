"""The marker keys of writes that are carried out exactly once.

A *slot* is a key of this client, on a lease. A write changes its slot in the same transaction, on
the condition that the slot is unchanged; see exactly_once.py. A slot is used by one call at a time,
and then by the next one. Nothing here talks to the server, and no write depends on the clock for
its safety: the clock only ensures that a slot is replaced before its lease can expire under a call.
"""

from __future__ import annotations

import math
import threading
from collections.abc import Callable
from dataclasses import dataclass
from random import Random, SystemRandom
from typing import Final

from ..config import EXACTLY_ONCE_PREFIX
from ..runtime.clock import clock_that_counts_sleep

MIN_TTL_SECONDS: Final = 60
MAX_TTL_SECONDS: Final = 3600
"""For calls without a deadline; a longer lease would keep the slots of dead clients longer."""
CALLS_IN_A_TTL: Final = 4
"""How many calls of the longest kind fit into a lease's time."""


@dataclass(slots=True, eq=False)
class KeyLease:
    """A lease for slots. It is never renewed: a new one follows it."""

    lease_id: int
    """Chosen by the client, so that calls which need it at the same time request the same one."""
    ttl_seconds: int
    begun: float
    """When it was first requested; the server's count cannot have begun earlier."""
    is_granted: bool = False


@dataclass(slots=True, eq=False)
class Slot:
    """A marker key that one call at a time may use."""

    key: bytes
    session: KeyLease
    mod_revision: int = 0
    """Its last change, by all calls so far; 0: it has not been created."""


class IdempotencyKeys:
    """The slots of one client. ``random`` must differ in a forked child."""

    def __init__(
        self,
        prefix: bytes = EXACTLY_ONCE_PREFIX.encode(),
        random: Random | None = None,
        *,
        timeout_seconds: float = 5.0,
        clock: Callable[[], float] = clock_that_counts_sleep,
    ) -> None:
        self.prefix = prefix
        self.clock = clock
        """The clock that leases are measured by."""
        self._random = random or SystemRandom()
        self._ttl_seconds = max(MIN_TTL_SECONDS, _whole(CALLS_IN_A_TTL * timeout_seconds))
        self._lock = threading.Lock()
        self._owner = b""
        self._made = 0
        self._session: KeyLease | None = None
        self._free: list[Slot] = []
        """Invariant: all belong to the present session."""

    def operation_id(self) -> bytes:
        """Return an id that no other operation of any client has."""
        return self._random.randbytes(16)

    def take(self, now: float, seconds: float) -> Slot:
        """Return a slot for a call of so many seconds; a new one if none is free.

        It belongs to the call until it is given back; for good, if its state is no longer known.
        """
        with self._lock:
            session = self._session
            if session is None or not _lasts(session, now, seconds):
                session = self._begin(now, seconds)
            if self._free:
                return self._free.pop()
            self._owner = self._owner or self._random.randbytes(16).hex().encode()
            self._made += 1
            return Slot(b"%s%s/%d" % (self.prefix, self._owner, self._made), session)

    def give_back(self, slot: Slot) -> None:
        """Take back a slot whose ``mod_revision`` is known to be right."""
        with self._lock:
            if slot.session is self._session and slot.mod_revision:
                self._free.append(slot)

    def end(self, session: KeyLease) -> None:
        """Stop using a session whose lease is gone."""
        with self._lock:
            if session is self._session:
                self._session = None
                self._free.clear()

    def _begin(self, now: float, seconds: float) -> KeyLease:
        ttl = self._ttl_seconds
        if not _lasts_long(seconds):
            ttl = max(ttl, _whole(2 * seconds))
        self._free.clear()
        self._session = KeyLease(self._random.getrandbits(62) + 1, ttl, now)
        return self._session


def _lasts(session: KeyLease, now: float, seconds: float) -> bool:
    """Whether half of a session's time is left, and enough for a call of so many seconds."""
    left = session.begun + session.ttl_seconds - now
    return left >= session.ttl_seconds / 2 and (_lasts_long(seconds) or left >= seconds)


def _lasts_long(seconds: float) -> bool:
    """Whether a call may take so long that no lease certainly outlives it."""
    return seconds > MAX_TTL_SECONDS / 2


def _whole(seconds: float) -> int:
    return math.ceil(min(seconds, MAX_TTL_SECONDS))
