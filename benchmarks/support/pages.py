"""Helpers that write benchmark results into the pages in docs/benchmarks/.

The README repeats the headline results. Writing a page also updates the README, and ``python -m
benchmarks pages`` updates only the README.
"""

from __future__ import annotations

import argparse
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Final

from benchmarks.support.headlines import headlines
from benchmarks.support.report import ROOT
from etcd_pinwheel.benchmarks.reporting.hardware import facts_in_words
from etcd_pinwheel.benchmarks.reporting.tables import Table

PAGES: Final = ROOT / "docs" / "benchmarks"
BEGIN: Final = "<!-- measured: begin -->"
END: Final = "<!-- measured: end -->"
DEFAULT_TOPIC: Final = "measured"
"""The default topic, for a page that has a single block of results."""


def section(facts: Mapping[str, str], tables: Sequence[Table]) -> str:
    """Format a run as its tables, followed by the date, hardware and versions."""
    return "\n\n".join([*(table.markdown() for table in tables), facts_in_words(facts)])


def blocks(topic: str, facts: Mapping[str, str], tables: Sequence[Table]) -> dict[str, str]:
    """Format a run for a page that several benchmarks share.

    Returns:
        The text by topic: the results under ``topic``, and the hardware and versions under
        ``<topic>-environment``, which the page shows with the method.
    """
    return {
        topic: "\n\n".join(table.markdown() for table in tables),
        f"{topic}-environment": facts_in_words(facts),
    }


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
