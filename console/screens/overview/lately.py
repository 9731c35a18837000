"""The latest things that people want to know of. Decisions are plain functions."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass
from heapq import nlargest
from itertools import chain, pairwise, zip_longest
from math import inf
from typing import Final, TypeVar

from ....client.errors import SettingsError
from ....client.recipes.configuration.release import Pointer
from ....client.recipes.discovery.layouts import OwnLayout
from ...key_range import ALL_KEYS, KeyRange
from ...names import common_folder, folder_name
from ...notes import Notes
from ...sentences import Sentence, say, when
from ...sources.applications import ALL_SETTINGS
from ...sources.lately import SERVICES, Departures, LatestDeletions, Releases, layer_of
from ...sources.past import HistorySource
from ...sources.versions import Versions
from ...timeline import Position
from ...view_context import ViewContext

T = TypeVar("T")

SHOWN: Final = 3
LOOKED_THROUGH: Final = 2_000
"""How many of the latest deletions are looked through for folders."""
WAVE_REVISIONS: Final = 10
"""Changes so close to each other belong together."""
MAX_RANGES: Final = 5
"""Of the ranges that a user may read, how many are followed."""


@dataclass(frozen=True, slots=True)
class Event:
    """Something that has happened, and where one sees more of it."""

    seconds: float
    """When, or at the earliest: it puts events in order."""
    revision: int
    position: Position
    text: Sentence
    screen: str
    thing: str = ""


async def lately(context: ViewContext, readable: Sequence[KeyRange]) -> Sequence[Event]:
    """Return the latest events until the moment that is looked at, the last one first."""
    notes = context.notes
    found = chain(
        *(
            releases(each, notes)
            for each in await _known(context, Releases, readable, ALL_SETTINGS)
        ),
        *(
            departures(each, notes)
            for each in await _known(context, Departures, readable, SERVICES)
        ),
        *(
            deleted_folders(each, notes)
            for each in await _known(context, LatestDeletions, readable)
        ),
        new_leaders(notes),
    )
    return latest(found, context.revision, None if context.moment.is_now else context.seconds)


def latest(events: Iterable[Event], revision: int, seconds: float | None) -> Sequence[Event]:
    """Return the last events, the latest one first.

    ``revision``: only those until then; 0: all. ``seconds``: the same for those without a revision;
    None: all.
    """
    found = (
        each
        for each in events
        if (each.revision <= revision if each.revision and revision else _is_until(each, seconds))
    )
    return nlargest(SHOWN, found, key=lambda each: (each.seconds, each.revision))


def _is_until(event: Event, seconds: float | None) -> bool:
    return seconds is None or event.seconds <= seconds


async def _known(
    context: ViewContext,
    kind: type[HistorySource],
    readable: Sequence[KeyRange],
    keys: KeyRange = ALL_KEYS,
) -> Sequence[Versions]:
    """Return what is known by now of those of some keys that may be read."""
    parts = [part for each in readable if (part := each.part(keys))]
    found = [await context.use_if_known(kind, each) for each in parts[:MAX_RANGES]]
    return [each.versions for each in found if each is not None]


def releases(pointers: Versions, notes: Notes) -> Iterator[Event]:
    """Yield the releases that came into force, and the trials that began."""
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
                tried = {each.release for each in pointer.trials}
                new = tried - {each.release for each in before.trials}
                if pointer.release != before.release:
                    text = say("overview.released", layer.app, pointer.release)
                    yield _event(version.revision, notes, text, "settings", str(layer))
                elif new:
                    text = say("overview.tries", layer.app, max(new))
                    yield _event(version.revision, notes, text, "settings", str(layer))
            before = pointer


def departures(gone: Versions, notes: Notes) -> Iterator[Event]:
    """Yield the instances that have vanished; many of a service at once are one event."""
    by_service: dict[str, list[tuple[int, str]]] = {}
    for key in gone:
        for before, after in pairwise(gone.of(key)):
            if before.value is None or after.value is not None:
                continue
            service, instance = _vanished(key, before.value)
            if instance:
                by_service.setdefault(service, []).append((after.revision, instance))
    for service, found in by_service.items():
        for names in _waves(found):
            revision, name = names[-1]
            count = len(names)
            text = say("overview.vanished", service, name, count)
            yield _event(revision, notes, text, "services", service)


def _vanished(key: bytes, value: bytes) -> tuple[str, str]:
    """Return the service and the name of an instance; an empty name if it said that it leaves."""
    layout, name = OwnLayout(), key.decode(errors="replace")
    service = "/".join(name.split("/")[1:-2])
    try:
        read = layout.read(service, name, value)
    except (ValueError, KeyError, TypeError):
        return service, ""
    return service, read[0].id if read and not read[1] else ""


def deleted_folders(gone: Versions, notes: Notes) -> Iterator[Event]:
    """Yield the folders of which several keys were deleted at once."""
    for wave in _waves(nlargest(LOOKED_THROUGH, _deletions(gone))):
        keys = {key for _, key in wave}
        if len({revision for revision, _ in wave}) == len(wave):
            continue  # one by one, as programs do
        folder, revision = folder_name(common_folder(keys)), wave[0][0]
        text = say("overview.deleted", len(keys), folder)
        yield _event(revision, notes, text, "keys", folder, shown=revision - 1)


def _waves(changes: Iterable[tuple[int, T]]) -> Iterator[Sequence[tuple[int, T]]]:
    """Yield changes that belong together: one command may take many transactions."""
    wave: list[tuple[int, T]] = []
    for change in sorted(changes, key=lambda each: each[0]):
        if wave and change[0] - wave[-1][0] > WAVE_REVISIONS:
            yield wave
            wave = []
        wave.append(change)
    if wave:
        yield wave


def _event(
    revision: int, notes: Notes, text: Sentence, screen: str, thing: str, shown: int = 0
) -> Event:
    """``shown``: the revision to look at; 0: that of the event."""
    return Event(notes.earliest_time_of(revision), revision, shown or revision, text, screen, thing)


def _deletions(gone: Versions) -> Iterator[tuple[int, bytes]]:
    for key in gone:
        for version in gone.of(key):
            if version.value is None:
                yield version.revision, key


def new_leaders(notes: Notes) -> Iterator[Event]:
    """Yield each time that another member began to lead while the console looked."""
    terms = sorted(
        (change.seconds, name, end.seconds if end and end.role == "unseen" else inf)
        for name, changes in notes.roles.items()
        for change, end in zip_longest(changes, changes[1:])
        if change.role == "leads"
    )
    for (_, before, seen_until), (seconds, name, _) in pairwise(terms):
        if name != before and seconds <= seen_until:
            yield Event(seconds, 0, when(seconds), say("overview.took-over", name), "overview")
