"""The state that each isolated test starts with, and the writes that restore it.

Keys and leases are restored through the log, like any other write. The revision therefore never
goes back, and clients keep their connections, watches and monotonic reads.
"""

import asyncio
from collections.abc import Collection, Iterable, Iterator, Mapping
from itertools import groupby, islice
from typing import Any, Final, NamedTuple, TypeAlias

from ...protos import etcdserverpb as pb
from ...protos.errors import LEASE_NOT_FOUND, Refused
from ..auth.store import ENABLED_KEY
from ..auth.user import ROOT_NAME, User
from ..member.member import Member
from ..mvcc.backend import Bucket

MAX_VERSION: Final = 32
"""Restoring a version takes that many puts. Job queues count attempts with it."""
_MAX_PENDING_PROPOSALS: Final = 1000
_AUTH_BUCKETS: Final = (Bucket.AUTH, Bucket.AUTH_USERS, Bucket.AUTH_ROLES)

State: TypeAlias = dict[Bucket, dict[Any, Any]]
"""``_Stored`` by key, TTLs by lease ID, and the backend's rows for authentication and alarms."""


class _Stored(NamedTuple):
    value: bytes
    lease: int
    version: int


class Baseline:
    """The changes that imports and shared fixtures have made to a single-member cluster.

    Each has its own layer, because fixtures of different scopes do not end in reverse order. Every
    method takes the ``ignored`` leases, whose keys are neither recorded nor restored.
    """

    def __init__(self, member: Member) -> None:
        self._member = member
        self._before: dict[int, State] = {}
        self._layers: dict[int, State] = {}
        """The changes of each layer, oldest first. None stands for a deletion."""
        self._held: set[int] = set()

    async def begin(self, layer: int, ignored: Collection[int]) -> None:
        """Start recording a layer."""
        self._before[layer] = await self._read(ignored)

    async def end(self, layer: int, held: Collection[int], ignored: Collection[int]) -> None:
        """Add the changes since :meth:`begin` to the baseline.

        Clients keep the ``held`` leases alive. Once such a lease ends, it is not granted again,
        because nothing would release its locks.
        """
        before, after = self._before.pop(layer), await self._read(ignored)
        self._layers[layer] = {bucket: _changes(before[bucket], after[bucket]) for bucket in after}
        self._held.update(held)

    async def restore(self, dropped: int | None, ignored: Collection[int]) -> int:
        """Restore the baseline after removing the ``dropped`` layer, and return the revision."""
        if dropped is not None:
            self._layers.pop(dropped, None)
        member, found = self._member, await self._read(ignored)
        wanted = {bucket: self._merged(bucket) for bucket in found}
        # These bypass the log, which has no entry to restore a user. The member has no peers.
        changed = [self._write_rows(each, found[each], wanted[each]) for each in _AUTH_BUCKETS]
        if any(changed):
            member.applier.auth.reload()
        self._write_alarms(found[Bucket.ALARM], {})  # an alarm would reject the writes
        await self._propose(self._requests(found, wanted, ignored))
        await member.lease_renewal.renew_at_once(list(wanted[Bucket.LEASE]))
        self._write_alarms({}, wanted[Bucket.ALARM])
        return member.store.revision

    async def _read(self, ignored: Collection[int]) -> State:
        member = self._member
        await member.reads.barrier()
        state: State = {
            bucket: dict(member.backend.range(bucket, b""))
            for bucket in (Bucket.AUTH_USERS, Bucket.AUTH_ROLES, Bucket.ALARM)
        }
        state[Bucket.AUTH] = {ENABLED_KEY: bytes([member.applier.auth.is_enabled])}
        state[Bucket.LEASE] = {
            each.id: each.ttl_seconds for each in member.lessor.leases() if each.id not in ignored
        }
        kvs = sorted(member.store.range(b"\0", b"\0").kvs, key=lambda kv: kv.create_revision)
        state[Bucket.KEY] = {
            kv.key: _Stored(kv.value, kv.lease, min(kv.version, MAX_VERSION))
            for kv in kvs
            if kv.lease not in ignored
        }
        return state

    def _merged(self, bucket: Bucket) -> dict[Any, Any]:
        rows: dict[Any, Any] = {ENABLED_KEY: b"\0"} if bucket is Bucket.AUTH else {}
        for layer in self._layers.values():
            rows |= layer[bucket]
        return {key: value for key, value in rows.items() if value is not None}

    def _requests(
        self, found: State, wanted: State, ignored: Collection[int]
    ) -> Iterator[pb.InternalRaftRequest]:
        """Yield the requests that turn the keys and leases of one state into those of another."""
        leases = found[Bucket.LEASE].keys() & wanted[Bucket.LEASE].keys()
        for lease_id, ttl_seconds in wanted[Bucket.LEASE].items():
            if lease_id not in leases and lease_id not in self._held and lease_id not in ignored:
                leases.add(lease_id)
                grant = pb.LeaseGrantRequest(ID=lease_id, TTL=ttl_seconds)
                yield pb.InternalRaftRequest(lease_grant=grant)
        present = found[Bucket.KEY]
        keys = {
            key: stored
            for key, stored in wanted[Bucket.KEY].items()
            if not stored.lease or stored.lease in leases
        }
        # Deleting a key resets its version, but would take a lock or a leadership from its holder.
        kept = {
            key
            for key, stored in keys.items()
            if key in present and (stored == present[key] or stored.lease in self._held)
        }
        others = {key for each in ignored for key in self._member.lessor.keys_of(each)}
        yield from _deletions(present, kept | others)
        for key, stored in keys.items():
            if key in kept and (present[key].value, present[key].lease) == (
                stored.value,
                stored.lease,
            ):
                continue
            for _ in range(1 if key in kept else stored.version):
                put = pb.PutRequest(key=key, value=stored.value, lease=stored.lease)
                yield pb.InternalRaftRequest(put=put)
        for lease_id in found[Bucket.LEASE].keys() - leases:
            yield pb.InternalRaftRequest(lease_revoke=pb.LeaseRevokeRequest(ID=lease_id))

    async def _propose(self, requests: Iterator[pb.InternalRaftRequest]) -> None:
        root = User(ROOT_NAME, self._member.applier.auth.revision)

        async def propose(request: pb.InternalRaftRequest) -> None:
            try:
                await self._member.proposals.propose(root.signed(request))
            except Refused as error:
                if error.refusal != LEASE_NOT_FOUND:  # a lease can end at any moment
                    raise

        while batch := list(islice(requests, _MAX_PENDING_PROPOSALS)):
            await asyncio.gather(*map(propose, batch))

    def _write_alarms(self, found: Mapping[bytes, bytes], wanted: Mapping[bytes, bytes]) -> None:
        if self._write_rows(Bucket.ALARM, found, wanted):
            self._member.applier.alarms.reload()

    def _write_rows(
        self, bucket: Bucket, found: Mapping[bytes, bytes], wanted: Mapping[bytes, bytes]
    ) -> bool:
        """Replace a bucket's rows, and return whether any has changed."""
        for key, value in _changes(found, wanted).items():
            if value is None:
                self._member.backend.delete(bucket, key)
            else:
                self._member.backend.put(bucket, key, value)
        return found != wanted


def _changes(before: Mapping[Any, Any], after: Mapping[Any, Any]) -> dict[Any, Any]:
    changed = {key: value for key, value in after.items() if before.get(key) != value}
    return dict.fromkeys(before.keys() - after.keys()) | changed


def _deletions(keys: Iterable[bytes], kept: set[bytes]) -> Iterator[pb.InternalRaftRequest]:
    """Yield one request for each run of adjacent keys that are not kept."""
    for is_kept, group in groupby(sorted(kept.union(keys)), kept.__contains__):
        if not is_kept:
            run = list(group)
            deletion = pb.DeleteRangeRequest(key=run[0], range_end=run[-1] + b"\0")
            yield pb.InternalRaftRequest(delete_range=deletion)
