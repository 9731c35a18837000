"""The filterable list of the instances that run a release. No I/O."""

import re
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Final, Literal, TypeAlias, get_args

from ....client.recipes.configuration.masking import mask
from ....client.recipes.configuration.release import Layer, Pointer
from ....client.recipes.configuration.reports import Report
from .instances import has_rejected, release_of

MAX_ROWS: Final = 200
MAX_ERROR_LENGTH: Final = 2_000

State: TypeAlias = Literal["rejected", "cache", "defaults", "failing", "pending", "current"]
_MOST_URGENT_FIRST: Final[Sequence[State]] = get_args(State)
_DIGITS: Final = re.compile(r"[0-9]+")


@dataclass(frozen=True, slots=True)
class InstanceRow:
    """One running instance."""

    name: str
    inheritor: str
    """The instance's own application and environment, if it only inherits these settings."""
    release: int | None
    state: State
    error: str
    labels: Sequence[str] | None
    """Its labels as ``name=value``, or None if its client is too old to report them."""


@dataclass(frozen=True, slots=True)
class InstanceList:
    """The instances that match a query."""

    selection: str
    """``all``, a release number, or ``none`` for the instances that run no release."""
    filter: str
    count: int
    """The number of matches, which may exceed the number of rows."""
    rows: Sequence[InstanceRow]


def instance_list(
    reports: Sequence[Report], layer: Layer, pointer: Pointer, options: Mapping[str, str]
) -> InstanceList | None:
    """List the instances that the URL options ``instances`` and ``filter`` ask for, if any.

    Every word of the filter must occur in an instance's name, application, labels or error.
    Instances with problems come first, so the row limit hides them last.
    """
    if not (selection := options.get("instances")):
        return None
    query = options.get("filter", "")
    words = query.casefold().split()
    rows = [
        _row(report, layer, pointer)
        for report in reports
        if selection in ("all", str(release_of(report, layer) or "none"))
    ]
    rows = [row for row in rows if _matches(row, words)]
    rows.sort(key=lambda row: (_MOST_URGENT_FIRST.index(row.state), _natural_order(row.name)))
    return InstanceList(selection, query, len(rows), rows[:MAX_ROWS])


def _row(report: Report, layer: Layer, pointer: Pointer) -> InstanceRow:
    labels = None
    if report.labels is not None:
        labels = [f"{name}={mask(name, value)}" for name, value in sorted(report.labels.items())]
    return InstanceRow(
        report.instance,
        "" if report.layer == layer else str(report.layer),
        release_of(report, layer),
        _state(report, layer, pointer),
        _shortened(report.trouble),
        labels,
    )


def _state(report: Report, layer: Layer, pointer: Pointer) -> State:
    if report.source == "copy":
        return "cache"
    if report.source == "defaults":
        return "defaults"
    if has_rejected(report):
        return "rejected"
    if report.trouble:
        return "failing"
    # Without its labels, an instance may or may not be eligible for each canary
    candidates = [{}, *(canary.labels for canary in pointer.trials)]
    expected = {
        pointer.chosen_by(report.instance, labels)
        for labels in (candidates if report.labels is None else [report.labels])
    }
    return "current" if (release_of(report, layer) or 0) in expected else "pending"


def _shortened(error: str) -> str:
    """Truncate a long error between words, because half of a secret would not be masked."""
    if len(error) <= MAX_ERROR_LENGTH:
        return error
    return f"{error[:MAX_ERROR_LENGTH].rpartition(' ')[0]} …"


def _matches(row: InstanceRow, words: Sequence[str]) -> bool:
    text = " ".join([row.name, row.inheritor, row.error, *(row.labels or ())]).casefold()
    return all(word in text for word in words)


def _natural_order(name: str) -> str:
    """Return a sort key that puts ``web-2`` before ``web-10``."""
    return _DIGITS.sub(lambda digits: digits[0].zfill(20), name)
