"""The records of the copied keys that have a lease in the source (sans-I/O).

A copy has no lease, because it must outlive a mirror that is closed or has crashed. Instead, the
transaction that writes the copy also writes a record with the lease's TTL. ``stop_mirror`` later
turns the records into real leases.

A record applies only while its key has the same mod_revision. So it never makes a value expire that
another client has written since.
"""

import json
from typing import Final, NamedTuple, Self

from ....base.text.nesting import parse_json
from ...arguments import INT64_MAX, whole_number
from ...operations.compare import mod_revision
from ...operations.lease import to_ttl
from ...operations.txn import Txn, delete, put
from ...results import KeyValue
from .progress import MIRRORS, OWN_KEYS

LEASED: Final = OWN_KEYS + b"leased/"
"""The start of a record's name. No ``dest_prefix`` starts like this, so no progress key does."""


def summary_key(dest_prefix: bytes) -> bytes:
    """Return the key that keeps a stopped mirror's checkpoint for as long as it has records."""
    # The user of a mirror may write only its prefix and MIRRORS. Release 1.1 takes every key under
    # MIRRORS for another mirror, which overlaps this one if the prefix covers the client's keys.
    root = LEASED if OWN_KEYS.startswith(dest_prefix) else MIRRORS + LEASED
    return root + dest_prefix.hex().encode()


def records_prefix(dest_prefix: bytes) -> bytes:
    """Return the prefix that replaces ``dest_prefix`` in the name of a key's record."""
    return summary_key(dest_prefix) + b"/"


def record_value(lease_id: int, ttl_seconds: int) -> bytes:
    """Serialize a record. ``lease_id`` is the lease that the key will get in the destination."""
    return json.dumps({"lease": f"{lease_id:x}", "ttl": ttl_seconds}).encode()


class LeasedKey(NamedTuple):
    """A parsed record. Records sort by TTL and lease, so locks are released before sessions."""

    ttl_seconds: int
    lease_id: int
    key: bytes
    record_key: bytes
    revision: int

    @classmethod
    def of(cls, record: KeyValue, dest_prefix: bytes) -> Self | None:
        """Parse a record. Return None if another client has damaged it."""
        key = dest_prefix + record.key.removeprefix(records_prefix(dest_prefix))
        try:
            fields = parse_json(record.value)
            lease_id = whole_number("lease", int(fields["lease"], 16), 1, INT64_MAX)
            return cls(to_ttl(fields["ttl"]), lease_id, key, record.key, record.mod_revision)
        except ValueError, KeyError, TypeError:
            return None

    def expiry_ops(self) -> tuple[Txn, Txn]:
        """Return the operations that attach the key to its lease and delete the record."""
        attach = put(self.key, lease=self.lease_id, ignore_value=True)
        return (
            Txn().when(mod_revision(self.key) == self.revision).then(attach),
            Txn()
            .when(mod_revision(self.record_key) == self.revision)
            .then(delete(self.record_key)),
        )
