"""Users, roles and permissions through both clients, on both servers."""

import subprocess
from collections.abc import Callable, Iterator
from typing import Any

import pytest

from etcd_pinwheel import (
    AuthStatus,
    InvalidArgument,
    Permission,
    PermissionDenied,
    Refused,
    Unauthenticated,
)
from etcd_pinwheel.server_stub.local import LocalMember
from tests.support.plugins.servers import BINARIES, QUICK
from tests.support.real_etcds import CURRENT, since
from tests.support.secured.etcds import BINARIES as ETCD
from tests.support.secured.etcds import ENVIRONMENT

pytestmark = pytest.mark.process

Connect = Callable[..., Any]
ROOT = {"username": "root", "password": "root's"}


@pytest.fixture
def member(server_kind: str) -> Iterator[LocalMember]:
    with LocalMember(QUICK, "--bcrypt-cost=4", binary=BINARIES[server_kind]) as member:
        yield member


def test_an_application_gets_a_user(
    server_kind: str, member: LocalMember, connect: Connect
) -> None:
    """Enable authentication, restrict a user to their own keys, and disable it again."""
    etcd = connect([member.endpoint])
    etcd.auth.add_user("root", "root's")
    etcd.auth.grant_role("root", "root")
    etcd.auth.add_role("shop")
    etcd.auth.grant_permission("shop", "shop/", prefix=True)
    etcd.auth.grant_permission("shop", "prices/", prefix=True, write=False)
    etcd.auth.add_user("shop-1", "open sesame")
    etcd.auth.grant_role("shop-1", "shop")
    etcd.auth.enable()
    with pytest.raises(Refused, match="user name is empty"):
        etcd.get("shop/a")

    shop = connect([member.endpoint], username="shop-1", password="open sesame")
    shop.put("shop/a", "1")
    assert shop.get("prices/a") is None
    for denied in (lambda: shop.put("prices/a", "2"), lambda: shop.get("other")):
        with pytest.raises(PermissionDenied):
            denied()
    assert shop.auth.roles_of("shop-1") == ("shop",)
    assert [permission.prefix for permission in shop.auth.permissions_of("shop")] == [
        b"prices/",
        b"shop/",
    ]
    with pytest.raises(PermissionDenied):
        shop.auth.users()

    root = connect([member.endpoint], **ROOT)
    if server_kind == "bundled" or CURRENT.is_since("3.5"):  # the first release with AuthStatus
        assert root.auth.status().enabled
    root.auth.set_password("shop-1", "another")
    stranger = connect([member.endpoint], username="shop-1", password="open sesame")
    with pytest.raises(Unauthenticated):
        stranger.get("shop/a")
    root.auth.revoke_permission("shop", "prices/", prefix=True)
    root.auth.revoke_role("shop-1", "shop")
    assert root.auth.roles_of("shop-1") == ()
    root.auth.remove_role("shop")
    root.auth.remove_user("shop-1")
    assert (root.auth.users(), root.auth.roles()) == (("root",), ())
    root.auth.disable()
    assert etcd.get("shop/a").value == b"1"


def test_permissions_report_their_range_and_access(member: LocalMember, connect: Connect) -> None:
    etcd = connect([member.endpoint])
    etcd.auth.add_role("r")
    for key, options in (
        ("a", {}),
        ("b", {"range_end": "d", "read": False}),
        ("", {"prefix": True}),
        ("x", {"from_key": True}),
    ):
        etcd.auth.grant_permission("r", key, **options)
    found = {each.key: each for each in etcd.auth.permissions_of("r")}
    assert found[b"a"] == Permission(b"a", b"", read=True, write=True)
    assert found[b"b"] == Permission(b"b", b"d", read=False, write=True)
    assert [found[key].prefix for key in (b"a", b"b", b"\0", b"x")] == [None, None, b"", None]


def test_etcdctl_sees_the_same_users_and_roles(member: LocalMember, connect: Connect) -> None:
    etcd = connect([member.endpoint])
    etcd.auth.add_role("r")
    etcd.auth.grant_permission("r", "a/", prefix=True, write=False)
    words = [ETCD / "etcdctl", "--endpoints", member.endpoint, "role", "get", "r"]
    shown = subprocess.run(words, capture_output=True, text=True, env=ENVIRONMENT, check=True)
    assert "[a/, a0) (prefix a/)" in shown.stdout


@since("3.5")
def test_the_status_of_a_new_cluster(member: LocalMember, connect: Connect) -> None:
    assert connect([member.endpoint]).auth.status() == AuthStatus(enabled=False, revision=1)


def test_errors_do_not_reveal_the_password(member: LocalMember, connect: Connect) -> None:
    etcd = connect([member.endpoint])
    for mistake, text in (
        (lambda: etcd.auth.add_user("", "x"), "name must be a non-empty string"),
        (lambda: etcd.auth.add_user("a", b"secret"), "password must be .* got bytes"),
        (lambda: etcd.auth.grant_permission("r", "k", read=False, write=False), "read or write"),
        (lambda: etcd.auth.grant_permission("r", "k", prefix=True, from_key=True), "one of range"),
    ):
        with pytest.raises(InvalidArgument, match=text) as caught:
            mistake()
        assert "secret" not in str(caught.value)
    etcd.auth.add_user("a", "secret")
    with pytest.raises(Refused, match="user name already exists") as refused:
        etcd.auth.add_user("a", "secret")
    assert "secret" not in str(refused.value)
    etcd.auth.add_user("by-certificate")
