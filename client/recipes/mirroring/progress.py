"""The progress key, which is a mirror's checkpoint in the destination cluster.

Every transaction that changes the copy also writes this key, on the condition that no other writer
has changed it. A restarted mirror therefore resumes exactly where it stopped. Two mirrors cannot
write concurrently, because the later one takes over.

``stop_mirror`` replaces the checkpoint with a tombstone. The tombstone stops the mirror, and keeps
it from starting again even after all copied keys have expired. Release 1.1 also stops at a value
that is not a checkpoint.
"""

import json
from collections.abc import Iterable
from dataclasses import dataclass
from datetime import MAXYEAR, MINYEAR, UTC, datetime
from typing import Any, Final, Self

from ....base.text.nesting import parse_json
from ...arguments import INT64_MAX, INT64_MIN, whole_number
from ...keys import bytes_of, text_of
from ...operations.compare import Compare
from ...operations.compare import value as value_of

OWN_KEYS: Final = b"__etcd_pinwheel/"
"""Prefix of the client's internal keys, such as exactly-once markers. They are not copied."""
MIRRORS: Final = OWN_KEYS + b"mirrors/"
UNCOUNTED: Final = -1
"""The key count of a copy that started from a revision, and so holds only later changes."""
TOMBSTONE: Final = b"stopped"
"""The value of a stopped mirror's progress key. The last checkpoint follows it for as long as
``stop_mirror`` has leased keys left to handle."""


@dataclass(frozen=True, slots=True)
class MirrorProgress:
    """The checkpoint of a mirror, as returned by :meth:`Client.stop_mirror`.

    Args:
        cluster_id: The ID of the source cluster.
        prefix: The mirrored prefix in the source.
        revision: The source revision that the copy reflects.
        synced_at: The copy has every write made before this time. None if it was never complete.
        keys: The number of keys in the copy, or -1 if the mirror started from a revision.
        next_key: During a full comparison, the source key to continue from (empty at the start).
            Only the keys before it reflect ``revision``. None if the copy is complete.
        read_at: The start time of the full comparison in progress, if any.
        mirror: The ID of the mirror that wrote this checkpoint.
        number: A sequence number that makes each of a mirror's checkpoints unique.
        part: A revision too large for one transaction, and the number of its changes applied so
            far. None if no revision is partially applied.
        witness: The most recently put key and the revision of that put, if any. It detects a
            restored source, whose history differs. Deleting the key later does not affect it.
        term: The source's latest Raft term, or 0 if unknown. A restore resets the term.
        leased: The number of copied keys that have a lease in the source. None if they are not all
            known, because the mirror has not recorded them or is ``chained``.
        stranded: The number of leased keys that will not expire, because their TTL is unknown or
            the user who called ``stop_mirror`` may not write them.
        chained: Whether the source is itself the destination of a mirror. Its copies have no
            leases, so this mirror cannot record them.
    """

    cluster_id: int
    prefix: bytes
    revision: int
    synced_at: datetime | None = None
    keys: int = 0
    next_key: bytes | None = None
    read_at: datetime | None = None
    mirror: str = ""
    number: int = 0
    part: tuple[int, int] | None = None
    witness: tuple[bytes, int] | None = None
    term: int = 0
    leased: int | None = 0
    stranded: int = 0
    chained: bool = False

    def to_bytes(self) -> bytes:
        """Serialize the checkpoint as the value of the progress key.

        :meta private:
        """
        fields = {
            "cluster": f"{self.cluster_id:x}",
            "prefix": text_of(self.prefix),
            "revision": self.revision,
            "synced_at": _format_time(self.synced_at),
            "keys": self.keys,
            "next_key": None if self.next_key is None else text_of(self.next_key),
            "read_at": _format_time(self.read_at),
            "mirror": self.mirror,
            "number": self.number,
            "part": self.part,
            "witness": self.witness and (text_of(self.witness[0]), self.witness[1]),
            "term": self.term,
            "leased": self.leased,
            "chained": self.chained,
        }
        return json.dumps(fields).encode()

    @classmethod
    def of(cls, value: bytes) -> Self | None:
        """Parse the value of a progress key. Return None if it is not a checkpoint.

        :meta private:
        """
        try:
            fields: dict[str, Any] = parse_json(value)
            next_key, part, witness = fields["next_key"], fields["part"], fields["witness"]
            leased = fields.get("leased")
            return cls(
                int(fields["cluster"], 16),
                bytes_of(fields["prefix"]),
                _int64(fields["revision"]),
                _parse_time(fields["synced_at"]),
                _int64(fields["keys"]),
                None if next_key is None else bytes_of(next_key),
                _parse_time(fields["read_at"]),
                _text(fields["mirror"]),
                _int64(fields["number"]),
                None if part is None else (_int64(part[0]), _int64(part[1])),
                None if witness is None else (bytes_of(witness[0]), _int64(witness[1])),
                _int64(fields.get("term", 0)),
                None if leased is None else _int64(leased),
                chained=fields.get("chained") is True,
            )
        except ValueError, KeyError, TypeError, AttributeError, IndexError:
            return None

    @staticmethod
    def restart(revision: int, now: datetime) -> dict[str, Any]:
        """Return the field updates that start a full comparison at a source revision.

        :meta private:
        """
        return {
            "revision": revision,
            "read_at": now,
            "keys": 0,
            "next_key": b"",
            "part": None,
            "witness": None,
        }

    def grown(self, growth: int) -> int:
        """Return the key count after adding ``growth`` keys.

        :meta private:
        """
        return self.keys if self.keys == UNCOUNTED else self.keys + growth

    def compared(
        self, revision: int, keys: int, next_key: bytes | None, latest: tuple[bytes, int] | None
    ) -> dict[str, Any]:
        """Return the field updates after comparing ``keys`` more keys.

        ``latest`` is the witness candidate among them. All keys compared so far reflect
        ``revision``. A partially applied revision starts over, because it now covers more keys.

        :meta private:
        """
        known = self.witness
        is_later = latest is not None and (known is None or latest[1] > known[1])
        found = latest if is_later else known
        updates = {
            "revision": revision,
            "keys": self.keys + keys,
            "next_key": next_key,
            "part": None,
            "witness": found,
        }
        return updates if next_key else {**updates, "synced_at": self.read_at, "read_at": None}

    def __str__(self) -> str:
        at = self.synced_at and self.synced_at.astimezone(UTC).isoformat(" ", "seconds")
        text = f"revision {self.revision} of cluster {self.cluster_id:x}, complete as of {at}"
        return (
            f"{text}, leased keys that will not expire: {self.stranded}" if self.stranded else text
        )


