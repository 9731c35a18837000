"""The latest revision, the oldest uncompacted revision, and the user's permissions."""

import asyncio
from collections.abc import Iterable, Sequence
from typing import Final

from ...client.errors import PermissionDenied, Refused
from ...client.operations.auth import Permission
from ..key_range import ALL_KEYS, KeyRange, merged
from ..notes import Notes
from ..reader import Reader
from .history_source import first_revision
from .source import Source

INTERVAL_SECONDS: Final = 2.0


class Present(Source):
    """The cluster state that every page needs, polled every few seconds."""

    is_of_keys = False

    def __init__(self, etcd: Reader, notes: Notes) -> None:
        super().__init__(etcd, notes)
        self._cluster_id = 0
        self.revision = 0
        self.first_revision = 0
        self.readable: Sequence[KeyRange] = ()
        self.writable: Sequence[KeyRange] = ()

    async def follow(self) -> None:
        while True:
            readable, writable = await _permitted_ranges(self.etcd)
            key = readable[0].start
            page = await self.etcd.range(key, limit=1, keys_only=True)
            cluster_id = page.header.cluster_id
            is_same_store = cluster_id == self._cluster_id and page.revision >= self.revision
            self.notes.open(cluster_id)
            self.notes.note(page.revision)
            first = await first_revision(
                self.etcd, key, self.first_revision if is_same_store else 1
            )
            # A watch outlives a revoked permission, and cached events outlive a compaction.
            is_same = is_same_store and (readable, first) == (self.readable, self.first_revision)
            if self.revision and not is_same:
                self.drop_keys()
            self._cluster_id, self.revision, self.first_revision = cluster_id, page.revision, first
            self.readable, self.writable = readable, writable
            self.changed()
            await asyncio.sleep(INTERVAL_SECONDS)


async def _permitted_ranges(etcd: Reader) -> tuple[Sequence[KeyRange], Sequence[KeyRange]]:
    """Return the readable and the writable ranges. Raise PermissionDenied if nothing is readable.

    etcd rejects a range that is only partly readable, but lets every user read their own roles.
    """
    try:
        roles = ["root"] if etcd.username is None else await etcd.roles_of(etcd.username)
        if "root" in roles:
            permissions = [_EVERYTHING]
        else:
            permissions = [each for role in roles for each in await etcd.permissions_of(role)]
    except Refused:  # Authentication is disabled, and the user does not exist.
        permissions = [_EVERYTHING]
    readable = _in_namespace(etcd.namespace, (each for each in permissions if each.read))
    # A permitted read of all keys walks etcd's whole index, so a user who may read them skips it
    if readable != [ALL_KEYS]:
        try:
            await etcd.count(ALL_KEYS.start, ALL_KEYS.end)
        except PermissionDenied:
            if not readable:
                raise
        else:  # Authentication is disabled.
            return [ALL_KEYS], [ALL_KEYS]
    return readable, _in_namespace(etcd.namespace, (each for each in permissions if each.write))


def _in_namespace(prefix: bytes, permissions: Iterable[Permission]) -> list[KeyRange]:
    """Return the permitted ranges as a client with this namespace names them."""
    parts = (each.relative_to(prefix) for each in merged(map(range_of, permissions)))
    return [part for part in parts if part is not None]


_EVERYTHING: Final = Permission(b"\0", b"\0", read=True, write=True)


def range_of(permission: Permission) -> KeyRange:
    """Return the key range of a permission."""
    if not permission.range_end:
        return KeyRange.one(permission.key)
    return KeyRange(permission.key, permission.range_end)
