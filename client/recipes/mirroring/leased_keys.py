"""The records of the copied keys that have a lease in the source (sans-I/O).

A copy has no lease, because it must outlive a mirror that is closed or has crashed. Instead, the
transaction that writes the copy also writes a record with the lease's TTL. ``stop_mirror`` later
turns the records into real leases.

A record applies only while its key has the same mod_revision. So it never makes a value expire that
another client has written since.

If the source does not report a TTL in time, the record says that it is unknown. The mirror
completes the record later. Until then, ``stop_mirror`` leaves the key without a lease.
"""

import json
from typing import Final, NamedTuple, Self

from ....base.text.nesting import parse_json
from ...arguments import INT64_MAX, INT64_MIN, whole_number
from ...operations.compare import mod_revision
from ...operations.lease import to_ttl
from ...operations.txn import Txn, delete, put
from ...results import KeyValue
from .progress import MIRRORS, OWN_KEYS

LEASED: Final = OWN_KEYS + b"leased/"
"""The start of a record's name. No ``dest_prefix`` starts like this, so no progress key does."""
UNKNOWN_TTL: Final = 0


def records_prefix(dest_prefix: bytes) -> bytes:
    """Return the prefix that replaces ``dest_prefix`` in the name of a key's record."""
    # The user of a mirror may write only its prefix and MIRRORS. Release 1.1 takes every key under
    # MIRRORS for another mirror, which overlaps this one if the prefix covers the client's keys.
    root = LEASED if OWN_KEYS.startswith(dest_prefix) else MIRRORS + LEASED
    return root + dest_prefix.hex().encode() + b"/"


def record_value(lease_id: int, ttl_seconds: int, source_lease_id: int, revision: int) -> bytes:
    """Serialize a record. ``lease_id`` is the lease that the key will get in the destination.

    ``revision`` is the key's mod_revision, or 0 if the key is written together with the record.
    """
    fields = {"lease": f"{lease_id:x}", "ttl": ttl_seconds, "source": f"{source_lease_id:x}"}
    if revision:
        fields["revision"] = revision
    return json.dumps(fields).encode()


class LeasedKey(NamedTuple):
    """A parsed record. Records sort by TTL and lease, so locks are released before sessions."""

    ttl_seconds: int
    lease_id: int
    source_lease_id: int
    key: bytes
    revision: int
    record_key: bytes
    record_revision: int

    @classmethod
    def of(cls, record: KeyValue, dest_prefix: bytes) -> Self | None:
        """Parse a record. Return None if another client has damaged it."""
        key = dest_prefix + record.key.removeprefix(records_prefix(dest_prefix))
        try:
            fields = parse_json(record.value)
            return cls(
                UNKNOWN_TTL if fields["ttl"] == UNKNOWN_TTL else to_ttl(fields["ttl"]),
                whole_number("lease", int(fields["lease"], 16), 1, INT64_MAX),
                whole_number("source", int(fields["source"], 16), INT64_MIN, INT64_MAX),
                key,
                whole_number("revision", fields.get("revision", record.mod_revision), 1, INT64_MAX),
                record.key,
                record.mod_revision,
            )
        except ValueError, KeyError, TypeError:
            return None

    def expiry_ops(self) -> tuple[Txn, Txn]:
        """Return the operations that attach the key to its lease and delete the record."""
        attach = put(self.key, lease=self.lease_id, ignore_value=True)
        return self._if_unchanged().then(attach), self._delete_record()

    def check_op(self) -> Txn:
        """Return the operation that succeeds if the key is unchanged, or deletes the record."""
        return self._if_unchanged().otherwise(self._delete_record())

    def _if_unchanged(self) -> Txn:
        return Txn().when(mod_revision(self.key) == self.revision)

    def _delete_record(self) -> Txn:
        is_unchanged = mod_revision(self.record_key) == self.record_revision
        return Txn().when(is_unchanged).then(delete(self.record_key))
