"""The simulated fleet: it is deterministic, and shows the known weaknesses of each policy."""

import re
from dataclasses import replace
from functools import cache

import pytest

from benchmarks.client.fleet import __main__ as command
from benchmarks.client.fleet import freezes, timelines
from benchmarks.client.fleet.costs import WORK
from benchmarks.client.fleet.run import FAULTS, Fleet, simulate
from benchmarks.client.fleet.tables import callers_table, members_table, overview
from benchmarks.support import pages
from etcd_pinwheel.client.balancing import BUILT_IN
from etcd_pinwheel.testing import Capacity

pytestmark = pytest.mark.usefixtures("default_transport")

SMALL = Fleet(clients=30, members=3, slowness=1, start_seconds=2, seconds_after=15, seed=7)


def run(policy, fault, fleet=SMALL):
    return simulate(policy, fault, replace(FAULTS[fault], at=6), fleet)


outcome = cache(run)


@pytest.mark.slow
def test_requests_beyond_the_capacity_fail():
    overloaded = run("round_robin", "restart", replace(SMALL, slowness=7000, seconds_after=10))
    assert overloaded.failed > 0.3 * overloaded.calls
    assert overloaded.seconds_until_recovered is None
    assert outcome("round_robin", "restart").failed == 0


@pytest.mark.sampled(cases=1)
@pytest.mark.parametrize(
    ("failures", "seconds"), [([], 0), ([2] * 15, 0), ([90, 0, 3], 3), ([0] * 10 + [3], None)]
)
def test_recovery_lasts_until_at_most_one_percent_of_the_requests_fail(failures, seconds):
    found = replace(outcome("round_robin", "restart"), fleet=Fleet())  # 250 requests per second
    failures = [99] * int(found.repaired_at) + failures + [0] * (15 - len(failures))
    assert replace(found, failures=failures).seconds_until_recovered == seconds


def test_the_freezes_table_has_the_recovery_time_of_each_seed():
    found = outcome("round_robin", "restart")
    table = freezes.freezes_table([replace(found, fleet=f) for f in freezes.frozen_fleets(Fleet())])
    times = "0 s, 0 s, 0 s, 0 s, 0 s"
    assert [(row[0], row[-1]) for row in table.rows] == [("10,000", times), ("20,000", times)]


def test_the_default_costs_are_the_measured_ones():
    page = (pages.PAGES / "fleet.md").read_text("utf-8")
    for name, work in WORK.items():
        milliseconds = float(re.search(rf"\| {work} \| (\S+)", page)[1])
        assert getattr(Capacity, name) == pytest.approx(milliseconds / 1000, rel=0.05), name


@pytest.mark.slow
def test_a_run_depends_only_on_its_seed():
    assert run("health_aware", "restart") == outcome("health_aware", "restart")
    other = run("health_aware", "restart", replace(SMALL, seed=8))
    assert other.picks != outcome("health_aware", "restart").picks


@pytest.mark.slow
@pytest.mark.parametrize("policy", BUILT_IN)
def test_only_pinned_single_has_one_connection(policy):
    each = 1 if policy == "pinned_single" else SMALL.members
    assert outcome(policy, "restart").connections_before == each * SMALL.clients


@pytest.mark.parametrize("policy", BUILT_IN)
def test_only_pinned_policies_do_not_return_to_a_restarted_member(policy):
    found = outcome(policy, "restart")
    assert any(found.picks[0][int(found.repaired_at) :]) != policy.startswith("pinned")


@pytest.mark.slow
def test_health_aware_fails_fewer_requests_than_round_robin_in_a_partition():
    own, other = (outcome(each, "partition from peers") for each in ("health_aware", "round_robin"))
    assert own.failed < 0.4 * other.failed


@pytest.mark.slow
@pytest.mark.parametrize("policy", BUILT_IN)
def test_only_health_aware_sends_quorum_checks(policy):
    found = outcome(policy, "partition from peers")
    assert any(map(any, found.checks)) == (policy == "health_aware")


@pytest.mark.slow
def test_the_tables_and_charts_show_each_policy(tmp_path):
    outcomes = [outcome(policy, "restart") for policy in BUILT_IN]
    for table in (callers_table, members_table, overview):
        assert len(table(outcomes).rows) == len(BUILT_IN)
    drawn = timelines.draw(tmp_path, outcomes)
    assert len(drawn) == 3
    for path in drawn:
        assert all(f">{policy}<" in path.read_text() for policy in BUILT_IN)


def test_counts_are_extrapolated_by_the_slowness():
    found = replace(outcome("health_aware", "restart"), fleet=Fleet(), retries=[7] * 26)
    assert overview([found]).title == "500 clients, extrapolated to 10,000"
    assert overview([found]).rows[0][4] == "140"


def test_workers_do_not_need_the_main_module():
    """Only a forked worker has it, and Python does not fork by default."""
    assert command.simulate.__module__ != command.__name__
