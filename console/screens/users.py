"""The read-only Users screen: users, roles, and who has access to a key or prefix."""

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from itertools import chain
from typing import Final, Literal, TypeAlias

from ...client.keys import FROM_KEY
from ...client.operations.auth import Permission
from ..key_range import ALL_KEYS, KeyRange, merged
from ..names import BadName, folder_name, key_of, name_of
from ..screen import Screen, View
from ..sentences import Sentence, say
from ..sources.present import range_of
from ..sources.users import AccessControl, Users
from ..timeline import Timeline
from ..view_context import ViewContext

MAX_LISTED: Final = 200
MAX_RANGES: Final = 20
ROOT: Final = "root"
"""The role that has every permission."""

Share: TypeAlias = Literal["all", "part", "none"]


@dataclass(frozen=True, slots=True)
class Access:
    """A user's access to a key range."""

    user: str
    read: Share
    write: Share
    roles: Sequence[str]
    """The roles that grant the access."""


def permitted_users(
    keys: KeyRange, users: Mapping[str, Sequence[str]], roles: Mapping[str, Sequence[Permission]]
) -> list[Access]:
    """Return the users who can read or write any part of a key range.

    As in etcd, a user has the union of the permissions of their roles.
    """
    found = []
    for user, own in users.items():
        readable = {role: list(_allowed(role, roles, "read")) for role in own}
        writable = {role: list(_allowed(role, roles, "write")) for role in own}
        granting = [
            role
            for role in own
            if any(each.part(keys) for each in (*readable[role], *writable[role]))
        ]
        if granting:
            read = share(keys, chain.from_iterable(readable.values()))
            write = share(keys, chain.from_iterable(writable.values()))
            found.append(Access(user, read, write, granting))
    return found


def _allowed(
    role: str, roles: Mapping[str, Sequence[Permission]], kind: Literal["read", "write"]
) -> Iterable[KeyRange]:
    if role == ROOT:
        return [ALL_KEYS]
    return [range_of(each) for each in roles.get(role, ()) if getattr(each, kind)]


def share(keys: KeyRange, ranges: Iterable[KeyRange]) -> Share:
    """Return how much of ``keys`` the union of the ranges covers."""
    parts = merged(filter(None, (each.part(keys) for each in ranges)))
    if not parts:
        return "none"
    return "all" if parts == [keys] else "part"


async def view(context: ViewContext, thing: str) -> View:
    """Return the users and roles, and the access to the key in the ``key`` option."""
    rights = (await context.use(Users)).rights
    wanted = context.options.get("key", "")
    return {
        "title": _title(rights, context.etcd.username or ""),
        "enabled": rights.is_enabled,
        "answer": _access_to(wanted, rights) if wanted else None,
        "users": [
            {"name": name, "roles": roles}
            for name, roles in list(rights.users.items())[:MAX_LISTED]
        ],
        "roles": [
            {"name": name, "may": _permissions(name, permissions), "count": len(permissions)}
            for name, permissions in list(rights.roles.items())[:MAX_LISTED]
        ],
        "cut": rights.is_cut or max(len(rights.users), len(rights.roles)) > MAX_LISTED,
        "timeline": Timeline(empty=say("users.no-history")),
    }


def _title(rights: AccessControl, user: str) -> list[Sentence]:
    if not rights.is_enabled:
        return [say("users.off"), say("users.off-means")]
    if rights.is_own:
        return [say("users.you", user), say("users.only-you")]
    return [say("users.count", len(rights.users), len(rights.roles))]


def _access_to(wanted: str, rights: AccessControl) -> View:
    """Return who has access to the key or prefix that the user typed."""
    try:
        key = key_of(wanted)
    except BadName:
        return {"lead": say("users.no-name", wanted), "access": []}
    keys = KeyRange.prefix(key) if wanted.endswith("/") else KeyRange.one(key)
    access = permitted_users(keys, rights.users, rights.roles)
    readers, writers = (
        sum(1 for each in access if getattr(each, kind) == "all") for kind in ("read", "write")
    )
    name = "users.everybody" if not rights.is_enabled else "users.may"
    if rights.is_enabled and rights.is_own:
        name = "users.you-may" if access else "users.you-may-not"
    lead = say(name, readers, writers, len(access))
    return {"lead": lead, "access": access[:MAX_LISTED], "count": len(access)}


def _permissions(role: str, permissions: Sequence[Permission]) -> list[View]:
    """Return a role's permissions for display."""
    if role == ROOT:
        return [{"kind": "all", "name": "", "end": "", "read": True, "write": True}]
    return [_described(each) for each in permissions[:MAX_RANGES]]


def _described(permission: Permission) -> View:
    kind, name, end = "range", name_of(permission.key), ""
    if permission.prefix is not None:
        kind, name = (
            ("prefix", folder_name(permission.prefix)) if permission.prefix else ("all", "")
        )
    elif not permission.range_end:
        kind = "one"
    elif permission.range_end == FROM_KEY:
        kind = "from"
    else:
        end = name_of(permission.range_end)
    return {
        "kind": kind,
        "name": name,
        "end": end,
        "read": permission.read,
        "write": permission.write,
    }


SCREEN: Final = Screen(view)
