"""The effect of a scenario's cluster, workload and faults, in virtual time with seed 0."""

import pytest

from etcd_pinwheel import AsyncClient
from etcd_pinwheel.benchmarks.failover import faults, measures
from etcd_pinwheel.benchmarks.failover.audit import violations
from etcd_pinwheel.benchmarks.failover.clients import HEALTH_AWARE, PINNED_MULTI, ROUND_ROBIN
from etcd_pinwheel.benchmarks.failover.scenario import Scenario
from etcd_pinwheel.benchmarks.failover.schema import with_options
from etcd_pinwheel.benchmarks.failover.simulated import run_simulated
from etcd_pinwheel.server_stub.faults import Fault, Kind
from tests.support.effort import first_in_gate

pytestmark = pytest.mark.usefixtures("default_transport")


def run_all(scenario, clients, **options):
    scenario = with_options(scenario, {"rate": 10, **options})
    results = run_simulated(scenario, clients, seed=0, repeat=0)
    assert results.missing == []
    assert not any(violations(each.recording) for each in results.outcomes)
    return results.outcomes


def run(*timeline, client=ROUND_ROBIN, **options):
    return run_all(Scenario("test", "Test", timeline), [client], **options)[0]


def serving(outcome, start, end):
    return {call.member for call in outcome.calls() if not call.error and start < call.ended < end}


@pytest.mark.sampled(cases=1)
@pytest.mark.parametrize(("ratio", "puts"), [(0, 0), (0.2, 12), (1, 60)])
def test_the_workload_sets_the_requests(ratio, puts, monkeypatch):
    sizes, real_put = set(), AsyncClient.put

    def put(self, key, value, **options):
        sizes.add(len(value))
        return real_put(self, key, value, **options)

    monkeypatch.setattr(AsyncClient, "put", put)
    outcome = run(members=5, rate=20, duration=3, write_ratio=ratio, value_size=1000)
    assert (len(outcome.calls("put")), len(outcome.calls()), sizes) == (puts, 60, {1000})
    assert len(serving(outcome, 0, 3)) == 5


@pytest.mark.sampled(cases=1)
@pytest.mark.parametrize("via", ["dns", "load-balancer"])
def test_behind_one_address_only_health_aware_escapes_a_hung_member(via):
    outcomes = run_all(faults.HANG.sustained(), [ROUND_ROBIN, HEALTH_AWARE], via=via, auth=True)
    stuck, escaped = measures.FAILURE_RATE.values(outcomes)
    assert (stuck, escaped < 5) == (100, True)


def test_behind_a_grpc_balancer_only_health_aware_saves_the_reads():
    clients = [ROUND_ROBIN, HEALTH_AWARE]
    outcomes = run_all(faults.HANG.sustained(), clients, via="grpc-balancer", write_ratio=0)
    unlucky, retried = measures.FAILURE_RATE.values(outcomes)
    assert (15 < unlucky < 50, retried <= 2) == (True, True)


@pytest.mark.slow
def test_every_client_of_a_load_balancer_starts_on_the_member_that_will_fail():
    for outcome in run_all(faults.HANG_LOAD_BALANCER, [ROUND_ROBIN, HEALTH_AWARE], rate=50):
        assert serving(outcome, 0, 2) == {outcome.faulted}


@pytest.mark.sampled(cases=1)
@pytest.mark.parametrize(
    "kind", [Kind.KILL, Kind.STOP, Kind.PAUSE, Kind.PARTITION, Kind.BLACK_HOLE]
)
def test_a_member_recovers_only_when_its_last_fault_ends(kind):
    outcome = run(Fault(kind, "m1", 1, 2), Fault(kind, "m1", 2, 4), duration=14)
    assert serving(outcome, 3, 6) == {"m2", "m3"}
    assert "m1" in serving(outcome, 6, 14)


@pytest.mark.slow
@pytest.mark.parametrize("kind", first_in_gate(Kind.KILL, Kind.PAUSE, Kind.PARTITION))
def test_a_rolling_restart_does_not_repair_another_fault(kind):
    outcome = run(Fault(kind, at=1), Fault(Kind.ROLLING_RESTART), members=5)
    other, *restarts = outcome.injections
    running = [name for name in outcome.members if kind != Kind.KILL or [name] != other.members]
    assert [each.members[0] for each in restarts] == running
    assert serving(outcome, 1.1, outcome.seconds) == {*outcome.members} - {*other.members}
    assert 3 <= outcome.seconds - restarts[-1].ended < 4


@pytest.mark.slow
def test_roles_are_resolved_when_each_fault_begins():
    move, kill, first, second = run(
        Fault(Kind.MOVE_LEADER, at=1),
        Fault(Kind.KILL, "leader", 2),
        *2 * [Fault(Kind.BLACK_HOLE, at=5)],
        members=5,
    ).injections
    assert kill.members == move.members
    assert len({*kill.members, *first.members, *second.members}) == 3


@pytest.mark.sampled(cases=1)
@pytest.mark.parametrize("members", [3, 4])
@pytest.mark.parametrize("target", ["minority", "majority"])
def test_only_a_majority_costs_the_quorum_and_the_cluster_recovers(target, members):
    outcome = run(Fault(Kind.KILL, target, duration=4), members=members, client=HEALTH_AWARE)
    assert bool(serving(outcome, 2.1, 6)) == (target == "minority")
    assert serving(outcome, 8, 9)


@pytest.mark.sampled(cases=1)
@pytest.mark.parametrize("kind", [Kind.SLOW_DISK, Kind.DELAY, Kind.STALL])
def test_a_degraded_member_is_slow_until_the_fault_ends(kind):
    outcome = run(Fault(kind, duration=3, latency=0.2), client=PINNED_MULTI)
    slow = [call.due for call in outcome.calls() if call.seconds > 0.1]
    assert 2 <= min(slow) < 4 <= max(slow) < 5.5


def test_a_stall_of_all_members_pauses_them_together_for_its_latency():
    outcome = run(Fault(Kind.STALL, "all", duration=4, latency=0.9))
    assert not any(call.error for call in outcome.calls())
    assert not any(serving(outcome, second + 0.01, second + 0.89) for second in range(2, 6))
    assert all(serving(outcome, second + 0.9, second + 1) for second in range(2, 6))


def test_a_transfer_that_another_fault_prevents_is_reported():
    outcome = run(Fault(Kind.KILL, "all", 1), Fault(Kind.MOVE_LEADER))
    assert outcome.injections[1].error


def test_zones_add_latency():
    (outcome,) = run_all(faults.ZONES_FAR_LEADER, [HEALTH_AWARE], duration=4)
    assert min(call.seconds for call in outcome.calls("put")) > 0.06


@pytest.mark.slow
def test_a_fault_during_an_election_waits_for_the_new_leader():
    first, second = run(*(Fault(Kind.KILL, "leader", at) for at in (2, 2.5)), members=5).injections
    assert first.members != second.members
