"""Users, roles, permissions and authentication."""

import pytest

from etcd_pinwheel import Client, Permission, PermissionDenied, Refused, Unauthenticated
from tests.support.contract import fill
from tests.support.plugins.skips import skip_as_not_applicable
from tests.support.real_etcds import is_etcd_before


@pytest.fixture
def login(connect, second_server):
    return lambda user, password: connect(
        [second_server.endpoint], username=user, password=password
    )


@pytest.fixture
def root(login, second_server):
    """A root client. Authentication starts out disabled, and is reset after the test."""
    with Client([second_server.endpoint]) as setup:
        setup.auth.add_user("root", "root-password")
        setup.auth.add_role("root")
        setup.auth.grant_role("root", "root")
    yield login("root", "root-password")
    with Client([second_server.endpoint], username="root", password="root-password") as cleanup:
        cleanup.auth.disable()
        for user in cleanup.auth.users():
            cleanup.auth.remove_user(user)
        for role in cleanup.auth.roles():
            cleanup.auth.remove_role(role)


def test_users_and_roles(root):
    root.auth.add_user("ann")
    root.auth.add_role("dev")
    root.auth.add_role("ops")
    assert root.auth.users() == ("ann", "root")
    assert root.auth.roles() == ("dev", "ops", "root")
    root.auth.grant_role("ann", "dev")
    root.auth.grant_role("ann", "ops")
    assert root.auth.roles_of("ann") == ("dev", "ops")
    root.auth.revoke_role("ann", "dev")
    assert root.auth.roles_of("ann") == ("ops",)
    root.auth.remove_role("ops")
    assert root.auth.roles_of("ann") == ()
    root.auth.remove_user("ann")
    assert (root.auth.users(), root.auth.roles()) == (("root",), ("dev", "root"))


def test_grant_and_revoke_permission(root):
    root.auth.add_role("dev")
    for bounds, range_end in [
        ({}, b""),
        ({"range_end": "x"}, b"x"),
        ({"prefix": True}, b"l"),
        ({"from_key": True}, b"\0"),
    ]:
        root.auth.grant_permission("dev", "k", **bounds)
        assert root.auth.permissions_of("dev") == (Permission(b"k", range_end, True, True),)
        root.auth.revoke_permission("dev", "k", **bounds)
        assert root.auth.permissions_of("dev") == ()


def test_enable_and_disable(root, connect, second_server):
    anonymous = connect([second_server.endpoint])
    root.auth.enable()
    with pytest.raises(Refused):
        anonymous.put("k", "v")
    root.auth.disable()
    anonymous.put("k", "v")


def test_status(root, server_kind):
    if is_etcd_before(server_kind, "3.5"):
        skip_as_not_applicable("etcd 3.5 added AuthStatus")
    assert not root.auth.status().enabled
    root.auth.enable()
    assert root.auth.status().enabled
    root.auth.disable()
    assert not root.auth.status().enabled


def test_permissions_are_enforced(root, login):
    fill(root, "readable")
    root.auth.add_user("ann", "secret")
    root.auth.add_role("dev")
    root.auth.grant_role("ann", "dev")
    root.auth.grant_permission("dev", "readable", write=False)
    root.auth.grant_permission("dev", "writable", read=False)
    root.auth.enable()
    ann = login("ann", "secret")
    assert ann.get("readable").value == b"readable"
    ann.put("writable", "v")
    with pytest.raises(PermissionDenied):
        ann.put("readable", "v")
    with pytest.raises(PermissionDenied):
        ann.get("writable")


def test_set_password(root, login):
    root.auth.add_user("ann", "old")
    root.auth.enable()
    root.auth.set_password("ann", "new")
    assert login("ann", "new").auth.roles_of("ann") == ()
    with pytest.raises(Unauthenticated):
        login("ann", "old").auth.roles_of("ann")
