"""Summaries of the releases that instances run. No I/O."""

import math
from collections import Counter
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from itertools import accumulate, groupby
from typing import Final, TypeAlias

from ....client.recipes.configuration.reach import Reach
from ....client.recipes.configuration.release import Layer, Pointer, percentile
from ....client.recipes.configuration.reports import SettingsUser
from ...sentences import Sentence, say
from ...sources.applications import Active

MAX_NAMED: Final = 60
"""The largest fleet for which the release bar shows each instance."""
MAX_PROBLEMS: Final = 5
MAX_NAMES_PER_PROBLEM: Final = 3

Reports: TypeAlias = Sequence[SettingsUser]


@dataclass(frozen=True, slots=True)
class Group:
    """The instances that run the same release."""

    release: int | None
    """None if they run no release of this application and environment."""
    count: int
    names: Sequence[str]


def groups(reports: Reports, layer: Layer, pointer: Pointer) -> list[Group]:
    """Group instances by release: canaries first, then the active release, then all others."""
    order = [*(canary.release for canary in reversed(pointer.trials)), pointer.release]

    def sort_key(report: SettingsUser) -> tuple[int, int, str]:
        release = release_of(report, layer)
        rank = order.index(release) if release in order else len(order)
        return rank, -(release or 0), report.instance

    found = []
    ordered = sorted(reports, key=sort_key)
    for release, group in groupby(ordered, lambda report: release_of(report, layer)):
        names = [report.instance for report in group]
        found.append(Group(release, len(names), names if len(reports) <= MAX_NAMED else ()))
    return found


def release_of(report: SettingsUser, layer: Layer) -> int | None:
    """Return the release of a layer that an instance runs, if any."""
    return report.releases.get(str(layer))


def possible_sizes(release: int, reports: Reports) -> list[int] | None:
    """Return the numbers of instances that a release's canary can have, or None for any number.

    Instances with the same name join a canary together.
    """
    names = Counter(report.instance for report in reports)
    if len(names) == len(reports):
        return None
    in_order = sorted(names, key=lambda name: percentile(release, name))
    return list(accumulate(names[name] for name in in_order))


def percent_for(release: int, reports: Reports, wanted: int) -> float:
    """Return a round percentage at which a release's canary includes ``wanted`` instances.

    It includes more if that number is not one of :func:`possible_sizes`.
    """
    thresholds = sorted(percentile(release, report.instance) for report in reports)
    if not 0 < wanted <= len(thresholds):
        return 100.0
    low = thresholds[wanted - 1]
    high = next((each for each in thresholds if each > low), 100.0)
    rounded = ((math.floor(low * 10**digits) + 1) / 10**digits for digits in range(12))
    return next((each for each in rounded if low < each <= high), high)


def inherits_of(reports: Reports, app: str) -> tuple[str, ...]:
    """Return the applications that ``app`` inherits from, according to its instances."""
    found: dict[str, None] = {}
    for report in reports:
        found |= dict.fromkeys(name.partition("/")[0] for name in report.releases)
    return tuple(name for name in found if name != app)


def title(
    layer: Layer, env: str, active: Active, reports: Reports, reach: Reach | None = None
) -> list[Sentence]:
    """Return the headline: the active release, followed by the state of the rollout.

    ``env`` is empty if the application has only one environment. ``reach`` is that of the newest
    canary, if there is one.
    """
    count, pointer = len(reports), active.pointer
    if active.error:
        return [say("settings.unknown", layer.app, env)]
    first = say("settings.uses", layer.app, env, pointer.release)
    if not pointer.release:
        first = say("settings.no-release", layer.app, env)
    if reach is not None:
        number = pointer.trials[-1].release
        if reach.rejected_by:
            return [first, say("settings.rejected", number, len(reach.rejected_by), reach.selected)]
        tried = say("settings.tried", number, reach.selected, reach.total, bool(reach.unknown))
        return [first, tried]
    if not pointer.release:
        inheriting = sum(bool(report.releases) for report in reports)
        return [first, say("settings.without", count, inheriting)]
    healthy = [report for report in reports if not _has_problem(report)]
    if pending := sum(release_of(report, layer) != pointer.release for report in healthy):
        return [first, say("settings.to-take", pending, count)]
    return [first, say("settings.all-run", count) if len(healthy) == count else []]


def _has_problem(report: SettingsUser) -> bool:
    return bool(report.trouble) or report.source != "etcd"


def has_rejected(report: SettingsUser) -> bool:
    """Return whether an instance rejected a release, as opposed to having a failed callback."""
    return bool(report.trouble if report.rejected is None else report.rejected)


def problems(reports: Reports) -> list[Sentence]:
    """Name the instances that have an error or use a fallback, grouped by their error."""
    found: dict[tuple[str, str], list[str]] = {}
    for report in sorted(filter(_has_problem, reports), key=lambda report: report.instance):
        kind = "kept" if has_rejected(report) else "failing"
        if report.source in ("copy", "defaults"):
            kind = report.source
        found.setdefault((kind, report.trouble), []).append(report.instance)
    largest_first = sorted(found.items(), key=lambda item: -len(item[1]))
    return [
        # Worker processes share their host's name
        say(f"settings.{kind}", sorted(set(names))[:MAX_NAMES_PER_PROBLEM], len(names), error)
        for (kind, error), names in largest_first[:MAX_PROBLEMS]
    ]


def release_counts(
    reports: Mapping[Layer, Reports], layer: Layer, pointer: Pointer
) -> list[list[object]]:
    """Return ``[release, instance count]`` pairs for the application list."""
    return [[each.release, each.count] for each in groups(reports.get(layer, ()), layer, pointer)]
