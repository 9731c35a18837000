"""Users, roles and permissions."""

import asyncio
from collections.abc import Awaitable, Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass
from typing import Final

from ...client.errors import PermissionDenied, Refused, Unauthenticated
from ...client.operations.auth import Permission
from ..notes import Notes
from ..reader import Reader
from .source import Source

INTERVAL_SECONDS: Final = 5.0
MAX_NAMES: Final = 500
"""The number of users, and of roles, that are read. Each takes one request."""
MAX_CONCURRENCY: Final = 8


@dataclass(frozen=True, slots=True)
class AccessControl:
    """The users and roles that the logged-in user may see."""

    is_enabled: bool
    """Whether authentication is enabled."""
    is_own: bool
    """Whether only the logged-in user's own roles are known."""
    users: Mapping[str, Sequence[str]]
    """The roles of each user."""
    roles: Mapping[str, Sequence[Permission]]
    is_cut: bool = False
    """Whether there are more than ``MAX_NAMES`` users or roles."""


class Users(Source):
    """Polls users and roles, because etcd cannot watch them."""

    def __init__(self, etcd: Reader, notes: Notes) -> None:
        super().__init__(etcd, notes)
        self.rights = AccessControl(is_enabled=False, is_own=False, users={}, roles={})
        self._revision = -1
        """The auth revision, or -1 if it is unknown."""

    async def follow(self) -> None:
        while True:
            is_enabled, revision = await self._status()
            if revision != self._revision or revision < 0:
                rights = await self._read(is_enabled=is_enabled)
                self._revision = revision
                is_new, self.rights = rights != self.rights or not self.changes, rights
                if is_new:
                    self.changed()
            if self.error:  # clear the previous error
                self.changed()
            await asyncio.sleep(INTERVAL_SECONDS)

    async def _status(self) -> tuple[bool, int]:
        """Return whether authentication is enabled, and the auth revision."""
        try:
            status = await self.etcd.auth_status()
        except Unauthenticated:
            raise
        except PermissionDenied:  # with authentication enabled, only root may ask
            return True, -1
        except Refused:  # etcd 3.4 has no AuthStatus RPC
            return self.etcd.username is not None, -1
        return status.enabled, status.revision

    async def _read(self, *, is_enabled: bool) -> AccessControl:
        """Read all users and roles, or only the user's own if listing is not permitted."""
        is_own = False
        try:
            users, roles = await self.etcd.users(), await self.etcd.roles()
        except PermissionDenied:
            if self.etcd.username is None:
                raise
            is_own, users = True, (self.etcd.username,)
            roles = await self.etcd.roles_of(self.etcd.username)
        return AccessControl(
            is_enabled=is_enabled,
            is_own=is_own,
            users=await _each(users, self.etcd.roles_of),
            roles=await _each(roles, self.etcd.permissions_of),
            is_cut=max(len(users), len(roles)) > MAX_NAMES,
        )


async def _each[T](names: Iterable[str], ask: Callable[[str], Awaitable[T]]) -> Mapping[str, T]:
    """Call ``ask`` for each name with bounded concurrency, skipping names deleted meanwhile."""
    semaphore, found = asyncio.Semaphore(MAX_CONCURRENCY), {}

    async def about(name: str) -> None:
        async with semaphore:
            try:
                found[name] = await ask(name)
            except PermissionDenied, Unauthenticated:
                raise
            except Refused:
                pass

    wanted = sorted(names)[:MAX_NAMES]
    await asyncio.gather(*map(about, wanted))
    return {name: found[name] for name in wanted if name in found}
