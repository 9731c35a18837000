"""The ``check perf`` verdict: a slow cluster fails, and a slow client is inconclusive."""

from collections import Counter

import pytest

from etcd_pinwheel.cli.load.stats import WriteStats
from etcd_pinwheel.cli.load.verdict import Result, judge


def measured(*seconds, elapsed=1.0, **fields):
    stats = WriteStats(elapsed_seconds=elapsed, **fields)
    for each in seconds:
        stats.record_write(each)
    return stats


FAST = (0.01,) * 150
SLOW = (0.01,) * 149 + (0.7,)


@pytest.mark.parametrize(
    ("stats", "result"),
    [
        (measured(*FAST), Result.PASS),
        (measured(*FAST, cpu_utilization=0.99), Result.PASS),
        (measured(*FAST, elapsed=2), Result.FAIL),
        (measured(*FAST, elapsed=2, cpu_utilization=0.95), Result.UNDECIDED),
        (measured(*FAST, elapsed=2, lag_fraction=0.2), Result.UNDECIDED),
        (measured(*SLOW), Result.FAIL),
        (measured(*SLOW, max_lag_seconds=0.1), Result.FAIL),
        (measured(*SLOW, max_lag_seconds=0.3), Result.UNDECIDED),
        (measured(*(0.01, 0.4) * 75), Result.FAIL),
        (measured(*FAST, errors=Counter({"no space": 1}), cpu_utilization=0.99), Result.FAIL),
        (measured(), Result.FAIL),
    ],
)
def test_result_for_each_threshold(stats, result):
    assert judge(stats, 150).result is result


def test_output_lines():
    assert judge(measured(0.25, 0.25), 2).lines == (
        "PASS: Throughput is 3 writes/s",  # etcdctl rounds up
        "PASS: Slowest request took 0.250000s",
        "PASS: Stddev is 0.000000s",
    )
    undecided = judge(measured(0.25, cpu_utilization=0.97), 2)
    assert undecided.lines[0] == "UNDECIDED: Throughput too low: 2 writes/s"
    assert "CPU utilization was 97%" in undecided.lines[-1]
    failed = judge(measured(0.25, errors=Counter({"no space": 7})), 1)
    assert failed.lines[:2] == ("FAIL: too many errors", "FAIL: ERROR(no space) -> 7")


def test_stats_merge_across_processes():
    total = WriteStats()
    total.merge(measured(0.1, 0.1, elapsed=1, cpu_utilization=0.5, errors=Counter(a=1)))
    total.merge(measured(0.3, 0.3, elapsed=2, max_lag_seconds=0.2, errors=Counter(a=1)))
    assert (total.writes, total.writes_per_second, total.errors) == (4, 2, {"a": 2})
    assert total.stddev_seconds == pytest.approx(0.1)
    assert (total.cpu_utilization, total.max_lag_seconds, total.slowest_seconds) == (0.5, 0.2, 0.3)
