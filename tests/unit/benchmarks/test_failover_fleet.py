"""The limits and the evaluation of a fleet in the failover benchmark."""

import asyncio
import time
from dataclasses import replace
from math import inf

import pytest

from etcd_pinwheel import ConfigError
from etcd_pinwheel.benchmarks.failover import fleet_measures
from etcd_pinwheel.benchmarks.failover.audit import audit_events
from etcd_pinwheel.benchmarks.failover.fleet_processes import merged
from etcd_pinwheel.benchmarks.failover.job import Job
from etcd_pinwheel.benchmarks.failover.measures import WORST_EVENT_DELAY
from etcd_pinwheel.benchmarks.failover.plan import make_plan
from etcd_pinwheel.benchmarks.failover.recording import (
    PUT,
    FleetRecord,
    LeaseRecord,
    Recording,
    WatchEvent,
    sender,
)
from etcd_pinwheel.benchmarks.failover.results import Injection, Results, Served
from etcd_pinwheel.benchmarks.failover.scenario import Scenario, Workload
from etcd_pinwheel.benchmarks.failover.validity import Leadership, without_invalid
from etcd_pinwheel.benchmarks.failover.worker import send_requests
from etcd_pinwheel.benchmarks.loadgen.open_loop import OpenLoop
from etcd_pinwheel.server_stub import system
from tests.support.benchmarks.failover_runs import outcome, put

FLEET = FleetRecord(10)


def run(calls=(), *, fault_ends=4.0, served=(), fleet=FLEET, **recorded):
    """Return 20 s of a fleet whose fault begins at 2 s."""
    base = outcome(calls, seconds=20.0, fleet=fleet, **recorded)
    return replace(base, injections=[Injection("pause", ["m1"], 2.0, fault_ends)], served=served)


def load(bad=(), **how):
    """Return 50 puts per second, of which those with these numbers go wrong."""
    return [put(n, n / 50, **(how if n in bad else {})) for n in range(1000)]


@pytest.fixture
def plan(tmp_path):
    def make(text, **options):
        (tmp_path / "s.toml").write_text(text)
        return make_plan(scenario=tmp_path / "s.toml", **options)

    return make


def test_fleets_never_share_a_cluster(plan):
    made = plan("workload.clients = 2")
    assert made.groups(made.faults[0]) == [[client] for client in made.clients]


def test_only_a_simulation_accepts_more_than_1000_clients(plan):
    assert plan("workload.clients = 2000", simulate=True)
    with pytest.raises(ConfigError, match="must be at most 1,000 without --simulate; got 1,001"):
        plan("workload.clients = 1001")


def test_a_fleet_that_would_run_out_of_files_is_rejected(plan, monkeypatch):
    monkeypatch.setattr(system, "raise_open_file_limit", lambda: None)
    monkeypatch.setattr(system, "soft_limit", lambda _: 1024)
    with pytest.raises(ConfigError, match="need 1,300 open files, but the limit is 1,024"):
        plan("workload.clients = 200")


def test_a_threshold_on_the_connections_of_grpcio_is_rejected(plan, tmp_path):
    (config := tmp_path / "etcd.toml").write_text('transport = "grpcio"')
    with pytest.raises(ConfigError, match="grpcio's connections are not counted"):
        plan("workload.clients = 2\nthresholds.connections_per_client = 1", config=config)


def test_the_load_outlasts_the_leases(plan):
    made = plan('workload.clients = 2\nfault = [{kind = "kill", target = "all"}]')
    assert made.faults[0].load_seconds() > 2 + 30


def test_a_load_that_is_too_short_to_lose_a_lease_is_rejected(plan):
    with pytest.raises(ConfigError, match=r"at least 33 s, or no lease .* workload\.lease_ttl"):
        plan('workload = {clients = 2, duration = 8}\nfault = [{kind = "kill", target = "all"}]')


def test_the_load_outlasts_the_recovery_threshold(plan):
    fault = 'fault = [{kind = "pause", duration = 10}]'
    made = plan(f"workload.clients = 2\nthresholds.recovery_time = 60\n{fault}")
    assert made.faults[0].load_seconds() > 2 + 10 + 60 + fleet_measures.STABLE_SECONDS


