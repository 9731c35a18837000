"""health_aware: writes go to the leader, and wait while it is in doubt."""

from dataclasses import replace

import pytest

from etcd_pinwheel.balancers import (
    Action,
    CheckQuorum,
    Connected,
    Disconnected,
    DoneInfo,
    Event,
    FailedOver,
    Failure,
    FindLeader,
    Health,
    HealthAware,
    Probe,
    Probed,
    QuorumChecked,
    RequestKind,
)
from tests.support.balancers.routing import LOCAL_READ, READ, WRITE, A, B, C, Routing, spread


def warm(*endpoints, allows_status=True, **arguments):
    client = Routing(endpoints or (A, B, C), **arguments)
    client.cluster.allows_status = allows_status
    client.load(WRITE, READ)
    return client


def lose_leader(client, *, killed):
    """Write through an election that C wins after 1.5 s, and return the writes that failed."""
    client.cluster.leader = None
    client.cluster.silent.add(A)
    if killed:
        client.report(Disconnected(A))
    writes = client.load(WRITE, seconds=1.5)
    client.elect(C)
    writes += client.load(WRITE, seconds=1.5)
    return [each for each in writes if not each.succeeded]


def test_writes_go_to_the_leader_and_reads_to_all_members():
    client = warm()
    requests = client.load(WRITE, READ, LOCAL_READ, seconds=12)
    assert set(spread(requests, WRITE)) == {A}
    for kind in (READ, LOCAL_READ):
        assert min(spread(requests, kind)[each] for each in (A, B, C)) > 60
    assert [url for url, each in client.balancer.standings(client.now).items() if each.leader] == [
        A
    ]
    assert len(client.times_of(FindLeader)) == 1
    assert not client.times_of(CheckQuorum)


def test_a_client_that_only_reads_never_asks_for_the_leader():
    client = Routing()
    client.load(READ)
    client.report(Disconnected(A))
    client.load(READ, LOCAL_READ)
    assert not client.times_of(FindLeader | CheckQuorum)


@pytest.mark.parametrize("allows_status", [True, False])
def test_no_write_is_sent_to_be_lost_after_the_leader_is_killed(allows_status):
    assert lose_leader(warm(allows_status=allows_status), killed=True) == []


@pytest.mark.parametrize("allows_status", [True, False])
@pytest.mark.parametrize("endpoints", [(A, B, C), (B, C), (B,)], ids=["all", "followers", "proxy"])
def test_a_silent_leader_costs_one_write(endpoints, allows_status):
    client = warm(*endpoints, allows_status=allows_status)
    assert len(lose_leader(client, killed=False)) == 1


def test_held_writes_go_to_the_member_that_confirms_and_later_ones_go_to_the_new_leader():
    client = warm()
    client.cluster.leader = None
    client.report(Disconnected(A))
    held = client.load(WRITE, seconds=1.5)
    assert set(spread(held)) == {None}
    first = next(each.endpoint for _, each in client.actions if isinstance(each, CheckQuorum))
    client.elect(winner := B if first == C else C)
    client.run(0.01)
    assert set(spread(held)) == {first}
    client.load(WRITE)
    assert set(spread(client.load(WRITE))) == {winner}


def test_reads_avoid_a_paused_leader_during_the_election():
    client = warm()
    client.cluster.leader = None
    client.cluster.silent.add(A)
    client.load(WRITE, seconds=0.08)
    assert set(spread(client.load(READ))) == {B, C}
    assert client.balancer.pick_for(READ, client.now, [B, C]) == B


@pytest.mark.parametrize("is_noticed", [True, False], ids=["refused", "black hole"])
def test_followers_take_the_writes_if_only_this_client_cannot_reach_the_leader(is_noticed):
    client = warm()
    client.cluster.silent.add(A)
    if is_noticed:
        client.report(Disconnected(A))
    writes = client.load(WRITE, seconds=2)
    assert sum(not each.succeeded for each in writes) == (not is_noticed)
    assert len(client.times_of(CheckQuorum)) <= 2


def test_losing_a_follower_delays_no_write():
    client = warm()
    client.report(Disconnected(B))
    assert client.start(WRITE).endpoint == A


