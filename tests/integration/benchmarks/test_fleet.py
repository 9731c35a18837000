"""The simulated fleet: it is deterministic, and shows the known weaknesses of each policy."""

from __future__ import annotations

from pathlib import Path

import pytest

from benchmarks.client.fleet import __main__ as command
from benchmarks.client.fleet import timelines
from benchmarks.client.fleet.members import (
    ELECTION_SECONDS,
    ROUND_TRIP_SECONDS,
    SERVICE_SECONDS,
    Clock,
    Member,
)
from benchmarks.client.fleet.run import FAULTS, Fault, Fleet, Outcome, Run
from benchmarks.client.fleet.tables import callers_table, members_table, overview
from benchmarks.client.fleet.watchers import watchers_table, watching_fleets
from etcd_pinwheel.client.balancing import BUILT_IN

SMALL = Fleet(clients=300, seed=7)
RESTART, FROM_CLIENTS, FROM_PEERS, LEADER_RESTART = FAULTS
_simulated: dict[tuple[str, str], Outcome] = {}


def outcome(policy: str, fault: object) -> Outcome:
    """The outcome of a policy under a fault; each is simulated once."""
    chosen = next(each for each in FAULTS if each is fault)
    key = policy, chosen.name
    if key not in _simulated:
        _simulated[key] = Run(policy, chosen, SMALL).simulate()
    return _simulated[key]


def faulted_picks(found: Outcome) -> list[int]:
    """Picks of the faulted member, by second, from well after the fault until it is undone."""
    return found.picks[0][int(found.struck_at) + 10 : int(found.undone_at)]


# Clock and members


def test_the_clock_keeps_order() -> None:
    clock, seen = Clock(), list[tuple[str, float]]()
    clock.at(2.0, lambda: seen.append(("late", clock.now)))
    clock.at(1.0, lambda: clock.at(1.0, lambda: seen.append(("then", clock.now))))
    clock.at(1.0, lambda: seen.append(("first", clock.now)))
    clock.run(1.5)
    assert seen == [("first", 1.0), ("then", 1.0)]
    assert clock.now == 1.5
    clock.run(3.0)
    assert seen[2:] == [("late", 2.0)]


def test_a_member_serves_one_after_the_other() -> None:
    member = Member("m")
    answers = [member.response_seconds(5.0, 0.01) for _ in range(3)]
    assert answers == pytest.approx([ROUND_TRIP_SECONDS + 0.01 * n for n in (1, 2, 3)])
    assert member.response_seconds(6.0, 0.01) == pytest.approx(ROUND_TRIP_SECONDS + 0.01)


# The runs


@pytest.mark.parametrize("policy", list(BUILT_IN))
@pytest.mark.slow
def test_a_run_is_the_same_each_time(policy: str) -> None:
    again = Run(policy, RESTART, SMALL).simulate()
    assert again == outcome(policy, RESTART)
    other = Run(policy, RESTART, Fleet(clients=300, seed=8)).simulate()
    assert other.picks != again.picks


@pytest.mark.parametrize("policy", list(BUILT_IN))
def test_every_call_ends(policy: str) -> None:
    """When the faults are long over, no call is left waiting."""
    run = Run(policy, FROM_CLIENTS, SMALL)
    found = run.simulate()
    assert found.calls > 0.9 * SMALL.clients * SMALL.calls_per_second * (run.seconds - 12)
    settled = run.clock.now - 5.0
    for client in run.clients:
        waiting = [
            *client._waiting,
            *(c for line in client._connections.values() for c in line.calls),
        ]
        assert all(call.started > settled for call in waiting)


@pytest.mark.parametrize(
    ("policy", "each"), [("pinned_multi", 5), ("pinned_single", 1), ("round_robin", 5)]
)
def test_connections_are_those_of_the_generation(policy: str, each: int) -> None:
    assert outcome(policy, RESTART).connections_before == each * SMALL.clients


def test_health_aware_keeps_one_connection_for_each_endpoint() -> None:
    assert outcome("health_aware", RESTART).connections_before == 5 * SMALL.clients


@pytest.mark.parametrize("policy", ["pinned_multi", "pinned_single"])
def test_pins_do_not_come_back_to_a_member_that_was_restarted(policy: str) -> None:
    found = outcome(policy, RESTART)
    assert found.seconds_until_even is None
    assert sum(found.picks[0][int(found.undone_at) + 5 :]) == 0


@pytest.mark.parametrize("policy", ["round_robin", "health_aware"])
def test_the_load_is_even_again_after_a_restart(policy: str) -> None:
    even = outcome(policy, RESTART).seconds_until_even
    assert even is not None
    assert even <= 12


def test_round_robin_goes_on_calling_a_member_without_a_quorum() -> None:
    """The known weakness: these calls cannot be served."""
    found = outcome("round_robin", FROM_PEERS)
    assert min(faulted_picks(found)) > 0.5 * SMALL.even_picks
    assert found.failed > 0.03 * found.calls


@pytest.mark.parametrize("fault", [FROM_CLIENTS, FROM_PEERS], ids=lambda fault: fault.name)
def test_each_health_aware_client_learns_of_a_fault_by_one_or_two_calls(fault: object) -> None:
    """Clients that call rarely learn late, but lose few calls."""
    found = outcome("health_aware", fault)
    lost = sum(found.picks[0][int(found.struck_at) + 1 : int(found.undone_at)])
    assert lost < 1.5 * SMALL.clients
    assert faulted_picks(found)[-1] < 0.25 * SMALL.even_picks
    assert found.failed < 0.4 * outcome("round_robin", fault).failed


