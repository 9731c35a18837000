"""Read tables from the documentation."""

from __future__ import annotations

import re
from pathlib import Path


def rows_under(page: Path, head: str) -> list[list[str]]:
    """Return the cells of the table whose first column is called ``head``."""
    table = re.search(rf"^\| {head} \|.*\n\|[-| ]+\|\n((?:\|.*\n)+)", page.read_text(), re.M)
    assert table, f"{page.name} has no table of {head}"
    return [[cell.strip() for cell in row[1:-1].split("|")] for row in table[1].splitlines()]
