"""Which instance ran which release when, along the line of time. No I/O."""

from __future__ import annotations

import math
from collections.abc import Collection, Iterable, Sequence
from itertools import groupby
from typing import Final

from ....client.errors import SettingsError
from ....client.recipes.configuration.release import Layer, Pointer, SettingsUser
from ...sentences import Sentence, say
from ...sources.releases import ReleaseSummary
from ...sources.versions import Versions
from ...timeline import Mark, Run
from .instances import release_of

MAX_BANDS: Final = 36
"""Of more instances some are shown: the line has no room for all."""
MAX_RUNS: Final = 200


def bands(histories: Iterable[Versions], layer: Layer) -> list[list[Run]]:
    """Return what each instance ran, from the history of its reports.

    After a restart an instance reports under another key, but with the same name.
    """
    changes = sorted(_changes(histories, layer), key=lambda change: change[0])
    found = [
        _runs([change[1:] for change in of_one])
        for _, of_one in groupby(changes, key=lambda change: change[0])
    ]
    found = [runs for runs in found if any(run.release is not None for run in runs)]
    found.sort(key=lambda runs: -(runs[-1].release or 0))
    living = [runs for runs in found if runs[-1].release is not None]
    shown = found if len(found) <= MAX_BANDS else living or found
    step = max(1, math.ceil(len(shown) / MAX_BANDS))
    return shown[::step]


def _changes(
    histories: Iterable[Versions], layer: Layer
) -> Iterable[tuple[str, int, bytes, int | None]]:
    """Yield who reported what: the instance, the revision, the key, and the release, if any."""
    for versions in histories:
        for key in versions:
            name = ""
            for version in versions.of(key):
                release = None
                if version.value is not None:
                    try:
                        user = SettingsUser.from_json(version.value)
                    except SettingsError:  # a very long one, of which only the beginning is kept
                        continue
                    name, release = user.instance, release_of(user, layer)
                if name:
                    yield name, version.revision, key, release


def _runs(changes: Iterable[tuple[int, bytes, int | None]]) -> list[Run]:
    """Return the releases that one instance ran, one after the other."""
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


def marks(releases: Collection[ReleaseSummary], pointer: Pointer) -> Sequence[Mark]:
    """Return a mark for each release."""
    tried = {trial.release for trial in pointer.trials}
    return [Mark(each.revision, _about(each, is_tried=each.number in tried)) for each in releases]


def _about(release: ReleaseSummary, *, is_tried: bool) -> Sentence:
    return say(
        "settings.mark-trial" if is_tried else "settings.mark", release.number, release.comment
    )
