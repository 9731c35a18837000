"""Output shared by the benchmarks: terminal tables, number formats and raw results as JSON."""

import json
import os
from collections.abc import Iterable, Mapping, Sequence
from datetime import UTC, datetime
from pathlib import Path

from rich.console import Console

from benchmarks.support import real_etcd
from etcd_pinwheel.benchmarks.reporting import hardware
from etcd_pinwheel.benchmarks.reporting.tables import Table

ROOT = Path(__file__).resolve().parents[2]
RESULTS = ROOT / "results"

COMPILED = {"PYTHONDONTWRITEBYTECODE": ""}
"""Environment that lets local members use cached bytecode, as an installed package does."""


def compiling_to(folder: str) -> dict[str, str]:
    """Return an environment in which new interpreters cache bytecode in ``folder``."""
    return {**os.environ, "PYTHONPYCACHEPREFIX": folder, "PYTHONDONTWRITEBYTECODE": ""}


def machine_with_etcd() -> dict[str, str]:
    """Describe the machine and the software versions, including that of etcd."""
    return hardware.machine() | {"etcd": real_etcd.newest().version}


def number(value: float | None, form: str) -> str:
    """Format a table cell; a value that was not measured becomes a dash."""
    return "-" if value is None else format(value, form)


def span(values: Iterable[float | None], form: str) -> str:
    """Format the range of the measured values, or one value if both ends look the same."""
    known = [value for value in values if value is not None]
    if not known:
        return "-"
    low, high = format(min(known), form), format(max(known), form)
    return high if low == high else f"{low.removesuffix('%')}\N{EN DASH}{high}"


def counted(count: int, noun: str) -> str:
    """Return a count with its noun, such as "1 round" or "5 rounds"."""
    return f"{count:,} {noun}{'' if count == 1 else 's'}"


def console(width: int = 140) -> Console:
    """Return a console; ``width`` is for output that does not go to a terminal."""
    console = Console()
    return console if console.is_terminal else Console(width=width)


def show(console: Console, tables: Sequence[Table]) -> None:
    for table in tables:
        console.print(table.rich())
        console.print()


def save_json(name: str, content: object) -> Path:
    """Write the raw results of a run to a new file in results/ and return its path."""
    RESULTS.mkdir(exist_ok=True)
    path = RESULTS / f"{name}-{datetime.now(UTC):%Y%m%d-%H%M%S}.json"
    path.write_text(json.dumps(content, indent=1) + "\n")
    return path


def save_tables(name: str, facts: Mapping[str, str], tables: Sequence[Table]) -> Path:
    """Save a run whose tables are its raw results, with the date, load and versions."""
    cells = {table.title: [table.header, *table.rows] for table in tables}
    return save_json(name, {"machine": facts, **cells})
