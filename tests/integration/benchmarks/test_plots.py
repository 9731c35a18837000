"""Pictures: what they show of calls, and that only figures change them."""

from pathlib import Path
from xml.etree import ElementTree

import pytest
from matplotlib.figure import Figure
from matplotlib.lines import Line2D

from benchmarks.server.membership.testbed import Record
from benchmarks.server.membership.timelines import draw
from etcd_pinwheel.benchmarks.loadgen.stats import Call
from etcd_pinwheel.benchmarks.reporting import plots

CALLS = [
    *(Call(at / 10, at / 10 + 0.01) for at in range(10)),
    *(Call(1 + at / 10, 4.0, "TimedOut") for at in range(5)),
    *(Call(1.5 + at / 10, 1.6 + at / 10 + 0.3 * (at % 2)) for at in range(4)),
]


def test_the_share_of_bad_calls_is_drawn_for_each_half_second() -> None:
    _, ((plot,),) = plots.grid(1, 1, 100)
    plots.show_bad_calls(plot, CALLS, seconds=2.0)
    bad, failed = (each.get_data() for each in plot.patches)
    assert list(bad.values) == [0, 100, 50, 0]
    assert list(bad.edges) == [0, 1, 1.5, 2, 2.5]
    assert list(failed.values) == [0, 100, 0]


def test_a_chart_is_reproducible(tmp_path: Path) -> None:
    record = Record(began=0.0, writes=CALLS)
    record.marks = [(0.5, "added"), (0.6, "started"), (1.9, "undo")]
    record.looks = [(0.0, True), (1.0, False), (1.1, False), (1.2, True)]
    once, again = (
        draw(tmp_path / name, "Cases", {"3 + 1": (record, record)}).read_text()
        for name in ("once.svg", "again.svg")
    )
    assert once == again
    assert "added, started</text>" in once
    picture = ElementTree.fromstring(once)
    assert float(picture.attrib["width"]) == pytest.approx(plots.WIDTH, abs=20)


def test_numbers_in_text_are_not_shortened(tmp_path: Path) -> None:
    figure, _ = plots.grid(1, 1, 100)
    plots.head(figure, "etcd 3.6.17 took 0.25 s", {"etcd3==0.12.0": plots.BLUE})
    drawn = plots.save(figure, tmp_path / "chart.svg").read_text()
    assert ">etcd 3.6.17 took 0.25 s<" in drawn
    assert ">etcd3==0.12.0<" in drawn


def test_a_line_is_saved_in_relative_coordinates(tmp_path):
    figure = Figure(figsize=(100 / 72, 100 / 72))
    figure.add_artist(Line2D([0.1, 0.4, 0.9], [0.1, 0.6, 0.35]))
    assert " l 30 -50 50 25 " in plots.save(figure, tmp_path / "line.svg").read_text()
