"""Tables and number formats of the benchmarks, their pages, and the index of the pages."""

import re

import pytest

from benchmarks.support.headlines import headlines
from benchmarks.support.pages import BEGIN, END, PAGES, excerpt, replace_measured, section
from benchmarks.support.report import ROOT, span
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


def test_a_span_is_the_range_of_the_measured_values() -> None:
    assert span([0.81, None, 0.55], ".0%") == "55\N{EN DASH}81%"
    assert span([1.01, 1.04], ".1f") == "1.0"
    assert span([None], ".1f") == "-"


def test_updating_a_page_changes_only_its_results() -> None:
    page = f"# Speed\n\nProse.\n\n{BEGIN}\nold\n{END}\n\nMore prose.\n"
    measured = section(
        {"cpu": "fast", "date": "today", "etcd": "9.9"}, [Table("T", ("",), [("row",)])]
    )
    once = replace_measured(page, measured)
    assert once.startswith("# Speed\n\nProse.\n")
    assert once.endswith(f"{END}\n\nMore prose.\n")
    assert "| row |\n\nWith etcd 9.9.\n" in once
    assert "today" not in once
    assert "fast" not in once
    assert "old" not in once
    assert replace_measured(once, measured) == once


def test_an_excerpt_has_the_selected_rows_and_columns() -> None:
    table = Table("T", ("", "p50", "p99"), [("put", "1", "2"), ("get", "3", "4")], "Note.")
    shown = excerpt(table, "p99", where=lambda name: name == "get")
    assert shown == Table("T", ["", "p99"], [["get", "4"]], "Note.")


def test_a_page_without_result_markers_is_an_error() -> None:
    with pytest.raises(ValueError, match="missing the markers"):
        replace_measured(f"# Speed\n{BEGIN}\n", "numbers")


def test_the_readme_has_the_headline_results_of_the_pages() -> None:
    """After a change by hand: ``python -m benchmarks pages``."""
    readme = (ROOT / "README.md").read_text()
    for topic, headline in headlines(PAGES).items():
        assert re.search(r"\d(%| times)", headline), f"{topic} has not been measured"
        assert replace_measured(readme, headline, topic) == readme


@pytest.mark.parametrize("page", ["README.md", "docs/index.md", "docs/benchmarks/index.md"])
def test_results_appear_only_in_generated_sections(page: str) -> None:
    """A copy would go stale at the next measurement."""
    text = (ROOT / page).read_text()
    by_hand = re.sub(r"<!-- (\S+) begin -->.*?<!-- \1 end -->", "", text, flags=re.DOTALL)
    assert re.findall(r"\d[\d.,]* ?(?:%|ms|MB|times|seconds|minutes)", by_hand) == []


def test_every_page_is_in_the_index() -> None:
    index = (PAGES / "index.md").read_text()
    names = {path.name for path in PAGES.glob("*.md")} - {"index.md"}
    assert {name for name in names if f"]({name})" in index} == names


def test_dates_load_averages_and_commit_hashes_stay_out_of_the_manual() -> None:
    run_facts = re.compile(r"Measured \d{4}-|load before the run|in another run|`[0-9a-f]{7}`")
    manual = [ROOT / "README.md", ROOT / "CHANGELOG.md", *PAGES.parent.rglob("*.md")]
    assert [page.name for page in manual if run_facts.search(page.read_text("utf-8"))] == []


def test_charts_are_small() -> None:
    for picture in PAGES.glob("*.svg"):
        assert picture.stat().st_size < 80_000, picture.name
