"""Safety checks that keep a starting mirror from overwriting data (sans-I/O)."""

from collections.abc import Iterable
from typing import NamedTuple

from ...results import KeyValue
from .contents import shown
from .progress import MIRRORS, UNCOUNTED, MirrorProgress, overlap


class Source(NamedTuple):
    """The state of the source when a mirror starts."""

    cluster_id: int
    revision: int
    witness_revision: int | None
    """The witness key's mod_revision as of the witness revision, or None if that is compacted."""
    term: int = 0
    """The Raft term, or 0 if unknown."""
    has_compacted: bool = False
    """Whether the source compacted changes that are missing from a copy started at a revision.
    Other copies recover such changes with a full comparison."""


class Destination(NamedTuple):
    """The destination's existing keys, excluding keys that are never copied."""

    keys: int
    latest: KeyValue | None
    """The most recently modified key."""


def rejection_reason(
    found: MirrorProgress | None,
    written_at: int,
    prefix: bytes,
    source: Source,
    destination: Destination,
) -> str:
    """Return why a mirror cannot resume on this destination, or an empty string if it can.

    ``written_at`` is the destination revision at which the checkpoint was written.
    """
    if found is None:
        return f"it already has {_keys(destination.keys)}" if destination.keys else ""
    if found.prefix != prefix:
        return f"it is a mirror of the prefix {shown(found.prefix)}"
    if found.cluster_id != source.cluster_id:
        return (
            f"it is a mirror of the cluster {found.cluster_id:x}, "
            f"but the source is {source.cluster_id:x}"
        )
    if found.revision > source.revision:
        return (
            f"it is at revision {found.revision}, but the source is at {source.revision}"
            " (the source was restored or lost its data)"
        )
    if not is_same_history(found, source):
        return f"the source's history up to revision {found.revision} has changed"
    if source.has_compacted:
        return f"the source has compacted changes made since revision {found.revision}"
    return interference(found, written_at, destination)


def stop_reason(dest_prefix: bytes, tombstone_keys: Iterable[bytes]) -> str:
    """Describe the tombstone that forbids a new mirror. Return an empty string if there is none."""
    for key in tombstone_keys:
        prefix = key.removeprefix(MIRRORS)
        if overlap(prefix, dest_prefix):
            return f"stop_mirror({shown(prefix)}) was called there, so applications may be using it"
    return ""


def interference(found: MirrorProgress, written_at: int, destination: Destination) -> str:
    """Describe another writer's change to the copy. Return an empty string if none is found."""
    if destination.latest is not None and destination.latest.mod_revision > written_at:
        return f"another client has changed {shown(destination.latest.key)}"
    is_known = found.next_key is None and found.part is None and found.keys != UNCOUNTED
    if is_known and found.keys != destination.keys:
        return f"it has {_keys(destination.keys)}, but the mirror wrote {found.keys}"
    return ""


def is_same_history(found: MirrorProgress, source: Source) -> bool:
    """Return False if the term or the witness shows that the source's history has diverged."""
    if 0 < source.term < found.term:
        return False
    if found.witness is None or source.witness_revision is None:
        return True
    return found.witness[1] == source.witness_revision


def _keys(count: int) -> str:
    return "1 key" if count == 1 else f"{count} keys"
