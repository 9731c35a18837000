"""Tables that fit the terminal."""

import pytest

from etcd_pinwheel.cli.output.tables import render, width
from etcd_pinwheel.cli.tools.screen import fitted


@pytest.mark.parametrize("text", ["x" * 100_000, "日本語" * 100, "\x1b[31m" * 50])
def test_the_last_column_is_shortened(text):
    header = ("name", "text")
    lines = list(render(header, fitted(header, [("\x1ba", text)], 40)))
    assert {width(line) for line in lines} <= {39, 40}
    assert "…" in lines[3]


def test_numbers_stay_numbers():
    """They are aligned to the right, as in a pipe."""
    rows = [("web", 1), ("shop", 2.5), ("x", True)]
    assert fitted(("service", "instances"), rows, 80) == rows
