"""health_aware: scenarios that get worse without one particular heuristic."""

from dataclasses import replace
from types import SimpleNamespace

import pytest

from etcd_pinwheel.balancers import (
    CallOverdue,
    CandidateConnected,
    CheckQuorum,
    CloseCandidates,
    Connected,
    Disconnected,
    DoneInfo,
    EndpointsChanged,
    FailedOver,
    Failure,
    FindLeader,
    Health,
    Identity,
    OpenCandidate,
    PickInfo,
    Probe,
    Probed,
    ProposalDropped,
    QuorumChecked,
    StreamsChanged,
)
from tests.support.balancers.routing import (
    LOCAL_READ,
    MEMBERS,
    READ,
    WRITE,
    A,
    B,
    C,
    Routing,
    id_of,
    spread,
)

RANGE = PickInfo(READ.kind)
LEADERLESS = Health(serving=True, has_leader=False)
SILENT = Health(serving=False, has_leader=False, answered=False)


def warm(*kinds, **arguments):
    client = Routing(**arguments)
    client.load(*kinds or (WRITE, READ))
    client.actions.clear()
    return client


def slow_down(client, info, seconds, members=MEMBERS):
    client.cluster.extra.update({(each, info.kind): seconds for each in members})


def pick_at(client, member, info=READ):
    """Start a request on a member. It stays in flight until the test reports its outcome."""
    others = [each for each in MEMBERS if each != member]
    assert client.balancer.pick_for(info, client.now, others) == member


def end(client, member, outcome):
    client._execute(client.balancer.done_for(member, outcome, client.now))


def targets(client, kind):
    return [action.endpoint for _, action in client.actions if isinstance(action, kind)]


def status(client, member):
    return client.balancer.standings(client.now)[member]


# Latency and load


def test_a_burst_is_spread_evenly():
    client = warm()
    counts = spread([client.start(READ) for _ in range(300)])
    assert all(98 <= counts[each] <= 102 for each in MEMBERS)


def test_a_hung_member_does_not_stay_the_fastest_while_the_others_are_slow():
    client = Routing(round_trips=dict.fromkeys(MEMBERS, 0.2))
    client.load(READ, seconds=3)
    slow_down(client, READ, 0.15, [A, C])
    client.load(READ, seconds=1)
    client.cluster.silent.add(B)
    client.load(READ, seconds=0.52)
    assert spread(client.load(READ, seconds=0.24))[B] <= 2


def test_retries_take_turns_while_no_member_has_a_leader():
    client = warm(zones={A: "here", B: "there", C: "there"}, zone="here")
    for each in MEMBERS:
        client.report(Probed(each, LEADERLESS))
    tried = []
    for _ in range(9):
        tried.append(client.balancer.pick_for(RANGE, client.now, tried))
        end(client, tried[-1], DoneInfo(RANGE, Failure.UNAVAILABLE, 0.001))
    assert tried == tried[:3] * 3


def test_a_quiet_client_gives_up_on_a_far_member_after_a_few_reads():
    client = Routing(round_trips={C: 0.03})
    assert spread(client.load(READ, seconds=90, every=3))[C] <= 2


def test_one_slow_first_response_does_not_rule_out_a_near_member():
    client = warm()
    client.report(Disconnected(B))
    client.run(130)
    client.report(Connected(B, Identity(1, id_of(B), seconds=0.5)))
    client.load(READ, seconds=2)
    assert spread(client.load(READ))[B] > 4


def test_a_quiet_client_keeps_spreading_reads_while_all_members_queue():
    client = Routing(round_trips={A: 0.001, B: 0.005, C: 0.005})
    client.run(100)  # the probes measure the distances
    for member in MEMBERS:
        for _ in range(10):
            pick_at(client, member, LOCAL_READ)
            client.run(0.02)
            end(client, member, DoneInfo(LOCAL_READ, None, client.cluster.round_trips[member]))
    slow_down(client, READ, 0.1)
    assert set(spread(client.load(READ, seconds=60, every=3))) == {A, B, C}


