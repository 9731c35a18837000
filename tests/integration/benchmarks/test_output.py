"""Output of the benchmarks that needs the bench extra, but no cluster."""

from collections import Counter

import pytest

from benchmarks.client.scoreboard import summary
from etcd_pinwheel.benchmarks.scoreboard.cells import CELLS
from etcd_pinwheel.benchmarks.scoreboard.export import Results
from etcd_pinwheel.benchmarks.scoreboard.measures import Tally
from etcd_pinwheel.benchmarks.scoreboard.scores import Score, Side
from tests.support.cli.fixtures import pinwheel

__all__ = ["pinwheel"]


def side(failed=0, **counts):
    latencies = [0.01] * 50
    return Side(Tally(1, 60, latencies, latencies, Counter(put=failed), **counts).measures())


def score(cell, tested, baseline):
    return Score(cell.group, cell.name, max(cell.timeouts), cell.tolerance_points, tested, baseline)


def test_the_scoreboard_has_one_row_per_group_in_the_manual():
    scores = [score(CELLS[0], side(10, lost_leases=1), side(2)), score(CELLS[1], side(), side())]
    assert summary(Results("mine", [1, 2], False, scores)).rows == [
        ("`degraded`", "2", "1", "5.0% / 1.0%", "1 / 0", "0.00 / 0.00")
    ]


@pytest.mark.filterwarnings("always::FutureWarning")
def test_a_command_that_builds_several_balancers_warns_once(pinwheel, tmp_path):
    (tmp_path / "etcd.toml").write_text('[balancer_options]\nsilence = "1s"')
    done = pinwheel("bench", "failover", "--config", tmp_path / "etcd.toml", "--print-scenario")
    text = "health_aware ignores removed options; delete from your settings: silence"
    assert done.err == f"Warning: {text}\n"
