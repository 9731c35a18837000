"""The cluster ID check: which endpoints may serve a client."""

import pickle

import pytest

from etcd_pinwheel import Config, ConfigError, ConnectionLost, Endpoint, NotSent, WrongCluster
from etcd_pinwheel.client.balancing import BUILT_IN
from etcd_pinwheel.client.channel.checks.identity import MemberList
from etcd_pinwheel.client.operations import kv
from etcd_pinwheel.protos import rpcs
from etcd_pinwheel.protos.errors import Code
from etcd_pinwheel.protos.etcdserverpb import StatusRequest
from tests.support.client.fake_members import (
    OURS,
    THEIRS,
    URLS,
    A,
    B,
    C,
    FakeMembersHarness,
    Member,
)

KINDS = {
    "o": lambda: Member(OURS),
    "t": lambda: Member(THEIRS),
    "x": lambda: Member(0xCCC),
    "s": lambda: Member(THEIRS, listed=(A,), revision=7),
    "w": lambda: Member(THEIRS, listed=(A,)),
    "-": lambda: Member(is_up=False),
    "h": lambda: Member(accepts=False),
}
"""Ours, theirs, a third cluster, a single member with data, a wiped one, down, and hung."""


def world_of(letters, **arguments):
    return FakeMembersHarness(
        {url: KINDS[letter]() for url, letter in zip(URLS, letters, strict=False)}, **arguments
    )


def clusters(harness):
    return {harness.run(kv.put, "k", "v").header.cluster_id for _ in range(30)}


@pytest.mark.parametrize(
    ("letters", "winner"),
    [("too", OURS), ("ott", THEIRS), ("t--", THEIRS), ("-o", OURS), ("hoh", OURS), ("hoo", OURS)],
)
def test_at_startup_the_endpoints_that_respond_decide(letters, winner):
    assert clusters(world_of(letters)) == {winner}


def test_a_majority_does_not_wait_for_a_hung_endpoint():
    assert world_of("hoo").ready == [B, C]


def test_a_stranger_that_responds_first_does_not_win():
    harness = world_of("thh")
    harness.wait(0.3)
    assert harness.ready == []
    harness.members[B].accepts = harness.members[C].accepts = True
    assert clusters(harness) == {OURS}


@pytest.mark.parametrize("letters", ["ot", "ot-", "oth", "otx"])
def test_a_tie_is_an_error_that_names_the_clusters(letters):
    harness = world_of(letters)
    with pytest.raises(WrongCluster, match="different clusters") as caught:
        harness.run(kv.put, "k", "v")
    assert caught.value.reasons[A] == "belongs to cluster aaa"
    assert caught.value.reasons[B] == "belongs to cluster bbb"
    # An endpoint that has not responded yet may break the tie, so the call waits for it
    assert (caught.value.elapsed_seconds < 1) is ("h" not in letters)
    assert harness.served == []


def test_a_tie_ends_with_a_majority_but_not_with_an_outage():
    harness = world_of("ot-")
    harness.restart(A, Member(is_up=False))
    assert harness.ready == []
    harness.members[A].is_up = harness.members[C].is_up = True
    harness.wait(5)
    assert harness.ready == [A, C]


def test_a_stray_serves_nothing_while_other_endpoints_are_connecting():
    harness = world_of("shh")
    with pytest.raises(WrongCluster, match="may be a wiped member"):
        harness.run(kv.put, "k", "v")
    harness.members[B].accepts = harness.members[C].accepts = True
    assert clusters(harness) == {OURS}
    assert A not in dict(harness.served)


@pytest.mark.parametrize("letters", ["s--", "sh"])
def test_a_single_member_serves_if_the_rest_is_down_or_no_majority(letters):
    assert clusters(world_of(letters)) == {THEIRS}


@pytest.mark.parametrize("letters", ["w--", "w-h", "w-", "wh"])
def test_a_wiped_member_never_serves_without_a_majority(letters):
    harness = world_of(letters)
    harness.wait(60)
    with pytest.raises(WrongCluster, match="may be a wiped member"):
        harness.run(kv.put, "k", "v")


def test_a_wiped_member_serves_once_it_is_restored_under_the_same_id():
    harness = world_of("w--")
    harness.restart(A, KINDS["s"]())
    assert clusters(harness) == {THEIRS}


