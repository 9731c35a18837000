"""Users and roles, and whether authentication is on, as the log made them."""

from __future__ import annotations

import base64
from bisect import insort
from collections.abc import Callable, Mapping
from operator import attrgetter
from typing import Any, Final

from google.protobuf.message import Message

from ...protos import authpb
from ...protos import errors as refusals
from ...protos import etcdserverpb as pb
from ...protos.errors import Code, Refusal, Refused
from ..mvcc.backend import Backend, Bucket
from .keys import FROM_KEY, KeySet
from .tokens import SimpleTokens
from .user import ROOT_NAME

FIRST_REVISION: Final = 1
MAX_NAME_BYTES: Final = 511
"""Of users and roles: what the backend takes as a key."""
NAME_TOO_LONG: Final = Refusal(
    Code.INVALID_ARGUMENT,
    f"etcdserver: the name of a user or role is longer than {MAX_NAME_BYTES} bytes",
)
TOKEN_TTL_SECONDS: Final = 300.0
ENABLED_KEY: Final = b"authEnabled"
REVISION_KEY: Final = b"authRevision"
_ON: Final = b"\1"
_OFF: Final = b"\0"
_READING: Final = (authpb.Permission.READ, authpb.Permission.READWRITE)
_WRITING: Final = (authpb.Permission.WRITE, authpb.Permission.READWRITE)


