"""The timeline of the releases that each instance ran. No I/O."""

import math
from collections.abc import Collection, Iterable, Mapping, Sequence
from itertools import groupby
from typing import Final

from ....client.errors import SettingsError
from ....client.recipes.configuration.release import Layer, Pointer
from ....client.recipes.configuration.reports import SettingsUser
from ...sentences import say
from ...sources.releases import ReleaseSummary
from ...sources.versions import Versions
from ...timeline import Mark, Run
from .instances import release_of

MAX_BANDS: Final = 36
"""The number of instances that fit in the timeline. A larger fleet is sampled."""
MAX_RUNS: Final = 200


def bands(histories: Iterable[Versions], layer: Layer) -> list[list[Run]]:
    """Return one band of releases per instance, from the history of its reports.

    A restarted instance reports under a new key, so reports are grouped by instance name.
    """
    changes = sorted(_changes(histories, layer), key=lambda change: change[0])
    found = [
        _runs([change[1:] for change in group])
        for _, group in groupby(changes, key=lambda change: change[0])
    ]
    found = [runs for runs in found if any(run.release is not None for run in runs)]
    found.sort(key=lambda runs: -(runs[-1].release or 0))
    running = [runs for runs in found if runs[-1].release is not None]
    shown = found if len(found) <= MAX_BANDS else running or found
    step = max(1, math.ceil(len(shown) / MAX_BANDS))
    return shown[::step]


def _changes(
    histories: Iterable[Versions], layer: Layer
) -> Iterable[tuple[str, int, bytes, int | None]]:
    """Yield the instance name, revision, key and release of each report or deletion."""
    for versions in histories:
        for key in versions:
            name = ""
            for version in versions.of(key):
                release = None
                if version.value is not None:
                    try:
                        report = SettingsUser.from_json(version.value)
                    except SettingsError:  # the history truncates very long values
                        continue
                    name, release = report.instance, release_of(report, layer)
                if name:
                    yield name, version.revision, key, release


def _runs(changes: Iterable[tuple[int, bytes, int | None]]) -> list[Run]:
    """Return the releases that one instance ran, in order."""
    alive: dict[bytes, int] = {}
    runs: list[Run] = []
    for revision, key, release in sorted(changes, key=lambda change: change[0]):
        alive.pop(key, None)
        if release is not None:
            alive[key] = release
        now = next(reversed(alive.values()), None)
        if not runs or runs[-1].release != now:
            runs.append(Run(revision, now))
    return runs[-MAX_RUNS:]


def marks(
    releases: Collection[ReleaseSummary], pointer: Pointer, masked: Mapping[str, str]
) -> Sequence[Mark]:
    """Return a mark for each release. ``masked`` replaces the comments that contain secrets."""
    canaries = {canary.release for canary in pointer.trials}
    found = []
    for each in releases:
        name = "settings.mark-trial" if each.number in canaries else "settings.mark"
        comment = masked.get(each.comment, each.comment)
        found.append(Mark(each.revision, say(name, each.number, comment)))
    return found
