"""Using a lease requires permission for each of its keys, however many there are."""

import pytest

from etcd_pinwheel.protos import authpb
from etcd_pinwheel.protos import etcdserverpb as pb
from etcd_pinwheel.protos.errors import Refused
from etcd_pinwheel.server_stub.auth.authorizer import Authorizer
from etcd_pinwheel.server_stub.auth.store import AuthStore
from etcd_pinwheel.server_stub.auth.user import User
from etcd_pinwheel.server_stub.lease.lessor import Lessor
from tests.support.server_stub.memory_backend import MemoryBackend

LEASE = 7


class Counted(AuthStore):
    """Counts the comparisons with permissions."""

    asked = 0

    def may(self, user: str, key: bytes, range_end: bytes, *, write: bool) -> bool:
        self.asked += 1
        return super().may(user, key, range_end, write=write)


@pytest.fixture
def store() -> Counted:
    """With a user ``ann`` who may use the keys from a to b, and from x to y."""
    store = Counted(MemoryBackend())
    for name, role in (("root", "root"), ("ann", "keys")):
        store.changes["auth_role_add"](pb.AuthRoleAddRequest(name=role))
        store.changes["auth_user_add"](pb.AuthUserAddRequest(name=name))
        store.changes["auth_user_grant_role"](pb.AuthUserGrantRoleRequest(user=name, role=role))
    for key, end in ((b"a", b"b"), (b"x", b"y")):
        permission = authpb.Permission(permType=authpb.Permission.READWRITE, key=key, range_end=end)
        request = pb.AuthRoleGrantPermissionRequest(name="keys", perm=permission)
        store.changes["auth_role_grant_permission"](request)
    store.changes["auth_enable"](pb.AuthEnableRequest())
    return store


@pytest.mark.parametrize(
    ("keys", "detached", "allowed"),
    [
        ([b"a1", b"a2"], [], True),
        ([b"a1", b"x1"], [], True),
        ([b"a1", b"c", b"x1"], [], False),
        ([b"c", b"a1", b"x1"], [b"c"], True),
        ([b"c", b"d"], [b"c", b"d"], True),
        ([b"a", b"b"], [], False),
        ([b"b", b"a"], [], False),
    ],
)
def test_each_key_counts(
    store: Counted, keys: list[bytes], detached: list[bytes], allowed: bool
) -> None:
    lessor = Lessor(1)
    lessor.grant(LEASE, 60, 0.0)
    for key in keys:
        lessor.attach(LEASE, key)
    for key in detached:
        lessor.detach(key)
    rights, ann = Authorizer(store, lessor), User("ann", store.revision)
    for check in (rights.check_lease_writes, rights.check_lease_reads):
        if allowed:
            check(ann, LEASE)
        else:
            with pytest.raises(Refused):
                check(ann, LEASE)


def test_many_keys_under_one_permission_are_one_comparison(store: Counted) -> None:
    """Else each put with the lease would look at all of them, on every member."""
    lessor = Lessor(1)
    lessor.grant(LEASE, 60, 0.0)
    for number in range(1000):
        lessor.attach(LEASE, b"a%d" % number)
    Authorizer(store, lessor).check_lease_writes(User("ann", store.revision), LEASE)
    assert store.asked == 1
