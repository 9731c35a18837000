"""A stopped cluster of 0.2.0 upgrades with identical data, and its log keeps its apply rules.

The entry that tells the rules apart lowers a permission that shares its key with another one.
0.2.0 replaces the permission, and etcd adds a second one.
"""

from contextlib import suppress
from pathlib import Path

import pytest

from etcd_pinwheel import PermissionDenied
from etcd_pinwheel.server_stub.local import LocalCluster
from tests.support.mixed_clusters import (
    ROOT,
    STEADY,
    assert_alike,
    client_of,
    enable_auth,
    let_lead,
)
from tests.support.promises.apply_rules import grant_twice
from tests.support.waiting import wait_for_output

pytestmark = pytest.mark.process

FLAGS = (*STEADY, "--bcrypt-cost=4")
SWITCHED = "switched to etcd's apply rules"
TOO_OLD = "the peer runs etcd-pinwheel 0.2.0"


@pytest.fixture(scope="module")
def new_command():
    return LocalCluster(size=1, processes=True)[0].command


def add_app(member):
    with client_of(member) as client:
        client.auth.add_user("app", "secret")
        client.auth.add_role("app")
        client.auth.grant_role("app", "app")
    enable_auth(member)


def lower_a_permission_and_write(member, key):
    """Return whether the user can still write after its permission was lowered."""
    with client_of(member, **ROOT) as root:
        root.auth.grant_permission("app", key, write=False)
        root.auth.grant_permission("app", key, prefix=True, write=True)
        root.auth.grant_permission("app", key, prefix=True, write=False)
    with client_of(member, username="app", password="secret") as app, suppress(PermissionDenied):
        return bool(app.put(f"{key}1", "v"))
    return False


def state_of(member):
    with client_of(member, **ROOT) as root:
        keys = [each.key for each in root.range("/", prefix=True).kvs]
        roles = {role: root.auth.permissions_of(role) for role in sorted(root.auth.roles())}
        return keys, roles, root.auth.status().revision


def upgrade(member, command):
    member.kill()
    member.command = command
    member.start()


@pytest.mark.parametrize(
    "store", ["behind the log", pytest.param("rebuilt from the log", marks=pytest.mark.slow)]
)
def test_a_log_replays_to_the_same_state(legacy_server, new_command, store):
    with LocalCluster(*FLAGS, "--backend-batch-interval=1h", binaries=[legacy_server]) as cluster:
        (member,) = cluster
        add_app(member)
        member.stop()
        member.start()
        assert not lower_a_permission_and_write(member, "/k")
        before = state_of(member)
        member.kill()
        if store == "rebuilt from the log":
            (path,) = Path(member.data_dir).rglob("db")
            path.unlink()
        upgrade(member, new_command)
        assert state_of(member) == before
        wait_for_output(member, SWITCHED)


@pytest.mark.slow
def test_a_stopped_cluster_upgrades_with_identical_data(legacy_server, new_command):
    with LocalCluster(*FLAGS, binaries=[legacy_server] * 3) as cluster:
        a, _, lagging = cluster
        add_app(a)
        cluster.log_in(**ROOT)
        let_lead(cluster, a, **ROOT)
        lagging.kill()
        assert not lower_a_permission_and_write(a, "/before")
        with client_of(a, **ROOT) as root:
            grant_twice(root, "before", "/before")
            assert len(root.auth.permissions_of("before")) == 2
        before = state_of(a)

        for member in cluster:
            member.kill()
            member.command = new_command
        cluster.start()
        for member in cluster:
            wait_for_output(member, SWITCHED)
            assert state_of(member) == before, "the lagging member applied the old rules too"

        with client_of(a, **ROOT) as root:
            grant_twice(root, "after", "/after")
            assert len(root.auth.permissions_of("after")) == 3, "etcd's rules apply"
        cluster.add_member(binary=None)
        assert_alike(cluster, **ROOT)
        assert len({repr(state_of(member)) for member in cluster}) == 1


@pytest.mark.slow
def test_a_member_upgraded_alone_rejects_its_peers_and_logs_the_fix(legacy_server, new_command):
    with LocalCluster(*FLAGS, binaries=[legacy_server] * 3) as cluster:
        a, _, early = cluster
        add_app(a)
        cluster.log_in(**ROOT)
        let_lead(cluster, a, **ROOT)
        early.kill()
        early.command = new_command
        early.launch()
        wait_for_output(early, f"{a.peer_url}: {TOO_OLD}")
        wait_for_output(early, f'"error":"{TOO_OLD}')
        assert not lower_a_permission_and_write(a, "/meanwhile")
        assert SWITCHED not in early.output
        before = state_of(a)

        for member in cluster:
            member.kill()
            member.command = new_command
        assert [state_of(member) for member in cluster.start()] == [before] * 3
