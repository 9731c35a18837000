"""What the auth store makes of requests that no client of ours sends."""

from __future__ import annotations

import pytest

from etcd_pinwheel.protos import authpb
from etcd_pinwheel.protos import etcdserverpb as pb
from etcd_pinwheel.protos.errors import NO_PASSWORD_USER, Refused
from etcd_pinwheel.server_stub.auth.store import AuthStore
from tests.support.server_stub.memory_backend import MemoryBackend


@pytest.fixture
def store() -> AuthStore:
    """With a user ``ann`` who has a role ``reader``."""
    store = AuthStore(MemoryBackend())
    store.changes["auth_user_add"](pb.AuthUserAddRequest(name="ann"))
    store.changes["auth_role_add"](pb.AuthRoleAddRequest(name="reader"))
    grant = pb.AuthUserGrantRoleRequest(user="ann", role="reader")
    store.changes["auth_user_grant_role"](grant)
    return store


@pytest.mark.parametrize("hashed", ["a", "not Base64!", "é"])
def test_what_is_no_hash_is_refused(store: AuthStore, hashed: str) -> None:
    """Any other error would stop every member, and again at every start."""
    request = pb.AuthUserChangePasswordRequest(name="ann", hashedPassword=hashed)
    with pytest.raises(Refused) as refused:
        store.changes["auth_user_change_password"](request)
    assert refused.value.refusal is NO_PASSWORD_USER


def test_a_permission_of_an_unknown_kind_allows_nothing(store: AuthStore) -> None:
    permission = authpb.Permission(permType=7, key=b"a")  # type: ignore[arg-type]
    request = pb.AuthRoleGrantPermissionRequest(name="reader", perm=permission)
    store.changes["auth_role_grant_permission"](request)
    assert not store.may("ann", b"a", b"", write=False)
    assert not store.may("ann", b"a", b"", write=True)
