"""Tables that fit the terminal."""

import pytest

from etcd_pinwheel.cli.output.tables import render, width
from etcd_pinwheel.cli.tools.screen import fit_rows


@pytest.mark.parametrize("text", ["x" * 100_000, "日本語" * 100, "\x1b[31m" * 50])
def test_the_last_column_is_truncated(text):
    header = ("name", "text")
    lines = list(render(header, fit_rows(header, [("\x1ba", text)], 40)))
    assert {width(line) for line in lines} <= {39, 40}
    assert "…" in lines[3]


def test_numbers_are_not_converted_to_text():
    """Numbers are right-aligned on a terminal, as they are in a pipe."""
    rows = [("web", 1), ("shop", 2.5), ("x", True)]
    assert fit_rows(("service", "instances"), rows, 80) == rows
