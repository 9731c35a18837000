"""The results as lines for a terminal with 80 columns."""

from collections.abc import Iterable, Iterator, Sequence
from itertools import groupby
from operator import attrgetter
from typing import Final, NamedTuple

from .cell import Cell
from .measures import Measures
from .scores import Difference, Score

TITLE_WIDTH: Final = 38


class Column(NamedTuple):
    heading: str
    unit: str
    measures: Sequence[str]
    """The column shows the sum of these."""


_FAILED: Final = Column("Fail", "%", ["failed_percent"])
_P99: Final = Column("p99", "s", ["p99_seconds"])
_EVENTS: Final = Column("Event", "p99 s", ["event_p99_seconds"])
_LOST: Final = Column("Lost", "lease", ["lost_leases"])
_RPCS: Final = Column("RPCs", "/call", ["rpcs_per_call"])
_CONNECTIONS: Final = Column("New", "conns", ["new_connections_per_client"])
_LOGINS: Final = Column("Log-", "ins", ["logins_per_client"])
_COLUMNS: Final = (_FAILED, _P99, _EVENTS, _LOST, _RPCS, _CONNECTIONS, _LOGINS)


def number(value: float) -> str:
    """Format a measure in at most five characters."""
    if value == int(value) or value >= 100:
        return f"{value:.0f}"
    return f"{value:.1f}" if value >= 10 else f"{value:.2f}" if value >= 0.1 else f"{value:.3f}"


def score_lines(scores: Iterable[Score]) -> Iterator[str]:
    """Yield a table for each group, and each row as soon as its score arrives."""
    for group, members in groupby(scores, attrgetter("group")):
        columns = _COLUMNS
        yield ""
        yield _row("", [each.heading for each in columns])
        yield _row(group, [each.unit for each in columns])
        for score in members:
            if score.tested is None:
                yield f"{score.title:{TITLE_WIDTH}}  CRASHED"
                continue
            yield _row(score.title, _cells(columns, score.tested.measures))
            if score.baseline is not None:
                verdict = f"LOST: {', '.join(score.losses)}" if score.losses else ""
                yield _row(f"  baseline  {verdict}", _cells(columns, score.baseline.measures))


def _cells(columns: Sequence[Column], measures: Measures) -> list[str]:
    return [
        number(measures[each.measures[0]]) if each.measures[0] in measures else "-"
        for each in columns
    ]


def _row(title: str, cells: Sequence[str]) -> str:
    return f"{title:{TITLE_WIDTH}}" + "".join(f"{cell:>6}" for cell in cells)


def difference_lines(differences: Iterable[Difference]) -> Iterator[str]:
    for title, changes in groupby(differences, attrgetter("title")):
        yield title
        for each in changes:
            verdict = "worse" if each.is_worse else "better"
            yield f"  {each.measure:30}{number(each.old):>6} -> {number(each.new):6} {verdict}"


def cell_lines(cells: Sequence[Cell]) -> Iterator[str]:
    for group, members in groupby(cells, attrgetter("group")):
        yield group
        yield from (f"  {cell.name}" for cell in members)
