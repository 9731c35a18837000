"""Key layout and waiting rules of a double barrier (sans-I/O).

Each participant writes ``arrived/<lease ID in hex>``. The key ``entered`` lists the participants of
the current round as JSON. Once none of them has a key left and enough others have arrived, any
waiter may replace the list with the oldest arrivals.

Watching every arrival and departure would cost each participant one event per participant, so a
waiter watches the list and as little else as it can:

* The arrival that completes a round writes the list. Its predecessor watches for that arrival, in
  case the last participant hangs or crashes between its two writes.
* A round cannot end before any one of its participants has left, so a waiter for that end watches
  one participant at a time. If they leave in random order, that takes about ln(count) events.
* In a large round, the last to leave empties the list, and a waiter relies on that after it has
  watched a few participants.
* A waiter that is more than a round away watches its nearest predecessors, as in a semaphore.

A waiter that relies on another's write also polls, so that no number of hung or crashed
participants can block it.
"""

from __future__ import annotations

import json
from dataclasses import dataclass
from random import Random
from typing import Final

from ..keys import bytes_of, prefix_end, text_of
from ..operations.compare import mod_revision
from ..operations.txn import Op, Txn, get, put
from ..results import KeyValue, RangeResult, TxnResult
from ..stored_json import load_json

MAX_SMALL_COUNT: Final = 32
"""Up to this count, a waiter watches participants until the round ends: under 4 on average."""
MAX_WATCHED: Final = 3
"""The number of participants of a larger round that a waiter watches, one after another."""
POLLS_PER_SECOND: Final = 20
"""The limit on the average rate at which the waiters of one round poll, taken together."""
MIN_POLL_SECONDS: Final = 2.0
"""The shortest average delay between the polls of one waiter."""


@dataclass(frozen=True, slots=True)
class Round:
    """One version of the list of participants."""

    members: frozenset[bytes] = frozenset()
    mod_revision: int = 0

    @classmethod
    def of(cls, kv: KeyValue | None) -> Round:
        if kv is None:
            return cls()
        try:
            names = (name for name in load_json(kv.value) if isinstance(name, str))
            return cls(frozenset(map(bytes_of, names)), kv.mod_revision)
        except (ValueError, TypeError):  # The next round replaces a malformed list.
            return cls(mod_revision=kv.mod_revision)


@dataclass(frozen=True, slots=True)
class Arrivals:
    """The state of a barrier at one revision."""

    revision: int
    round: Round
    has_own: bool
    """Whether the reader's key exists."""
    count: int
    keys: list[bytes]
    """The keys of all arrivals, oldest first. Empty if they were only counted."""

    def remaining(self, of: Round) -> list[bytes]:
        """Return the participants of a round that have not left, oldest first."""
        return [key for key in self.keys if key in of.members]


@dataclass(frozen=True, slots=True)
class BarrierKeys:
    """The keys of a double barrier, and the transactions on them."""

    prefix: bytes
    count: int

    @property
    def list_key(self) -> bytes:
        return self.prefix + b"entered"

    @property
    def arrivals(self) -> tuple[bytes, bytes]:
        """The key range of all arrivals."""
        start = self.prefix + b"arrived/"
        return start, prefix_end(start)

    def key_of(self, lease_id: int) -> bytes:
        return self.arrivals[0] + b"%x" % lease_id

    def look(self, own_key: bytes, known: Round, *writes: Op, with_keys: bool) -> Txn:
        """Apply any writes and read the barrier. :func:`arrivals_of` parses the result.

        Counting loads no key, and the list is returned only if it differs from ``known``.
        """
        arrivals = get(*self.arrivals, keys_only=with_keys, count_only=not with_keys)
        ops = (*writes, get(own_key, count_only=True), arrivals)
        is_known = mod_revision(self.list_key) == known.mod_revision
        return Txn().when(is_known).then(*ops).otherwise(*ops, get(self.list_key))

    def replace(self, earlier: Round, members: list[bytes]) -> Txn:
        """Write a list, or else read the one that has replaced ``earlier``."""
        is_unchanged = mod_revision(self.list_key) == earlier.mod_revision
        write = put(self.list_key, json.dumps([text_of(key) for key in members]))
        return Txn().when(is_unchanged).then(write).otherwise(get(self.list_key))

    @property
    def announces_end(self) -> bool:
        """Whether the last participant to leave empties the list."""
        return self.count > MAX_SMALL_COUNT

    def next_to_watch(self, remaining: list[bytes], watched: int, random: Random) -> bytes | None:
        """Choose a participant to watch after ``watched`` others, or None to rely on the list.

        The newest arrival is the likeliest to finish last. After that, a random choice keeps any
        order of departures from waking a waiter for each of them.
        """
        if self.announces_end and watched >= MAX_WATCHED:
            return None
        return random.choice(remaining) if watched else remaining[-1]

    def poll_seconds(self, random: Random) -> float:
        """Return the delay until a waiter's next poll."""
        return max(MIN_POLL_SECONDS, self.count / POLLS_PER_SECOND) * random.uniform(0, 2)


def arrivals_of(response: TxnResult, known: Round) -> Arrivals:
    """Parse the result of :meth:`BarrierKeys.look`."""
    own, arrivals, *lists = (each for each in response.responses if isinstance(each, RangeResult))
    current = Round.of(next(iter(lists[0]), None)) if lists else known
    keys = [kv.key for kv in sorted(arrivals, key=lambda kv: kv.create_revision)]
    return Arrivals(response.revision, current, bool(own.count), arrivals.count, keys)


def round_after(response: TxnResult, members: list[bytes]) -> Round:
    """Parse the result of :meth:`BarrierKeys.replace`."""
    if response.succeeded:
        return Round(frozenset(members), response.revision)
    (found,) = response.responses
    assert isinstance(found, RangeResult)
    return Round.of(next(iter(found), None))
