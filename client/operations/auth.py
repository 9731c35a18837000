"""Operations of the Auth API, and their results."""

from dataclasses import dataclass

from ...protos import authpb, rpcs
from ...protos import etcdserverpb as pb
from ..arguments import Duration, flag, is_text
from ..errors import InvalidArgument
from ..interceptors.caller import Caller
from ..keys import FROM_KEY, KeyLike, prefix_end, to_range
from ..runtime.flow import Flow


@dataclass(frozen=True, slots=True)
class AuthStatus:
    """The cluster's authentication status."""

    enabled: bool
    """Whether authentication is enabled."""
    revision: int
    """The auth revision, which increases with every change to users or roles."""


@dataclass(frozen=True, slots=True)
class Permission:
    """A role's access to a key or a range of keys."""

    key: bytes
    """The key, or the start of the range."""
    range_end: bytes
    """The exclusive end of the range. Empty means only ``key``, and a single zero byte means all
    keys from ``key`` onward."""
    read: bool
    """Whether reads are allowed."""
    write: bool
    """Whether writes are allowed."""

    @property
    def prefix(self) -> bytes | None:
        """The key prefix that the range corresponds to, or None if it is not a prefix range."""
        if (self.key, self.range_end) == (b"\0", FROM_KEY):
            return b""
        is_prefix = self.range_end and prefix_end(self.key) == self.range_end
        return self.key if is_prefix else None

    @classmethod
    def of(cls, permission: authpb.Permission) -> Permission:
        """Convert a protobuf message.

        :meta private:
        """
        kind = permission.permType
        return cls(
            key=permission.key,
            range_end=permission.range_end,
            read=kind != authpb.Permission.WRITE,
            write=kind != authpb.Permission.READ,
        )


def status(caller: Caller, *, timeout: Duration | None = None) -> Flow[AuthStatus]:
    """Read the authentication status."""
    response = yield from caller.invoke(rpcs.AUTH_AUTH_STATUS, pb.AuthStatusRequest(), timeout)
    return AuthStatus(enabled=response.enabled, revision=response.authRevision)


def enable(caller: Caller, *, timeout: Duration | None = None) -> Flow[None]:
    """Enable authentication."""
    yield from caller.invoke(rpcs.AUTH_AUTH_ENABLE, pb.AuthEnableRequest(), timeout)


def disable(caller: Caller, *, timeout: Duration | None = None) -> Flow[None]:
    """Disable authentication."""
    yield from caller.invoke(rpcs.AUTH_AUTH_DISABLE, pb.AuthDisableRequest(), timeout)


def users(caller: Caller, *, timeout: Duration | None = None) -> Flow[tuple[str, ...]]:
    """List the user names."""
    response = yield from caller.invoke(rpcs.AUTH_USER_LIST, pb.AuthUserListRequest(), timeout)
    return tuple(response.users)


def add_user(
    caller: Caller, name: str, password: str | None = None, *, timeout: Duration | None = None
) -> Flow[None]:
    """Add a user, with or without a password."""
    options = authpb.UserAddOptions(no_password=password is None)
    request = pb.AuthUserAddRequest(
        name=_check_name("name", name),
        password="" if password is None else _check_password(password),
        options=options,
    )
    if password is not None:
        caller.plaintext_guard.admit("password")
    yield from caller.invoke(rpcs.AUTH_USER_ADD, request, timeout)


def set_password(
    caller: Caller, name: str, password: str, *, timeout: Duration | None = None
) -> Flow[None]:
    """Change a user's password."""
    request = pb.AuthUserChangePasswordRequest(
        name=_check_name("name", name), password=_check_password(password)
    )
    caller.plaintext_guard.admit("password")
    yield from caller.invoke(rpcs.AUTH_USER_CHANGE_PASSWORD, request, timeout)


def remove_user(caller: Caller, name: str, *, timeout: Duration | None = None) -> Flow[None]:
    """Remove a user."""
    request = pb.AuthUserDeleteRequest(name=_check_name("name", name))
    yield from caller.invoke(rpcs.AUTH_USER_DELETE, request, timeout)


def roles_of(
    caller: Caller, user: str, *, timeout: Duration | None = None
) -> Flow[tuple[str, ...]]:
    """List a user's roles."""
    request = pb.AuthUserGetRequest(name=_check_name("user", user))
    response = yield from caller.invoke(rpcs.AUTH_USER_GET, request, timeout)
    return tuple(response.roles)