class AuthStore:
    """A copy in memory of the backend's buckets for authentication, and the tokens.

    Invariant: every change but switching on increases ``revision`` by one, in the same batch.
    """

    def __init__(
        self,
        backend: Backend,
        token_ttl_seconds: float = TOKEN_TTL_SECONDS,
        *,
        is_legacy: Callable[[], bool] = lambda: False,
    ) -> None:
        self._backend = backend
        self._is_legacy = is_legacy
        self._users: dict[str, authpb.User] = {}
        self._roles: dict[str, authpb.Role] = {}
        self._key_sets: dict[str, tuple[KeySet, KeySet]] = {}
        """What each user may read and write, as far as that was asked since the last change."""
        self.tokens = SimpleTokens(token_ttl_seconds)
        self.is_enabled = False
        self.revision = FIRST_REVISION
        self.reload()
        self.changes: Mapping[str, Callable[[Any], Message]] = {
            "auth_enable": self._enable,
            "auth_disable": self._disable,
            "auth_user_add": self._add_user,
            "auth_user_delete": self._delete_user,
            "auth_user_change_password": self._change_password,
            "auth_user_grant_role": self._grant_role,
            "auth_user_revoke_role": self._revoke_role,
            "auth_role_add": self._add_role,
            "auth_role_delete": self._delete_role,
            "auth_role_grant_permission": self._grant_permission,
            "auth_role_revoke_permission": self._revoke_permission,
        }
        """What applies the requests that change something, by their name in the log.

        Each takes the request, and returns the reply or raises ``Refused``.
        """

    def reload(self) -> None:
        """Load everything from the backend, on start and after a snapshot was installed.

        That logs everybody out: who was deleted meanwhile, or got another password, is not known.
        """
        self._users = {}
        for _, record in self._backend.range(Bucket.AUTH_USERS, b"", None):
            user = authpb.User.FromString(record)
            self._users[user.name.decode()] = user
        roles = map(
            authpb.Role.FromString,
            (record for _, record in self._backend.range(Bucket.AUTH_ROLES, b"", None)),
        )
        self._roles = {role.name.decode(): role for role in roles}
        self._key_sets.clear()
        self.is_enabled = self._backend.get(Bucket.AUTH, ENABLED_KEY) == _ON
        revision = self._backend.get(Bucket.AUTH, REVISION_KEY)
        self.revision = int.from_bytes(revision, "big") if revision else FIRST_REVISION
        self.tokens.clear()

    # What is asked

    def has_role(self, user: str, role: str) -> bool:
        """Return whether a user exists and has a role."""
        return user in self._users and role in self._users[user].roles

    def find_user(self, name: str) -> authpb.User | None:
        """Return a user; None: there is none."""
        return self._users.get(name)

    def user(self, name: str) -> authpb.User:
        """Return a user. Raises ``Refused(USER_NOT_FOUND)``."""
        found = self._users.get(name)
        if found is None:
            raise Refused(refusals.USER_NOT_FOUND)
        return found

    def role(self, name: str) -> authpb.Role:
        """Return a role. Raises ``Refused(ROLE_NOT_FOUND)``."""
        if name not in self._roles:
            raise Refused(refusals.ROLE_NOT_FOUND)
        return self._roles[name]

    @property
    def user_names(self) -> list[str]:
        """All users, in the order of their names."""
        return sorted(self._users, key=str.encode)

    @property
    def role_names(self) -> list[str]:
        """All roles, in the order of their names."""
        return sorted(self._roles, key=str.encode)

    def may(self, user: str, key: bytes, range_end: bytes, *, write: bool) -> bool:
        """Return whether a user may read or write all keys of a range."""
        if user not in self._users:
            return False
        if ROOT_NAME in self._users[user].roles:
            return True
        if user not in self._key_sets:
            self._key_sets[user] = self._key_sets_of(self._users[user])
        return self._key_sets[user][write].covers(key, range_end)

    def _key_sets_of(self, user: authpb.User) -> tuple[KeySet, KeySet]:
        granted = [
            permission
            for role in user.roles
            if role in self._roles
            for permission in self._roles[role].keyPermission
        ]
        return (
            KeySet((p.key, p.range_end) for p in granted if p.permType in _READING),
            KeySet((p.key, p.range_end) for p in granted if p.permType in _WRITING),
        )

    # What the log changes

    def _enable(self, request: pb.AuthEnableRequest) -> pb.AuthEnableResponse:
        if not self.is_enabled:
            if ROOT_NAME not in self._users:
                raise Refused(refusals.ROOT_USER_MISSING)
            if not self.has_role(ROOT_NAME, ROOT_NAME):
                raise Refused(refusals.ROOT_ROLE_MISSING)
            self._switch(on=True)
        return pb.AuthEnableResponse()

    def _disable(self, request: pb.AuthDisableRequest) -> pb.AuthDisableResponse:
        if self.is_enabled:
            self._switch(on=False)
            self.tokens.clear()
            self._changed()
        return pb.AuthDisableResponse()

    def _switch(self, *, on: bool) -> None:
        self.is_enabled = on
        self._backend.put(Bucket.AUTH, ENABLED_KEY, _ON if on else _OFF)

    def authenticate(
        self, request: pb.InternalAuthenticateRequest, index: int, now: float
    ) -> pb.AuthenticateResponse:
        """Log a user in, whose password was checked before this entry was proposed.

        ``index`` is that of the entry before, as in etcd: a member that has applied no more knows
        from the token that it has to wait. Without a simple token, the caller makes another kind.
        """
        if not self.is_enabled:
            raise Refused(refusals.AUTH_NOT_ENABLED)
        user = self._users.get(request.name)
        if user is None or user.options.no_password:
            raise Refused(refusals.AUTH_FAILED)
        if not request.simple_token:
            return pb.AuthenticateResponse()
        token = f"{request.simple_token}.{index}"
        self.tokens.add(token, request.name, now)
        return pb.AuthenticateResponse(token=token)

    def _add_user(self, request: pb.AuthUserAddRequest) -> pb.AuthUserAddResponse:
        _check_name(request.name, refusals.USER_EMPTY)
        if request.name in self._users:
            raise Refused(refusals.USER_EXISTS)
        user = authpb.User(name=request.name.encode(), options=request.options)
        if not request.options.no_password:
            user.password = _hash_in(request.hashedPassword)
        self._save_user(user)
        self._changed()
        return pb.AuthUserAddResponse()

    def _delete_user(self, request: pb.AuthUserDeleteRequest) -> pb.AuthUserDeleteResponse:
        if self.is_enabled and request.name == ROOT_NAME:
            raise Refused(refusals.INVALID_AUTH_MANAGEMENT)
        self.user(request.name)
        del self._users[request.name]
        self._backend.delete(Bucket.AUTH_USERS, request.name.encode())
        self.tokens.forget(request.name)
        self._changed()
        return pb.AuthUserDeleteResponse()

    def _change_password(
        self, request: pb.AuthUserChangePasswordRequest
    ) -> pb.AuthUserChangePasswordResponse:
        user = self.user(request.name)
        if not user.options.no_password:
            user.password = _hash_in(request.hashedPassword)
        self._save_user(user)
        self.tokens.forget(request.name)
        self._changed()
        return pb.AuthUserChangePasswordResponse()

    def _grant_role(self, request: pb.AuthUserGrantRoleRequest) -> pb.AuthUserGrantRoleResponse:
        user = self.user(request.user)
        if request.role != ROOT_NAME:
            self.role(request.role)
        if request.role not in user.roles:
            user.roles[:] = sorted([*user.roles, request.role], key=str.encode)
            self._save_user(user)
            self._changed()
        return pb.AuthUserGrantRoleResponse()

    def _revoke_role(self, request: pb.AuthUserRevokeRoleRequest) -> pb.AuthUserRevokeRoleResponse:
        if self.is_enabled and request.name == request.role == ROOT_NAME:
            raise Refused(refusals.INVALID_AUTH_MANAGEMENT)
        user = self.user(request.name)
        if request.role not in user.roles:
            raise Refused(refusals.ROLE_NOT_GRANTED)
        user.roles.remove(request.role)
        self._save_user(user)
        self._changed()
        return pb.AuthUserRevokeRoleResponse()

    def _add_role(self, request: pb.AuthRoleAddRequest) -> pb.AuthRoleAddResponse:
        _check_name(request.name, refusals.ROLE_EMPTY)
        if request.name in self._roles:
            raise Refused(refusals.ROLE_EXISTS)
        self._save_role(authpb.Role(name=request.name.encode()))
        self._changed()
        return pb.AuthRoleAddResponse()

    def _delete_role(self, request: pb.AuthRoleDeleteRequest) -> pb.AuthRoleDeleteResponse:
        if self.is_enabled and request.role == ROOT_NAME:
            raise Refused(refusals.INVALID_AUTH_MANAGEMENT)
        self.role(request.role)
        del self._roles[request.role]
        self._backend.delete(Bucket.AUTH_ROLES, request.role.encode())
        for user in self._users.values():
            if request.role in user.roles:
                user.roles.remove(request.role)
                self._save_user(user)
        self._changed()
        return pb.AuthRoleDeleteResponse()

    def _grant_permission(
        self, request: pb.AuthRoleGrantPermissionRequest
    ) -> pb.AuthRoleGrantPermissionResponse:
        if not request.HasField("perm"):
            raise Refused(refusals.PERMISSION_NOT_GIVEN)
        granted = request.perm
        if not granted.key or (granted.range_end and not _is_range(granted.key, granted.range_end)):
            raise Refused(refusals.INVALID_AUTH_MANAGEMENT)
        role = self.role(request.name)
        permissions = list(role.keyPermission)
        known = next((at for at, each in enumerate(permissions) if _is_for(each, granted)), None)
        if known is None:  # behind the others that begin with the same key, as in etcd
            insort(permissions, granted, key=attrgetter("key"))
        else:
            permissions[known] = granted
        self._set_permissions(role, permissions)
        return pb.AuthRoleGrantPermissionResponse()

    def _revoke_permission(
        self, request: pb.AuthRoleRevokePermissionRequest
    ) -> pb.AuthRoleRevokePermissionResponse:
        role = self.role(request.role)
        permissions = [p for p in role.keyPermission if not _is_for(p, request)]
        if len(permissions) == len(role.keyPermission):
            raise Refused(refusals.PERMISSION_NOT_GRANTED)
        self._set_permissions(role, permissions)
        return pb.AuthRoleRevokePermissionResponse()

    def _set_permissions(self, role: authpb.Role, permissions: list[authpb.Permission]) -> None:
        self._save_role(authpb.Role(name=role.name, keyPermission=permissions))
        self._changed()

    def _save_user(self, user: authpb.User) -> None:
        self._users[user.name.decode()] = user
        self._backend.put(Bucket.AUTH_USERS, user.name, user.SerializeToString())

    def _save_role(self, role: authpb.Role) -> None:
        self._roles[role.name.decode()] = role
        self._backend.put(Bucket.AUTH_ROLES, role.name, role.SerializeToString())

    def _changed(self) -> None:
        self.revision += 1
        self._backend.put(Bucket.AUTH, REVISION_KEY, self.revision.to_bytes(8, "big"))
        self._key_sets.clear()


def _check_name(name: str, if_empty: Refusal) -> None:
    if not name:
        raise Refused(if_empty)
    check_length(name)


def check_length(name: str) -> None:
    """Raise ``Refused`` for the name of a user or role that cannot be stored here."""
    if len(name.encode()) > MAX_NAME_BYTES:
        raise Refused(NAME_TOO_LONG)


def _hash_in(text: str) -> bytes:
    """Return the hash of a password, which travels as Base64."""
    try:
        return base64.b64decode(text, validate=True)
    except ValueError:
        raise Refused(refusals.NO_PASSWORD_USER) from None  # what etcd says


def _is_range(key: bytes, range_end: bytes) -> bool:
    return range_end == FROM_KEY or key < range_end


def _is_for(
    permission: authpb.Permission, other: authpb.Permission | pb.AuthRoleRevokePermissionRequest
) -> bool:
    """Whether a permission is for the same keys as another one."""
    return (permission.key, permission.range_end) == (other.key, other.range_end)
