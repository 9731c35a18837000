"""The scoreboard's rules, catalog and output, without a simulation."""

import pickle
import re
from collections import Counter

import pytest

from etcd_pinwheel.benchmarks.scoreboard import report
from etcd_pinwheel.benchmarks.scoreboard.cells import CELLS, GROUPS, select
from etcd_pinwheel.benchmarks.scoreboard.export import Results, read_results
from etcd_pinwheel.benchmarks.scoreboard.measures import Tally
from etcd_pinwheel.benchmarks.scoreboard.scores import NOTICEABLE, Score, Side, differences
from etcd_pinwheel.cli.tools.bench import scoreboard
from tests.support.paths import ROOT


def tally(failed=0, calls=100, **counts):
    latencies = [0.01] * (calls // 2)
    return Tally(1, 60, latencies, latencies, Counter(put=failed), **counts)


def score(tested, baseline=None, cell=CELLS[0]):
    sides = (each and Side(each.measures()) for each in (tested, baseline))
    return Score(cell.group, cell.name, max(cell.timeouts), cell.tolerance_points, *sides)


@pytest.mark.parametrize(
    ("tested", "baseline", "losses"),
    [
        (tally(13), tally(10), []),
        (tally(14), tally(10), ["calls"]),
        (tally(10) + tally(0), tally(2) + tally(2), []),
        (tally(lost_leases=1), tally(50), ["leases"]),
        (tally(calls=0, lost_events=2), tally(calls=0, lost_events=1), ["events"]),
        (tally(lost_leases=1), tally(lost_leases=1), []),
        (tally(100), None, []),
    ],
)
def test_a_cell_is_lost_by_failing_more_than_the_baseline(tested, baseline, losses):
    assert score(tested, baseline).losses == losses


def test_only_the_long_freezes_tolerate_ten_points():
    freezes = select(["freeze 10s"])
    assert [cell for cell in CELLS if cell.tolerance_points != 3] == freezes
    assert [score(tally(n), tally(20), freezes[0]).losses for n in (30, 31)] == [[], ["calls"]]


def test_a_comparison_has_only_noticeable_changes_of_cells_in_both_runs():
    old = [score(tally(20, new_connections=9))]
    new = [score(tally(22, new_connections=1, lost_leases=1)), score(tally(), cell=CELLS[1])]
    found = [(each.measure, each.is_worse) for each in differences(old, new)]
    assert found == [("lost_leases", True), ("new_connections_per_client", False)]


def test_every_threshold_belongs_to_a_measure():
    measures = tally(event_delays=[0], remote_reads=1).measures() | tally(calls=0).measures()
    assert NOTICEABLE.keys() <= measures.keys()


def test_a_text_selects_a_whole_group_or_parts_of_names():
    assert {cell.group for cell in select(["idle"])} == {"idle"}
    assert {cell.group for cell in select(["idle watch"])} == {"watches", "nat", "proxies"}
    assert len({cell.name for cell in select()}) == len(CELLS)


def test_cells_can_be_sent_to_workers():
    assert len(pickle.loads(pickle.dumps(CELLS))) == len(CELLS)


def test_every_cell_fits_80_columns():
    bad = tally(100, lost_leases=200, event_delays=[45.0], new_connections=999)
    lines = [*report.LEGEND, *report.score_lines(score(bad, tally(), cell) for cell in CELLS)]
    assert max(map(len, lines)) <= 80


def test_the_help_and_the_manual_name_every_group():
    page = (ROOT / "docs/benchmarks/scoreboard.md").read_text().partition("## Cells")[2]
    assert re.findall(r"^\| `(\w+)`", page, re.MULTILINE) == list(GROUPS)
    assert re.findall(r"\w+", scoreboard.help.partition("Groups:")[2]) == list(GROUPS)


def test_saved_results_are_read_back(tmp_path):
    scores = [score(tally(10, lost_leases=1), tally(2)), score(tally(), tally(), CELLS[1])]
    Results("mine", [1, 2], False, scores).write(tmp_path / "saved.json")
    results = read_results(tmp_path / "saved.json")
    assert results.scores == scores
