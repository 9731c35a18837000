"""Tables that fit the terminal."""

import pytest
from wcwidth import width

from etcd_pinwheel.cli.output.tables import render
from etcd_pinwheel.cli.tools.screen import fit_rows, truncate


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


@pytest.mark.parametrize(("text", "columns"), [("日本語", 6), ("ที่นี่", 2), ("नमस्ते", 4), ("❤️", 2)])
def test_cells_are_padded_by_their_width_in_a_terminal(text, columns):
    lines = list(render(("a",), [(text,), ("1234567",)]))
    assert lines[3] == f"│ {text}{' ' * (7 - columns)} │"


def test_the_odd_space_follows_a_title_as_in_etcdctl():
    _, titles, *_ = render(("id", "key"), [("12345", "123456")])
    assert titles == "│  ID   │  KEY   │"


def test_truncation_does_not_split_a_character():
    assert truncate("日本語です", 6) == "日本…"
    assert truncate("e\N{COMBINING ACUTE ACCENT}" * 9, 4) == "e\N{COMBINING ACUTE ACCENT}" * 3 + "…"
