"""Members of 68782b6 and their logs keep their apply rules until the whole cluster is upgraded.

The entry that tells the rules apart lowers a permission that shares its key with another one.
68782b6 replaces the permission, and etcd adds a second one.
"""

from contextlib import suppress
from pathlib import Path

import pytest

from benchmarks.support.previous_release import server_of
from etcd_pinwheel import PermissionDenied
from etcd_pinwheel.server_stub.local import LocalCluster
from tests.support.mixed_clusters import (
    ROOT,
    STEADY,
    assert_alike,
    client_of,
    enable_auth,
)
from tests.support.waiting import wait_for_output

pytestmark = pytest.mark.process

FLAGS = (*STEADY, "--bcrypt-cost=4")
SWITCHED = "switched to etcd's apply rules"


@pytest.fixture(scope="module")
def old_server(tmp_path_factory):
    try:
        return server_of("68782b6", tmp_path_factory.mktemp("68782b6"))
    except (LookupError, FileNotFoundError) as error:
        pytest.skip(f"it needs the repository's history: {error}")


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
        return keys, root.auth.permissions_of("app"), root.auth.status().revision


def upgrade(member, command):
    member.kill()
    member.command = command
    member.start()


@pytest.mark.parametrize("store", ["behind the log", "rebuilt from the log"])
def test_a_log_replays_to_the_same_state(old_server, new_command, store):
    with LocalCluster(*FLAGS, "--backend-batch-interval=1h", binaries=[old_server]) as cluster:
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


def test_old_and_new_members_stay_equal_during_a_rolling_upgrade(old_server, new_command):
    with LocalCluster(*FLAGS, binaries=[old_server] * 3) as cluster:
        a, b, c = cluster
        add_app(a)
        cluster.log_in(**ROOT)
        assert not lower_a_permission_and_write(a, "/before")
        joined = cluster.add_member(binary=None)
        for member in (a, b):
            upgrade(member, new_command)
            cluster.wait_for_leader()
            assert not lower_a_permission_and_write(c, f"/old-{member.name}")
            assert not lower_a_permission_and_write(member, f"/new-{member.name}")
        assert_alike(cluster, **ROOT)
        assert len({repr(state_of(member)) for member in cluster}) == 1
        assert not any(SWITCHED in member.output for member in cluster)

        upgrade(c, new_command)
        for member in (a, b, c, joined):
            wait_for_output(member, SWITCHED)
        cluster.wait_for_leader()
        cluster.add_member(binary=None)
        assert_alike(cluster, **ROOT)
        assert len({repr(state_of(member)) for member in cluster}) == 1
