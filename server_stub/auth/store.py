"""The auth store: users, roles, tokens and the enabled flag, as of the last applied entry.

An entry is applied exactly as etcd applies it. Otherwise the auth revisions would differ, and the
members would disagree about which later requests are stale. So a check that etcd does not make at
apply time belongs in :mod:`..api.auth`, before the entry is proposed.

A request may be a raw message (see :mod:`.names`), so names are read with ``decode_name``.
"""

from bisect import insort
from collections.abc import Callable, Mapping
from copy import copy
from dataclasses import dataclass, field
from typing import Any, Final, Self

from google.protobuf.message import Message

from ...protos import authpb, errors
from ...protos import etcdserverpb as pb
from ...protos.errors import Refused
from ..mvcc.backend import Backend, Bucket
from ..storage.auth_rows import FIRST_REVISION, REVISION_KEY, key_for
from .keys import PermittedKeys, is_well_formed
from .names import decode_name, encode_name, raw_type
from .rules import ETCD_RULES, LEGACY_RULES, READ_TYPES, WRITE_TYPES, AuthRules, has_same_range
from .tokens import SimpleTokens
from .user import ROOT_NAME

TOKEN_TTL_SECONDS: Final = 300.0
ENABLED_KEY: Final = b"authEnabled"
_ENABLED: Final = b"\1"
_DISABLED: Final = b"\0"


@dataclass(slots=True)
class UserRecord:
    """A stored user. Unlike ``authpb.User``, it can hold role names that are not UTF-8."""

    name: str
    options: authpb.UserAddOptions | None
    """None for a user that etcd 3.3 or earlier added."""
    password: bytes = field(default=b"", repr=False)
    """The bcrypt hash."""
    roles: list[str] = field(default_factory=list)
    """Sorted by their bytes."""

    @classmethod
    def parse(cls, record: bytes) -> Self:
        """Parse a serialized ``authpb.User``."""
        raw = raw_type(authpb.User).FromString(record)
        options = raw.options if raw.HasField("options") else None
        return cls(decode_name(raw.name), options, raw.password, [*map(decode_name, raw.roles)])

    def serialize(self) -> bytes:
        """Return the user as a serialized ``authpb.User``."""
        record: bytes = raw_type(authpb.User)(
            name=encode_name(self.name),
            password=self.password,
            roles=map(encode_name, self.roles),
            options=self.options,
        ).SerializeToString()
        return record

    @property
    def no_password(self) -> bool:
        """Whether the user can authenticate only with a certificate."""
        return self.options is not None and self.options.no_password


