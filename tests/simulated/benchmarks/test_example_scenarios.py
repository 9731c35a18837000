"""The scenario files of the availability benchmark, which users copy."""

import pytest

from benchmarks.client import availability, overload
from etcd_pinwheel.benchmarks.failover.benchmark import Benchmark
from etcd_pinwheel.benchmarks.failover.plan import make_plan
from etcd_pinwheel.benchmarks.failover.scenario import Via
from tests.support.effort import first_in_gate

pytestmark = pytest.mark.usefixtures("default_transport")

NAMES = sorted(path.stem for path in availability.FOLDER.glob("*.toml"))
FLEETS = [name for name in NAMES if name.startswith("fleet-")]
NAMES = [name for name in NAMES if name not in FLEETS]


def simulate(name, policy, via, folder):
    path, options = availability.FOLDER / f"{name}.toml", {"via": via, "rate": 10}
    plan = make_plan(scenario=path, balancers=[policy], options=options, simulate=True)
    benchmark = Benchmark(plan, folder / policy)
    benchmark.run()
    return benchmark


def test_the_benchmark_runs_every_file():
    assert sorted(name for group in availability.SCENARIOS.values() for name in group) == NAMES
    assert sorted(f"fleet-{name}" for name in overload.SCENARIOS) == FLEETS


@pytest.mark.sampled(cases=4)
@pytest.mark.parametrize("via", [Via.DIRECT, Via.LOAD_BALANCER])
@pytest.mark.parametrize("name", NAMES)
def test_the_default_policy_meets_the_thresholds(name, via, tmp_path):
    benchmark = simulate(name, "health_aware", via, tmp_path)
    assert benchmark.plan.has_thresholds
    assert availability.has_passed(benchmark)


@pytest.mark.slow
@pytest.mark.parametrize("name", first_in_gate(*FLEETS))
def test_a_small_fleet_of_the_default_policy_meets_the_thresholds(name, tmp_path):
    path, options = availability.FOLDER / f"{name}.toml", {"clients": 20}
    plan = make_plan(scenario=path, balancers=["health_aware"], options=options, simulate=True)
    assert plan.has_thresholds
    assert Benchmark(plan, tmp_path).run() == 0


@pytest.mark.slow
def test_the_overview_shows_the_worst_run_and_names_the_route_that_missed(tmp_path):
    met = simulate("hung-follower", "health_aware", Via.DIRECT, tmp_path)
    missed = simulate("hung-follower", "pinned_multi", Via.DNS, tmp_path)
    alone, both = availability.overview({"alone": [missed], "both": [met, missed]}).rows
    assert (both[1:3], both[-1]) == (alone[1:3], "missed: dns")
