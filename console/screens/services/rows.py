"""Table rows for the current and former instances of a service. No I/O."""

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from typing import Any, Final

from ...leases import lease_name
from .labels import columns, fits, labels_of
from .states import GRACE_SECONDS, Seen, TimeOf, in_order

MAX_GONE: Final = 20


@dataclass(frozen=True, slots=True)
class Row:
    """An instance that is registered, or that self-preservation keeps listed."""

    id: str
    address: str
    labels: Mapping[str, str]
    weight: float
    since: int
    """The revision at which the instance registered."""
    lease: str
    """The lease ID. Empty if the instance has no lease or the lease has expired."""
    kept_until: float | None
    """When callers drop a stale instance, in milliseconds since the epoch."""


def rows(
    seen: Iterable[Seen],
    revision: int,
    time_of: TimeOf,
    wanted: Mapping[str, str],
    limit: int,
    first: str = "",
) -> Mapping[str, Any]:
    """Return the columns, and up to ``limit`` instances that have the ``wanted`` labels.

    The instance with the ID ``first`` is listed first, so that the limit cannot hide it.
    """
    current = [_row(each, revision, time_of) for each in seen if each.exists]
    shown = columns(each.labels for each in current)
    total = sum(each.weight for each in current)
    fitting = [each for each in current if fits(each.labels, wanted)]
    fitting.sort(key=lambda each: (each.id != first, in_order(each.address), each.id))
    return {
        "columns": shown,
        "count": len(current),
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
            for each in fitting[:limit]
        ],
    }


def _row(seen: Seen, revision: int, time_of: TimeOf) -> Row:
    record = seen.lifetime.at(revision)
    instance = record.registration.instance
    is_stale = seen.state == "silent"
    expired_at = time_of(seen.lifetime.end) if is_stale else None
    return Row(
        instance.id,
        instance.address,
        labels_of(record.registration),
        instance.weight,
        seen.lifetime.start,
        "" if is_stale else lease_name(record.lease),
        None if expired_at is None else round((expired_at + GRACE_SECONDS) * 1000),
    )


def gone(seen: Iterable[Seen], revision: int) -> Mapping[str, Any]:
    """Return the former instances, most recently removed first."""
    found = [each for each in seen if not each.exists]
    found.sort(key=lambda each: each.lifetime.end, reverse=True)
    shown: Sequence[Seen] = found[:MAX_GONE]
    return {
        "gone_count": len(found),
        "gone": [
            {
                "address": each.lifetime.at(revision).registration.instance.address,
                "how": each.state,
                "at": each.lifetime.end,
            }
            for each in shown
        ],
    }