@pytest.mark.parametrize(
    ("calls", "seconds"),
    [
        pytest.param(load(range(100, 200), error="TimedOut"), 0, id="ends with the fault"),
        pytest.param(load(range(100, 351), error="TimedOut"), 3, id="failures"),
        pytest.param(load(range(100, 351), seconds=2.5), 3, id="late responses"),
        pytest.param(load(range(100, 351), seconds=1.001), 0, id="retried once"),
        pytest.param(load(range(491, 501), error="TimedOut"), 6, id="a relapse"),
        pytest.param(load([600, 990], error="TimedOut"), 0, id="stray failures"),
        pytest.param(load(range(100, 950), error="TimedOut"), inf, id="too close to the end"),
        pytest.param(load(range(100, 351), error="TimedOut")[:351], inf, id="no later request"),
    ],
)
def test_the_time_to_recover_counts_from_the_end_of_the_fault(calls, seconds):
    assert fleet_measures.RECOVERY_TIME.of(run(calls)) == pytest.approx(seconds, abs=0.05)


def test_the_time_to_recover_counts_from_the_start_of_a_fault_that_does_not_end():
    lasting = run(load(range(100, 351), error="TimedOut"), fault_ends=21.0)
    assert fleet_measures.RECOVERY_TIME.of(lasting) == pytest.approx(5, abs=0.05)


def test_counts_are_per_client_from_the_fault_until_the_load_ends():
    served = [Served(1.9, 99, 99), Served(2.9, 30, 10), Served(19.9, 20, 5), Served(20.9, 99, 99)]
    fleet = FleetRecord(10, lost_leases=[7.0, 8.0], connections=[-3.0, 2.5, 3.0, 21.0])
    measured = run(load(), served=served, fleet=fleet, lease=LeaseRecord(30))
    assert [each.of(measured) for each in fleet_measures.MEASURES] == [0, 2, 5, 0.2, 1.5]
    assert fleet_measures.CONNECTIONS.of(run(load())) is None


def test_each_clients_watch_is_audited_by_itself_and_may_end_behind():
    first, second, third = [n for n in range(100) if sender(PUT, n, 10) == 0][:3]
    other = next(n for n in range(first + 1, 100) if sender(PUT, n, 10))
    calls = [put(number, 3.0) for number in (first, second, third, other)]

    def watching(*numbers):
        return run(calls, watched=[WatchEvent(3.1, number, number + 2) for number in numbers])

    assert audit_events(watching(other, first).recording).wrong == 0
    assert WORST_EVENT_DELAY.of(watching(other, first)) == pytest.approx(17, abs=0.01)
    assert audit_events(watching(first, third).recording).lost == 1
    assert audit_events(watching(second, other, first).recording).reordered == 1


def test_the_recordings_of_a_fleets_processes_add_up():
    one = Recording([put(0, 1)], watched=[], latest_start=0.1, fleet=FleetRecord(4, [9], [3]))
    events, fleet = [WatchEvent(2, 1, 5)], FleetRecord(4, [8], [1, 4])
    other = Recording([put(1, 2)], watched=events, latest_start=3, stale_reads=1, fleet=fleet)
    assert merged([one, other]) == replace(
        other, calls=[put(0, 1), put(1, 2)], fleet=FleetRecord(4, [8, 9], [1, 3, 4])
    )


@pytest.mark.parametrize(("late_seconds", "is_valid"), [(1.5, True), (2.5, False)])
def test_a_starved_fleet_is_invalid_but_one_that_causes_an_election_is_not(late_seconds, is_valid):
    scenario = Scenario("hang", "Hang", workload=Workload(clients=10))
    results = Results([run(load(), latest_start=late_seconds)])
    checked = without_invalid(results, scenario, Leadership("m2", "m2", None, 20.0))
    assert bool(checked.outcomes) == is_valid


def test_a_fleet_stops_once_a_tenth_of_its_requests_have_started_late():
    job, stopped = Job([], "", seconds=3600, every_ms=1000, clients=10), asyncio.Event()
    loop = OpenLoop(None, every_seconds=1, selects=lambda _: False)
    loop.late_starts = 361
    asyncio.run(send_requests([loop], time.monotonic(), job, stopped))
    assert stopped.is_set()
