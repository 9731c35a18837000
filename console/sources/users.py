"""Users, their roles, and what these may do."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass
from typing import Final, TypeVar

from ...client.errors import PermissionDenied, Refused, Unauthenticated
from ...client.operations.auth import Permission
from ..notes import Notes
from ..reader import Reader
from .source import Source

INTERVAL_SECONDS: Final = 5.0
MAX_NAMES: Final = 500
"""Of so many users and roles each is asked for, one call each."""
AT_ONCE: Final = 8

T = TypeVar("T")


@dataclass(frozen=True, slots=True)
class Rights:
    """Who may do what, as far as this person may know."""

    is_enabled: bool
    """Whether etcd asks for users at all."""
    is_own: bool
    """Whether only this person's own rights are known."""
    users: Mapping[str, Sequence[str]]
    """The roles of each user."""
    roles: Mapping[str, Sequence[Permission]]
    is_cut: bool = False
    """Whether there are more users or roles."""


class Users(Source):
    """Reads who may do what, and again from time to time: there is nothing to watch."""

    def __init__(self, etcd: Reader, notes: Notes) -> None:
        super().__init__(etcd, notes)
        self.rights = Rights(is_enabled=False, is_own=False, users={}, roles={})
        self._revision = -1
        """Of users and roles; -1: nobody has told it."""

    async def follow(self) -> None:
        while True:
            is_enabled, revision = await self._status()
            if revision != self._revision or revision < 0:
                rights = await self._read(is_enabled=is_enabled)
                self._revision = revision
                is_new, self.rights = rights != self.rights or not self.changes, rights
                if is_new:
                    self.changed()
            if self.trouble:  # it is over
                self.changed()
            await asyncio.sleep(INTERVAL_SECONDS)

    async def _status(self) -> tuple[bool, int]:
        """Return whether etcd asks for users, and how often these have changed."""
        try:
            status = await self.etcd.auth_status()
        except Unauthenticated:
            raise
        except PermissionDenied:  # only root is told, and only if there are users
            return True, -1
        except Refused:  # etcd 3.4 does not know this question
            return self.etcd.username is not None, -1
        return status.enabled, status.revision

    async def _read(self, *, is_enabled: bool) -> Rights:
        """Read all users and roles, or those of this person if they may not see the others."""
        is_own = False
        try:
            users, roles = await self.etcd.users(), await self.etcd.roles()
        except PermissionDenied:
            if self.etcd.username is None:
                raise
            is_own, users = True, (self.etcd.username,)
            roles = await self.etcd.roles_of(self.etcd.username)
        return Rights(
            is_enabled=is_enabled,
            is_own=is_own,
            users=await _each(users, self.etcd.roles_of),
            roles=await _each(roles, self.etcd.permissions_of),
            is_cut=max(len(users), len(roles)) > MAX_NAMES,
        )


async def _each(names: Iterable[str], ask: Callable[[str], Awaitable[T]]) -> Mapping[str, T]:
    """Ask about each name, a few at a time. Who is removed meanwhile is left out."""
    turns, found = asyncio.Semaphore(AT_ONCE), {}

    async def about(name: str) -> None:
        async with turns:
            try:
                found[name] = await ask(name)
            except (PermissionDenied, Unauthenticated):
                raise
            except Refused:
                pass

    wanted = sorted(names)[:MAX_NAMES]
    await asyncio.gather(*map(about, wanted))
    return {name: found[name] for name in wanted if name in found}
