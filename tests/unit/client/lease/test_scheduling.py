"""Many leases against a simulated etcd that handles each stream's renewals serially."""

from itertools import cycle
from random import Random

import pytest

from etcd_pinwheel.client.errors import ClientClosed, Unauthenticated
from etcd_pinwheel.client.lease.keep_alive import MAX_STREAMS
from etcd_pinwheel.client.lease.renewal import LossReason, Renewal
from etcd_pinwheel.protos.errors import AUTH_FAILED, INVALID_AUTH_TOKEN
from tests.support.client.serial_server import Simulation


def busy() -> Simulation:
    """Return a client whose 100 leases of 10 s need several streams, in the middle of a backlog."""
    simulation = Simulation(service_seconds=0.1)
    simulation.keep(100, 10)
    simulation.run(7.0)
    assert len(simulation.streams) > 3
    return simulation


def test_2000_leases_behind_a_follower_survive_a_broken_connection() -> None:
    """They are granted at once, and the connection breaks just as they are due."""
    simulation = Simulation(service_seconds=0.02)
    renewals = simulation.keep(2000, 10)
    simulation.run(3.7)
    simulation.cut()
    simulation.run(0.01)
    simulation.sent.clear()
    simulation.run(10.5)
    assert not simulation.losses
    assert simulation.abandoned == 0
    assert len(set(simulation.sent)) == len(renewals)


def test_few_leases_keep_one_stream() -> None:
    simulation = Simulation(service_seconds=0.02)
    simulation.keep(20, 10)
    simulation.run(5.0)
    simulation.cut()
    simulation.run(15.0)
    assert not simulation.losses
    assert simulation.peak_streams == 1


def test_a_fast_member_needs_one_stream_for_many_leases() -> None:
    simulation = Simulation(service_seconds=0.0002, one_way_seconds=0.005)
    simulation.keep(1000, 10)
    simulation.run(5.0)
    assert len(simulation.sent) == 2000
    assert simulation.peak_streams == 1


def test_the_earliest_deadline_is_renewed_first() -> None:
    simulation = Simulation()
    ttls = Random(1).sample(range(100, 200), 30)
    renewals = [simulation.keep(1, ttl)[0] for ttl in ttls]
    simulation.run(1.0)
    assert simulation.sent == [each.lease_id for each in sorted(renewals, key=lambda r: r.deadline)]


def test_short_leases_and_single_renewals_overtake_a_backlog_of_long_leases() -> None:
    simulation = Simulation(service_seconds=0.05)
    simulation.keep(500, 600)
    simulation.keep(3, 2)
    simulation.run(1.0)
    once = Renewal(simulation.grant(600), None, once=True)
    simulation.add(once)
    simulation.run(1.0)
    assert once.renewed_ttl_seconds == 600
    simulation.run(28.0)
    assert not simulation.losses
    assert simulation.abandoned == 0
    assert simulation.peak_streams <= 2, "the long leases can wait"


@pytest.mark.parametrize(("hung_seconds", "max_streams"), [(8, 2), (13, 4), (18, 8)])
def test_rivals_get_more_frequent_as_the_deadline_nears(hung_seconds, max_streams):
    simulation = Simulation()
    simulation.keep(1, 30)
    simulation.run(10.0 - 0.1)
    simulation.hang()
    simulation.hangs = lambda: simulation.now < 10 + hung_seconds
    simulation.run(hung_seconds)
    assert simulation.opened <= max_streams
    simulation.run(30.0)
    assert not simulation.losses


def test_a_rejected_token_is_no_denial():
    token, password = (
        Unauthenticated(each.text, code=each.code) for each in (INVALID_AUTH_TOKEN, AUTH_FAILED)
    )
    assert LossReason.after(token) is LossReason.UNANSWERED
    assert LossReason.after(password) is LossReason.DENIED


def test_a_short_lease_sets_the_pace_of_leaving_a_hung_member() -> None:
    """The long leases fill the window, so the short one is never sent there."""
    simulation = Simulation()
    simulation.keep(50, 600)
    simulation.run(0.1)
    simulation.hang()
    simulation.keep(1, 3)
    simulation.run(5.0)
    assert not simulation.losses
    assert simulation.abandoned == 1


