"""How far the copy of a prefix in another cluster has got: a key beside the copy.

It is written together with every change of the copy, and only if nothing else has written it since.
So a mirror that starts again continues exactly where the last one was, and two of them cannot write
at the same time: the later one takes over. If the key is deleted, no mirror continues.
"""

from __future__ import annotations

import json
from collections.abc import Iterable
from dataclasses import dataclass
from datetime import UTC, datetime
from typing import Any, Final, Self

from ...keys import bytes_of, text_of

OWN_KEYS: Final = b"__etcd_pinwheel/"
"""What clients of this package note for themselves, e.g. for exactly-once writes. Not copied."""
MIRRORS: Final = OWN_KEYS + b"mirrors/"
UNCOUNTED: Final = -1
"""The keys of a copy that began with a revision: it has only what has changed since."""


@dataclass(frozen=True, slots=True)
class MirrorProgress:
    """How far the copy of a prefix has got; see :meth:`Client.stop_mirror`."""

    cluster_id: int
    """The cluster that it is copied from."""
    prefix: bytes
    """The prefix there."""
    revision: int
    """The source's revision that the copy shows."""
    synced_at: datetime | None = None
    """The copy has everything that was written until then; None: it was never complete."""
    keys: int = 0
    """How many keys the copy has, or ``UNCOUNTED``."""
    next_key: bytes | None = None
    """While all keys are compared, in their order: the source's key to go on with; empty: the first
    one. Only the keys before it are as of ``revision``. None: the copy is complete."""
    read_at: datetime | None = None
    """When the comparison began, while it goes on."""
    mirror: str = ""
    """Which mirror has written it."""
    number: int = 0
    """Counts what a mirror writes, so that no two of its entries are the same."""
    part: tuple[int, int] | None = None
    """A revision that was too large for one transaction, and how many changes of it were made."""
    witness: tuple[bytes, int] | None = None
    """The key that was put last, and the revision of that. A restored source has another history;
    one that has only deleted the key since has the same."""
    term: int = 0
    """The source's latest raft term. A restored source begins again with the first one."""

    def to_bytes(self) -> bytes:
        """Return what is written to the key."""
        facts = {
            "cluster": f"{self.cluster_id:x}",
            "prefix": text_of(self.prefix),
            "revision": self.revision,
            "synced_at": _written(self.synced_at),
            "keys": self.keys,
            "next_key": None if self.next_key is None else text_of(self.next_key),
            "read_at": _written(self.read_at),
            "mirror": self.mirror,
            "number": self.number,
            "part": self.part,
            "witness": self.witness and (text_of(self.witness[0]), self.witness[1]),
            "term": self.term,
        }
        return json.dumps(facts).encode()

    @classmethod
    def of(cls, value: bytes) -> Self | None:
        """Return what was written to the key; None: it was not written by a mirror."""
        try:
            facts: dict[str, Any] = json.loads(value)
            next_key, part, witness = facts["next_key"], facts["part"], facts["witness"]
            return cls(
                int(facts["cluster"], 16),
                bytes_of(facts["prefix"]),
                int(facts["revision"]),
                _read(facts["synced_at"]),
                int(facts["keys"]),
                None if next_key is None else bytes_of(next_key),
                _read(facts["read_at"]),
                str(facts["mirror"]),
                int(facts["number"]),
                None if part is None else (int(part[0]), int(part[1])),
                None if witness is None else (bytes_of(witness[0]), int(witness[1])),
                int(facts.get("term", 0)),
            )
        except (ValueError, KeyError, TypeError, AttributeError, IndexError):
            return None

    @staticmethod
    def restart(revision: int, now: datetime) -> dict[str, Any]:
        """Return what changes when all keys are compared, with the source at a revision."""
        return {
            "revision": revision,
            "read_at": now,
            "keys": 0,
            "next_key": b"",
            "part": None,
            "witness": None,
        }

    def grown(self, growth: int) -> int:
        """Return how many keys the copy has with so many more."""
        return self.keys if self.keys == UNCOUNTED else self.keys + growth

    def compared(
        self, revision: int, keys: int, next_key: bytes | None, latest: tuple[bytes, int] | None
    ) -> dict[str, Any]:
        """Return what changes when so many keys were compared, of which ``latest`` is a witness.

        All that were compared so far are as the source had them at ``revision``. If a part of the
        next one was written, it begins again: now it has more keys.
        """
        known = self.witness
        is_later = latest is not None and (known is None or latest[1] > known[1])
        found = latest if is_later else known
        then = {
            "revision": revision,
            "keys": self.keys + keys,
            "next_key": next_key,
            "part": None,
            "witness": found,
        }
        return then if next_key else {**then, "synced_at": self.read_at, "read_at": None}

    def __str__(self) -> str:
        at = self.synced_at and self.synced_at.astimezone(UTC).isoformat(" ", "seconds")
        return f"revision {self.revision} of cluster {self.cluster_id:x}, complete as of {at}"


def progress_key(dest_prefix: bytes) -> bytes:
    """Return the key that has the progress of the copy with a prefix."""
    return MIRRORS + dest_prefix


def overlap(one: bytes, other: bytes) -> bool:
    """Whether a key can have both prefixes."""
    return one.startswith(other) or other.startswith(one)


def overlapping(dest_prefix: bytes, progress_keys: Iterable[bytes]) -> bytes | None:
    """Return the prefix of another copy that would have some of the same keys."""
    for key in progress_keys:
        prefix = key.removeprefix(MIRRORS)
        if prefix != dest_prefix and overlap(prefix, dest_prefix):
            return prefix
    return None


def _written(time: datetime | None) -> str | None:
    return None if time is None else time.isoformat(timespec="milliseconds")


def _read(text: str | None) -> datetime | None:
    return None if text is None else datetime.fromisoformat(text)
