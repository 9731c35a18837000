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
from tests.support.client.world import OURS, THEIRS, URLS, A, B, C, Member, World

KINDS = {
    "o": lambda: Member(OURS),
    "t": lambda: Member(THEIRS),
    "x": lambda: Member(0xCCC),
    "s": lambda: Member(THEIRS, listed=(A,)),
    "-": lambda: Member(is_up=False),
    "h": lambda: Member(accepts=False),
}
"""Ours, theirs, a third cluster, a stray, down, and hung."""


def world_of(letters, **arguments):
    return World(
        {url: KINDS[letter]() for url, letter in zip(URLS, letters, strict=False)}, **arguments
    )


def clusters(world):
    return {world.run(kv.put, "k", "v").header.cluster_id for _ in range(30)}


@pytest.mark.parametrize(
    ("letters", "winner"),
    [("too", OURS), ("ott", THEIRS), ("t--", THEIRS), ("-o", OURS), ("hoh", OURS), ("hoo", OURS)],
)
def test_at_startup_the_endpoints_that_respond_decide(letters, winner):
    assert clusters(world_of(letters)) == {winner}


def test_a_majority_does_not_wait_for_a_hung_endpoint():
    assert world_of("hoo").ready == [B, C]


def test_a_stranger_that_responds_first_does_not_win():
    world = world_of("thh")
    world.wait(0.3)
    assert world.ready == []
    world.members[B].accepts = world.members[C].accepts = True
    assert clusters(world) == {OURS}


@pytest.mark.parametrize("letters", ["ot", "ot-", "oth", "otx"])
def test_a_tie_is_an_error_that_names_the_clusters(letters):
    world = world_of(letters)
    with pytest.raises(WrongCluster, match="different clusters") as caught:
        world.run(kv.put, "k", "v")
    assert caught.value.reasons[A] == "belongs to cluster aaa"
    assert caught.value.reasons[B] == "belongs to cluster bbb"
    # An endpoint that has not responded yet may break the tie, so the call waits for it
    assert (caught.value.elapsed_seconds < 1) is ("h" not in letters)
    assert world.served == []


def test_a_tie_ends_with_a_majority_but_not_with_an_outage():
    world = world_of("ot-")
    world.restart(A, Member(is_up=False))
    assert world.ready == []
    world.members[A].is_up = world.members[C].is_up = True
    world.wait(5)
    assert world.ready == [A, C]


def test_a_stray_serves_nothing_while_other_endpoints_are_connecting():
    world = world_of("shh")
    with pytest.raises(WrongCluster, match="may be a wiped member"):
        world.run(kv.put, "k", "v")
    world.members[B].accepts = world.members[C].accepts = True
    assert clusters(world) == {OURS}
    assert A not in dict(world.served)


@pytest.mark.parametrize("letters", ["s--", "sh"])
def test_a_single_member_serves_if_the_rest_is_down_or_no_majority(letters):
    assert clusters(world_of(letters)) == {THEIRS}


@pytest.mark.parametrize(("letters", "meanwhile"), [("s--", []), ("t--", [A])])
def test_a_majority_overturns_a_minority_and_a_tie_suspends_a_suspect(letters, meanwhile):
    world = world_of(letters)
    world.restart(B, Member())
    assert world.ready == meanwhile
    world.restart(C, Member())
    assert world.ready == [B, C]


def test_a_late_response_from_an_overturned_cluster_is_rejected():
    world = world_of("t--")
    connection = world.channel.pool.current[A]
    world.restart(B, Member())
    world.restart(C, Member())
    assert not world.channel.pool.accepts(connection, THEIRS)


def test_endpoints_that_lead_to_one_member_have_one_vote():
    stray = Member(THEIRS, member_id=9)
    assert World({A: stray, B: stray, C: Member()}).ready == []
    assert World({A: stray, B: stray}).ready == [A, B]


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
    world = world_of("ooo")
    world.restart(B, Member(THEIRS))
    world.wait(30)
    assert clusters(world) == {OURS}
    assert world.channel.reasons() == {B: "belongs to cluster bbb, but the client uses aaa"}
    events = [each for each in logged if each["event"] == "endpoint_in_wrong_cluster"]
    assert [(e["endpoint"], e["cluster_id"], e["expected"]) for e in events] == [(B, "bbb", "aaa")]
    world.restart(B, Member(OURS))
    assert world.ready == [A, B, C]


