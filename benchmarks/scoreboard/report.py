"""The results as lines for a terminal with 80 columns."""

from collections.abc import Iterable, Iterator, Sequence
from itertools import groupby
from operator import attrgetter
from typing import Final, NamedTuple

from .cell import Cell
from .measures import Measures
from .scores import Difference, Score

LEGEND: Final = (
    "Fail% is the share of failed calls. p99 is their latency and Event a watch's p99",
    "delay, in seconds. Lost counts leases, and RPCs are per call. Conns (new), Open",
    "(connections at the end), Logins, RPC/m and Msg/m (per minute) are per client.",
)
_TITLE_WIDTH: Final = 38


class Column(NamedTuple):
    heading: str
    measure: str
    decimals: int
    width: int = 6

    def text(self, measures: Measures) -> str:
        if self is _EVENTS and measures["lost_events"]:
            return "lost"
        value = measures.get(self.measure)
        return "-" if value is None else f"{value:.{self.decimals}f}"


_FAILED: Final = Column("Fail%", "failed_percent", 1)
_P99: Final = Column("p99", "p99_seconds", 2)
_EVENTS: Final = Column("Event", "event_p99_seconds", 1)
_LOST: Final = Column("Lost", "lost_leases", 0, width=5)
_RPCS: Final = Column("RPCs", "rpcs_per_call", 2)
_CONNECTIONS: Final = Column("Conns", "new_connections_per_client", 1)
_LOGINS: Final = Column("Logins", "logins_per_client", 2, width=7)

_WITH_CALLS: Final = (_FAILED, _P99, _EVENTS, _LOST, _RPCS, _CONNECTIONS, _LOGINS)
_WITHOUT_CALLS: Final = (
    _EVENTS,
    _LOST,
    Column("RPC/m", "rpcs_per_client_minute", 1),
    Column("Msg/m", "messages_per_client_minute", 0),
    _CONNECTIONS,
    Column("Open", "open_connections_per_client", 1),
)
_COLUMNS_BY_GROUP: Final = {
    "watches": _WITHOUT_CALLS,
    "leases": _WITHOUT_CALLS,
    "idle": _WITHOUT_CALLS,
    "zones": (
        _FAILED,
        _P99,
        _EVENTS,
        _LOST,
        Column("Get p50", "get_p50_seconds", 3, width=9),
        Column("Remote%", "remote_reads_percent", 0, width=9),
    ),
}


def score_lines(scores: Iterable[Score]) -> Iterator[str]:
    """Yield a table for each group, and each row as soon as its score arrives."""
    for group, members in groupby(scores, attrgetter("group")):
        columns = _COLUMNS_BY_GROUP.get(group, _WITH_CALLS)
        yield ""
        yield _title(group.upper(), "Timeout") + _cells(columns, [each.heading for each in columns])
        for score in members:
            title = _title(score.name, f"{score.timeout:g}s")
            if score.tested is None:
                yield f"{title}  CRASHED"
                continue
            yield _row(title, columns, score.tested.measures)
            if score.baseline is not None:
                yield _row(_title("  baseline", ""), columns, score.baseline.measures)
            if score.losses:
                yield f"  LOST: {', '.join(score.losses)}"


def _title(left: str, right: str) -> str:
    return left + right.rjust(_TITLE_WIDTH - len(left))


def _row(title: str, columns: Sequence[Column], measures: Measures) -> str:
    return title + _cells(columns, [each.text(measures) for each in columns])


def _cells(columns: Sequence[Column], texts: Sequence[str]) -> str:
    return "".join(f" {text}".rjust(each.width) for each, text in zip(columns, texts, strict=True))


def verdict_lines(scores: Sequence[Score]) -> Iterator[str]:
    """Yield the cells that were lost or crashed."""
    crashed = [score for score in scores if score.crash]
    lost = [score for score in scores if score.losses]
    if judged := sum(score.baseline is not None for score in scores):
        yield f"Lost cells: {len(lost)} of {judged}"
        yield from (f"  {score.title}: {', '.join(score.losses)}" for score in lost)
    elif len(crashed) < len(scores):
        yield "Without the baseline, no cell is judged."
    if crashed:
        yield f"Crashed cells: {len(crashed)} of {len(scores)}"
        yield from (f"  {score.title}" for score in crashed)


def difference_lines(differences: Iterable[Difference]) -> Iterator[str]:
    for title, changes in groupby(differences, attrgetter("title")):
        yield title
        for each in changes:
            verdict = "worse" if each.is_worse else "better"
            yield f"  {each.measure:28}{_number(each.old):>6} -> {_number(each.new):6} {verdict}"


def _number(value: float) -> str:
    return f"{value:.0f}" if value >= 100 else f"{round(value, 3):.3g}"


def cell_lines(cells: Sequence[Cell]) -> Iterator[str]:
    for group, members in groupby(cells, attrgetter("group")):
        yield group
        yield from (f"  {cell.name}" for cell in members)