@pytest.mark.parametrize(("letters", "meanwhile"), [("s--", []), ("t--", [A])])
def test_a_majority_overturns_a_minority_and_a_tie_suspends_a_suspect(letters, meanwhile):
    harness = world_of(letters)
    harness.restart(B, Member())
    assert harness.ready == meanwhile
    harness.restart(C, Member())
    assert harness.ready == [B, C]


def test_a_late_response_from_an_overturned_cluster_is_rejected():
    harness = world_of("t--")
    connection = harness.channel.pool.current[A]
    harness.restart(B, Member())
    harness.restart(C, Member())
    assert not harness.channel.pool.accepts(connection, THEIRS)


def test_endpoints_that_lead_to_one_member_have_one_vote():
    stray = Member(THEIRS, member_id=9)
    assert FakeMembersHarness({A: stray, B: stray, C: Member()}).ready == []
    assert FakeMembersHarness({A: stray, B: stray}).ready == [A, B]


@pytest.mark.parametrize(
    ("listed", "expected"),
    [
        ("abc", True),
        ("abx", True),
        ("xyz", True),
        ("", True),
        ("a", False),
        ("x", False),
        ("axy", False),
    ],
)
def test_a_member_list_is_compared_by_url_if_possible_or_else_by_size(listed, expected):
    members = MemberList(tuple((url,) for url in listed))
    assert members.accounts_for(["a"], ["b", "c"]) is expected


def test_an_endpoint_that_comes_back_as_another_cluster_serves_nothing(logged):
    harness = world_of("ooo")
    harness.restart(B, Member(THEIRS))
    harness.wait(30)
    assert clusters(harness) == {OURS}
    assert harness.channel.reasons() == {B: "belongs to cluster bbb, but the client uses aaa"}
    events = [each for each in logged if each["event"] == "endpoint_in_wrong_cluster"]
    assert [(e["endpoint"], e["cluster_id"], e["expected"]) for e in events] == [(B, "bbb", "aaa")]
    harness.restart(B, Member(OURS))
    assert harness.ready == [A, B, C]


def test_the_replacement_of_an_idle_connection_is_checked_too():
    harness = world_of("ooo")
    harness.members[B] = Member(THEIRS)
    harness.now += 60
    assert clusters(harness) == {OURS}
    assert B not in dict(harness.served)


@pytest.mark.parametrize(
    ("after", "expected"),
    [("tto", OURS), ("tt-", THEIRS), ("ttt", THEIRS), ("t--", None), ("t-", None), ("t", THEIRS)],
)
def test_a_new_id_needs_a_majority_and_no_report_of_the_old_one(after, expected):
    harness = world_of("o" * len(after))
    assert clusters(harness) == {OURS}
    for url, letter in zip(URLS, after, strict=False):
        harness.restart(url, KINDS[letter]())
    if expected is not None:
        assert clusters(harness) == {expected}
    else:
        with pytest.raises(WrongCluster, match="belongs to cluster bbb"):
            harness.run(kv.get, "k")


@pytest.mark.parametrize("policy", BUILT_IN)
@pytest.mark.parametrize("letters", ["tto", "o"])
def test_a_pinned_id_holds_against_any_majority_under_any_policy(policy, letters):
    harness = world_of(letters, cluster_id=OURS, policy=policy)
    assert clusters(harness) == {OURS}
    harness.restart(URLS[len(letters) - 1], Member(THEIRS))
    with pytest.raises(WrongCluster, match="no endpoint belongs to cluster aaa"):
        harness.run(kv.put, "k", "v")


@pytest.mark.parametrize("policy", ["pinned_multi", "pinned_single", "round_robin"])
def test_the_historical_policies_send_no_check(policy):
    harness = world_of("ot", policy=policy)
    harness.run(kv.get, "k")
    assert not any(isinstance(request, rpcs.KV_TXN.request) for _, request in harness.background)


@pytest.mark.parametrize("is_deliberate", [True, False])
def test_only_the_application_can_switch_to_a_minority_of_another_cluster(is_deliberate):
    harness = FakeMembersHarness({A: Member(OURS)})
    assert clusters(harness) == {OURS}
    harness.members |= {B: Member(THEIRS), C: Member(is_up=False)}
    harness.use(B, C, is_deliberate=is_deliberate)
    assert harness.ready == ([B] if is_deliberate else [])