class AuthStore:
    """An in-memory copy of the backend's auth buckets, plus the simple tokens.

    Invariant: every change except enabling auth increments ``revision``, in the same batch.
    """

    def __init__(
        self,
        backend: Backend,
        token_ttl_seconds: float = TOKEN_TTL_SECONDS,
        *,
        is_legacy: Callable[[], bool] = lambda: False,
        cluster_version: Callable[[], str] = lambda: "3.7.0",
    ) -> None:
        """Load the store.

        Both callables must change their results at the same log index on all members.

        Args:
            backend: The backend with the auth buckets.
            token_ttl_seconds: How long an unused simple token stays valid.
            is_legacy: Returns whether :class:`.LegacyAuthRules` applies.
            cluster_version: Returns the cluster version, or "" if it is not set yet.
        """
        self._backend = backend
        self._is_legacy = is_legacy
        self._cluster_version = cluster_version
        self._users: dict[str, UserRecord] = {}
        self._roles: dict[str, authpb.Role] = {}
        self._permitted: dict[tuple[str, bool], PermittedKeys] = {}
        """By user and whether the access is a write. Filled on demand, cleared by each change."""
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
        """The handlers of the requests that change the store, by their field in a log entry.

        Each takes the request, and returns the response or raises ``Refused``.
        """

    def reload(self) -> None:
        """Load the state from the backend, at startup and after installing a snapshot.

        This invalidates all simple tokens, because a snapshot does not show which users were
        deleted or changed their passwords in the entries that it replaces.
        """
        users = self._backend.range(Bucket.AUTH_USERS, b"", None)
        roles = self._backend.range(Bucket.AUTH_ROLES, b"", None)
        self._users = {each.name: each for each in (UserRecord.parse(row[1]) for row in users)}
        self._roles = {
            decode_name(each.name): each
            for each in (authpb.Role.FromString(row[1]) for row in roles)
        }
        self._permitted.clear()
        self.is_enabled = self._backend.get(Bucket.AUTH, ENABLED_KEY) == _ENABLED
        revision = self._backend.get(Bucket.AUTH, REVISION_KEY)
        self.revision = int.from_bytes(revision, "big") if revision else FIRST_REVISION
        self.tokens.clear()

    # Queries

    @property
    def rules(self) -> AuthRules:
        """The rules for the next entry."""
        return LEGACY_RULES if self._is_legacy() else ETCD_RULES

    def has_role(self, user: str, role: str) -> bool:
        """Return whether a user exists and has a role."""
        return user in self._users and role in self._users[user].roles

    def find_user(self, name: str | bytes) -> UserRecord | None:
        """Return a user, or None if there is no such user."""
        return self._users.get(decode_name(name))

    def find_role(self, name: str | bytes) -> authpb.Role | None:
        """Return a role, or None if there is no such role."""
        return self._roles.get(decode_name(name))

    def user(self, name: str | bytes) -> UserRecord:
        """Return a user, or raise ``Refused(USER_NOT_FOUND)``."""
        found = self.find_user(name)
        if found is None:
            raise Refused(errors.USER_NOT_FOUND)
        return found

    def role(self, name: str | bytes) -> authpb.Role:
        """Return a role, or raise ``Refused(ROLE_NOT_FOUND)``."""
        found = self.find_role(name)
        if found is None:
            raise Refused(errors.ROLE_NOT_FOUND)
        return found

    @property
    def user_names(self) -> list[str]:
        """The names of all users, sorted by their bytes."""
        return sorted(self._users, key=encode_name)

    @property
    def role_names(self) -> list[str]:
        """The names of all roles, sorted by their bytes."""
        return sorted(self._roles, key=encode_name)

    def may(self, user: str, key: bytes, range_end: bytes, *, write: bool) -> bool:
        """Return whether a user may read, or write, all keys of a range."""
        record = self._users.get(user)
        if record is None:
            return False
        if ROOT_NAME in record.roles:
            return True
        keys = self._permitted.get((user, write))
        if keys is None:
            keys = self._permitted[user, write] = self._permitted_keys(record, write=write)
        return self.rules.permits(keys, key, range_end)

    def _permitted_keys(self, user: UserRecord, *, write: bool) -> PermittedKeys:
        types = WRITE_TYPES if write else READ_TYPES
        ranges = (
            (permission.key, permission.range_end)
            for role in user.roles
            if role in self._roles
            for permission in self._roles[role].keyPermission
            if permission.permType in types
        )
        return PermittedKeys(ranges, self.is_at_least_3_7)

    def is_at_least_3_7(self) -> bool:
        """Return whether the cluster version is 3.7 or later."""
        release = self._cluster_version().split(".")[:2]
        return [int(part) for part in release if part.isdecimal()] >= [3, 7]

    # Log entries

    def _enable(self, request: pb.AuthEnableRequest) -> pb.AuthEnableResponse:
        if not self.is_enabled:
            if ROOT_NAME not in self._users:
                raise Refused(errors.ROOT_USER_MISSING)
            if not self.has_role(ROOT_NAME, ROOT_NAME):
                raise Refused(errors.ROOT_ROLE_MISSING)
            self._save_enabled(enabled=True)
        return pb.AuthEnableResponse()

    def _disable(self, request: pb.AuthDisableRequest) -> pb.AuthDisableResponse:
        if self.is_enabled:
            self._save_enabled(enabled=False)
            self.tokens.clear()
            self._increment_revision()
        return pb.AuthDisableResponse()

    def authenticate(
        self, request: pb.InternalAuthenticateRequest, index: int, now: float
    ) -> pb.AuthenticateResponse:
        """Log in a user whose password was verified before the entry was proposed.

        Args:
            request: The entry's request. If it has no simple token, the response has no token
                either, and the proposing member signs a JWT.
            index: The index of the previous entry. As in etcd it ends the token, which tells a
                lagging member to catch up before it rejects the token.
            now: The current time in seconds.
        """
        if not self.is_enabled:
            raise Refused(errors.AUTH_NOT_ENABLED)
        user = self.find_user(request.name)
        if user is None or user.no_password:
            raise Refused(errors.AUTH_FAILED)
        if not request.simple_token:
            return pb.AuthenticateResponse()
        token = f"{encode_name(request.simple_token).decode(errors='replace')}.{index}"
        self.tokens.add(token, user.name, now)
        return pb.AuthenticateResponse(token=token)

    def _add_user(self, request: pb.AuthUserAddRequest) -> pb.AuthUserAddResponse:
        name = decode_name(request.name)
        if not name:
            raise Refused(errors.USER_EMPTY)
        self.rules.check_name_length(name)
        if name in self._users:
            raise Refused(errors.USER_EXISTS)
        user = UserRecord(name, copy(request.options))
        if not user.no_password:
            user.password = self.rules.password_hash(request, self.revision)
        self._save_user(user)
        self._increment_revision()
        return pb.AuthUserAddResponse()

    def _delete_user(self, request: pb.AuthUserDeleteRequest) -> pb.AuthUserDeleteResponse:
        if self.is_enabled and decode_name(request.name) == ROOT_NAME:
            raise Refused(errors.INVALID_AUTH_MANAGEMENT)
        name = self.user(request.name).name
        del self._users[name]
        self._backend.delete(Bucket.AUTH_USERS, key_for(encode_name(name)))
        self.tokens.invalidate_user(name)
        self._increment_revision()
        return pb.AuthUserDeleteResponse()

    def _change_password(
        self, request: pb.AuthUserChangePasswordRequest
    ) -> pb.AuthUserChangePasswordResponse:
        user = self.user(request.name)
        if self.rules.skips(request):
            raise Refused(errors.NO_PASSWORD_USER)
        if not user.no_password:
            user.password = self.rules.password_hash(request, self.revision)
        self._save_user(user)
        self.tokens.invalidate_user(user.name)
        self._increment_revision()
        return pb.AuthUserChangePasswordResponse()

    def _grant_role(self, request: pb.AuthUserGrantRoleRequest) -> pb.AuthUserGrantRoleResponse:
        user, role = self.user(request.user), decode_name(request.role)
        if role != ROOT_NAME:
            self.role(role)
        if role not in user.roles:
            insort(user.roles, role, key=encode_name)
            self._save_user(user)
            self._increment_revision()
        return pb.AuthUserGrantRoleResponse()

    def _revoke_role(self, request: pb.AuthUserRevokeRoleRequest) -> pb.AuthUserRevokeRoleResponse:
        name, role = decode_name(request.name), decode_name(request.role)
        if self.is_enabled and name == role == ROOT_NAME:
            raise Refused(errors.INVALID_AUTH_MANAGEMENT)
        user = self.user(name)
        if role not in user.roles:
            raise Refused(errors.ROLE_NOT_GRANTED)
        user.roles.remove(role)
        self._save_user(user)
        self._increment_revision()
        return pb.AuthUserRevokeRoleResponse()

    def _add_role(self, request: pb.AuthRoleAddRequest) -> pb.AuthRoleAddResponse:
        name = decode_name(request.name)
        if not name:
            raise Refused(errors.ROLE_EMPTY)
        self.rules.check_name_length(name)
        if name in self._roles:
            raise Refused(errors.ROLE_EXISTS)
        self._save_role(encode_name(name), [])
        return pb.AuthRoleAddResponse()

    def _delete_role(self, request: pb.AuthRoleDeleteRequest) -> pb.AuthRoleDeleteResponse:
        name = decode_name(request.role)
        if self.is_enabled and name == ROOT_NAME:
            raise Refused(errors.INVALID_AUTH_MANAGEMENT)
        self._backend.delete(Bucket.AUTH_ROLES, key_for(self.role(name).name))
        del self._roles[name]
        for user in self._users.values():
            if name in user.roles:
                user.roles.remove(name)
                self._save_user(user)
        self._increment_revision()
        return pb.AuthRoleDeleteResponse()

    def _grant_permission(
        self, request: pb.AuthRoleGrantPermissionRequest
    ) -> pb.AuthRoleGrantPermissionResponse:
        if not request.HasField("perm"):
            raise Refused(errors.PERMISSION_NOT_GIVEN)
        if not is_well_formed(request.perm.key, request.perm.range_end):
            raise Refused(errors.INVALID_AUTH_MANAGEMENT)
        role = self.role(request.name)
        self._save_role(role.name, self.rules.grant(role.keyPermission, request.perm))
        return pb.AuthRoleGrantPermissionResponse()

    def _revoke_permission(
        self, request: pb.AuthRoleRevokePermissionRequest
    ) -> pb.AuthRoleRevokePermissionResponse:
        role = self.role(request.role)
        kept = [each for each in role.keyPermission if not has_same_range(each, request)]
        if len(kept) == len(role.keyPermission):
            raise Refused(errors.PERMISSION_NOT_GRANTED)
        self._save_role(role.name, kept)
        return pb.AuthRoleRevokePermissionResponse()

    def _save_enabled(self, *, enabled: bool) -> None:
        self.is_enabled = enabled
        self._backend.put(Bucket.AUTH, ENABLED_KEY, _ENABLED if enabled else _DISABLED)

    def _save_user(self, user: UserRecord) -> None:
        self._users[user.name] = user
        self._backend.put(Bucket.AUTH_USERS, key_for(encode_name(user.name)), user.serialize())

    def _save_role(self, name: bytes, permissions: list[authpb.Permission]) -> None:
        """Store a role, and increment the revision."""
        role = self._roles[decode_name(name)] = authpb.Role(name=name, keyPermission=permissions)
        self._backend.put(Bucket.AUTH_ROLES, key_for(name), role.SerializeToString())
        self._increment_revision()

    def _increment_revision(self) -> None:
        self.revision += 1
        self._backend.put(Bucket.AUTH, REVISION_KEY, self.revision.to_bytes(8, "big"))
        self._permitted.clear()