def test_long_reads_do_not_make_a_member_suspect():
    client = Routing()
    slow_down(client, RANGE, 0.6)
    client.load(RANGE, seconds=20, every=0.25)
    assert sum(status(client, each).ejections for each in MEMBERS) <= 3


def test_a_learner_that_lags_gets_no_more_serializable_reads():
    client, request = Routing(), replace(LOCAL_READ, min_revision=9)
    client.report(Probed(C, Health(serving=True, learner=True)))
    pick_at(client, C, request)
    end(client, C, DoneInfo(request, None, 0.001, SimpleNamespace(member_id=3, revision=1)))
    client.report(Connected(A))  # any event updates the pools
    assert C not in spread([client.start(LOCAL_READ) for _ in range(30)])


# Retries


def test_a_retry_prefers_a_late_leader_to_the_member_that_has_ignored_it():
    client = warm(endpoints=(A, B))
    pick_at(client, A, RANGE)
    pick_at(client, B)
    client.run(0.1)
    assert client.balancer.pick_for(READ, client.now, [B]) == A


def test_a_retry_prefers_an_ejected_member_to_one_that_keeps_it_waiting():
    client = warm(READ)
    client.report(FailedOver(C, Failure.UNAVAILABLE))
    client.cluster.silent.add(C)
    client.report(Probed(C, SILENT))
    pick_at(client, A)
    pick_at(client, B)
    client.run(0.1)
    assert client.balancer.pick_for(READ, client.now, [A, B]) == C


# Probes


def test_a_timeout_does_not_add_a_probe_to_the_load():
    client = warm()
    pick_at(client, B)
    client.run(1)
    end(client, B, DoneInfo(READ, Failure.TIMED_OUT, 1))
    assert not targets(client, Probe)


def test_slow_responses_do_not_trigger_probes_of_an_ejected_member():
    client = Routing()
    for _ in range(8):  # its own timer backs off to probe_interval
        client.report(Probed(C, LEADERLESS))
    slow_down(client, READ, 0.5)
    client.load(READ, seconds=10, every=0.2)
    assert C not in targets(client, Probe)


@pytest.mark.parametrize("problem", [{"learner": True}, {"corrupt": True}])
def test_a_check_ejects_a_learner_or_a_corrupt_member(problem):
    client = Routing()
    client.cluster.silent.add(B)
    client.report(StreamsChanged(B, 1))
    while not targets(client, CheckQuorum):
        client.run(0.01)
    client.report(QuorumChecked(B, Health(serving=True, **problem)))
    assert client.drained == [B]


def test_a_leader_is_never_ejected_as_lagging():
    client = Routing()
    client.report(Probed(B, Health(serving=True, applied_index=5000)))
    client.run(10)
    client.report(Probed(A, Health(serving=True, applied_index=7, leads=True)))
    assert not status(client, A).ejections


# The leader


def finish_write(client, member, seconds, failure=None):
    pick_at(client, member, WRITE)
    client.run(seconds)
    end(client, member, DoneInfo(WRITE, failure, seconds))
    client.load(READ, seconds=0.2)


def leader_share(client):
    client.run(3)  # the latencies expire
    return spread([client.start(WRITE) for _ in range(300)])[A] / 300


def test_the_first_writes_to_a_distant_cluster_are_not_held():
    client = Routing(round_trips=dict.fromkeys(MEMBERS, 0.1))
    client.load(WRITE, seconds=0.2)
    assert not targets(client, CheckQuorum)


def test_writes_are_no_longer_held_once_one_has_been_as_slow():
    client = warm(WRITE, endpoints=[A])
    slow_down(client, WRITE, 0.4)
    client.load(WRITE, seconds=0.5, every=0.5)
    client.load(WRITE, seconds=0.3, every=0.1)
    assert not targets(client, CheckQuorum)