def test_probes_are_no_load() -> None:
    """More probes of 10,000 clients kept five members overloaded, although all probes timed out."""
    found = outcome("health_aware", RESTART)
    assert found.probes_before < 0.2 * SMALL.clients
    assert max(max(each) for each in found.probes[1:]) < 0.2 * SMALL.clients


def test_slow_members_stand_for_more_clients() -> None:
    member = Member("m", slowness=10.0)
    assert member.response_seconds(5.0, 0.01) == pytest.approx(ROUND_TRIP_SECONDS + 0.1)


@pytest.mark.parametrize("fault", [RESTART, FROM_PEERS], ids=lambda fault: fault.name)
@pytest.mark.slow
def test_a_member_that_is_back_gets_few_probes(fault: Fault) -> None:
    """Stands for ten thousand clients."""
    found = Run("health_aware", fault, Fleet(clients=1000, slowness=10.0, seed=7)).simulate()
    assert found.seconds_until_even is not None
    assert found.seconds_until_even <= 15
    assert found.peak_probes_after_recovery < 0.5 * found.fleet.clients


def simulate_until_calm(run, seconds):
    """Return the outcome, and the failures from that many seconds after the fault's end."""
    before = []
    run.clock.at(run.undone_at + seconds, lambda: before.append(run.tally.failed))
    found = run.simulate()
    return found, found.failed - before[0]


def test_a_simultaneous_start_and_a_restart_cause_no_lasting_overload() -> None:
    """Stands for 20,000 clients whose calls take 60 % of the members' capacity."""
    late_failures = calls = 0
    for seed in (7, 8, 9):
        # The run outlasts the first routine probes of the connections that were postponed
        fleet = Fleet(clients=500, slowness=40.0, seed=seed, seconds_after=35)
        found, late = simulate_until_calm(Run("health_aware", RESTART, fleet), 5)
        assert found.failed < 0.02 * found.calls, seed
        assert sum(found.retries[45:50]) < 0.02 * 5 * 5 * fleet.even_picks, seed
        probes = sum(sum(each[-5:]) for each in found.probes)
        assert probes < 0.3 * 5 * 5 * fleet.even_picks, seed
        late_failures, calls = late_failures + late, calls + found.calls
    # These hit the few clients that reconnect just before the storm, so one seed says little
    assert late_failures < 0.002 * calls


@pytest.mark.parametrize(
    ("stall_seconds", "limit_seconds"), [(2, 40), pytest.param(10, 80, marks=pytest.mark.slow)]
)
def test_a_busy_fleet_recovers_from_a_stall_of_all_members(stall_seconds, limit_seconds):
    """To each client, the backlog looks like an outage, so it sends checks and retries."""

    def stall(run):
        for member in run.members:
            member.response_seconds(run.clock.now, stall_seconds / member.slowness)

    fleet = Fleet(
        clients=400,
        slowness=50.0,
        seed=7,
        start_seconds=30,
        struck_at=40,
        seconds_after=limit_seconds + 5,
    )
    run = Run("health_aware", Fault("stall", stall, lambda _: None, stall_seconds), fleet)
    found, late = simulate_until_calm(run, limit_seconds)
    assert late < 0.001 * found.calls


@pytest.mark.parametrize(
    "seed", [8, *(pytest.param(n, marks=pytest.mark.slow) for n in (10, 12, 15))]
)
def test_no_call_fails_although_the_writes_exceed_the_leaders_capacity(seed):
    fleet = Fleet(clients=400, slowness=50.0, seed=seed, start_seconds=30, seconds_after=30)
    calm = Fault("none", lambda _: None, lambda _: None, 0)
    assert Run("health_aware", calm, fleet).simulate().failed == 0


@pytest.mark.slow
def test_held_writes_do_not_all_go_to_the_new_leader():
    fleet = Fleet(clients=1000, slowness=10.0, seed=7)
    found = Run("health_aware", LEADER_RESTART, fleet).simulate()
    elected = int(found.struck_at + ELECTION_SECONDS)
    released = [picks[elected] for picks in found.picks]
    assert released[-1] < 0.3 * sum(released)
    assert max(found.picks[-1]) < 1 / (SERVICE_SECONDS * fleet.slowness)
    assert found.failed < 0.05 * Run("round_robin", LEADER_RESTART, fleet).simulate().failed


@pytest.mark.slow
def test_stream_checks_stay_within_their_rate_and_back_off_under_overload():
    fleets = watching_fleets(Fleet(clients=200, slowness=50.0, seed=7))
    idle, _, slow = [Run("health_aware", FROM_PEERS, each).simulate() for each in fleets]
    assert 0.5 * 200 < idle.checks_before <= 200
    assert slow.checks_before < 5 / (SERVICE_SECONDS * slow.fleet.slowness)
    assert len(watchers_table([idle, slow]).rows) == 2


def test_tables_have_a_row_for_each_run() -> None:
    outcomes = [outcome(policy, RESTART) for policy in BUILT_IN]
    assert [len(table(outcomes).rows) for table in (callers_table, members_table, overview)] == [
        len(BUILT_IN)
    ] * 3


def test_workers_do_not_need_the_main_module():
    """Only a forked worker has it, and Python 3.14 no longer forks by default."""
    assert command.simulate.__module__ != command.__name__


def test_pictures_are_drawn(tmp_path: Path) -> None:
    drawn = timelines.draw(tmp_path, [outcome(policy, RESTART) for policy in BUILT_IN])
    assert [each.name for each in drawn] == [
        "fleet-picks.svg",
        "fleet-connections.svg",
        "fleet-added.svg",
    ]
    for path in drawn:
        assert all(f">{policy}<" in path.read_text() for policy in BUILT_IN)
