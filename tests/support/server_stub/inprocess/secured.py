"""A served member with users, whose calls carry a token."""

from collections.abc import Awaitable, Callable
from typing import Any

from etcd_pinwheel.protos import authpb, rpcs
from etcd_pinwheel.protos.rpc import Rpc
from etcd_pinwheel.server_stub.api.call import Call

from .served import Served

ALL_KEYS = {"key": b"\0", "range_end": b"\0"}


class User:
    """A user who is logged in."""

    def __init__(self, etcd: Served, token: str) -> None:
        self._etcd = etcd
        self._token = token

    async def __call__(self, rpc: Rpc[Any, Any], **fields: Any) -> Any:
        """Call a unary method as this user."""
        serve = self._etcd.methods[rpc.path].serve
        return await serve(rpc.request(**fields), Call({"token": self._token}))


async def secure(etcd: Served) -> Callable[[str], Awaitable[User]]:
    """Enable authentication, and return a login function for ``root`` and ``ann`` (all keys)."""
    await etcd(rpcs.AUTH_ROLE_ADD, name="keys")
    permission = authpb.Permission(permType=authpb.Permission.READWRITE, **ALL_KEYS)
    await etcd(rpcs.AUTH_ROLE_GRANT_PERMISSION, name="keys", perm=permission)
    for name, role in (("root", "root"), ("ann", "keys")):
        await etcd(rpcs.AUTH_USER_ADD, name=name, password=name)
        await etcd(rpcs.AUTH_USER_GRANT_ROLE, user=name, role=role)
    await etcd(rpcs.AUTH_AUTH_ENABLE)

    async def log_in(name: str) -> User:
        return User(etcd, (await etcd(rpcs.AUTH_AUTHENTICATE, name=name, password=name)).token)

    return log_in
