"""The simulated fleet: it is deterministic, and shows the known weaknesses of each policy."""

from dataclasses import replace
from functools import cache

import pytest

from benchmarks.client.fleet import __main__ as command
from benchmarks.client.fleet import timelines
from benchmarks.client.fleet.members import Server
from benchmarks.client.fleet.run import FAULTS, Fleet, simulate
from benchmarks.client.fleet.tables import callers_table, members_table, overview
from etcd_pinwheel.client.balancing import BUILT_IN

pytestmark = pytest.mark.usefixtures("default_transport")

SMALL = Fleet(clients=30, members=3, slowness=1, start_seconds=2, seconds_after=15, seed=7)


def run(policy, fault, fleet=SMALL):
    return simulate(policy, fault, replace(FAULTS[fault], at=6), fleet)


outcome = cache(run)


@pytest.mark.parametrize("slowness", [1, 10])
def test_a_member_serves_one_request_at_a_time(slowness):
    now = 5.0
    server = Server(lambda: now, slowness)
    waits = [server.enqueue(0.01) for _ in range(3)]
    assert waits == pytest.approx([0.01 * slowness * n for n in (1, 2, 3)])
    now = 6.0
    assert server.enqueue(0.01) == pytest.approx(0.01 * slowness)


def test_requests_beyond_the_capacity_fail():
    overloaded = run("round_robin", "restart", replace(SMALL, slowness=2000, seconds_after=10))
    assert overloaded.failed > 0.3 * overloaded.calls
    assert outcome("round_robin", "restart").failed == 0


def test_a_run_depends_only_on_its_seed():
    assert run("health_aware", "restart") == outcome("health_aware", "restart")
    other = run("health_aware", "restart", replace(SMALL, seed=8))
    assert other.picks != outcome("health_aware", "restart").picks


@pytest.mark.parametrize("policy", BUILT_IN)
def test_only_pinned_single_has_one_connection(policy):
    each = 1 if policy == "pinned_single" else SMALL.members
    assert outcome(policy, "restart").connections_before == each * SMALL.clients


@pytest.mark.parametrize("policy", BUILT_IN)
def test_only_pinned_policies_do_not_return_to_a_restarted_member(policy):
    found = outcome(policy, "restart")
    assert any(found.picks[0][int(found.repaired_at) :]) != policy.startswith("pinned")


def test_health_aware_fails_fewer_requests_than_round_robin_in_a_partition():
    own, other = (outcome(each, "partition from peers") for each in ("health_aware", "round_robin"))
    assert own.failed < 0.4 * other.failed


@pytest.mark.parametrize("policy", BUILT_IN)
def test_only_health_aware_sends_probes_and_quorum_checks(policy):
    found = outcome(policy, "partition from peers")
    assert [any(map(any, each)) for each in (found.probes, found.checks)] == [
        policy == "health_aware"
    ] * 2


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
    """Only a forked worker has it, and Python 3.14 no longer forks by default."""
    assert command.simulate.__module__ != command.__name__
