"""No client or command defragments a leader while another voter could lead."""

import pytest

from etcd_pinwheel import AsyncClient, Client, Refused
from etcd_pinwheel.cli.program import run
from etcd_pinwheel.compat import etcd3
from etcd_pinwheel.protos.etcdserverpb import MemberListResponse
from etcd_pinwheel.protos.rpcs import MAINTENANCE_DEFRAGMENT
from etcd_pinwheel.server_stub.api.cluster import Cluster
from etcd_pinwheel.server_stub.api.maintenance import Maintenance

pytestmark = pytest.mark.etcd_simulation


@pytest.fixture
def led(monkeypatch):
    """For each defragmentation so far, whether its member was the leader."""
    roles, defragment = [], Maintenance.Defragment

    async def record(self, request, call):
        roles.append(self._raft.is_leader)
        return await defragment(self, request, call)

    monkeypatch.setattr(Maintenance, "Defragment", record)
    return roles


def roles(cluster):
    leader = cluster.wait_for_leader()
    return leader, *(each for each in cluster if each is not leader)


async def test_only_a_leader_causes_a_transfer(cluster, etcd, led):
    leader = await cluster.wait_for_leader()
    await etcd.maintenance.defragment(next(each for each in cluster if each is not leader).endpoint)
    assert cluster.leader() is leader
    await etcd.maintenance.defragment(leader.endpoint)
    assert led == [False, False]


@pytest.mark.parametrize("fault", ["kill", "pause"])
@pytest.mark.parametrize("knows_followers", [True, False])
def test_a_failed_follower_is_passed_over(cluster, led, fault, knows_followers):
    leader, *followers = roles(cluster)
    with Client(cluster.endpoints if knows_followers else leader.endpoint) as etcd:
        order = [each.name for each in etcd.members.list()]
        failed, healthy = sorted(followers, key=lambda each: order.index(each.name))
        getattr(failed, fault)()
        etcd.maintenance.defragment(leader.endpoint)
    assert (led, cluster.leader()) == ([False], healthy)


def test_an_unlisted_follower_takes_over_if_the_listed_one_is_down(cluster, led):
    leader, dead, healthy = roles(cluster)
    dead.kill()
    with Client([leader.endpoint, dead.endpoint]) as etcd:
        etcd.maintenance.defragment(leader.endpoint)
    assert (led, cluster.leader()) == ([False], healthy)


async def test_a_proxy_for_several_members_is_rejected(cluster, led):
    proxy = cluster.grpc_balancer()
    async with AsyncClient(proxy.endpoint) as etcd:
        with pytest.raises(Refused, match="connect to the member directly"):
            await etcd.maintenance.defragment(proxy.endpoint)
    assert led == []


@pytest.mark.etcd_simulation(size=1)
def test_the_member_list_of_grpc_proxy_has_no_successor(cluster, etcd_client, led, monkeypatch):
    async def list_the_proxy(self, request, call):
        return MemberListResponse(members=[{"name": "proxy"}])

    monkeypatch.setattr(Cluster, "MemberList", list_the_proxy)
    cluster[0].restart()
    cluster.wait_for_leader()
    etcd_client.maintenance.defragment(cluster[0].endpoint)
    assert led == [True]


def test_followers_that_do_not_serve_the_client_do_not_take_over(cluster, etcd_client, led):
    """They may still be defragmenting, which Raft does not notice."""
    leader, *followers = roles(cluster)
    for each in followers:
        cluster.cut(cluster.app, each, two_way=True)
    with pytest.raises(Refused, match="list a healthy follower") as raised:
        etcd_client.maintenance.defragment(leader.endpoint)
    assert (led, cluster.leader(), raised.value.rpc) == ([], leader, MAINTENANCE_DEFRAGMENT.path)


@pytest.mark.etcd_simulation(size=1)
def test_the_only_voter_is_defragmented_in_place(cluster, etcd_client, led):
    cluster.add_learner()
    etcd_client.maintenance.defragment(cluster[0].endpoint)
    assert led == [True]


@pytest.mark.parametrize("flags", [["--cluster"], []])
def test_the_command_takes_the_leader_last(cluster, led, capfd, flags):
    cluster.move_leader(cluster[0])
    endpoints = cluster.endpoints[:1] if flags else cluster.endpoints
    assert run(["defrag", f"--endpoints={','.join(endpoints)}", *flags], "pinwheel") == 0
    assert led == [False] * 3
    assert cluster[0].endpoint in capfd.readouterr().out.splitlines()[-1]


def test_the_python_etcd3_layer_moves_the_leader(cluster, led):
    with etcd3.client(cluster.wait_for_leader().endpoint.removeprefix("http://")) as etcd:
        etcd.defragment()
    assert led == [False]
