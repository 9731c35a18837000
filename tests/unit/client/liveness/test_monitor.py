"""The numbered rules of the liveness monitor."""

from itertools import pairwise

import pytest

from etcd_pinwheel.balancers import Failure
from etcd_pinwheel.client.liveness.budget import Budget
from etcd_pinwheel.client.liveness.limits import (
    CHECK_SECONDS,
    PATIENCE_SECONDS,
    PROMPT_SECONDS,
    TRIAL_SECONDS,
)
from tests.support.balancers.routing import LOCAL_READ, MEMBERS, RANGE, READ, WRITE, A, B, C
from tests.support.client.monitored import (
    CORRUPT,
    HEALTHY,
    LEARNER,
    NO_LEADER,
    Monitored,
    times,
)

ROUND = 20.0
"""The default ``probe_interval``."""


def busy(urls=MEMBERS, **safeguards):
    """Return a client with savings."""
    client = Monitored(urls, **safeguards)
    client.load(seconds=2)
    return client


def hang(client, url, info=READ, **arguments):
    """Leave a request on a member until it is late."""
    client.set(url, is_hung=True)
    client.send(url, info, **arguments)
    client.run(0.1)
    return client


def test_a_healthy_cluster_causes_no_work():
    client = Monitored()
    client.load(seconds=3 * ROUND, every=1)
    assert (client.checks, client.ejections, client.avoided) == ([], [], ())
    assert not client.holds_write()


# Rule 1: suspicion


@pytest.mark.parametrize(
    ("info", "avoided"), [(READ, (A,)), (WRITE, (A,)), (LOCAL_READ, (A,)), (RANGE, ())]
)
def test_only_a_small_request_can_be_late(info, avoided):
    assert hang(busy(), A, info).avoided == avoided


@pytest.mark.parametrize(
    ("failure", "avoided"),
    [
        (Failure.NOT_SENT, (A,)),
        (Failure.BROKEN, (A,)),
        (Failure.UNAVAILABLE, (A,)),
        (Failure.REFUSED, ()),
        (Failure.CANCELLED, ()),
    ],
)
def test_only_a_members_own_failure_makes_it_suspect(failure, avoided):
    client = busy()
    client.set(A, health=NO_LEADER)
    client.send(A, failure=failure)
    client.run(0.1)
    assert client.avoided == avoided


def test_a_short_deadline_proves_nothing():
    """clientv3 on grpc 1.7 switched on any exceeded deadline, however short."""
    assert hang(busy(), A, timeout=0.005).avoided == ()


def test_a_streams_report_makes_its_connection_suspect():
    client = busy()
    client.set(A, is_hung=True)
    client.doubt(A)
    assert client.avoided == (A,)


def test_no_suspect_is_avoided_unless_another_connection_is_trusted():
    client = busy()
    for url in MEMBERS:
        hang(client, url)
    assert client.avoided == ()


def test_a_distant_member_is_not_late():
    client = busy()
    client.set(A, seconds=0.1)
    client.load()
    client.send(A)
    client.run(0.09)
    assert (client.avoided, client.ejections) == ((), [])


def test_a_serializable_response_does_not_clear_a_partitioned_member():
    client = busy()
    client.set(A, has_quorum=False)
    client.send(A)
    client.load(A, info=LOCAL_READ)
    assert client.avoided == (A,)


def test_the_worst_endpoint_is_listed_last():
    client = hang(busy((*MEMBERS, "d")), B)
    client.connect(A, is_learner=True)
    client.load("d")
    assert hang(client, C).avoided == (C, B, A)


# Rule 2: evidence


def test_a_silent_member_is_ejected_once_soon_after_another_responds():
    client = hang(busy(), A)
    client.run(3)
    assert not client.ejected
    client.load(B, seconds=2 * PROMPT_SECONDS)
    assert client.ejected == [A]
    client.load(B, seconds=2 * CHECK_SECONDS, every=1)
    assert len(client.ejections) == 1


def test_a_response_to_an_earlier_request_is_no_evidence():
    client = hang(busy(), B)
    hang(client, A).set(B, is_hung=False)
    client.run(3)
    assert not client.ejections


def test_a_serializable_response_is_no_evidence_against_a_write():
    client = hang(busy(), A, WRITE)
    client.load(B, info=LOCAL_READ, seconds=3)
    assert not client.ejections


def test_a_member_that_responds_just_after_another_stays():
    client = hang(busy(), A)
    client.load(B, seconds=PROMPT_SECONDS / 2, every=0.025)
    client.set(A, is_hung=False)
    client.load(B)
    assert (client.ejections, client.avoided) == ([], ())


@pytest.mark.parametrize(("has_responded", "ejected"), [(True, []), (False, [A])])
def test_a_paused_client_reads_its_responses_before_it_ejects(has_responded, ejected):
    client = hang(busy(), A)
    client.load(B, seconds=0.05)
    client.pause(1)
    client.set(A, is_hung=not has_responded)
    client.run(0.1)
    assert [url for _, url in client.ejections] == ejected