def test_a_response_from_before_the_leader_was_lost_does_not_end_the_doubt():
    client = warm()
    assert client.balancer.pick_for(READ, client.now, [A, C]) == B
    client.loop.now += 0.001
    client.report(Disconnected(A))
    client.balancer.done_for(B, DoneInfo(READ, None, 0.002), client.now + 0.001)
    assert client.balancer.pick_for(WRITE, client.now + 0.001) is None


@pytest.mark.parametrize("failure", [Failure.REFUSED, Failure.UNAVAILABLE, Failure.CANCELLED])
def test_a_request_that_ends_early_raises_no_doubt(failure):
    client = warm()
    endpoint = client.balancer.pick_for(WRITE, client.now)
    client.balancer.done_for(endpoint, DoneInfo(WRITE, failure, 0.001), client.now + 0.001)
    assert client.balancer.pick_for(WRITE, client.now + 10) is not None


def test_a_distant_cluster_raises_no_doubt():
    client = Routing()
    client.cluster.round_trips = dict.fromkeys((A, B, C), 0.3)
    client.load(WRITE, READ, seconds=2)
    client.actions.clear()
    assert set(spread(client.load(WRITE, READ, seconds=5), WRITE)) == {A}
    assert not client.times_of(CheckQuorum)


def test_a_lone_learner_gets_the_write_so_that_the_caller_sees_its_error():
    client = warm(B)
    client.report(Disconnected(B))
    client.report(Connected(B))
    write = client.start(WRITE)
    client.report(QuorumChecked(B, Health(serving=True, learner=True)))
    assert write.endpoint == B


def test_checks_keep_waiting_while_nothing_responds_and_stop_without_waiting_writes():
    client = warm()
    client.cluster.silent |= {A, B, C}
    client.load(WRITE, seconds=60, every=0.5)
    checks = [each for _, each in client.actions if isinstance(each, CheckQuorum)]
    for member in (A, B, C):
        assert [e.timeout_seconds for e in checks if e.endpoint == member] == [20, 20, 20]
    client.give_up()
    client.actions.clear()
    client.run(60)
    assert not client.times_of(CheckQuorum)


@pytest.mark.parametrize("election_seconds", [3.6, 4.0, 4.5])
def test_an_election_that_outlasts_the_first_checks_causes_no_backoff(election_seconds):
    client = warm()
    client.cluster.leader = None
    client.cluster.silent.add(A)
    client.report(Disconnected(A))
    client.load(WRITE, seconds=election_seconds)
    client.elect(C)
    assert any(each.succeeded for each in client.load(WRITE, seconds=1.0))


def test_a_member_that_reports_no_leader_is_checked_again_at_once():
    client = warm(B)
    client.cluster.leader = None
    client.load(WRITE, seconds=0.2)
    client.report(QuorumChecked(B, Health(serving=True, has_leader=False)))
    client.run(0.1)
    assert len(client.times_of(CheckQuorum)) == 2


def test_writes_spill_from_an_overloaded_leader_and_return():
    client = warm()
    client.cluster.extra[A, WRITE.kind] = 0.025
    client.load(WRITE)
    assert spread(client.load(WRITE, seconds=4))[A] < 20
    client.cluster.extra.clear()
    client.load(WRITE, seconds=6)
    assert set(spread(client.load(WRITE))) == {A}


def test_the_leader_gets_its_share_of_the_writes_at_even_intervals():
    client = warm()
    client.cluster.extra[A, WRITE.kind] = 0.6
    client.load(WRITE, seconds=10, every=1)
    client.run(100)  # a third of the share returns
    picks = [client.start(WRITE).endpoint for _ in range(200)]
    assert all(A in picks[start : start + 4] for start in range(len(picks) - 3))


def test_a_quiet_client_returns_slowly_to_an_overloaded_leader():
    client = warm()
    client.cluster.extra[A, WRITE.kind] = 0.6
    assert spread(client.load(WRITE, seconds=800, every=4))[A] < 75


@pytest.mark.parametrize(("seconds", "is_avoided"), [(5, True), (0.01, False)])
def test_only_bulky_writes_keep_avoiding_a_member_after_one_times_out(seconds, is_avoided):
    client, bulky = warm(), replace(WRITE, is_bulky=True)
    assert client.balancer.pick_for(bulky, client.now) == A
    client.run(seconds)
    client.report(Probed(A, Health(serving=True)))
    client.balancer.done_for(A, DoneInfo(bulky, Failure.TIMED_OUT, seconds), client.now)
    client.load(WRITE, seconds=10)
    assert set(spread(client.load(WRITE))) == {A}
    assert (A not in spread(client.load(bulky))) is is_avoided
    client.load(WRITE, seconds=20)
    assert set(spread(client.load(bulky))) == {A}


