"""Helpers that write benchmark results into the pages in docs/benchmarks/.

The README repeats the headline results. Writing a page also updates the README, and ``python -m
benchmarks pages`` updates only the README.
"""

import argparse
from collections.abc import Callable, Mapping, Sequence
from dataclasses import replace
from pathlib import Path
from typing import Final

from benchmarks.support.headlines import Figures, headlines, replace_row
from benchmarks.support.report import ROOT
from etcd_pinwheel.benchmarks.reporting.tables import Table

PAGES: Final = ROOT / "docs" / "benchmarks"
BEGIN: Final = "<!-- measured: begin -->"
END: Final = "<!-- measured: end -->"
DEFAULT_TOPIC: Final = "measured"
"""The default topic, for a page that has a single block of results."""
NAMED_VERSIONS: Final = ("etcd", "ZooKeeper", "kazoo")
"""The facts of a run that a page shows. The others stay with the raw results."""


def section(facts: Mapping[str, str], tables: Sequence[Table]) -> str:
    """Format a run as its tables, followed by the server's version."""
    text = "\n\n".join(table.markdown() for table in tables)
    versions = ", ".join(f"{name} {facts[name]}" for name in NAMED_VERSIONS if name in facts)
    if not versions:
        return text
    separator = " " if tables[-1].note else "\n\n"
    return f"{text}{separator}With {versions}."


def blocks(topic: str, facts: Mapping[str, str], tables: Sequence[Table]) -> dict[str, str]:
    """Format a run as one topic, for ``write_blocks``."""
    return {topic: section(facts, tables)}


def excerpt(table: Table, *columns: str, where: Callable[[str], bool] = lambda _: True) -> Table:
    """Reduce one of the terminal's tables for the manual.

    Args:
        table: The full table.
        columns: The headings of the columns to keep after the first. By default, all are kept.
        where: Selects the rows to keep by their first cell.
    """
    kept = [0, *map(table.header.index, columns)] if columns else range(len(table.header))
    return replace(
        table,
        header=[table.header[at] for at in kept],
        rows=[[row[at] for at in kept] for row in table.rows if where(row[0])],
    )


def replace_measured(page: str, measured: str, topic: str = DEFAULT_TOPIC) -> str:
    """Replace the text between a topic's begin and end markers.

    Raises:
        ValueError: The page lacks a marker.
    """
    first, last = BEGIN.replace(DEFAULT_TOPIC, topic), END.replace(DEFAULT_TOPIC, topic)
    before, begin, rest = page.partition(first)
    _old, end, after = rest.partition(last)
    if not begin or not end:
        raise ValueError(f"the page is missing the markers {first} ... {last}")
    return f"{before}{begin}\n\n{measured}\n\n{end}{after}"


def write(name: str, measured: str, folder: Path = PAGES, topic: str = DEFAULT_TOPIC) -> Path:
    """Write results to a page, update the README's headlines, and return the page's path."""
    path = folder / f"{name}.md"
    path.write_text(replace_measured(path.read_text(), measured, topic))
    write_headlines(folder)
    return path


def write_blocks(name: str, texts: Mapping[str, str], folder: Path = PAGES) -> Path:
    """Write the text of each topic to a page; return the page's path."""
    for topic, text in texts.items():
        write(name, text, folder, topic=topic)
    return (folder / f"{name}.md").resolve()


def write_comparison(
    row: str, figures: Figures, form: Callable[[float], str], folder: Path = PAGES
) -> None:
    """Update one row of the README's comparison with other clients."""
    readme = folder.parents[1] / "README.md"
    readme.write_text(replace_row(readme.read_text(), row, figures, form))


def write_headlines(folder: Path = PAGES) -> Path:
    """Update the headlines in the README two levels above ``folder``, and return its path."""
    readme = folder.parents[1] / "README.md"
    text = readme.read_text()
    for topic, headline in headlines(folder).items():
        text = replace_measured(text, headline, topic)
    readme.write_text(text)
    return readme


if __name__ == "__main__":
    argparse.ArgumentParser(
        prog="python -m benchmarks pages", description="Update the README's headline results."
    ).parse_args()
    print(write_headlines())
