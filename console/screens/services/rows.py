"""The instances of a service as rows: those that are there, and those that were. No I/O."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from typing import Any, Final

from ...leases import lease_name
from .labels import columns, fits, labels_of
from .states import GRACE_SECONDS, Seen, TimeOf, in_order

MAX_GONE: Final = 20


@dataclass(frozen=True, slots=True)
class Row:
    """An instance that is there, or is kept for now."""

    id: str
    address: str
    labels: Mapping[str, str]
    weight: float
    since: int
    """The revision at which it has come."""
    lease: str
    """Its id; empty: it has none, or has lost it."""
    kept_until: float | None
    """When callers forget it, if it is silent."""


def rows(
    seen: Iterable[Seen], revision: int, time_of: TimeOf, wanted: Mapping[str, str], most: int
) -> Mapping[str, Any]:
    """Return the instances that have the ``wanted`` labels, and what can be chosen."""
    there = [_row(each, revision, time_of) for each in seen if each.is_there]
    shown = columns(each.labels for each in there)
    total = sum(each.weight for each in there)
    fitting = [each for each in there if fits(each.labels, wanted)]
    fitting.sort(key=lambda each: (in_order(each.address), each.id))
    return {
        "columns": shown,
        "count": len(there),
        "fitting": len(fitting),
        "rows": [
            {
                "id": "" if each.id == each.address else each.id,
                "address": each.address,
                "labels": [each.labels.get(column.name, "") for column in shown],
                "share": each.weight / total if total else 0,
                "since": each.since,
                "lease": each.lease,
                "kept_until": each.kept_until,
            }
            for each in fitting[:most]
        ],
    }


def _row(seen: Seen, revision: int, time_of: TimeOf) -> Row:
    said = seen.life.at(revision)
    instance = said.registration.instance
    is_silent = seen.state == "silent"
    vanished = time_of(seen.life.gone) if is_silent else None
    return Row(
        instance.id,
        instance.address,
        labels_of(said.registration),
        instance.weight,
        seen.life.came,
        "" if is_silent else lease_name(said.lease),
        None if vanished is None else round((vanished + GRACE_SECONDS) * 1000),
    )


def gone(seen: Iterable[Seen], revision: int) -> Mapping[str, Any]:
    """Return those that were there, the last one first."""
    found = [each for each in seen if not each.is_there]
    found.sort(key=lambda each: each.life.gone, reverse=True)
    shown: Sequence[Seen] = found[:MAX_GONE]
    return {
        "gone_count": len(found),
        "gone": [
            {
                "address": each.life.at(revision).registration.instance.address,
                "how": each.state,
                "at": each.life.gone,
            }
            for each in shown
        ],
    }
