"""Storage of tooz groups and their members."""

from typing import Final

from tooz.coordination import (
    GroupAlreadyExist,
    GroupNotCreated,
    GroupNotEmpty,
    MemberAlreadyExist,
    MemberNotJoined,
)

from ...operations.compare import lease, mod_revision, version
from ...operations.txn import Op, delete, get, put
from ...results import KeyValue, RangeResult
from ...sync.client import Client

GROUPS: Final = b"tooz/groups/"


def group_ids(etcd: Client) -> list[bytes]:
    """Return the IDs of all groups. Unlike member keys, group keys have no lease."""
    return [kv.key[len(GROUPS) : -1] for kv in etcd.get_prefix(GROUPS) if not kv.lease]


class Group:
    """A handle to a group that may not exist. Each change is one conditional transaction."""

    def __init__(self, etcd: Client, group_id: bytes) -> None:
        self._etcd = etcd
        self._id = group_id
        self._key = b"%s%s/" % (GROUPS, group_id)

    def create(self) -> None:
        """Create the group. Raises GroupAlreadyExist."""
        if not self._etcd.txn().when(version(self._key) == 0).then(put(self._key)).commit():
            raise GroupAlreadyExist(self._id)

    def delete(self) -> None:
        """Delete the group. Raises GroupNotCreated or GroupNotEmpty."""
        while True:
            found = self._etcd.get_prefix(self._key)
            if self._members_among(found):
                raise GroupNotEmpty(self._id)
            none_joined = mod_revision(self._key, prefix=True) < found.revision + 1
            deletion = self._etcd.txn().when(version(self._key) > 0, none_joined)
            if deletion.then(delete(self._key)).commit():
                return

    def members(self) -> dict[bytes, KeyValue]:
        """Return the member keys by member ID. Raises GroupNotCreated."""
        return self._members_among(self._etcd.get_prefix(self._key))

    def _members_among(self, found: RangeResult) -> dict[bytes, KeyValue]:
        if not found or found[0].key != self._key:
            raise GroupNotCreated(self._id)
        below = found[1:]
        other_groups = tuple(kv.key for kv in below if not kv.lease)  # Group "a/b" is under "a".
        own = (kv for kv in below if not kv.key.startswith(other_groups))
        return {kv.key.removeprefix(self._key): kv for kv in own}

    def member(self, member_id: bytes) -> KeyValue:
        """Return a member's key. Raises MemberNotJoined."""
        found = self._etcd.get(self._key + member_id)
        if found is None or not found.lease:
            raise MemberNotJoined(self._id, member_id)
        return found

    def join(self, member_id: bytes, capabilities: bytes, lease_id: int) -> None:
        """Add a member. Raises GroupNotCreated, MemberAlreadyExist or LeaseNotFound."""
        key = self._key + member_id
        txn = self._etcd.txn().when(version(self._key) > 0, version(key) == 0)
        response = (
            txn.then(put(key, capabilities, lease=lease_id)).otherwise(get(self._key)).commit()
        )
        if not response:
            exists = response.responses[0]
            raise MemberAlreadyExist(self._id, member_id) if exists else GroupNotCreated(self._id)

    def update(self, member_id: bytes, capabilities: bytes, lease_id: int) -> None:
        """Replace a member's capabilities. Raises MemberNotJoined or LeaseNotFound."""
        self._change(member_id, put(self._key + member_id, capabilities, lease=lease_id))

    def leave(self, member_id: bytes) -> None:
        """Remove a member. Raises MemberNotJoined."""
        self._change(member_id, delete(self._key + member_id))

    def _change(self, member_id: bytes, change: Op) -> None:
        if not self._etcd.txn().when(lease(self._key + member_id) != 0).then(change).commit():
            raise MemberNotJoined(self._id, member_id)