def test_a_search_starts_with_a_member_that_seems_healthy():
    client = warm()
    pick_at(client, B, RANGE)
    client.run(0.1)
    for _ in range(10):
        client.report(Connected(A))
        client.report(Disconnected(A))
        client.start(WRITE)
        client.run(0.005)
    assert set(targets(client, CheckQuorum)) == {C}


def test_a_held_write_checks_a_responsive_leader_first():
    client = warm()
    for _ in range(10):
        pick_at(client, B)
        client.run(0.05)
        client.load(WRITE, seconds=0.04)
        end(client, B, DoneInfo(READ, Failure.CANCELLED, 0.09))
    assert targets(client, CheckQuorum) == [A] * 10


def test_a_search_widens_slowly_after_a_slow_response():
    client = Routing()
    slow_down(client, READ, 0.7)
    client.load(READ, seconds=1, every=1)
    client.report(Disconnected(A))
    client.load(WRITE, seconds=1, every=1)
    assert len(targets(client, CheckQuorum)) == 1


def test_a_member_that_fails_checks_quickly_does_not_hide_an_ejected_one():
    client = warm(READ)
    client.cluster.silent = set(MEMBERS)
    client.report(Probed(C, LEADERLESS))
    client.report(Disconnected(A))
    client.start(WRITE)
    for _ in range(20):
        client.report(QuorumChecked(B, LEADERLESS))
        client.run(0.02)
    assert C in targets(client, CheckQuorum)


def test_the_leader_is_looked_up_again_after_a_restore_that_repeats_its_term():
    client = warm()
    client.report(Disconnected(A))
    client.cluster.leader = B
    client.report(Connected(A, Identity(1, id_of(A))))
    client.load(WRITE)
    assert set(spread(client.load(WRITE))) == {B}


def test_writes_do_not_concentrate_on_the_leader_during_an_overload():
    client = warm()
    slow_down(client, WRITE, 0.6)
    client.load(WRITE, seconds=5, every=1)
    assert spread(client.load(WRITE, seconds=90, every=3))[A] < 15


@pytest.mark.parametrize("write", [(A, 0.4), (B, 0.6), (A, 3, Failure.TIMED_OUT)])
def test_a_quiet_client_leaves_the_leader_after_one_very_slow_write(write):
    client = warm()
    client.run(3)
    finish_write(client, *write)
    assert leader_share(client) < 0.45


def test_writes_stay_with_a_slow_leader_if_followers_are_no_faster():
    client = warm()
    for member in [A, *[B, C] * 4]:
        client.run(3)
        finish_write(client, member, 0.1)
    assert leader_share(client) > 0.9


def test_the_writes_of_a_lone_member_do_not_make_replicated_ones_look_slow():
    client = warm(endpoints=[A])
    client.report(EndpointsChanged(MEMBERS))
    for member in (B, C):
        client.report(Connected(member, Identity(1, id_of(member))))
    slow_down(client, WRITE, 0.06)
    client.load(WRITE, seconds=3, every=0.5)
    assert set(spread(client.load(WRITE, seconds=10, every=0.5))) == {A}


def test_a_busy_client_returns_to_a_leader_in_another_zone_within_seconds():
    client = warm(zones={B: "here"}, zone="here")
    slow_down(client, WRITE, 0.6)
    client.load(WRITE, seconds=3, every=1)
    client.cluster.extra.clear()
    client.load(WRITE, seconds=10, every=0.8)
    assert set(spread(client.load(WRITE))) == {A}


def test_a_leader_is_not_ejected_for_the_writes_that_it_rejects_during_a_transfer():
    client = warm()
    for _ in range(3):
        assert client.balancer.pick_for(WRITE, client.now) == A
        client.balancer.done_for(A, DoneInfo(WRITE, Failure.UNAVAILABLE, 0.001), client.now)
        client.report(ProposalDropped(A))
    assert not status(client, A).ejections


