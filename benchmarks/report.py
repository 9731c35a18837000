"""What a benchmark reports: tables in the terminal, goals, and all numbers as JSON."""

from __future__ import annotations

import json
import os
from collections.abc import Sequence
from dataclasses import dataclass
from datetime import UTC, datetime
from pathlib import Path

from rich.console import Console

from etcd_pinwheel.benchmarks.reporting.tables import Table

ROOT = Path(__file__).resolve().parents[1]
RESULTS = ROOT / "results"


@dataclass(frozen=True, slots=True)
class Goal:
    """A limit for a number; ``measured`` is None if it was not measured."""

    text: str
    measured: float | None
    at_least: float | None = None
    at_most: float | None = None

    @property
    def met(self) -> bool:
        """Whether it was measured and is within its limits."""
        if self.measured is None:
            return False
        above = self.at_least is None or self.measured >= self.at_least
        return above and (self.at_most is None or self.measured <= self.at_most)

    @property
    def limit(self) -> str:
        if self.at_least is not None and self.at_most is not None:
            return f"{self.at_least:g} to {self.at_most:g}"
        if self.at_least is not None:
            return f">= {self.at_least:g}"
        return f"<= {self.at_most:g}"

    @property
    def verdict(self) -> str:
        if self.measured is None:
            return "not measured"
        return "met" if self.met else "missed"


def goals_table(goals: Sequence[Goal]) -> Table:
    rows = [
        (
            goal.text,
            "-" if goal.measured is None else f"{goal.measured:.2f}",
            goal.limit,
            goal.verdict,
        )
        for goal in goals
    ]
    return Table("Goals", ("goal", "measured", "limit", "verdict"), rows)


COMPILED = {"PYTHONDONTWRITEBYTECODE": ""}
"""The environment of local members that start as usual, not by compiling the whole server."""


def compiling_to(folder: str) -> dict[str, str]:
    """Return the environment of new interpreters that keep compiled modules in a folder."""
    return {**os.environ, "PYTHONPYCACHEPREFIX": folder, "PYTHONDONTWRITEBYTECODE": ""}


def console(width: int = 140) -> Console:
    """Return a console; ``width`` is for output that does not go to a terminal."""
    console = Console()
    return console if console.is_terminal else Console(width=width)


def show(console: Console, tables: Sequence[Table]) -> None:
    for table in tables:
        console.print(table.rich())
        console.print()


def new_folder(name: str) -> Path:
    """Make a folder in results/ for a run, and return its path."""
    path = RESULTS / f"{name}-{datetime.now(UTC):%Y%m%d-%H%M%S}"
    path.mkdir(parents=True)
    return path


def save_json(name: str, content: object) -> Path:
    """Write the numbers of a run to a new file in results/ and return its path."""
    RESULTS.mkdir(exist_ok=True)
    path = RESULTS / f"{name}-{datetime.now(UTC):%Y%m%d-%H%M%S}.json"
    path.write_text(json.dumps(content, indent=1) + "\n")
    return path
