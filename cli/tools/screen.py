"""Output helpers for the tools: format selection, and tables that fit the terminal."""

import sys
from collections.abc import Sequence
from datetime import datetime
from shutil import get_terminal_size
from typing import Final

lazy from wcwidth import clip, width

from ..exits import BAD_FEATURE, Failure
from ..output.output import Output
from ..output.quoting import one_line

COLUMNS: Final = 79
"""The width at which text is wrapped."""


def wants_json(out: Output) -> bool:
    """Return True for JSON and False for text. Raise ``Failure`` for any other format."""
    if out.form not in ("simple", "table", "json"):
        raise Failure(
            f"--write-out must be simple, table or json for this command; got {out.form!r}",
            BAD_FEATURE,
        )
    return out.form == "json"


def table(
    out: Output, header: Sequence[str], rows: Sequence[Sequence[object]], *, empty: str
) -> None:
    """Print a table, or the message ``empty`` if there are no rows.

    On a terminal, the last column is truncated to fit the width.
    """
    if not rows:
        out.line(one_line(empty))
        return
    if sys.stdout.isatty():
        rows = fit_rows(header, rows, get_terminal_size().columns)
    out.table(header, rows)


def fit_rows(
    header: Sequence[str], rows: Sequence[Sequence[object]], columns: int
) -> Sequence[Sequence[object]]:
    """Truncate the last column to fit the table into ``columns``, down to a minimum width."""
    *others, _ = zip(header, *rows, strict=True)
    used = sum(max(width(one_line(cell)) for cell in column) + 3 for column in others)
    available = max(columns - used - 4, len(header[-1]), 10)
    return [
        (*row, last if isinstance(last, int | float) else truncate(one_line(last), available))
        for *row, last in rows
    ]


def truncate(text: str, columns: int) -> str:
    """Truncate text to a display width of ``columns``, ending it with an ellipsis."""
    if width(text) <= columns:
        return text
    return clip(text, 0, columns - 1, fillchar="") + "…"


def clock() -> str:
    """Return the local time as a timestamp for progress and event lines."""
    return datetime.now().strftime("%H:%M:%S")
