"""The load that thousands of health_aware clients add to a busy cluster.

Slower members stand in for the size of the fleet: the clients times the slowness.
"""

from functools import partial

import pytest

from benchmarks.client.fleet import freezes, watchers
from benchmarks.client.fleet.run import FAULTS, Fleet, simulate
from etcd_pinwheel.server_stub.faults import ALL, Fault, Kind
from etcd_pinwheel.testing import Capacity

pytestmark = [pytest.mark.usefixtures("default_transport"), pytest.mark.timeout(900)]

SMALL_MEMBER = Capacity(
    cores=1, request_seconds=0.0003, local_request_seconds=0.0001, handshake_seconds=0.0005
)
"""It serves 3,300 requests per second, so the requests of 10,000 clients keep five 30% busy."""
busy_fleet = partial(Fleet, capacity=SMALL_MEMBER)


def run(name, fleet, policy="health_aware"):
    return simulate(policy, name, FAULTS[name], fleet)


def failures_after(found, seconds):
    return sum(found.failures[int(found.repaired_at + seconds) :])


@pytest.mark.parametrize("fault", ["restart", "partition from peers"])
def test_a_recovered_member_gets_few_checks_and_its_share_of_requests(fault):
    found = run(fault, busy_fleet(seed=7))
    assert found.rate_before(found.checks) < 0.2 * found.fleet.clients
    assert found.peak_checks_after_recovery < 0.5 * found.fleet.clients
    assert found.seconds_until_even is not None
    assert found.seconds_until_even <= 15


@pytest.mark.parametrize("fault", ["partition from clients", "partition from peers"])
def test_each_client_learns_of_a_fault_from_one_or_two_requests(fault):
    found = run(fault, Fleet(clients=300, slowness=1, seed=7, seconds_after=5))
    lost = found.picks[0][int(found.injected_at) + 1 : int(found.repaired_at)]
    assert sum(lost) < 1.5 * found.fleet.clients
    # Half of these quiet clients have yet to try that member. Those that do must not fail.
    assert lost[-1] < 0.5 * found.fleet.even_picks
    assert found.failed < 0.001 * found.calls


def test_a_simultaneous_start_and_a_restart_cause_no_lasting_overload():
    """The requests take 60% of the members' capacity, and a member's handshakes take 10 s."""
    late_failures = calls = 0
    for seed in (7, 8, 9):
        fleet = busy_fleet(500, slowness=40, seed=seed, seconds_after=35)
        found = run("restart", fleet)
        assert found.failed < 0.02 * found.calls, seed
        assert found.held[0][-1] == fleet.clients, seed
        assert sum(found.retries[45:50]) < 0.02 * 5 * 5 * fleet.even_picks, seed
        checks = sum(sum(each[-5:]) for each in found.checks)
        assert checks < 0.3 * 5 * 5 * fleet.even_picks, seed
        late_failures, calls = late_failures + failures_after(found, 5), calls + found.calls
    # These hit the few clients that reconnect just before the storm, so one seed says little
    assert late_failures < 0.002 * calls


@pytest.mark.parametrize(("stall_seconds", "limit_seconds"), [(2, 40), (10, 80)])
def test_a_busy_fleet_recovers_from_a_stall_of_all_members(stall_seconds, limit_seconds):
    """To each client, the backlog looks like an outage."""
    fleet = busy_fleet(400, slowness=50, seed=7, start_seconds=30, seconds_after=limit_seconds + 5)
    found = simulate("health_aware", "stall", Fault(Kind.PAUSE, ALL, 40, stall_seconds), fleet)
    assert failures_after(found, limit_seconds) < 0.001 * found.calls


@pytest.mark.parametrize(
    "fleet", freezes.frozen_fleets(Fleet()), ids=lambda each: f"{each.slowness:g}-seed{each.seed}"
)
def test_a_large_fleet_recovers_from_a_freeze_within_ten_seconds(fleet):
    seconds = simulate("health_aware", "freeze", freezes.FAULT, fleet).seconds_until_recovered
    assert seconds is not None
    assert seconds <= 10


@pytest.mark.parametrize("seed", [8, 10, 12, 15])
def test_no_request_fails_although_the_writes_exceed_the_leaders_capacity(seed):
    fleet = busy_fleet(400, slowness=50, seed=seed, start_seconds=30, seconds_after=30)
    found = simulate("health_aware", "none", Fault(Kind.DELAY, at=20, latency=0), fleet)
    assert found.failed == 0


def test_held_writes_do_not_all_go_to_the_new_leader():
    fleet = busy_fleet(1000, slowness=10, seed=7)
    found = run("leader restart", fleet)
    seconds = list(zip(*found.picks[1:], strict=True))[int(found.elected_at) :]
    released = max(seconds[:2], key=sum)  # the election may end just before a second does
    assert released[-1] < 0.3 * sum(released)
    assert max(found.picks[-1]) < fleet.max_picks
    assert found.failed < 0.05 * run("leader restart", fleet, "round_robin").failed


def test_stream_checks_stay_within_their_rate_and_back_off_under_overload():
    idle, _, slow = watchers.watching_fleets(busy_fleet(clients=200, slowness=50, seed=7))
    found = [simulate("health_aware", "", watchers.FAULT, each) for each in (idle, slow)]
    usual, overloaded = (each.rate_before(each.checks) for each in found)
    # The watch's member gets a check every interval, and the others every second one
    assert 0.5 * idle.clients < usual <= idle.clients * (1 + (idle.members - 1) / 2)
    assert overloaded < slow.members * slow.max_picks
    assert [row[-1] != "never" for row in watchers.watchers_table(found).rows] == [True, True]
