"""Membership changes and leadership transfer, for both clients and both servers."""

from collections.abc import Callable, Iterator
from functools import partial
from typing import Any

import pytest

from etcd_pinwheel import InvalidArgument, MemberNotFound, Refused
from etcd_pinwheel.client.errors import EtcdError
from etcd_pinwheel.server_stub.local import AnyMember, LocalCluster, LocalMember, ReservedPorts
from tests.support.plugins.servers import BINARIES, QUICK
from tests.support.waiting import eventually

pytestmark = pytest.mark.process

Connect = Callable[..., Any]
WAIT_SECONDS = 20.0


@pytest.fixture
def trio(server_kind: str) -> Iterator[LocalCluster]:
    """A three-member cluster without etcd's 5-second wait before a member can be added."""
    stable_leader = "--election-timeout=4000"  # a stalled leader must not cause an election
    flags = (QUICK, "--strict-reconfig-check=false", stable_leader)
    with LocalCluster(*flags, binary=BINARIES[server_kind]) as cluster:
        yield cluster


def peer_url_of(ports: ReservedPorts) -> str:
    return f"http://127.0.0.1:{ports.numbers[1]}"


def new_member(server_kind: str, cluster: LocalCluster, ports: ReservedPorts) -> AnyMember:
    """Return a member that was added with these ports, ready to start."""
    known = ",".join(f"{each.name}={each.peer_url}" for each in cluster)
    return LocalMember(
        QUICK,
        binary=BINARIES[server_kind],
        name="newcomer",
        ports=ports,
        cluster=f"{known},newcomer={peer_url_of(ports)}",
        cluster_state="existing",
    )


def test_a_learner_joins_is_promoted_and_leaves(
    server_kind: str, trio: LocalCluster, connect: Connect
) -> None:
    leader = trio.wait_for_leader()  # etcd 3.5's followers turn "not in sync" into a timeout
    etcd = connect([leader.endpoint], timeout=WAIT_SECONDS)
    etcd.put("before", "1")
    ports = ReservedPorts(2)
    url = peer_url_of(ports)
    added = etcd.members.add_learner(url)
    assert (added.peer_urls, added.learner, added.name) == ((url,), True, "")
    with pytest.raises(Refused, match="in sync with leader"):
        etcd.members.promote(added)
    with new_member(server_kind, trio, ports) as member:
        promoted = until_promoted(etcd, added.id)
        assert [each.learner for each in promoted] == [False] * 4
        # The leader responds before the promoted member has applied the change
        eventually(lambda: not member.status(WAIT_SECONDS).is_learner, WAIT_SECONDS)
        fourth = connect([member.endpoint])
        assert fourth.get("before").value == b"1"
        left = etcd.members.remove(added.id)
        assert sorted(each.name for each in left) == ["m1", "m2", "m3"]
    with pytest.raises(MemberNotFound):
        etcd.members.promote(added.id)


def until_promoted(etcd: Any, member_id: int) -> Any:
    """Promote a learner; one that has just started needs a moment to catch up."""

    def promote():
        try:
            return etcd.members.promote(member_id)
        except Refused as refused:
            if "in sync with leader" not in refused.text:
                raise
            return None

    return eventually(promote, 120, interval_seconds=0.05)


def test_update_changes_the_peer_urls(trio: LocalCluster, connect: Connect) -> None:
    etcd = connect(trio.endpoints, timeout=WAIT_SECONDS)
    nobody, nobody_either = ReservedPorts(2), ReservedPorts(2)
    # Raft silently drops a change until the leader has finished applying the previous one
    await_leader = partial(connect([trio.wait_for_leader().endpoint]).put, "barrier")
    added = etcd.members.add(peer_url_of(nobody))
    await_leader()
    url = peer_url_of(nobody_either)
    updated = etcd.members.update(added, [url])
    assert {each.peer_urls for each in updated if each.id == added.id} == {(url,)}
    await_leader()
    with pytest.raises(Refused, match="Peer URLs already exists"):
        etcd.members.add([url])
    await_leader()
    etcd.members.remove(added)


def test_leadership_is_moved(trio: LocalCluster, connect: Connect) -> None:
    etcd = connect(trio.endpoints, timeout=WAIT_SECONDS)
    leader = etcd.maintenance.status(trio.wait_for_leader().endpoint).leader
    other = next(each for each in etcd.members.list() if each.id != leader)
    etcd.maintenance.move_leader(other)
    assert etcd.maintenance.status(trio.wait_for_leader().endpoint).leader == other.id
    with pytest.raises(Refused, match="bad leader transferee"):
        etcd.maintenance.move_leader(0xBAD)


def test_only_the_leader_can_move_leadership(trio: LocalCluster, connect: Connect) -> None:
    leader = trio.wait_for_leader()
    follower = next(each for each in trio if each is not leader)
    etcd = connect(trio.endpoints, timeout=WAIT_SECONDS)
    target = etcd.maintenance.status(follower.endpoint).header.member_id
    with pytest.raises(Refused, match="not leader"):
        etcd.maintenance.move_leader(target, endpoint=follower.endpoint)


@pytest.mark.parametrize("urls", [[], [""], ["10.0.0.1:2380"], ["http://10.0.0.1:2380/path"]])
def test_an_invalid_url_is_rejected(
    own_server: LocalMember, connect: Connect, urls: list[str]
) -> None:
    etcd = connect(own_server.endpoint)
    with pytest.raises((InvalidArgument, Refused)):
        etcd.members.add(urls)
    assert len(etcd.members.list()) == 1


def test_an_invalid_id_raises_invalid_argument(connect: Connect) -> None:
    etcd = connect(["127.0.0.1:1"], timeout=0.3)
    with pytest.raises(InvalidArgument):
        etcd.members.remove(-1)
    with pytest.raises(EtcdError):
        etcd.members.remove(1)
