"""Tables and goals of the benchmarks, their pages, and the index of the pages."""

from __future__ import annotations

import re

import pytest

from benchmarks.headlines import HEADLINES, Cell, figure, headlines
from benchmarks.pages import BEGIN, END, PAGES, replace_measured, section
from benchmarks.report import ROOT, Goal, goals_table
from etcd_pinwheel.benchmarks.reporting.tables import Table


def test_a_table_is_markdown_with_numbers_to_the_right() -> None:
    table = Table("Speed", ("", "calls"), [("put", "1,000"), ("get", "2,000")], "A second.")
    assert table.markdown().splitlines() == [
        "**Speed**",
        "",
        "|  | calls |",
        "| --- | ---: |",
        "| put | 1,000 |",
        "| get | 2,000 |",
        "",
        "A second.",
    ]


@pytest.mark.parametrize(
    ("goal", "verdict"),
    [
        (Goal("cost", 1.15, at_most=1.15), "met"),
        (Goal("cost", 1.16, at_most=1.15), "missed"),
        (Goal("speed", 0.35, at_least=0.35), "met"),
        (Goal("speed", 0.34, at_least=0.35), "missed"),
        (Goal("speed", None, at_least=0.35), "not measured"),
        (Goal("like theirs", 1.0, at_least=0.9, at_most=1.1), "met"),
        (Goal("like theirs", 0.89, at_least=0.9, at_most=1.1), "missed"),
        (Goal("like theirs", 1.11, at_least=0.9, at_most=1.1), "missed"),
    ],
)
def test_a_goal_is_met_up_to_its_limit_and_never_unmeasured(goal: Goal, verdict: str) -> None:
    assert goal.verdict == verdict
    assert goal.met is (verdict == "met")


def test_goals_show_limit_and_verdict() -> None:
    goals = [
        Goal("cost", 1.2, at_most=1.15),
        Goal("speed", None, at_least=0.35),
        Goal("like theirs", 1.0, at_least=0.9, at_most=1.1),
    ]
    assert list(goals_table(goals).rows) == [
        ("cost", "1.20", "<= 1.15", "missed"),
        ("speed", "-", ">= 0.35", "not measured"),
        ("like theirs", "1.00", "0.9 to 1.1", "met"),
    ]


def test_a_page_keeps_everything_but_the_numbers() -> None:
    page = f"# Speed\n\nProse.\n\n{BEGIN}\nold\n{END}\n\nMore prose.\n"
    measured = section({"cpu": "fast", "date": "today"}, [Table("T", ("",), [("row",)])])
    once = replace_measured(page, measured)
    assert once.startswith("# Speed\n\nProse.\n")
    assert once.endswith(f"{END}\n\nMore prose.\n")
    assert "Measured today; cpu: fast." in once
    assert "old" not in once
    assert replace_measured(once, measured) == once


def test_a_page_without_a_place_for_numbers_is_an_error() -> None:
    with pytest.raises(ValueError, match="no place"):
        replace_measured(f"# Speed\n{BEGIN}\n", "numbers")


def test_the_readme_has_the_headline_figures_of_the_pages() -> None:
    """After a change by hand: ``python -m benchmarks.pages``."""
    written = f"{BEGIN}\n\n{headlines(PAGES)}\n\n{END}"
    assert written in (ROOT / "README.md").read_text()
    for each in HEADLINES:
        page = (PAGES / f"{each.page}.md").read_text()
        assert "-" not in [figure(page, cell) for cell in each.cells.values()]


@pytest.mark.parametrize("page", ["README.md", "docs/index.md", "docs/benchmarks/index.md"])
def test_figures_stand_only_where_benchmarks_write_them(page: str) -> None:
    """A copy would stay as it is when they measure again."""
    text = (ROOT / page).read_text()
    by_hand = re.sub(f"{BEGIN}.*{END}", "", text, flags=re.DOTALL)
    assert re.findall(r"\d[\d.,]* (?:%|ms|MB|times|seconds|minutes)", by_hand) == []


def test_a_headline_figure_has_neither_spread_nor_verdict() -> None:
    table = Table("Calls, all", ("", "a", "b"), [("put", "1", "34 % (33 % - 34 %) \u2713")])
    page = f"# Speed\n\n{table.markdown()}\n\nMeasured today.\n"
    assert figure(page, Cell("Calls", "put", "b")) == "34 %"
    assert figure(page, Cell("Calls", "put", 1)) == "1"
    for missing in (Cell("Calls", "get", 1), Cell("Costs", "put", 1)):
        assert figure(page, missing) == "-"


def test_every_page_is_in_the_index() -> None:
    index = (PAGES / "index.md").read_text()
    names = {path.name for path in PAGES.glob("*.md")} - {"index.md"}
    assert {name for name in names if f"]({name})" in index} == names


def test_pages_are_short_and_pictures_small() -> None:
    for page in PAGES.glob("*.md"):
        assert len(page.read_text().splitlines()) <= 250, page.name
    for picture in PAGES.glob("*.svg"):
        assert picture.stat().st_size < 80_000, picture.name