def test_requests_behind_a_suddenly_slow_stream_are_sent_on_others() -> None:
    """The leader moves away while the window is wide open."""
    simulation = Simulation(service_seconds=0.0001)
    simulation.keep(500, 10)
    simulation.run(3.35)
    simulation.service_seconds = 0.1
    simulation.run(12.0)
    assert not simulation.losses
    assert simulation.abandoned == 0


def test_a_hung_member_is_left_although_new_streams_reach_it_again() -> None:
    simulation = busy()
    simulation.hang()
    simulation.hangs = cycle([False, True, False]).__next__
    simulation.run(15.0)
    assert not simulation.losses
    assert simulation.abandoned == 1


def test_leases_that_need_every_stream_survive_a_hung_member() -> None:
    simulation = Simulation(service_seconds=0.3)
    simulation.keep(400, 10, over_seconds=2)
    simulation.run(9.0)
    simulation.hang()
    simulation.run(15.0)
    assert not simulation.losses


def test_a_freeze_of_a_fast_member_leaves_few_streams() -> None:
    simulation = Simulation(service_seconds=0.0002)
    simulation.keep(1000, 10)
    simulation.run(1.0)
    simulation.paused_until = simulation.now + 6
    simulation.run(7.0)
    assert not simulation.losses
    assert simulation.opened <= 5


def test_idle_extra_streams_on_a_hung_member_are_not_relied_on() -> None:
    simulation = busy()
    for renewal in simulation.renewals[1:]:
        simulation.do(simulation.machine.remove(renewal, LossReason.REVOKED, simulation.now))
    simulation.run(1.0)
    simulation.hang()
    while not simulation.abandoned:
        simulation.run(0.1)
    simulation.run(0.5)
    assert simulation.renewals[0].deadline > simulation.now + 9


def test_an_election_costs_no_lease_and_opens_only_rivals_while_it_lasts() -> None:
    simulation = busy()
    peak = simulation.peak_streams
    simulation.paused_until = simulation.now + 2.5
    simulation.run(2.5)
    assert simulation.peak_streams <= peak + 2
    simulation.run(12.0)
    assert not simulation.losses


@pytest.mark.parametrize("misses", [0, 5, 7])
def test_a_lease_survives_although_a_proxy_keeps_choosing_the_hung_member(misses: int) -> None:
    simulation = Simulation()
    simulation.keep(1, 10)
    simulation.run(1.0)
    simulation.hang()
    simulation.hangs = iter([True] * misses + [False]).__next__
    simulation.run(30.0)
    assert not simulation.losses
    assert list(simulation.streams) == [0]


def test_streams_that_a_limit_holds_back_cost_no_lease() -> None:
    simulation = Simulation(service_seconds=0.1)
    simulation.hangs = lambda: len(simulation.streams) >= 3
    simulation.keep(130, 10)
    simulation.run(20.0)
    assert not simulation.losses
    assert simulation.abandoned == 0


def test_denied_leases_do_not_starve_the_others() -> None:
    """They soon have the earliest deadlines, and each one ends a stream."""
    simulation = busy()
    simulation.denied = set(range(1, 101, 4))
    simulation.run(15.0)
    assert simulation.losses == {LossReason.DENIED: 25}
    assert {each.lease_id for each in simulation.renewals if each.loss} == simulation.denied


def test_streams_are_closed_when_they_are_no_longer_needed() -> None:
    simulation = busy()
    simulation.service_seconds = 0.001
    simulation.run(22.0)
    assert list(simulation.streams) == [0]
    assert not simulation.losses


def test_a_steady_load_keeps_its_streams() -> None:
    simulation = Simulation(service_seconds=0.1)
    simulation.keep(100, 10, over_seconds=3.3)
    simulation.run(25.0)
    opened = simulation.opened
    simulation.run(25.0)
    assert simulation.opened == opened
    assert not simulation.losses


def test_the_number_of_streams_is_limited() -> None:
    simulation = Simulation(service_seconds=0.4)
    simulation.keep(400, 10)
    simulation.run(8.0)
    assert simulation.peak_streams == MAX_STREAMS


@pytest.mark.parametrize("closes", [True, False])
def test_no_extra_stream_outlives_the_leases(closes: bool) -> None:
    simulation = busy()
    if closes:
        simulation.do(simulation.machine.close(ClientClosed("closed")))
    for renewal in simulation.renewals:
        simulation.do(simulation.machine.remove(renewal, LossReason.REVOKED, simulation.now))
    assert list(simulation.streams) == ([] if closes else [0])