def test_a_client_that_is_always_late_still_ejects():
    client = hang(busy(), A)
    client.load(B, seconds=0.05)
    client.pause(1)
    client.pause(1)
    assert client.ejected == [A]


@pytest.mark.parametrize("seconds", [0.5, 2, 4])
def test_an_election_ejects_no_member(seconds):
    client = busy()
    client.set(has_quorum=False)
    client.doubt(A)
    client.load(seconds=seconds, every=0.25)
    client.set(has_quorum=True)
    client.load()
    assert (client.ejections, client.avoided) == ([], ())


def test_an_overload_ejects_no_member():
    client = busy()
    for url, seconds in {A: 1.0, B: 1.4, C: 1.8}.items():
        client.set(url, seconds=seconds)
    client.load(seconds=30, every=0.5)
    assert not client.ejections


# Rule 3: search


def test_nothing_is_checked_unless_something_waits():
    client = hang(busy(), A)
    client.run(4)
    assert not client.checks


@pytest.mark.parametrize("make", [busy, Monitored], ids=["busy", "idle"])
def test_a_search_finds_the_evidence_and_ends(make):
    client = hang(make(), A)
    client.doubt(A)
    client.run(1)
    assert client.ejected == [A]
    count = len(client.checks)
    assert count <= 3
    client.run(3)
    assert len(client.checks) == count


def test_a_search_checks_one_connection_after_another():
    client = busy()
    client.set(is_hung=True)
    client.doubt(A)
    client.run(CHECK_SECONDS - 1)
    assert sorted(url for _, url in client.checks) == list(MEMBERS)
    assert min(b - a for a, b in pairwise(times(client.checks))) >= PROMPT_SECONDS


def test_a_search_without_savings_slows_down():
    client = Monitored()
    client.set(health=NO_LEADER)
    client.doubt(A)
    client.run(60)
    assert len(client.checks) <= 60 / TRIAL_SECONDS + 5


@pytest.mark.parametrize(("seconds_left", "count"), [(float("inf"), 0), (3, 2)])
def test_only_a_lease_searches_without_a_budget(seconds_left, count):
    client = Monitored()
    while client.budget.allows(client.now):
        pass
    client.set(is_hung=True)
    client.doubt(A, seconds_left)
    client.run(0.9)
    assert len(client.checks) == count


# Rule 4: holding


def lose_leader(client, *, is_killed):
    client.set(has_quorum=False)
    if is_killed:
        client.disconnect(A)
    else:
        hang(client, A, WRITE)
    return client


@pytest.mark.parametrize("is_killed", [True, False], ids=["killed", "hung"])
@pytest.mark.parametrize("make", [busy, Monitored], ids=["busy", "idle"])
def test_writes_wait_for_an_election(make, is_killed):
    client = lose_leader(make(), is_killed=is_killed)
    for _ in range(15):
        assert client.holds_write()
        client.run(0.1)
    client.set(has_quorum=True)
    client.run(0.01)
    assert not client.holds_write()


@pytest.mark.parametrize("is_killed", [True, False], ids=["killed", "hung"])
def test_losing_a_follower_holds_writes_for_one_check(is_killed):
    client = lose_leader(busy(), is_killed=is_killed)
    client.set(has_quorum=True)
    client.holds_write()
    client.run(0.002)
    assert not client.holds_write()


@pytest.mark.parametrize("seconds", range(25, 45, 4))
def test_an_ejected_member_that_regains_a_quorum_first_releases_writes(seconds):
    client = hang(busy(), A)
    client.load(B, C)
    assert client.ejected == [A]
    client.set(is_hung=False, has_quorum=False)
    client.set(A, has_quorum=True, health=NO_LEADER, seconds=PATIENCE_SECONDS + 1)
    client.doubt(B)
    client.doubt(C)
    client.run(seconds)
    assert client.holds_write()
    client.set(A, health=HEALTHY, seconds=0.001)
    client.run(PATIENCE_SECONDS + 1)
    assert not client.holds_write()


def test_a_response_from_before_the_loss_does_not_release_writes():
    client = busy()
    client.send(B)
    client.run(0.0005)
    lose_leader(client, is_killed=True).run(0.01)
    assert client.holds_write()


def test_a_late_serializable_read_holds_no_write():
    assert not hang(busy(), A, LOCAL_READ).holds_write()


@pytest.mark.parametrize("is_killed", [True, False], ids=["killed", "hung"])
def test_only_a_lost_connection_holds_writes_if_the_budget_allows_no_check(is_killed):
    client = lose_leader(Monitored(), is_killed=is_killed)
    while client.budget.allows(client.now):
        pass
    assert client.holds_write() is is_killed


