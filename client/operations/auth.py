"""Users, roles and permissions, and whether the cluster asks for a user at all.

A permission belongs to a role, and a role to users. The role ``root`` may do everything.
"""

from __future__ import annotations

from dataclasses import dataclass

from ...protos import authpb, rpcs
from ...protos import etcdserverpb as pb
from ..arguments import flag, is_text
from ..errors import InvalidArgument
from ..interceptors.caller import Caller
from ..keys import FROM_KEY, KeyLike, prefix_end, to_range
from ..runtime.flow import Flow


@dataclass(frozen=True, slots=True)
class AuthStatus:
    """Whether the cluster asks for users."""

    enabled: bool
    revision: int
    """How often users and roles have changed."""


@dataclass(frozen=True, slots=True)
class Permission:
    """What a role may do with a range of keys."""

    key: bytes
    range_end: bytes
    """The first key after the range; empty: ``key`` alone; one zero byte: all keys from it on."""
    read: bool
    write: bool

    @property
    def prefix(self) -> bytes | None:
        """What all keys of the range, and no others, begin with; None: the range is another one."""
        if (self.key, self.range_end) == (b"\0", FROM_KEY):
            return b""
        is_prefix = self.range_end and prefix_end(self.key) == self.range_end
        return self.key if is_prefix else None

    @classmethod
    def of(cls, permission: authpb.Permission) -> Permission:
        kind = permission.permType
        return cls(
            key=permission.key,
            range_end=permission.range_end,
            read=kind != authpb.Permission.WRITE,
            write=kind != authpb.Permission.READ,
        )


def status(call: Caller, *, timeout: float | None = None) -> Flow[AuthStatus]:
    """Return whether the cluster asks for users.

    ``timeout``: seconds for the whole call; None: the client's ``timeout``. etcd 3.4 does not have
    this call, and up to 3.6 only root may make it.
    """
    reply = yield from call(rpcs.AUTH_AUTH_STATUS, pb.AuthStatusRequest(), timeout)
    return AuthStatus(enabled=reply.enabled, revision=reply.authRevision)


def enable(call: Caller, *, timeout: float | None = None) -> Flow[None]:
    """Let the cluster ask for users from now on.

    The user ``root`` must exist and have the role ``root``. Clients without a password or a
    certificate are refused then, also this one.

    ``timeout``: seconds for the whole call; None: the client's ``timeout``. Raises Refused.
    """
    yield from call(rpcs.AUTH_AUTH_ENABLE, pb.AuthEnableRequest(), timeout)


def disable(call: Caller, *, timeout: float | None = None) -> Flow[None]:
    """Let everybody in again. Users, roles and permissions stay.

    ``timeout``: seconds for the whole call; None: the client's ``timeout``.
    """
    yield from call(rpcs.AUTH_AUTH_DISABLE, pb.AuthDisableRequest(), timeout)


def users(call: Caller, *, timeout: float | None = None) -> Flow[tuple[str, ...]]:
    """Return the names of all users.

    ``timeout``: seconds for the whole call; None: the client's ``timeout``.
    """
    reply = yield from call(rpcs.AUTH_USER_LIST, pb.AuthUserListRequest(), timeout)
    return tuple(reply.users)


def add_user(
    call: Caller, name: str, password: str | None = None, *, timeout: float | None = None
) -> Flow[None]:
    """Add a user, who may do nothing yet: see ``grant_role``.

    ``password``: None for a user who shows a certificate instead, with ``name`` as its common name.
    ``timeout``: seconds for the whole call; None: the client's ``timeout``. Raises Refused if the
    user exists.
    """
    options = authpb.UserAddOptions(no_password=password is None)
    request = pb.AuthUserAddRequest(
        name=_text("name", name),
        password="" if password is None else _password(password),
        options=options,
    )
    yield from call(rpcs.AUTH_USER_ADD, request, timeout)


def set_password(
    call: Caller, name: str, password: str, *, timeout: float | None = None
) -> Flow[None]:
    """Change a user's password. All tokens of the user become invalid.

    ``timeout``: seconds for the whole call; None: the client's ``timeout``. Raises Refused if there
    is no such user.
    """
    request = pb.AuthUserChangePasswordRequest(
        name=_text("name", name), password=_password(password)
    )
    yield from call(rpcs.AUTH_USER_CHANGE_PASSWORD, request, timeout)


def remove_user(call: Caller, name: str, *, timeout: float | None = None) -> Flow[None]:
    """Remove a user.

    ``timeout``: seconds for the whole call; None: the client's ``timeout``. Raises Refused if there
    is no such user, and for ``root`` while authentication is on.
    """
    request = pb.AuthUserDeleteRequest(name=_text("name", name))
    yield from call(rpcs.AUTH_USER_DELETE, request, timeout)


def roles_of(call: Caller, user: str, *, timeout: float | None = None) -> Flow[tuple[str, ...]]:
    """Return the roles of a user. Everybody may ask for their own.

    ``timeout``: seconds for the whole call; None: the client's ``timeout``. Raises Refused if there
    is no such user.
    """
    request = pb.AuthUserGetRequest(name=_text("user", user))
    reply = yield from call(rpcs.AUTH_USER_GET, request, timeout)
    return tuple(reply.roles)


