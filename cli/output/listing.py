"""Output of results that combine several responses, such as the status of each endpoint."""

from collections.abc import Callable, Iterable, Sequence
from itertools import compress
from typing import Any

from .fields import Field
from .output import Output, unsupported
from .quoting import printed
from .releases import COLUMNS_SINCE_3_6


def show(
    out: Output,
    header: Sequence[str],
    rows: Sequence[Sequence[object]],
    *,
    json: Any,
    fields: Iterable[Field],
    simple: Callable[[], None] | None = None,
) -> None:
    """Write rows in the selected format. ``simple`` replaces the default comma-separated lines."""
    if not out.since("3.6"):
        kept = [title not in COLUMNS_SINCE_3_6 for title in header]
        header = list(compress(header, kept))
        rows = [list(compress(row, kept)) for row in rows]
    match out.form:
        case "simple" if simple is not None:
            simple()
        case "simple":
            for row in rows:
                out.text(", ".join(map(printed, row)))
        case "table":
            out.etcdctl_table(header, rows)
        case "json":
            out.json(json)
        case "fields":
            out.fields(fields)
        case _:
            raise unsupported(out.form)
