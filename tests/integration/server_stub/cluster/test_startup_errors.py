"""Members that refuse to start: exit code 1, and a line with the reason."""

import shutil
import time
from collections.abc import Iterator
from contextlib import ExitStack

import pytest

from etcd_pinwheel import Client
from etcd_pinwheel.server_stub.local import LocalCluster, LocalMember

pytestmark = pytest.mark.process

FAILED = 1
STOPPED = 0


@pytest.fixture
def cluster() -> Iterator[LocalCluster]:
    with LocalCluster("--strict-reconfig-check=false", size=3, processes=True) as cluster:
        yield cluster


def lose_data(member: LocalMember) -> None:
    """Kill a member, and delete its directory."""
    member.kill()
    shutil.rmtree(member.data_dir / "data")


def refusal(member: LocalMember) -> str:
    """Start a member, wait until it ends, and return its output."""
    member.launch()
    assert member.wait() == FAILED
    assert "Traceback" not in member.output
    return member.output


def process(member: object) -> LocalMember:
    assert isinstance(member, LocalMember)
    return member


@pytest.mark.slow
def test_members_with_an_empty_directory_are_rejected(cluster: LocalCluster) -> None:
    """A first member and one that joined later, each with its old id."""
    joined = process(cluster.add_learner())
    for member in (process(cluster[2]), joined):
        lose_data(member)
        said = refusal(member)
        assert f"member {cluster_id_of(cluster, member):x} has already been bootstrapped" in said
    assert cluster.statuses(), "the others keep running"


@pytest.mark.slow
def test_an_empty_directory_is_rejected_when_all_start_together(cluster: LocalCluster) -> None:
    """No member answers when it starts; the others tell it when they connect."""
    own_id = cluster_id_of(cluster, process(cluster[2]))
    # A member saves its commit index lazily, or with the next entry. Without that, it could restart
    # unaware that the third member has ever published itself.
    for member in (*cluster, *cluster):
        with Client(member.endpoint, timeout=30) as etcd:
            etcd.put("k", "v", retry="at_least_once")
    for member in cluster:
        member.kill()
    forgetful = process(cluster[2])
    lose_data(forgetful)
    forgetful.launch()
    time.sleep(1.5)
    assert forgetful.is_alive, "alone, it does not know"
    forgetful.kill()
    for member in cluster:
        member.launch()
    assert forgetful.wait() == FAILED
    assert f"member {own_id:x} has already been bootstrapped" in forgetful.output
    cluster[0].wait_until_ready()


def cluster_id_of(cluster: LocalCluster, member: LocalMember) -> int:
    with Client(cluster[0].endpoint, timeout=30) as etcd:
        (found,) = [each for each in etcd.members.list() if each.name == member.name]
    return found.id


@pytest.mark.slow
def test_a_removed_member_stops_and_cannot_rejoin(cluster: LocalCluster) -> None:
    """Whether it knows from its log or from the others, and also with an empty directory."""
    removed, offline = process(cluster[1]), process(cluster[2])
    with Client(cluster[0].endpoint, timeout=30) as etcd:
        etcd.members.remove(cluster_id_of(cluster, removed))
        assert removed.wait() == STOPPED
        assert "permanently removed" in refusal(removed)
        lose_data(removed)
        assert "permanently removed" in refusal(removed)
        cluster.members.remove(removed)
        cluster.promote(cluster.add_learner())
        offline.kill()
        etcd.members.remove(cluster_id_of(cluster, offline))
    assert "permanently removed" in refusal(offline)
    removed.close()


@pytest.mark.slow
def test_a_member_that_was_not_added_is_rejected(cluster: LocalCluster) -> None:
    known = ",".join(f"{member.name}={member.peer_url}" for member in cluster)
    with ExitStack() as closing:
        newcomer = LocalMember(name="x", cluster_state="existing")
        closing.callback(newcomer.close)
        newcomer.flags = (f"--initial-cluster={known},x={newcomer.peer_url}",)
        assert "member count is unequal" in refusal(newcomer)
        newcomer.flags = (f"--initial-cluster={cluster[0].name}={cluster[0].peer_url}",)
        assert "couldn't find local name" in refusal(newcomer)
        newcomer.flags = (*newcomer.flags, f"--name={cluster[0].name}")
        assert "cannot fetch cluster info" in refusal(newcomer), "there is no other member to ask"


@pytest.mark.slow
def test_contradictory_initial_clusters_are_rejected() -> None:
    with ExitStack() as closing:
        member = LocalMember(name="a")
        closing.callback(member.close)
        member.flags = ("--initial-cluster=b=http://127.0.0.1:1",)
        assert "couldn't find local name" in refusal(member)
        member.flags = ("--initial-cluster=a=http://127.0.0.1:1",)
        assert "missing from --initial-advertise-peer-urls" in refusal(member)
        member.flags = ()
        member.start()
        member.flags = ("--initial-cluster=a=http://127.0.0.1:1",)
        member.restart()  # only the first start checks
