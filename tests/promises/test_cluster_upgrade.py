"""Members of the last release and of this version run in one cluster, as in a rolling upgrade."""

import pytest

from etcd_pinwheel import EtcdError
from etcd_pinwheel.testing import LocalCluster
from tests.support.mixed_clusters import (
    ROOT,
    STEADY,
    assert_alike,
    client_of,
    enable_auth,
    let_lead,
)
from tests.support.promises.apply_rules import grant_twice
from tests.support.promises.stored_clusters import (
    ARCHIVES,
    all_keys,
    root_client,
    running_cluster,
    voters,
)
from tests.support.waiting import eventually, wait_for_output

pytestmark = pytest.mark.process

FLAGS = (*STEADY, "--bcrypt-cost=4", "--snapshot-count=5", "--snapshot-catchup-entries=1")
INSTALLED = "installed a snapshot from another member"


def assert_all_members_serve(cluster, step):
    """Write through every member, and compare the members' keys and permissions."""
    for member in cluster:
        with client_of(member, **ROOT) as root:
            lease = root.leases.grant(600)
            root.put(f"{step}/{member.name}", "v", lease=lease.id)
            assert root.leases.time_to_live(lease.id, keys=True).keys  # forwarded to the leader
            grant_twice(root, f"{step}-{member.name}", step)
    assert_alike(cluster, **ROOT)
    for member in cluster:
        with client_of(member, **ROOT) as root:
            assert root.count(f"{step}/", prefix=True) == 3
            assert [len(root.auth.permissions_of(f"{step}-{m.name}")) for m in cluster] == [3] * 3


def restart_from_a_snapshot(cluster, member, command, *, leader):
    """Restart a member with a command, after it has missed more entries than the leader keeps."""
    let_lead(cluster, leader, **ROOT)
    member.stop()
    with client_of(leader, **ROOT) as root:
        for number in range(20):
            root.put("missed", str(number))
    member.command = command
    member.start()
    wait_for_output(member, INSTALLED)


@pytest.mark.parametrize("direction", ["upgrade", pytest.param("rollback", marks=pytest.mark.slow)])
def test_members_are_replaced_one_at_a_time(released_server, direction):
    first, last = (released_server, None) if direction == "upgrade" else (None, released_server)
    with LocalCluster(*FLAGS, binaries=[first] * 3) as cluster:
        a, b, c = cluster
        command = LocalCluster(binaries=[last])[0].command
        enable_auth(a)
        cluster.log_in(**ROOT)

        # Each version leads once, and sends a snapshot to the other
        restart_from_a_snapshot(cluster, b, command, leader=a)
        assert_all_members_serve(cluster, "one")
        restart_from_a_snapshot(cluster, c, c.command, leader=b)
        assert_all_members_serve(cluster, "two")

        for member in (a, c):
            member.stop()
            member.command = command
            member.start()
        assert_all_members_serve(cluster, "three")
        assert not any("switched to" in member.output for member in cluster)


@pytest.mark.parametrize(
    ("release", "old_members"),
    [
        ("68782b6", "ad"),
        pytest.param("68782b6", "bc", marks=pytest.mark.slow),
        *(pytest.param(name, "ad", marks=pytest.mark.slow) for name in list(ARCHIVES)[1:]),
    ],
)
def test_both_versions_continue_from_a_stored_cluster(
    released_server, release, old_members, tmp_path
):
    """The data of 68782b6 selects the legacy rules, and its member c has entries left to apply."""
    stored, binaries = ARCHIVES[release], dict.fromkeys(old_members, released_server)
    with running_cluster(stored.extract(tmp_path), binaries=binaries) as cluster:
        with root_client(voters(cluster)) as root:
            grant_twice(root, "later", "later")
            revision = root.put("later", "v").revision
        hashes = set()
        for endpoint in voters(cluster):
            with root_client(endpoint) as root:
                eventually(lambda root=root: root.get("later"), ignoring=EtcdError)
                assert len(root.auth.permissions_of("later")) == 3
                keys = all_keys(root, serializable=True, revision=stored.expected["revision"])
                assert keys == stored.expected["keys"]
                hashes.add(root.maintenance.hash_kv(endpoint, revision=revision).hash)
        assert len(hashes) == 1