# Streams


def watching():
    client = Routing(stream_check_interval=1.0)
    client.report(StreamsChanged(B, 1))
    return client


def test_streams_stay_on_a_member_that_responds_just_after_a_healthy_peer():
    client = watching()
    slow_down(client, READ, 0.3, [B])
    client.run(2)
    assert len(targets(client, CheckQuorum)) == 2
    assert not client.drained


def test_slowly_rising_latency_causes_no_search():
    client = watching()
    for seconds in (0.01, 0.1, 0.3, 0.9):
        client.cluster.round_trips = dict.fromkeys(MEMBERS, seconds)
        checks = len(targets(client, CheckQuorum))
        while len(targets(client, CheckQuorum)) == checks:
            client.run(0.01)
        client.run(seconds)
    assert set(targets(client, CheckQuorum)) == {B}


def test_a_first_check_that_spans_an_outage_does_not_delay_the_next():
    client = watching()
    client.cluster.silent = set(MEMBERS)
    client.run(9)
    client.cluster.silent = set()
    client.run(0.2)
    client.cluster.silent = {B}
    client.run(3)
    assert client.drained == [B]


# Candidates


def stalled(seconds, on_candidate=lambda client: None):
    """Return the number of candidates that an overdue call on the only endpoint causes."""
    client = Routing([A])
    client.cluster.silent.add(A)
    pick_at(client, A, RANGE)
    for _ in range(round(seconds / 0.05)):
        before = len(targets(client, OpenCandidate))
        client.report(CallOverdue(A))
        client.run(0.05)
        if len(targets(client, OpenCandidate)) > before:
            on_candidate(client)
    return len(targets(client, OpenCandidate))


def test_candidates_slow_down_although_no_member_accepts_them():
    assert stalled(2) >= 6
    assert stalled(10) <= 10
    assert 5 <= stalled(120) - stalled(60) <= 8


def test_an_election_behind_a_load_balancer_costs_one_candidate():
    def reach_another_member(client):
        client.report(CandidateConnected(A, Identity(1, id_of(B))))

    assert stalled(1.5, reach_another_member) == 1


def is_candidate_closed(client, member):
    """Let a call stall until the next candidate, which reaches that member."""
    client.actions.clear()
    for _ in range(100):
        client.run(0.05)
        client.report(CallOverdue(A))
        if targets(client, OpenCandidate):
            break
    client.report(CandidateConnected(A, Identity(1, id_of(member))))
    return bool(targets(client, CloseCandidates))


@pytest.mark.parametrize(
    ("seconds", "reached", "closed"),
    [
        pytest.param(1, [A, B, C], [True, True, False], id="third_member"),
        pytest.param(1, [A, A, A, A], [True, True, True, False], id="no_other_member"),
        pytest.param(1, [C, A], [False, False], id="earlier_candidate_is_waiting"),
        pytest.param(31, [A], [False], id="expired"),
    ],
)
def test_candidates_avoid_a_member_that_was_recently_left(seconds, reached, closed):
    client = Routing([A])
    client.cluster.silent.add(A)
    pick_at(client, A, RANGE)
    assert not is_candidate_closed(client, B)
    client.report(Disconnected(A))
    client.report(Connected(A, Identity(1, id_of(B))))
    client.run(seconds)
    assert [is_candidate_closed(client, each) for each in reached] == closed


def test_a_slow_link_causes_no_candidates():
    client = Routing([A], round_trips={A: 0.6})
    client.load(READ, seconds=2, every=2)
    pick_at(client, A, RANGE)
    client.report(CallOverdue(A))
    client.run(0.5)
    client.report(CallOverdue(A))
    assert targets(client, CheckQuorum) == [A]
    assert not targets(client, OpenCandidate)