def progress_key(dest_prefix: bytes) -> bytes:
    """Return the progress key for a destination prefix."""
    return MIRRORS + dest_prefix


def has_checkpoint(key: bytes) -> Compare:
    """Return the condition that a progress key exists and is not a tombstone."""
    return value_of(key) > b"{"  # a checkpoint is a JSON object, and TOMBSTONE sorts before it


def last_checkpoint(value: bytes) -> MirrorProgress | None:
    """Parse the value of a progress key, which may be a tombstone that keeps a checkpoint."""
    return MirrorProgress.of(value.removeprefix(TOMBSTONE))


def overlap(one: bytes, other: bytes) -> bool:
    """Return whether a key can match both prefixes."""
    return one.startswith(other) or other.startswith(one)


def overlapping(dest_prefix: bytes, progress_keys: Iterable[bytes]) -> bytes | None:
    """Return the prefix of another mirror that overlaps this one, or None."""
    for key in progress_keys:
        prefix = key.removeprefix(MIRRORS)
        if prefix != dest_prefix and overlap(prefix, dest_prefix):
            return prefix
    return None


def _format_time(time: datetime | None) -> str | None:
    return None if time is None else time.isoformat(timespec="milliseconds")


def _parse_time(text: str | None) -> datetime | None:
    if text is None:
        return None
    time = datetime.fromisoformat(text)
    # Converting a time in the first or last year to another time zone can overflow.
    if time.tzinfo is None or time.year in (MINYEAR, MAXYEAR):
        raise ValueError(f"invalid checkpoint time: {text}")
    return time


def _int64(value: Any) -> int:
    return whole_number("a checkpoint's number", value, INT64_MIN, INT64_MAX)


def _text(value: Any) -> str:
    if not isinstance(value, str):
        raise TypeError(f"expected a string; got {type(value).__name__}")
    return value