def test_added_endpoints_cannot_outvote_the_one_in_use():
    harness = FakeMembersHarness({A: Member(OURS)})
    assert clusters(harness) == {OURS}
    harness.members |= {B: Member(THEIRS), C: Member(THEIRS)}
    harness.use(A, B, C)
    assert harness.ready == [A]


def test_a_call_addressed_to_a_stranger_reaches_it():
    harness = world_of("oot")
    status = harness.run(lambda caller: caller.at(C, rpcs.MAINTENANCE_STATUS, StatusRequest()))
    assert status.header.cluster_id == THEIRS
    assert clusters(harness) == {OURS}


def test_a_proxy_that_switches_clusters_is_excluded_at_its_first_response():
    harness = world_of("ooo")
    harness.members[A].cluster_id = THEIRS
    assert {harness.run(kv.range_, "k").header.cluster_id for _ in range(30)} == {OURS}
    assert harness.ready == [B, C]
    harness.members[B].cluster_id = THEIRS
    with pytest.raises(ConnectionLost, match="came from another cluster, bbb"):
        clusters(harness)


def test_a_learner_gets_no_first_request():
    harness = FakeMembersHarness({A: Member(is_learner=True), B: Member(), C: Member()})
    clusters(harness)
    assert A not in dict(harness.served)
    assert harness.channel.view()[A].status.reason == "a learner"


@pytest.mark.parametrize(
    "given", [0xCDF818194E3A8C32, "cdf818194e3a8c32", "0xCDF818194E3A8C32", "14841639068965178418"]
)
def test_the_id_may_be_written_as_etcdctl_prints_it(given):
    assert Config(cluster_id=given).cluster_id == 0xCDF818194E3A8C32


@pytest.mark.parametrize("given", [0, -1, 2**64, True, 1.5, "", "prod"])
def test_an_invalid_id_is_rejected(given):
    with pytest.raises(ConfigError, match="cluster_id: must be a 64-bit ID"):
        Config(cluster_id=given)


def test_zones_and_labels_reach_the_balancer_and_survive_tls_and_pickling():
    table = {"url": "a", "zone": "east", "labels": {"rack": "7"}}
    config = Config(endpoints=[table, "b"], zone="east", server_name="etcd")
    assert pickle.loads(pickle.dumps(config)) == config
    harness, seen = FakeMembersHarness({A: Member()}, policy="round_robin"), []
    harness.balancer.update = lambda event, now: seen.append(event) or ()
    harness.channel.set_endpoints(config.endpoints)
    assert seen[0].labels == {"https://a:2379": {"rack": "7", "zone": "east"}}


@pytest.mark.parametrize(
    "given",
    [{"zone": ""}, {"zone": 1}, {"labels": {"a": 1}}, {"labels": {"zone": "a"}}, {"labels": ["a"]}],
)
def test_an_invalid_label_is_rejected(given):
    with pytest.raises(ConfigError) as caught:
        Endpoint("a", **given)
    assert caught.value.field == next(iter(given))


def test_a_lone_endpoint_that_has_not_served_is_checked_when_others_are_added():
    harness = FakeMembersHarness({A: Member(THEIRS)})
    harness.members |= {B: Member(OURS), C: Member(OURS)}
    harness.use(A, B, C)
    assert clusters(harness) == {OURS}
    assert A not in dict(harness.served)


@pytest.mark.parametrize(("blocked_seconds", "error_type"), [(2, WrongCluster), (0.1, NotSent)])
def test_a_call_names_a_tie_that_has_ended_if_it_waited_for_it(blocked_seconds, error_type):
    harness = world_of("ot-")
    harness.wait(1)
    harness.members[C].is_up = True
    while not harness.ready:
        harness.wait(0.01)
    error = NotSent("no token", code=Code.UNAVAILABLE, elapsed_seconds=3 + blocked_seconds)
    explained = harness.channel.guard.explain(error, harness.now + 3)
    assert type(explained) is error_type
    assert explained.text.startswith("no token")
    assert ("different clusters" in explained.text) is (error_type is WrongCluster)