def rejected(client, seconds):
    """Return the number of candidates that a member causes by rejecting every request."""
    client.actions.clear()
    for _ in range(round(seconds / 0.05)):
        pick_at(client, A, RANGE)
        end(client, A, DoneInfo(RANGE, Failure.UNAVAILABLE, 0.001))
        client.run(0.05)
    return len(targets(client, OpenCandidate))


def test_candidates_are_quick_again_after_the_client_has_been_idle():
    client = Routing([A])
    rejected(client, 10)
    client.run(60)
    assert rejected(client, 1.5) >= 4


def stall_bulky_write(client, seconds, reached=A):
    """Let a bulky write stall on a member that passes checks. Return the number of candidates."""
    client.actions.clear()
    for _ in range(round(seconds / 0.05)):
        before = len(targets(client, OpenCandidate))
        client.report(CallOverdue(A, is_bulky=True))
        if len(targets(client, OpenCandidate)) > before:
            client.report(CandidateConnected(A, Identity(1, id_of(reached))))
        client.run(0.05)
    return len(targets(client, OpenCandidate))


def test_a_stalled_bulky_write_keeps_a_candidate_although_checks_pass():
    client = Routing([A])
    assert stall_bulky_write(client, 1, reached=B) == 1
    assert not targets(client, CloseCandidates)


def test_stalled_bulky_writes_cause_six_candidates_in_three_seconds():
    assert stall_bulky_write(Routing([A]), 2.9) == 6


def test_a_stalled_bulky_write_causes_no_candidate_on_a_slow_cluster():
    client = Routing([A], round_trips={A: 0.6})
    client.load(READ, seconds=2, every=1)
    assert stall_bulky_write(client, 0.5) == 0


@pytest.mark.parametrize(
    ("check_seconds", "has_moved", "is_kept"),
    [(0.001, False, True), (0.6, False, False), (0.001, True, False)],
    ids=["slow_disk", "overload", "earlier_member"],
)
def test_a_timed_out_write_keeps_a_candidate_although_checks_pass(
    check_seconds, has_moved, is_kept
):
    client = Routing([A], round_trips={A: check_seconds})
    pick_at(client, A, WRITE)
    client.run(2)
    if has_moved:
        stall_bulky_write(client, 0.1, reached=B)
        client.report(Disconnected(A))
        client.report(Connected(A, Identity(1, id_of(B))))
    client.run(2)
    client.report(CallOverdue(A))
    client.run(1)
    client.actions.clear()
    end(client, A, DoneInfo(WRITE, Failure.TIMED_OUT, 5))
    client.report(CandidateConnected(A, Identity(1, id_of(C))))
    client.load(READ, seconds=1)
    assert (
        targets(client, OpenCandidate) == [A] and not targets(client, CloseCandidates)
    ) is is_kept


def test_a_hung_member_collects_few_abandoned_probes():
    client = warm()
    client.cluster.silent.add(B)
    client.load(READ, seconds=30, every=0.1)
    assert 0 < targets(client, Probe).count(B) <= 5


def test_the_leader_is_not_looked_up_while_writes_are_slow():
    client = Routing()
    slow_down(client, WRITE, 0.6)
    client.load(WRITE, seconds=5, every=1)
    assert not targets(client, FindLeader)


def test_routine_probes_wait_while_the_members_are_slow():
    client = Routing()
    slow_down(client, LOCAL_READ, 0.5)
    client.load(LOCAL_READ, seconds=32, every=1)
    assert not targets(client, Probe)
    client.load(LOCAL_READ, seconds=40, every=1)
    assert set(targets(client, Probe)) == set(MEMBERS)


def test_a_check_that_outlasts_its_members_partition_does_not_slow_the_next_search():
    client = watching()
    client.cluster.silent = {B}
    client.run(5)
    client.cluster.silent = set()
    client.run(0.1)
    client.cluster.silent = set(MEMBERS)
    client.actions.clear()
    client.report(Disconnected(A))
    client.load(WRITE, seconds=0.6, every=0.6)
    assert set(targets(client, CheckQuorum)) == {B, C}
