"""Key layout and waiting rules of a double barrier (sans-I/O).

Each participant writes ``arrived/<lease ID in hex>``. The key ``entered`` lists the participants of
the current round as JSON. Once none of them has a key left and enough others have arrived, any
waiter may replace the list with the oldest arrivals.

Watching every arrival and departure would cost each participant one event per participant, so a
waiter watches the list and as little else as it can:

* The arrival that completes a round writes the list. The few before it watch for that arrival, in
  case it hangs or crashes between its two writes. In case they all do, the other waiters count the
  arrivals twice per TTL, which is before the keys of those that hang can expire.
* A round cannot end before any one of its participants has left, so a waiter for that end watches
  one participant at a time, at random. That takes about ln(count) events.
* A large round has a baton, ``baton/<revision of the list in hex>``, which is attached to the lease
  of a participant that has not left. This carrier attaches it to another's lease before it leaves,
  so a waiter that watches for the baton's deletion gets one event. A carrier that crashes takes it
  along, which wakes the waiters. The baton only saves events: reading the arrivals decides whether
  a round has ended.
* etcd lets a user renew or revoke a lease only if it may write all of the lease's keys. So only a
  participant whose key has the value ``baton``, which proves that permission, can be a carrier.
* A waiter that is more than a round away watches its nearest predecessors, as in a semaphore.
"""

import json
from dataclasses import dataclass
from typing import Final

from ..keys import bytes_of, prefix_end, text_of
from ..operations.compare import mod_revision, value
from ..operations.txn import Txn, get, put
from ..results import KeyValue, RangeResult, TxnResult
from ..stored_json import load_json

BACKUPS: Final = 3
"""A waiter watches new arrivals if at most this many are missing."""
MAX_COUNT_WITHOUT_BATON: Final = 32
"""Up to this count, watching the participants themselves takes about 3 events on average."""
ACCEPTS_BATON: Final = b"baton"
"""The value of a participant that can carry the baton. The others have an empty value."""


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
        except ValueError, TypeError:  # The next round replaces a malformed list.
            return cls(mod_revision=kv.mod_revision)

    @property
    def has_baton(self) -> bool:
        """Whether the round is large enough to use a baton."""
        return len(self.members) > MAX_COUNT_WITHOUT_BATON


@dataclass(frozen=True, slots=True)
class Arrivals:
    """The state of a barrier at one revision."""

    revision: int
    round: Round
    count: int
    keys: list[bytes]
    """The keys of all arrivals, oldest first. Empty if they were only counted."""
    baton: KeyValue | None
    """The baton of ``round``."""

    @property
    def remaining(self) -> list[bytes]:
        """The participants of the round that have not left."""
        return [key for key in self.keys if key in self.round.members]


@dataclass(frozen=True, slots=True)
class BarrierKeys:
    """The keys of a double barrier, and the transactions on them."""

    prefix: bytes
    count: int

    @property
    def has_baton(self) -> bool:
        """Whether rounds of this size use a baton."""
        return self.count > MAX_COUNT_WITHOUT_BATON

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

    @property
    def batons(self) -> bytes:
        return self.prefix + b"baton/"

    def baton_of(self, of: Round) -> bytes:
        return self.batons + b"%x" % of.mod_revision

    def arrive(self, lease_id: int, *, accepts_baton: bool) -> Txn:
        """Write an arrival and count them all, which loads no key."""
        arrival = put(
            self.key_of(lease_id), ACCEPTS_BATON if accepts_baton else b"", lease=lease_id
        )
        txn = Txn().then(arrival, get(*self.arrivals, count_only=True), get(self.list_key))
        # This branch never runs, but etcd checks the permissions for both
        return txn.otherwise(put(self.batons)) if accepts_baton else txn

    def parse_arrival(self, response: TxnResult) -> Arrivals:
        """Parse the result of :meth:`arrive`."""
        arrivals, listed = (each for each in response.responses if isinstance(each, RangeResult))
        current = Round.of(next(iter(listed), None))
        return Arrivals(response.revision, current, arrivals.count, [], None)

    def parse(self, found: RangeResult, entered: Round | None) -> Arrivals:
        """Parse a read of the whole prefix for a round, by default the current one."""
        by_key = {kv.key: kv for kv in sorted(found, key=lambda kv: kv.create_revision)}
        current, start = entered or Round.of(by_key.get(self.list_key)), self.arrivals[0]
        keys = [key for key in by_key if key.startswith(start)]
        baton = by_key.get(self.baton_of(current))
        return Arrivals(found.revision, current, len(keys), keys, baton)

    def replace(self, earlier: Round, members: list[bytes]) -> Txn:
        """Write a list, or else read the one that has replaced ``earlier``."""
        is_unchanged = mod_revision(self.list_key) == earlier.mod_revision
        write = put(self.list_key, json.dumps([text_of(key) for key in members]))
        return Txn().when(is_unchanged).then(write).otherwise(get(self.list_key))

    def carrier(self, seen: Arrivals) -> bytes | None:
        """Return the participant that has the baton, unless it has left."""
        key = seen.baton and self.key_of(seen.baton.lease)
        return key if key and key in seen.remaining else None

    def hand_baton(self, of: Round, carrier: bytes) -> Txn:
        """Attach the baton to a participant's lease. Raises ValueError if its key names none."""
        lease_id = int(carrier.removeprefix(self.arrivals[0]), 16)
        return (
            Txn().when(value(carrier) == ACCEPTS_BATON).then(put(self.baton_of(of), lease=lease_id))
        )


def round_after(response: TxnResult, members: list[bytes]) -> Round:
    """Parse the result of :meth:`BarrierKeys.replace`."""
    if response.succeeded:
        return Round(frozenset(members), response.revision)
    (found,) = response.responses
    assert isinstance(found, RangeResult)
    return Round.of(next(iter(found), None))
