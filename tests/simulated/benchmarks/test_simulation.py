"""The simulated failover benchmark agrees with the results of live etcd."""

import re
import statistics

import pytest

from benchmarks.client.simulation import failover, speed
from etcd_pinwheel.benchmarks.failover.clients import POLICIES, ClientSpec
from etcd_pinwheel.benchmarks.failover.measures import FAILURE_RATE
from tests.support.effort import scaled
from tests.support.paths import ROOT

pytestmark = pytest.mark.usefixtures("default_transport")


def readme_row(first_cell):
    lines = (ROOT / "README.md").read_text("utf-8").splitlines()
    row = next(line for line in lines if re.match(rf"\| {first_cell} \|", line))
    return [cell.strip() for cell in row.split("|")]


@pytest.mark.slow
@pytest.mark.timeout(600)  # make prove simulates the whole benchmark five times
def test_every_cell_is_within_ten_points_of_both_ends_of_the_readme_range():
    results = failover.simulated(scaled(1, 5))
    for policy in POLICIES:
        live = dict(zip(readme_row("Client"), readme_row(f"`{policy.name}`"), strict=True))
        for fault in failover.FAULTS:
            rate = statistics.median(FAILURE_RATE.values(results.of(fault.name, policy.name)))
            ends = map(float, re.findall(r"[\d.]+", live[fault.title]))
            assert max(abs(rate - end) for end in ends) <= 10, (policy.name, fault.name, rate)


@pytest.mark.slow
def test_round_robin_without_pings_fails_like_clientv3_while_a_follower_hangs():
    """The README names these settings as the ones that match Go's defaults."""
    hang = next(fault for fault in failover.FAULTS if fault.name == "hang")
    settings = {"balancer": "round_robin", "keepalive_time": None, "timeout": 5.0}
    run = failover.run_simulated(hang, [ClientSpec("like-go", settings)], seed=0, repeat=0)
    results = failover.Results()
    results.add(run)
    (rate,) = FAILURE_RATE.values(results.of(hang.name, "like-go"))
    go = dict(zip(readme_row("Client"), readme_row(r"clientv3 [\d.]+"), strict=True))
    assert rate == pytest.approx(float(go[hang.title].rstrip("%")), abs=2)


def test_the_speed_benchmark_measures_every_situation(monkeypatch):
    monkeypatch.setattr(speed, "SECONDS", 1)
    assert [row[1][0].isdigit() for row in speed.measure(1).rows] == [True] * 4
