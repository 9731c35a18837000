"""Whether a mirror may go on where the last one was, or would destroy something. No I/O."""

from __future__ import annotations

from typing import NamedTuple

from ...results import KeyValue
from .contents import shown
from .progress import UNCOUNTED, MirrorProgress


class Source(NamedTuple):
    """What is known about the source when a mirror begins."""

    cluster_id: int
    revision: int
    witness_revision: int | None
    """When the witness was changed, as of that revision; None: that is compacted."""
    term: int = 0
    """Its raft term; 0: not known."""
    has_compacted: bool = False
    """Whether it has compacted changes that a copy which began with a revision lacks. Other copies
    find them by comparing all keys."""


class Destination(NamedTuple):
    """The keys that the destination has already, without those that are not copied."""

    keys: int
    latest: KeyValue | None
    """The one that was changed last."""


def obstacle(
    found: MirrorProgress | None,
    written_at: int,
    prefix: bytes,
    source: Source,
    destination: Destination,
) -> str:
    """Return why a mirror cannot go on with what the destination has; empty: it can.

    ``written_at``: the destination's revision that wrote the progress.
    """
    if found is None:
        return f"it has {_keys(destination.keys)} there already" if destination.keys else ""
    if found.prefix != prefix:
        return f"it is a mirror of the prefix {shown(found.prefix)}"
    if found.cluster_id != source.cluster_id:
        return (
            f"it is a mirror of the cluster {found.cluster_id:x}, and this is {source.cluster_id:x}"
        )
    if found.revision > source.revision:
        return (
            f"it shows revision {found.revision}, and the source is at {source.revision}:"
            " it was restored, or has lost its data"
        )
    if not is_same_history(found, source):
        return f"the source has another history than before, up to revision {found.revision}"
    if source.has_compacted:
        return f"the source has compacted what it has changed since revision {found.revision}"
    return interference(found, written_at, destination)


def interference(found: MirrorProgress, written_at: int, destination: Destination) -> str:
    """Return what something else has changed in the copy; empty: nothing that can be told."""
    if destination.latest is not None and destination.latest.mod_revision > written_at:
        return f"something else has changed {shown(destination.latest.key)} there"
    is_known = found.next_key is None and found.part is None and found.keys != UNCOUNTED
    if is_known and found.keys != destination.keys:
        return f"it has {_keys(destination.keys)} there, and the mirror had made {found.keys}"
    return ""


def is_same_history(found: MirrorProgress, source: Source) -> bool:
    """Whether the source still has the history that was copied, as far as that can be told."""
    if 0 < source.term < found.term:
        return False
    if found.witness is None or source.witness_revision is None:
        return True
    return found.witness[1] == source.witness_revision


def _keys(count: int) -> str:
    return "1 key" if count == 1 else f"{count} keys"
