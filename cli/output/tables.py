"""Text tables in etcdctl's style."""

from collections.abc import Iterable, Iterator, Sequence
from textwrap import wrap
from typing import Final, NamedTuple

lazy from wcwidth import ljust, rjust, width

from .quoting import one_line


class Frame(NamedTuple):
    """A table's line-drawing characters.

    ``top``, ``middle`` and ``bottom`` each hold a left end, a junction and a right end.
    """

    rule: str
    border: str
    top: str
    middle: str
    bottom: str

    def line(self, widths: Iterable[int], ends: str) -> str:
        """Return a horizontal rule."""
        return ends[0] + ends[1].join(self.rule * (each + 2) for each in widths) + ends[2]

    def row(self, cells: Iterable[str]) -> str:
        return f"{self.border} " + f" {self.border} ".join(cells) + f" {self.border}"


BOX: Final = Frame("─", "│", "┌┬┐", "├┼┤", "└┴┘")
PLAIN: Final = Frame("-", "|", "+++", "+++", "+++")
"""The frame that etcdctl used before 3.7."""

_MAX_TITLE_COLUMNS: Final = 18
"""Longer titles wrap in a transposed table, so that three members fit in 80 columns."""


def render(
    header: Sequence[str],
    rows: Sequence[Sequence[object]],
    *,
    right: bool = False,
    frame: Frame = BOX,
) -> Iterator[str]:
    """Yield a table's lines.

    Titles are centered and numbers are right-aligned. Text is left-aligned unless ``right`` is set.
    """
    cells = [[one_line(cell) for cell in row] for row in rows]
    titles = [title.upper() for title in header]
    columns = list(zip(titles, *cells, strict=True))
    widths = [max(map(width, column)) for column in columns]
    yield frame.line(widths, frame.top)
    yield frame.row(map(_centered, titles, widths, strict=True))
    yield frame.line(widths, frame.middle if rows else frame.bottom)
    for row, original in zip(cells, rows, strict=True):
        yield frame.row(
            (rjust if right or isinstance(value, int | float) else ljust)(cell, cell_width)
            for cell, value, cell_width in zip(row, original, widths, strict=True)
        )
    if rows:
        yield frame.line(widths, frame.bottom)


def transposed(
    header: Sequence[str], rows: Sequence[Sequence[object]], columns: int
) -> Iterator[str]:
    """Yield the lines of a table with one line per title and one column per row.

    Rows that do not fit in ``columns`` terminal columns continue in further tables.
    """
    titles = [wrap(title.upper(), _MAX_TITLE_COLUMNS) for title in header]
    remaining = [[one_line(cell) for cell in row] for row in rows]
    while remaining:
        widths = [max(width(line) for title in titles for line in title)]
        for row in remaining:
            needed = max(map(width, row))
            if len(widths) > 1 and sum(widths) + needed + 3 * len(widths) + 4 > columns:
                break
            widths.append(needed)
        group, remaining = remaining[: len(widths) - 1], remaining[len(widths) - 1 :]
        yield BOX.line(widths, BOX.top)
        for index, (title, *cells) in enumerate(zip(titles, *group, strict=True)):
            if index == 1:
                yield BOX.line(widths, BOX.middle)
            for line in title:
                yield BOX.row(map(ljust, (line, *cells), widths, strict=True))
                cells = [""] * len(cells)
        yield BOX.line(widths, BOX.bottom)


def _centered(text: str, columns: int) -> str:
    """Center text with any odd space on the right, as etcdctl does and ``center`` does not."""
    return ljust(rjust(text, (columns + width(text)) // 2), columns)
