"""Who may do what to a key or a folder. Nothing is changed here."""

from __future__ import annotations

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
from ..sources.users import Rights, Users
from ..timeline import Timeline
from ..view_context import ViewContext

MAX_LISTED: Final = 200
MAX_RANGES: Final = 20
ROOT: Final = "root"
"""The role that may do everything."""

Share: TypeAlias = Literal["all", "part", "none"]


@dataclass(frozen=True, slots=True)
class Access:
    """What a user may do with some keys."""

    user: str
    read: Share
    write: Share
    roles: Sequence[str]
    """Those that allow it."""


def who_may(
    keys: KeyRange, users: Mapping[str, Sequence[str]], roles: Mapping[str, Sequence[Permission]]
) -> list[Access]:
    """Return who may read or write some keys, or a part of them.

    As etcd does it, the permissions of all roles of a user count together.
    """
    found = []
    for user, own in users.items():
        readable = {role: list(_allowed(role, roles, "read")) for role in own}
        writable = {role: list(_allowed(role, roles, "write")) for role in own}
        through = [
            role
            for role in own
            if any(each.part(keys) for each in (*readable[role], *writable[role]))
        ]
        if through:
            read = share(keys, chain.from_iterable(readable.values()))
            write = share(keys, chain.from_iterable(writable.values()))
            found.append(Access(user, read, write, through))
    return found


def _allowed(
    role: str, roles: Mapping[str, Sequence[Permission]], kind: Literal["read", "write"]
) -> Iterable[KeyRange]:
    if role == ROOT:
        return [ALL_KEYS]
    return [range_of(each) for each in roles.get(role, ()) if getattr(each, kind)]


def share(keys: KeyRange, ranges: Iterable[KeyRange]) -> Share:
    """Return how much of some keys these ranges have together."""
    parts = merged(filter(None, (each.part(keys) for each in ranges)))
    if not parts:
        return "none"
    return "all" if parts == [keys] else "part"


async def view(context: ViewContext, thing: str) -> View:
    """Show users and roles, and who may do something with a key."""
    rights = (await context.use(Users)).rights
    wanted = context.options.get("key", "")
    return {
        "title": _title(rights, context.etcd.username or ""),
        "enabled": rights.is_enabled,
        "answer": _answer(wanted, rights) if wanted else None,
        "users": [
            {"name": name, "roles": roles}
            for name, roles in list(rights.users.items())[:MAX_LISTED]
        ],
        "roles": [
            {"name": name, "may": _may(name, permissions), "count": len(permissions)}
            for name, permissions in list(rights.roles.items())[:MAX_LISTED]
        ],
        "cut": rights.is_cut or max(len(rights.users), len(rights.roles)) > MAX_LISTED,
        "timeline": Timeline(empty=say("users.no-history")),
    }


def _title(rights: Rights, user: str) -> list[Sentence]:
    if not rights.is_enabled:
        return [say("users.off"), say("users.off-means")]
    if rights.is_own:
        return [say("users.you", user), say("users.only-you")]
    return [say("users.count", len(rights.users), len(rights.roles))]


def _answer(wanted: str, rights: Rights) -> View:
    """Say who may do something with what was asked for."""
    try:
        key = key_of(wanted)
    except BadName:
        return {"lead": say("users.no-name", wanted), "access": []}
    keys = KeyRange.prefix(key) if wanted.endswith("/") else KeyRange.one(key)
    access = who_may(keys, rights.users, rights.roles)
    readers, writers = (
        sum(1 for each in access if getattr(each, kind) == "all") for kind in ("read", "write")
    )
    name = "users.everybody" if not rights.is_enabled else "users.may"
    if rights.is_enabled and rights.is_own:
        name = "users.you-may" if access else "users.you-may-not"
    lead = say(name, readers, writers, len(access))
    return {"lead": lead, "access": access[:MAX_LISTED], "count": len(access)}


def _may(role: str, permissions: Sequence[Permission]) -> list[View]:
    """Return the keys that a role is for, as people write them."""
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
