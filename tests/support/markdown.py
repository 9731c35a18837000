"""Read tables and examples from the documentation."""

import re
from pathlib import Path

_ADDRESSES = re.compile(r'\["10\.0\.0\.1:2379"[^]]*\]|"127\.0\.0\.1:2379"')


def with_endpoint(code: str, endpoint: str) -> str:
    """Return an example with a test server's endpoint in place of the manual's addresses."""
    return _ADDRESSES.sub(f'"{endpoint}"', code)


def rows_under(page: Path, head: str) -> list[list[str]]:
    """Return the cells of the table whose first column is called ``head``."""
    table = re.search(rf"^\| {head} \|.*\n\|[-| ]+\|\n((?:\|.*\n)+)", page.read_text(), re.M)
    assert table, f"{page.name} has no table of {head}"
    return [[cell.strip() for cell in row[1:-1].split("|")] for row in table[1].splitlines()]