def grant_role(call: Caller, user: str, role: str, *, timeout: float | None = None) -> Flow[None]:
    """Give a user a role; nothing changes if it has the role already.

    ``timeout``: seconds for the whole call; None: the client's ``timeout``. Raises Refused if there
    is no such user or role.
    """
    request = pb.AuthUserGrantRoleRequest(user=_text("user", user), role=_text("role", role))
    yield from call(rpcs.AUTH_USER_GRANT_ROLE, request, timeout)


def revoke_role(call: Caller, user: str, role: str, *, timeout: float | None = None) -> Flow[None]:
    """Take a role from a user.

    ``timeout``: seconds for the whole call; None: the client's ``timeout``. Raises Refused if the
    user does not have it.
    """
    request = pb.AuthUserRevokeRoleRequest(name=_text("user", user), role=_text("role", role))
    yield from call(rpcs.AUTH_USER_REVOKE_ROLE, request, timeout)


def roles(call: Caller, *, timeout: float | None = None) -> Flow[tuple[str, ...]]:
    """Return the names of all roles.

    ``timeout``: seconds for the whole call; None: the client's ``timeout``.
    """
    reply = yield from call(rpcs.AUTH_ROLE_LIST, pb.AuthRoleListRequest(), timeout)
    return tuple(reply.roles)


def add_role(call: Caller, name: str, *, timeout: float | None = None) -> Flow[None]:
    """Add a role, without permissions yet: see ``grant_permission``.

    ``timeout``: seconds for the whole call; None: the client's ``timeout``. Raises Refused if the
    role exists.
    """
    yield from call(rpcs.AUTH_ROLE_ADD, pb.AuthRoleAddRequest(name=_text("name", name)), timeout)


def remove_role(call: Caller, name: str, *, timeout: float | None = None) -> Flow[None]:
    """Remove a role, and take it from all users.

    ``timeout``: seconds for the whole call; None: the client's ``timeout``. Raises Refused if there
    is no such role.
    """
    request = pb.AuthRoleDeleteRequest(role=_text("name", name))
    yield from call(rpcs.AUTH_ROLE_DELETE, request, timeout)


def permissions_of(
    call: Caller, role: str, *, timeout: float | None = None
) -> Flow[tuple[Permission, ...]]:
    """Return what a role may do. Everybody may ask for their own roles.

    ``timeout``: seconds for the whole call; None: the client's ``timeout``. Raises Refused if there
    is no such role.
    """
    request = pb.AuthRoleGetRequest(role=_text("role", role))
    reply = yield from call(rpcs.AUTH_ROLE_GET, request, timeout)
    return tuple(map(Permission.of, reply.perm))


def grant_permission(
    call: Caller,
    role: str,
    key: KeyLike,
    *,
    range_end: KeyLike | None = None,
    prefix: bool = False,
    from_key: bool = False,
    read: bool = True,
    write: bool = True,
    timeout: float | None = None,
) -> Flow[None]:
    """Let a role read and write a key, or a range of keys.

    ``range_end``: the first key after the range. ``prefix``: all keys that begin with ``key``;
    ``from_key``: all keys from it on. ``read``, ``write``: what is allowed; it replaces what the
    role was allowed for the same range. ``timeout``: seconds for the whole call; None: the client's
    ``timeout``. Raises Refused if there is no such role.
    """
    start, end = to_range(key, range_end, prefix, from_key)
    kinds = {
        (True, True): authpb.Permission.READWRITE,
        (True, False): authpb.Permission.READ,
        (False, True): authpb.Permission.WRITE,
    }
    kind = kinds.get((flag("read", read), flag("write", write)))
    if kind is None:
        raise InvalidArgument("give one of read and write, or use revoke_permission")
    permission = authpb.Permission(permType=kind, key=start, range_end=end)
    request = pb.AuthRoleGrantPermissionRequest(name=_text("role", role), perm=permission)
    yield from call(rpcs.AUTH_ROLE_GRANT_PERMISSION, request, timeout)


def revoke_permission(
    call: Caller,
    role: str,
    key: KeyLike,
    *,
    range_end: KeyLike | None = None,
    prefix: bool = False,
    from_key: bool = False,
    timeout: float | None = None,
) -> Flow[None]:
    """Take back a permission, named by the range for which it was granted.

    The arguments are those of ``grant_permission``. Raises Refused if the role has no permission
    for exactly this range.
    """
    start, end = to_range(key, range_end, prefix, from_key)
    request = pb.AuthRoleRevokePermissionRequest(role=_text("role", role), key=start, range_end=end)
    yield from call(rpcs.AUTH_ROLE_REVOKE_PERMISSION, request, timeout)


def _text(field: str, value: str) -> str:
    if not is_text(value) or not value:
        raise InvalidArgument(f"{field}: a text that is not empty is needed, not {value!r}")
    return value


def _password(value: str) -> str:
    """Check a password; the error does not show it."""
    if not is_text(value) or not value:
        kind = type(value).__name__
        raise InvalidArgument(f"password: a text that is not empty is needed, not {kind}")
    return value