def test_the_search_waits_for_an_election_after_two_silent_members():
    client = warm()
    client.cluster.silent = {A, B, C}
    client.actions.clear()
    client.load(WRITE, seconds=2, every=0.05)
    first, second, third = client.times_of(CheckQuorum)
    assert second - first <= 0.5
    assert 0.8 <= third - second <= 1


def test_leader_awareness_can_be_turned_off():
    client = warm(leader_aware=False)
    assert set(spread(client.load(WRITE, seconds=2))) == {A, B, C}
    assert len(lose_leader(client, killed=True)) > 30


class Counting(HealthAware):
    """A subclass that knows only the basic interface."""

    picks = dones = 0

    def pick(self, need, now, tried=()):
        picked = super().pick(need, now, tried)
        self.picks += picked is not None
        return picked

    def update(self, event, now):
        assert isinstance(event, Event)
        return super().update(event, now)

    def done(self, endpoint, failure, seconds, now):
        self.dones += 1
        actions = super().done(endpoint, failure, seconds, now)
        assert all(isinstance(each, Action) for each in actions)
        return actions


def test_a_subclass_with_the_basic_methods_sees_every_call_and_fails_over_alike():
    client = warm(make=Counting)
    assert client.balancer.picks == client.balancer.dones == 50
    assert set(spread(client.load(WRITE))) == {A}
    assert lose_leader(client, killed=True) == []


@pytest.mark.parametrize("failure", [Failure.BROKEN, Failure.NOT_SENT])
def test_a_broken_call_raises_the_doubt_before_the_connection_is_reported_lost(failure):
    client = warm()
    assert client.balancer.pick_for(WRITE, client.now) == A
    client.balancer.done_for(A, DoneInfo(WRITE, failure, 0.0), client.now)
    assert client.balancer.pick_for(WRITE, client.now, [A]) is None


def test_another_cluster_in_the_same_term_has_its_own_leader():
    client = warm()
    client.report(Disconnected(A))
    client.cluster.id, client.cluster.leader = 2, C
    client.load(WRITE)
    assert set(spread(client.load(WRITE))) == {C}


def hold_a_write_through_a_long_election():
    client = warm()
    client.cluster.leader = None
    client.report(FailedOver(A, Failure.UNAVAILABLE))
    write = client.start(WRITE)
    client.run(6)
    assert len(client.times_of(CheckQuorum)) == 3
    return client, write


def test_further_rejections_do_not_void_the_checks_that_wait_for_the_election():
    client, write = hold_a_write_through_a_long_election()
    client.report(FailedOver(A, Failure.UNAVAILABLE))
    client.elect(C)
    client.run(0.01)
    assert write.succeeded


@pytest.mark.parametrize("stuck", [A, B, C])
def test_a_member_that_passes_a_void_check_gets_the_next_one(stuck):
    client, write = hold_a_write_through_a_long_election()
    client.report(FailedOver(A, Failure.BROKEN))
    client.report(QuorumChecked(stuck, Health(serving=True, has_leader=False)))
    client.cluster.silent.add(stuck)
    client.elect(A if stuck == C else C)
    client.run(1)
    assert write.sent_at is not None


def test_a_slow_leader_is_not_probed_while_its_write_is_in_flight():
    client = warm()
    client.cluster.extra[A, WRITE.kind] = 0.9
    write = client.start(WRITE)
    client.load(READ)
    assert (write.endpoint, write.succeeded) == (A, True)
    assert client.balancer.standings(client.now)[A].ejections == 1
    assert not client.times_of(Probe)


def test_the_search_widens_slowly_after_a_late_check():
    client = warm()
    client.cluster.extra.update({(e, kind): 4 for e in (A, B, C) for kind in RequestKind})
    client.load(WRITE, seconds=5, every=1)
    assert len(client.times_of(CheckQuorum)) == 3
    client.run(2)
    client.actions.clear()
    client.report(Disconnected(A))
    client.load(WRITE, seconds=3, every=1)
    assert len(client.times_of(CheckQuorum)) == 1