def test_the_replacement_of_an_idle_connection_is_checked_too():
    world = world_of("ooo")
    world.members[B] = Member(THEIRS)
    world.now += 60
    assert clusters(world) == {OURS}
    assert B not in dict(world.served)


@pytest.mark.parametrize(
    ("after", "expected"),
    [("tto", OURS), ("tt-", THEIRS), ("ttt", THEIRS), ("t--", None), ("t-", None), ("t", THEIRS)],
)
def test_a_new_id_needs_a_majority_and_no_report_of_the_old_one(after, expected):
    world = world_of("o" * len(after))
    assert clusters(world) == {OURS}
    for url, letter in zip(URLS, after, strict=False):
        world.restart(url, KINDS[letter]())
    if expected is not None:
        assert clusters(world) == {expected}
    else:
        with pytest.raises(WrongCluster, match="belongs to cluster bbb"):
            world.run(kv.get, "k")


@pytest.mark.parametrize("policy", BUILT_IN)
@pytest.mark.parametrize("letters", ["tto", "o"])
def test_a_pinned_id_holds_against_any_majority_under_any_policy(policy, letters):
    world = world_of(letters, cluster_id=OURS, policy=policy)
    assert clusters(world) == {OURS}
    world.restart(URLS[len(letters) - 1], Member(THEIRS))
    with pytest.raises(WrongCluster, match="no endpoint belongs to cluster aaa"):
        world.run(kv.put, "k", "v")


@pytest.mark.parametrize("policy", ["pinned_multi", "pinned_single", "round_robin"])
def test_the_historical_policies_send_no_check(policy):
    world = world_of("ot", policy=policy)
    world.run(kv.get, "k")
    assert not any(isinstance(request, rpcs.KV_TXN.request) for _, request in world.background)


@pytest.mark.parametrize("is_deliberate", [True, False])
def test_only_the_application_can_switch_to_a_minority_of_another_cluster(is_deliberate):
    world = World({A: Member(OURS)})
    assert clusters(world) == {OURS}
    world.members |= {B: Member(THEIRS), C: Member(is_up=False)}
    world.use(B, C, is_deliberate=is_deliberate)
    assert world.ready == ([B] if is_deliberate else [])


def test_added_endpoints_cannot_outvote_the_one_in_use():
    world = World({A: Member(OURS)})
    assert clusters(world) == {OURS}
    world.members |= {B: Member(THEIRS), C: Member(THEIRS)}
    world.use(A, B, C)
    assert world.ready == [A]


def test_a_call_addressed_to_a_stranger_reaches_it():
    world = world_of("oot")
    status = world.run(lambda caller: caller.at(C, rpcs.MAINTENANCE_STATUS, StatusRequest()))
    assert status.header.cluster_id == THEIRS
    assert clusters(world) == {OURS}


def test_a_proxy_that_switches_clusters_is_excluded_at_its_first_response():
    world = world_of("ooo")
    world.members[A].cluster_id = THEIRS
    assert {world.run(kv.range_, "k").header.cluster_id for _ in range(30)} == {OURS}
    assert world.ready == [B, C]
    world.members[B].cluster_id = THEIRS
    with pytest.raises(ConnectionLost, match="came from another cluster, bbb"):
        clusters(world)


def test_a_learner_gets_no_first_request():
    world = World({A: Member(is_learner=True), B: Member(), C: Member()})
    clusters(world)
    assert A not in dict(world.served)
    assert world.channel.view()[A].status.reason == "a learner"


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
    world, seen = World({A: Member()}, policy="round_robin"), []
    world.balancer.update = lambda event, now: seen.append(event) or ()
    world.channel.set_endpoints(config.endpoints)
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
    world = World({A: Member(THEIRS)})
    world.members |= {B: Member(OURS), C: Member(OURS)}
    world.use(A, B, C)
    assert clusters(world) == {OURS}
    assert A not in dict(world.served)


@pytest.mark.parametrize(("blocked_seconds", "error_type"), [(2, WrongCluster), (0.1, NotSent)])
def test_a_call_names_a_tie_that_has_ended_if_it_waited_for_it(blocked_seconds, error_type):
    world = world_of("ot-")
    world.wait(1)
    world.members[C].is_up = True
    while not world.ready:
        world.wait(0.01)
    error = NotSent("no token", code=Code.UNAVAILABLE, elapsed_seconds=3 + blocked_seconds)
    explained = world.channel.guard.explain(error, world.now + 3)
    assert type(explained) is error_type
    assert explained.text.startswith("no token")
    assert ("different clusters" in explained.text) is (error_type is WrongCluster)
