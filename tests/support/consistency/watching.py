"""A checker for the events of a watch.

Events must be ordered, unique, atomic and reliable. Every revision that changed a watched key is
received once, in order and complete.
"""

from collections.abc import Sequence
from dataclasses import replace

from .history import CompactedHistory, Timeline, Violation, WatchedRevision
from .model import Change


def check_watch(
    name: str,
    received: Sequence[WatchedRevision | CompactedHistory],
    timeline: Timeline,
    start_revision: int,
    compacted: int = 0,
) -> None:
    """Raise ``Violation`` unless `received` is correct for a watch of every key.

    It may end early, if the watch was closed or still catching up. It may lack revisions that were
    compacted before they were sent, if it has an error for them. And it may lack previous values up
    to `compacted`, the highest revision at which the history was ever compacted.
    """
    expected = start_revision
    for seen in received:
        if isinstance(seen, CompactedHistory):
            if seen.until <= expected:
                raise Violation(f"{name}: {expected} is not compacted at {seen.until}")
            expected = seen.until
            continue
        if seen.revision < expected:
            raise Violation(f"{name}: revision {seen.revision} after {expected - 1} was received")
        if seen.revision > expected:
            raise Violation(f"{name}: {expected} was left out before {seen.revision}")
        changes = timeline.changed(seen.revision)
        if seen.changes != changes and not (
            seen.revision <= compacted and _lacks_only_previous_values(seen.changes, changes)
        ):
            raise Violation(
                f"{name}: {seen.revision} was received as {seen.changes}, not {changes}"
            )
        expected += 1


def _lacks_only_previous_values(received: Sequence[Change], changes: Sequence[Change]) -> bool:
    """Return whether only previous values are missing."""
    return len(received) == len(changes) and all(
        one in (change, replace(change, before=None))
        for one, change in zip(received, changes, strict=True)
    )
