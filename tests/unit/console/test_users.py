"""The access of users to a key range."""

import pytest

from etcd_pinwheel.client.keys import prefix_end
from etcd_pinwheel.client.operations.auth import Permission
from etcd_pinwheel.console.key_range import ALL_KEYS, KeyRange
from etcd_pinwheel.console.screens.users import permitted_users


def allowed(key, end=b"", what="rw"):
    return Permission(key, end, read="r" in what, write="w" in what)


def prefix(name, what="rw"):
    return allowed(name, prefix_end(name), what)


ROLES = {
    "prices": [prefix(b"shop/prices/")],
    "banner": [allowed(b"shop/banner")],
    "audit": [prefix(b"shop/", "r"), prefix(b"log/", "w")],
    "first": [allowed(b"shop/", b"shop/m")],
    "second": [allowed(b"shop/m", b"shop0")],
    "after": [allowed(b"shop/", b"\0", "r")],
    "idle": [],
}


@pytest.mark.parametrize(
    ("keys", "roles", "read", "write", "through"),
    [
        (KeyRange.one(b"shop/banner"), "banner", "all", "all", "banner"),
        (KeyRange.one(b"shop/banner2"), "banner", None, None, ""),
        (KeyRange.one(b"shop/banner"), "audit idle", "all", "none", "audit"),
        (KeyRange.one(b"log/1"), "audit", "none", "all", "audit"),
        (KeyRange.one(b"shop/banner"), "audit banner prices", "all", "all", "audit banner"),
        (KeyRange.prefix(b"shop/"), "banner", "part", "part", "banner"),
        (KeyRange.prefix(b"shop/"), "first second", "all", "all", "first second"),
        (KeyRange.prefix(b"shop/"), "first", "part", "part", "first"),
        (KeyRange.prefix(b"shop/prices/"), "prices audit", "all", "all", "prices audit"),
        (KeyRange.prefix(b"zoo/"), "after", "all", "none", "after"),
        (KeyRange.prefix(b"a/"), "after", None, None, ""),
        (KeyRange.one(b"x"), "idle", None, None, ""),
        (KeyRange.one(b"x"), "removed", None, None, ""),
        (KeyRange.one(b"x"), "root", "all", "all", "root"),
        (ALL_KEYS, "root", "all", "all", "root"),
        (ALL_KEYS, "after", "part", "none", "after"),
    ],
)
def test_permissions_of_all_roles_count_together(keys, roles, read, write, through):
    found = permitted_users(keys, {"alice": roles.split(), "nobody": []}, ROLES)
    if read is None:
        assert found == []
    else:
        (alice,) = found
        assert (alice.user, alice.read, alice.write) == ("alice", read, write)
        assert alice.roles == through.split()