@pytest.mark.parametrize("failure", [Failure.UNAVAILABLE, Failure.BROKEN], ids=["member", "proxy"])
def test_a_members_error_pays_for_a_check_but_a_proxys_does_not(failure, monkeypatch):
    client = busy()
    monkeypatch.setattr(Budget, "allows", lambda *_: False)
    client.set(seconds=1)
    client.monitor.failed(client.members[A].liveness, failure, client.now)
    assert client.holds_write() is (failure is Failure.UNAVAILABLE)


def test_an_ejected_members_check_does_not_replace_a_paid_one(monkeypatch):
    client = hang(busy(), A, timeout=0.5)
    client.load(B, C)
    assert client.ejected == [A]
    assert client.members[A].liveness.is_checking
    monkeypatch.setattr(Budget, "allows", lambda *_: False)
    client.set(has_quorum=False)
    client.disconnect(B)
    assert client.holds_write()


@pytest.mark.parametrize("is_killed", [True, False], ids=["killed", "hung"])
def test_only_a_lost_connection_holds_writes_on_a_slow_cluster(is_killed):
    client = busy()
    client.set(seconds=0.5)
    client.load()
    lose_leader(client, is_killed=is_killed).run(3)
    assert client.holds_write() is is_killed


def test_holding_can_be_turned_off():
    assert not lose_leader(busy(leader_aware=False), is_killed=True).holds_write()


def test_a_lone_learner_gets_the_write_so_that_the_caller_sees_its_error():
    client = Monitored([A])
    client.connect(A, is_learner=True)
    assert not client.holds_write()


# Rule 5: recovery


def test_a_request_in_flight_is_the_check():
    client = hang(busy(), A)
    client.load(B, seconds=4)
    assert (client.ejected, client.checks) == ([A], [])
    client.load(B, seconds=2)
    assert len(times(client.checks, A)) == 1, "the request has timed out"


@pytest.mark.parametrize("seconds", [1, 10, 50])
def test_a_member_returns_as_soon_as_it_responds(seconds):
    client = hang(busy(), A)
    client.load(B, seconds=seconds, every=0.1)
    assert client.ejected == [A]
    client.set(A, is_hung=False)
    client.load(B, seconds=2.5, every=0.1)
    assert (client.ejected, client.avoided) == ([], ())


def test_a_member_stays_out_while_it_is_much_slower_than_the_others():
    client = busy()
    client.set(A, seconds=3.0)
    client.send(A)
    client.load(B, seconds=20, every=0.1)
    assert (client.ejected, len(client.ejections)) == ([A], 1)


def test_a_quiet_client_checks_a_failing_member_at_growing_intervals():
    client = Monitored()
    client.set(A, health=NO_LEADER)
    client.send(A, failure=Failure.UNAVAILABLE)
    client.load(B, seconds=100, every=4)
    intervals = [b - a for a, b in pairwise(times(client.checks, A))]
    assert len(intervals) <= 12
    assert intervals[-1] == pytest.approx(ROUND, abs=0.1)


def test_a_learner_serves_only_serializable_reads_until_it_is_promoted():
    client = busy()
    client.connect(C, is_learner=True)
    client.load(C, info=LOCAL_READ)
    assert (client.avoided, client.avoided_locally) == ((C,), ())
    client.set(C, health=HEALTHY)
    client.run(ROUND)
    assert client.avoided == ()


# Rule 6: routine


@pytest.mark.parametrize(
    ("has_streams", "safeguards", "per_round"),
    [(False, {}, 0.5), (True, {}, 1), (True, {"stream_check_interval": 0}, 0.5)],
    ids=["unused", "streams", "streams without checks"],
)
def test_an_unused_connection_gets_routine_checks(has_streams, safeguards, per_round):
    client = Monitored([A], **safeguards)
    client.set(has_movable_streams=has_streams)
    client.run(60 * ROUND)
    count = len(client.checks) + len(client.probes)
    assert 0.8 * 60 * per_round <= count <= 60 * per_round


def test_the_rounds_of_a_fleet_are_spread():
    clients = [Monitored([A], seed=seed) for seed in range(20)]
    for client in clients:
        client.run(3 * ROUND)
    first = [times(client.checks)[0] for client in clients]
    assert max(first) - min(first) > ROUND / 10


def test_a_routine_check_finds_a_lagging_member_that_serves_streams():
    client = Monitored()
    client.set(A, has_movable_streams=True, has_quorum=False)
    client.run(1.2 * ROUND + 1)
    assert client.ejected == [A]


@pytest.mark.parametrize("finding", [CORRUPT, LEARNER], ids=["corrupt", "learner"])
def test_a_probe_ejects_an_unfit_member_although_it_responds(finding):
    client = Monitored()
    client.set(A, health=finding)
    client.load(seconds=8 * ROUND, every=2)
    assert (client.ejected, len(client.ejections)) == ([A], 1)
    assert len(times(client.probes, B)) == 1
    client.set(A, health=HEALTHY)
    client.run(ROUND + 1)
    assert not client.ejected
