"""A slow cluster fails; one that only seems slow, because the client is, does not."""

from collections import Counter

import pytest

from etcd_pinwheel.cli.load.figures import Figures
from etcd_pinwheel.cli.load.verdict import Result, judge


def measured(*seconds, elapsed=1.0, **more):
    figures = Figures(elapsed_seconds=elapsed, **more)
    for each in seconds:
        figures.answered(each)
    return figures


FAST = (0.01,) * 150
SLOW = (0.01,) * 149 + (0.7,)


@pytest.mark.parametrize(
    ("figures", "result"),
    [
        (measured(*FAST), Result.PASS),
        (measured(*FAST, busy_share=0.99), Result.PASS),
        (measured(*FAST, elapsed=2), Result.FAIL),
        (measured(*FAST, elapsed=2, busy_share=0.95), Result.UNDECIDED),
        (measured(*FAST, elapsed=2, late_share=0.2), Result.UNDECIDED),
        (measured(*SLOW), Result.FAIL),
        (measured(*SLOW, latest_seconds=0.1), Result.FAIL),
        (measured(*SLOW, latest_seconds=0.3), Result.UNDECIDED),
        (measured(*(0.01, 0.4) * 75), Result.FAIL),
        (measured(*FAST, errors=Counter({"no space": 1}), busy_share=0.99), Result.FAIL),
        (measured(), Result.FAIL),
    ],
)
def test_results(figures, result):
    assert judge(figures, 150).result is result


def test_lines():
    assert judge(measured(0.25, 0.25), 2).lines == (
        "PASS: Throughput is 3 writes/s",  # etcdctl rounds up
        "PASS: Slowest request took 0.250000s",
        "PASS: Stddev is 0.000000s",
    )
    undecided = judge(measured(0.25, busy_share=0.97), 2)
    assert undecided.lines[0] == "UNDECIDED: Throughput too low: 2 writes/s"
    assert "busy for 97 % of the time" in undecided.lines[-1]
    failed = judge(measured(0.25, errors=Counter({"no space": 7})), 1)
    assert failed.lines[:2] == ("FAIL: too many errors", "FAIL: ERROR(no space) -> 7")


def test_several_processes():
    total = Figures()
    total.add(measured(0.1, 0.1, elapsed=1, busy_share=0.5, errors=Counter(a=1)))
    total.add(measured(0.3, 0.3, elapsed=2, latest_seconds=0.2, errors=Counter(a=1)))
    assert (total.writes, total.writes_per_second, total.errors) == (4, 2, {"a": 2})
    assert total.deviation_seconds == pytest.approx(0.1)
    assert (total.busy_share, total.latest_seconds, total.slowest_seconds) == (0.5, 0.2, 0.3)
