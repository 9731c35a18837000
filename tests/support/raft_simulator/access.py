"""A reference model of users, roles and permissions, computed from the log."""

from bisect import bisect_right
from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field, replace
from typing import Any

from etcd_pinwheel.protos.etcdserverpb import InternalRaftRequest

ROOT = "root"
Keys = tuple[bytes, bytes]
"""A key and the end of its range, which is empty for one key."""
Leases = Mapping[int, set[bytes]]


@dataclass(frozen=True, slots=True)
class Access:
    """The users, roles and permissions after one log entry."""

    is_on: bool = False
    revision: int = 1
    users: Mapping[str, frozenset[str]] = field(default_factory=dict)
    """The roles of each user."""
    roles: Mapping[str, frozenset[Keys]] = field(default_factory=dict)
    """The ranges that each role may read and write."""

    def is_root(self, user: str) -> bool:
        return ROOT in self.users.get(user, ())

    def may(self, user: str, asked: Keys) -> bool:
        """Return whether a user may use all of some keys."""
        granted = [keys for role in self.users.get(user, ()) for keys in self.roles.get(role, ())]
        return self.is_root(user) or any(_covers(keys, asked) for keys in granted)


def _covers(granted: Keys, asked: Keys) -> bool:
    (start, end), (key, last) = granted, asked
    return granted == asked or bool(end and start <= key < end and last <= end)


class AccessModel:
    """A model that applies the workload's auth changes. A rejected change has no effect."""

    def __init__(self) -> None:
        self._after: list[tuple[int, Access]] = [(0, Access())]
        self._logouts: list[tuple[int, str]] = []
        """The entries that invalidated a user's tokens. An empty name stands for all users."""

    @property
    def now(self) -> Access:
        """The state after the last entry."""
        return self._after[-1][1]

    def at(self, index: int) -> Access:
        """Return the state after the entry at `index`."""
        return self._after[bisect_right(self._after, index, key=lambda each: each[0]) - 1][1]

    def was_logged_out(self, user: str, login: int, index: int) -> bool:
        """Return whether a login had ended when the entry at `index` was applied."""
        return any(login < at <= index and who in ("", user) for at, who in self._logouts)

    def refuses(self, request: InternalRaftRequest, leases: Leases) -> bool:
        """Return whether an entry's user lacks permission for its request."""
        now, user = self.now, request.header.username
        if not now.is_on:
            return False
        if any(_changes(request)):
            return not now.is_root(user)
        used = _keys_used(request, {} if now.is_root(user) else leases)
        is_old = request.header.auth_revision < now.revision
        return any(is_old or not now.may(user, keys) for keys in used)

    def apply(self, request: InternalRaftRequest, index: int) -> bool:
        """Apply a change of users or roles, and return whether it is rejected."""
        refused = False
        for name, change in _changes(request):
            after = getattr(self, f"_{name}")(self.now, change)
            refused = after is None
            if after is not None and after is not self.now:
                self._after.append((index, after))
                if name in ("user_delete", "user_change_password", "disable"):
                    self._logouts.append((index, getattr(change, "name", "")))
        if request.HasField("authenticate"):
            return not self.now.is_on or request.authenticate.name not in self.now.users
        return refused

    # Each returns the new state, or None if the change is rejected

    def _enable(self, now: Access, _: Any) -> Access | None:
        return replace(now, is_on=True) if now.is_root(ROOT) else None

    def _disable(self, now: Access, _: Any) -> Access | None:
        return replace(now, is_on=False, revision=now.revision + 1) if now.is_on else now

    def _user_add(self, now: Access, change: Any) -> Access | None:
        return None if change.name in now.users else _with_user(now, change.name, frozenset())

    def _user_delete(self, now: Access, change: Any) -> Access | None:
        if change.name not in now.users:
            return None
        users = {name: roles for name, roles in now.users.items() if name != change.name}
        return replace(now, users=users, revision=now.revision + 1)

    def _user_change_password(self, now: Access, change: Any) -> Access | None:
        if change.name not in now.users:
            return None
        return replace(now, revision=now.revision + 1)

    def _user_grant_role(self, now: Access, change: Any) -> Access | None:
        if change.user not in now.users or change.role not in {*now.roles, ROOT}:
            return None
        roles = now.users[change.user]
        return now if change.role in roles else _with_user(now, change.user, roles | {change.role})

    def _user_revoke_role(self, now: Access, change: Any) -> Access | None:
        roles = now.users.get(change.name, frozenset())
        if change.role not in roles:
            return None
        return _with_user(now, change.name, roles - {change.role})

    def _role_add(self, now: Access, change: Any) -> Access | None:
        return None if change.name in now.roles else _with_role(now, change.name, frozenset())

    def _role_grant_permission(self, now: Access, change: Any) -> Access | None:
        if change.name not in now.roles:
            return None
        granted = now.roles[change.name] | {(change.perm.key, change.perm.range_end)}
        return _with_role(now, change.name, granted)

    def _role_revoke_permission(self, now: Access, change: Any) -> Access | None:
        granted, revoked = now.roles.get(change.role, frozenset()), (change.key, change.range_end)
        return _with_role(now, change.role, granted - {revoked}) if revoked in granted else None


def _with_user(now: Access, name: str, roles: frozenset[str]) -> Access:
    return replace(now, users={**now.users, name: roles}, revision=now.revision + 1)


def _with_role(now: Access, name: str, granted: frozenset[Keys]) -> Access:
    return replace(now, roles={**now.roles, name: granted}, revision=now.revision + 1)


def _changes(request: InternalRaftRequest) -> Iterator[tuple[str, Any]]:
    """Yield the change of users and roles in an entry, if it has one."""
    for each, change in request.ListFields():
        if each.name.startswith("auth_"):
            yield each.name.removeprefix("auth_"), change


def _keys_used(request: InternalRaftRequest, leases: Leases) -> list[Keys]:
    """Return the keys that a request reads or writes, and those of the leases in it."""
    if request.HasField("put"):
        attached = leases.get(request.put.lease, ())
        return [(key, b"") for key in (request.put.key, *sorted(attached))]
    if request.HasField("delete_range"):
        return [(request.delete_range.key, request.delete_range.range_end)]
    if request.HasField("lease_revoke"):
        return [(key, b"") for key in sorted(leases.get(request.lease_revoke.ID, ()))]
    txn = request.txn
    written = (op.request_put.key or op.request_delete_range.key for op in txn.success)
    return [(key, b"") for key in (*(compare.key for compare in txn.compare), *written)]
