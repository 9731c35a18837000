"""Who runs which release. No I/O."""

from __future__ import annotations

import math
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from itertools import groupby
from typing import Final

from ....client.recipes.configuration.release import Canary, Layer, Pointer, SettingsUser
from ...sentences import Sentence, say
from ...sources.applications import Active

MAX_NAMED: Final = 60
"""Of more instances the band shows only how many there are."""
MAX_TROUBLES: Final = 5
MAX_NAMES: Final = 3

Reports = Sequence[SettingsUser]


@dataclass(frozen=True, slots=True)
class Group:
    """Instances that run the same release."""

    release: int | None
    """None: none of these settings."""
    count: int
    names: Sequence[str]


def groups(users: Reports, layer: Layer, pointer: Pointer) -> list[Group]:
    """Return who runs what: trials first, then the release for all, then what is behind."""
    order = [*(trial.release for trial in reversed(pointer.trials)), pointer.release]

    def place(user: SettingsUser) -> tuple[int, int, str]:
        release = release_of(user, layer)
        rank = order.index(release) if release in order else len(order)
        return rank, -(release or 0), user.instance

    found = []
    for release, some in groupby(sorted(users, key=place), lambda user: release_of(user, layer)):
        names = [user.instance for user in some]
        found.append(Group(release, len(names), names if len(users) <= MAX_NAMED else ()))
    return found


def release_of(user: SettingsUser, layer: Layer) -> int | None:
    """Return which release of these settings an instance runs; None: none."""
    return user.releases.get(str(layer))


def canary_size(trial: Canary, users: Reports, layer: Layer) -> int:
    """Return how many instances a trial is for.

    Instances do not report their labels. So of a trial with labels those count that run it.
    """
    if trial.labels:
        return sum(release_of(user, layer) == trial.release for user in users)
    return sum(trial.includes(user.instance, {}) for user in users)


def percent_for(release: int, users: Reports, wanted: int) -> float:
    """Return the percentage of a trial that includes so many of these instances.

    Those that share a name take part together, so there may be more.
    """

    def count(percent: float) -> int:
        trial = Canary(release, {}, percent)
        return sum(trial.includes(user.instance, {}) for user in users)

    low, high = 0.0, 100.0
    for _ in range(40):
        middle = (low + high) / 2
        low, high = (low, middle) if count(middle) >= wanted else (middle, high)
    rounded = (math.ceil(high * 10**digits) / 10**digits for digits in range(12))
    return next((each for each in rounded if count(each) == count(high)), high)


def inherits_of(users: Reports, app: str) -> tuple[str, ...]:
    """Return the applications whose settings the instances of this one inherit, as they report."""
    found: dict[str, None] = {}
    for user in users:
        found |= dict.fromkeys(name.partition("/")[0] for name in user.releases)
    return tuple(name for name in found if name != app)


def title(layer: Layer, env: str, in_force: Active, users: Reports) -> list[Sentence]:
    """Say which release is in force, and then what is notable. ``env``: empty: the only one."""
    count, pointer = len(users), in_force.pointer
    if in_force.trouble:
        return [say("settings.unknown", layer.app, env)]
    first = say("settings.uses", layer.app, env, pointer.release)
    if not pointer.release:
        first = say("settings.no-release", layer.app, env)
    if pointer.trials:
        trial = pointer.trials[-1]
        tried = canary_size(trial, users, layer)
        return [first, say("settings.tried", trial.release, tried, count)]
    if not pointer.release:
        others = sum(bool(user.releases) for user in users)
        return [first, say("settings.without", count, others)]
    stuck = sum(bool(user.trouble) or user.source != "etcd" for user in users)
    late = sum(
        release_of(user, layer) != pointer.release and not user.trouble and user.source == "etcd"
        for user in users
    )
    if late:
        return [first, say("settings.to-take", late, count)]
    return [first, [] if stuck else say("settings.all-run", count)]


def troubles(users: Reports, layer: Layer) -> list[Sentence]:
    """Say who could not use the release in force, and why; and who runs on something else."""
    found: dict[tuple[str, str], list[str]] = {}
    for user in sorted(users, key=lambda user: user.instance):
        if user.trouble or user.source != "etcd":
            what = user.source if user.source in ("copy", "defaults") else "kept"
            found.setdefault((what, user.trouble), []).append(user.instance)
    sorted_by_size = sorted(found.items(), key=lambda item: -len(item[1]))
    return [
        say(f"settings.{what}", names[:MAX_NAMES], len(names), why)
        for (what, why), names in sorted_by_size[:MAX_TROUBLES]
    ]


def thin_band(users: Mapping[Layer, Reports], layer: Layer, pointer: Pointer) -> list[list[object]]:
    """Return how many run which release, for a list of applications."""
    return [[each.release, each.count] for each in groups(users.get(layer, ()), layer, pointer)]
