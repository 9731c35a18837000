"""The pages of docs/benchmarks/, whose numbers are written by the benchmarks.

The README repeats the headline figures. Whatever writes a page brings them up to date;
``python -m benchmarks.pages`` does that alone.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Final

from benchmarks.headlines import headlines
from benchmarks.report import ROOT
from etcd_pinwheel.benchmarks.reporting.hardware import facts_in_words
from etcd_pinwheel.benchmarks.reporting.tables import Table

PAGES: Final = ROOT / "docs" / "benchmarks"
BEGIN: Final = "<!-- measured: begin -->"
END: Final = "<!-- measured: end -->"
WHOLE: Final = "measured"
"""The topic of a page that one benchmark writes."""


def section(facts: Mapping[str, str], tables: Sequence[Table]) -> str:
    """Lay out a run: the tables, then when and where they were measured."""
    return "\n\n".join([*(table.markdown() for table in tables), facts_in_words(facts)])


def blocks(topic: str, facts: Mapping[str, str], tables: Sequence[Table]) -> dict[str, str]:
    """Lay out a run for a page that several benchmarks share.

    Returns:
        The text by topic: the results under ``topic``, and the hardware and versions under
        ``<topic>-environment``, which the page shows with the method.
    """
    return {
        topic: "\n\n".join(table.markdown() for table in tables),
        f"{topic}-environment": facts_in_words(facts),
    }


def replace_measured(page: str, measured: str, topic: str = WHOLE) -> str:
    """Replace what is between the page's two markers.

    Raises ValueError if the page has no markers.
    """
    first, last = BEGIN.replace(WHOLE, topic), END.replace(WHOLE, topic)
    before, begin, rest = page.partition(first)
    _old, end, after = rest.partition(last)
    if not begin or not end:
        raise ValueError(f"no place for numbers: {first} ... {last}")
    return f"{before}{begin}\n\n{measured}\n\n{end}{after}"


def write(name: str, measured: str, folder: Path = PAGES, topic: str = WHOLE) -> Path:
    """Put a run on its page, and its headline figures into the README; return the page's path."""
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
    """Bring the README above a folder of pages up to date; return its path."""
    readme = folder.parents[1] / "README.md"
    text = readme.read_text()
    for topic, headline in headlines(folder).items():
        text = replace_measured(text, headline, topic)
    readme.write_text(text)
    return readme


if __name__ == "__main__":
    print(write_headlines())
