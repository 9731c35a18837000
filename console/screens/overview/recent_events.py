"""Recent events: releases, expired instances, deleted prefixes and leader changes."""

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass
from heapq import nlargest
from itertools import chain, pairwise, zip_longest
from math import inf
from typing import Final

from ....client.errors import SettingsError
from ....client.recipes.configuration.release import Pointer
from ....client.recipes.discovery.layouts import OwnLayout
from ...key_range import ALL_KEYS, KeyRange
from ...names import common_folder, folder_name
from ...notes import Notes
from ...sentences import Sentence, say, when
from ...sources.applications import ALL_SETTINGS
from ...sources.history_source import HistorySource
from ...sources.recent_events import SERVICES, Departures, LatestDeletions, Releases, layer_of
from ...sources.versions import Versions
from ...timeline import Position
from ...view_context import ViewContext

MAX_EVENTS: Final = 3
MAX_DELETIONS: Final = 2_000
"""The number of most recent deletions that are searched for deleted prefixes."""
BATCH_GAP_REVISIONS: Final = 10
"""Changes at most this many revisions apart count as one event."""
MAX_RANGES: Final = 5
"""The maximum number of a user's readable key ranges that are watched."""


@dataclass(frozen=True, slots=True)
class Event:
    """An event, with the screen that shows its details."""

    seconds: float
    """The event's Unix time, or a lower bound for it. Used for sorting."""
    revision: int
    position: Position
    text: Sentence
    screen: str
    thing: str = ""


async def recent_events(context: ViewContext, readable: Sequence[KeyRange]) -> Sequence[Event]:
    """Return the most recent events up to the selected moment, newest first."""
    notes = context.notes
    found = chain(
        *(
            releases(each, notes)
            for each in await _histories(context, Releases, readable, ALL_SETTINGS)
        ),
        *(
            expired_instances(each, notes)
            for each in await _histories(context, Departures, readable, SERVICES)
        ),
        *(
            deleted_prefixes(each, notes)
            for each in await _histories(context, LatestDeletions, readable)
        ),
        new_leaders(notes),
    )
    return latest(found, context.revision, None if context.moment.is_now else context.seconds)


def latest(events: Iterable[Event], revision: int, seconds: float | None) -> Sequence[Event]:
    """Return the most recent events, newest first.

    Args:
        events: The candidates, in any order.
        revision: The last revision to include, or 0 for no limit.
        seconds: The last Unix time to include where revisions do not apply, or None for no limit.
    """
    found = (
        each
        for each in events
        if (each.revision <= revision if each.revision and revision else _is_until(each, seconds))
    )
    return nlargest(MAX_EVENTS, found, key=lambda each: (each.seconds, each.revision))


def _is_until(event: Event, seconds: float | None) -> bool:
    return seconds is None or event.seconds <= seconds


async def _histories(
    context: ViewContext,
    kind: type[HistorySource],
    readable: Sequence[KeyRange],
    keys: KeyRange = ALL_KEYS,
) -> Sequence[Versions]:
    """Return the history loaded so far for each readable part of ``keys``."""
    parts = [part for each in readable if (part := each.part(keys))]
    found = [await context.use_if_known(kind, each) for each in parts[:MAX_RANGES]]
    return [each.versions for each in found if each is not None]


def releases(pointers: Versions, notes: Notes) -> Iterator[Event]:
    """Yield an event for each release that became active and each canary that started."""
    for key in pointers:
        layer = layer_of(key)
        before: Pointer | None = None
        for version in pointers.of(key):
            try:
                pointer = Pointer.from_json(version.value)
            except SettingsError:
                continue
            if before is None and version.is_new:
                before = Pointer()
            if layer is not None and before is not None:
                canaries = {each.release for each in pointer.trials}
                new = canaries - {each.release for each in before.trials}
                if pointer.release != before.release:
                    text = say("overview.released", layer.app, pointer.release)
                    yield _event(version.revision, notes, text, "settings", str(layer))
                elif new:
                    text = say("overview.tries", layer.app, max(new))
                    yield _event(version.revision, notes, text, "settings", str(layer))
            before = pointer


def expired_instances(history: Versions, notes: Notes) -> Iterator[Event]:
    """Yield an event for each batch of a service's instances that left without deregistering."""
    by_service: dict[str, list[tuple[int, str]]] = {}
    for key in history:
        for before, after in pairwise(history.of(key)):
            if before.value is None or after.value is not None:
                continue
            service, instance = _expired_instance(key, before.value)
            if instance:
                by_service.setdefault(service, []).append((after.revision, instance))
    for service, found in by_service.items():
        for names in _batches(found):
            revision, name = names[-1]
            count = len(names)
            text = say("overview.vanished", service, name, count)
            yield _event(revision, notes, text, "services", service)


def _expired_instance(key: bytes, value: bytes) -> tuple[str, str]:
    """Return a registration's service and instance ID. The ID is empty after a clean shutdown."""
    layout, name = OwnLayout(), key.decode(errors="replace")
    service = "/".join(name.split("/")[1:-2])
    try:
        read = layout.read(service, name, value)
    except ValueError, KeyError, TypeError:
        return service, ""
    return service, read[0].id if read and not read[1] else ""


def deleted_prefixes(history: Versions, notes: Notes) -> Iterator[Event]:
    """Yield an event for each prefix under which several keys were deleted at once."""
    for batch in _batches(nlargest(MAX_DELETIONS, _deletions(history))):
        keys = {key for _, key in batch}
        if len({revision for revision, _ in batch}) == len(batch):
            continue  # single-key deletes are routine application traffic
        prefix, revision = folder_name(common_folder(keys)), batch[0][0]
        text = say("overview.deleted", len(keys), prefix)
        yield _event(revision, notes, text, "keys", prefix, link_revision=revision - 1)


def _batches[T](changes: Iterable[tuple[int, T]]) -> Iterator[Sequence[tuple[int, T]]]:
    """Group nearby changes, because one command may span many transactions."""
    batch: list[tuple[int, T]] = []
    for change in sorted(changes, key=lambda each: each[0]):
        if batch and change[0] - batch[-1][0] > BATCH_GAP_REVISIONS:
            yield batch
            batch = []
        batch.append(change)
    if batch:
        yield batch


def _event(
    revision: int, notes: Notes, text: Sentence, screen: str, thing: str, link_revision: int = 0
) -> Event:
    """Return an event whose link opens ``link_revision``, or by default its own revision."""
    return Event(
        notes.earliest_time_of(revision), revision, link_revision or revision, text, screen, thing
    )


def _deletions(history: Versions) -> Iterator[tuple[int, bytes]]:
    for key in history:
        for version in history.of(key):
            if version.value is None:
                yield version.revision, key


def new_leaders(notes: Notes) -> Iterator[Event]:
    """Yield an event for each leader change that the console observed."""
    terms = sorted(
        (change.seconds, name, end.seconds if end and end.role == "unseen" else inf)
        for name, changes in notes.roles.items()
        for change, end in zip_longest(changes, changes[1:])
        if change.role == "leads"
    )
    for (_, before, seen_until), (seconds, name, _) in pairwise(terms):
        if name != before and seconds <= seen_until:
            yield Event(seconds, 0, when(seconds), say("overview.took-over", name), "overview")