def grant_role(
    caller: Caller, user: str, role: str, *, timeout: Duration | None = None
) -> Flow[None]:
    """Grant a role to a user."""
    request = pb.AuthUserGrantRoleRequest(
        user=_check_name("user", user), role=_check_name("role", role)
    )
    yield from caller.invoke(rpcs.AUTH_USER_GRANT_ROLE, request, timeout)


def revoke_role(
    caller: Caller, user: str, role: str, *, timeout: Duration | None = None
) -> Flow[None]:
    """Revoke a role from a user."""
    request = pb.AuthUserRevokeRoleRequest(
        name=_check_name("user", user), role=_check_name("role", role)
    )
    yield from caller.invoke(rpcs.AUTH_USER_REVOKE_ROLE, request, timeout)


def roles(caller: Caller, *, timeout: Duration | None = None) -> Flow[tuple[str, ...]]:
    """List the role names."""
    response = yield from caller.invoke(rpcs.AUTH_ROLE_LIST, pb.AuthRoleListRequest(), timeout)
    return tuple(response.roles)


def add_role(caller: Caller, name: str, *, timeout: Duration | None = None) -> Flow[None]:
    """Add a role."""
    yield from caller.invoke(
        rpcs.AUTH_ROLE_ADD, pb.AuthRoleAddRequest(name=_check_name("name", name)), timeout
    )


def remove_role(caller: Caller, name: str, *, timeout: Duration | None = None) -> Flow[None]:
    """Remove a role."""
    request = pb.AuthRoleDeleteRequest(role=_check_name("name", name))
    yield from caller.invoke(rpcs.AUTH_ROLE_DELETE, request, timeout)


def permissions_of(
    caller: Caller, role: str, *, timeout: Duration | None = None
) -> Flow[tuple[Permission, ...]]:
    """List a role's permissions."""
    request = pb.AuthRoleGetRequest(role=_check_name("role", role))
    response = yield from caller.invoke(rpcs.AUTH_ROLE_GET, request, timeout)
    return tuple(map(Permission.of, response.perm))


def grant_permission(
    caller: Caller,
    role: str,
    key: KeyLike,
    *,
    range_end: KeyLike | None = None,
    prefix: bool = False,
    from_key: bool = False,
    read: bool = True,
    write: bool = True,
    timeout: Duration | None = None,
) -> Flow[None]:
    """Grant a role access to a key or a range."""
    start, end = to_range(key, range_end, prefix, from_key)
    permission_types = {
        (True, True): authpb.Permission.READWRITE,
        (True, False): authpb.Permission.READ,
        (False, True): authpb.Permission.WRITE,
    }
    kind = permission_types.get((flag("read", read), flag("write", write)))
    if kind is None:
        raise InvalidArgument(
            "read or write must be true; to remove a permission, use revoke_permission()"
        )
    permission = authpb.Permission(permType=kind, key=start, range_end=end)
    request = pb.AuthRoleGrantPermissionRequest(name=_check_name("role", role), perm=permission)
    yield from caller.invoke(rpcs.AUTH_ROLE_GRANT_PERMISSION, request, timeout)


def revoke_permission(
    caller: Caller,
    role: str,
    key: KeyLike,
    *,
    range_end: KeyLike | None = None,
    prefix: bool = False,
    from_key: bool = False,
    timeout: Duration | None = None,
) -> Flow[None]:
    """Revoke a role's permission for a key or a range."""
    start, end = to_range(key, range_end, prefix, from_key)
    request = pb.AuthRoleRevokePermissionRequest(
        role=_check_name("role", role), key=start, range_end=end
    )
    yield from caller.invoke(rpcs.AUTH_ROLE_REVOKE_PERMISSION, request, timeout)


def _check_name(field: str, value: str) -> str:
    if not is_text(value) or not value:
        raise InvalidArgument(f"{field} must be a non-empty string; got {value!r}")
    return value


def _check_password(value: str) -> str:
    """Validate a password without including it in the error message."""
    if not is_text(value) or not value:
        got = "an empty string" if value == "" else type(value).__name__
        raise InvalidArgument(f"password must be a non-empty string; got {got}")
    return value
