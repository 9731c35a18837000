"""The applier: applies the entries of the log in order, each exactly once.

The index of an entry is saved in the same backend batch as the entry's changes. After a crash the
log is read again from a point at or before the backend's index, and entries that the backend has
are skipped.

An entry that changes many keys is applied in slices, so that other tasks run in between; they see
the state before the entry. :meth:`..mvcc.backend.Backend.hold` keeps its changes in one batch.

The checks around each change are etcd's. A corrupt cluster changes nothing. During a NOSPACE alarm
nothing that takes space is applied. A request that exceeds the quota is applied, but answered with
NO_SPACE, so that all members do the same whatever the size of their own backend.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Any, NamedTuple, TypeAlias, cast

from google.protobuf.message import Message

from ...protos import raftpb
from ...protos.errors import CORRUPT, NO_SPACE, Refused
from ...protos.etcdserverpb import CORRUPT as CORRUPT_ALARM
from ...protos.etcdserverpb import (
    NOSPACE,
    AuthenticateResponse,
    CompactionRequest,
    CompactionResponse,
    DowngradeResponse,
    EmptyResponse,
    InternalAuthenticateRequest,
    InternalRaftRequest,
    LeaseGrantRequest,
    RequestHeader,
)
from ...protos.membershippb import (
    ClusterMemberAttrSetRequest,
    ClusterVersionSetRequest,
    DowngradeInfoSetRequest,
)
from ..auth.authorizer import Authorizer
from ..auth.store import TOKEN_TTL_SECONDS, AuthStore
from ..lease.lessor import Lessor
from ..mvcc.backend import Backend, Bucket
from ..mvcc.compaction import Compaction
from ..mvcc.restoring import Restored
from ..mvcc.slices import Work, run_to_end
from ..mvcc.store import Store
from ..storage.position import CONF_STATE_KEY, CONSISTENT_INDEX_KEY, TERM_KEY
from .alarms import Alarms
from .leases import Leases, recover_leases
from .membership import Membership
from .quota import LEASE_COST_BYTES, Quota, put_cost, txn_cost
from .requests import WITHOUT_EFFECT, rules_marker, unknown
from .rules import Rules
from .writes import Writes

_Apply: TypeAlias = Callable[[Any, float], Work[Message]]


class _Kind(NamedTuple):
    """How the applier handles one kind of request."""

    apply: _Apply
    cost: Callable[[Any], int] = lambda _: 0
    """The request's quota cost in bytes. A transaction's cost is computed in slices instead."""
    changes_data: bool = True
    """Whether it is refused while the cluster is corrupt."""


class Applier:
    """Applies entries to the state of one member.

    Invariant: ``index`` and ``term`` are those of the last applied entry, and the backend stores
    them in the batch of that entry's changes.
    """

    def __init__(
        self,
        backend: Backend,
        store: Store,
        lessor: Lessor,
        membership: Membership,
        quota: Quota,
        on_compaction: Callable[[Compaction], None],
        *,
        token_ttl_seconds: float = TOKEN_TTL_SECONDS,
    ) -> None:
        """``on_compaction`` gets the remaining work of each compaction."""
        self._backend = backend
        self._store = store
        self._lessor = lessor
        self._on_compaction = on_compaction
        self.rules = rules = Rules(backend)
        self.alarms = Alarms(backend, is_legacy=lambda: rules.is_legacy)
        self.writes = Writes(store, lessor)
        self.membership = membership
        self.quota = quota
        self.auth = AuthStore(
            backend,
            token_ttl_seconds,
            is_legacy=lambda: rules.is_legacy,
            cluster_version=lambda: membership.version,
        )
        self.authorizer = Authorizer(self.auth, lessor, is_legacy=lambda: rules.is_legacy)
        self.kind = ""
        """Of the request that was applied last: its field in the entry."""
        self.on_auth_revision_exceeded: Callable[[RequestHeader], None] = lambda _: None
        """Called for an entry whose proposer had a higher auth revision than this member has."""
        self.is_busy = False
        """Whether an entry is partly applied while other tasks run."""
        self.index = 0
        self.term = 0
        self._read_position()
        leases = Leases(backend, store, lessor)
        self._txn_without_caller = _Kind(lambda txn, _: self.writes.txn(txn, skip_ranges=True))
        self._kinds: dict[str, _Kind] = {
            "put": _Kind(_short(lambda request, _: self.writes.put(request)), put_cost),
            "txn": _Kind(lambda request, _: self.writes.txn(request)),
            "delete_range": _Kind(lambda request, _: self.writes.delete_range(request)),
            "lease_grant": _Kind(self._dated(_short(leases.grant)), _lease_cost),
            "lease_revoke": _Kind(self._dated(leases.revoke)),
            "lease_checkpoint": _Kind(_short(leases.checkpoint), changes_data=False),
            "compaction": _Kind(_short(self._compact)),
            "alarm": _Kind(
                self._dated(_short(lambda request, _: self.alarms.apply(request))),
                changes_data=False,
            ),
            "cluster_version_set": _Kind(_short(self._set_version), changes_data=False),
            "cluster_member_attr_set": _Kind(_short(self._set_attributes), changes_data=False),
            "downgrade_info_set": _Kind(
                self._dated(_short(self._set_downgrade)), changes_data=False
            ),
            "authenticate": _Kind(self._dated(_short(self._authenticate)), changes_data=False),
            **{
                name: _Kind(self._dated(_short(_without_time(change))), changes_data=False)
                for name, change in self.auth.changes.items()
            },
            **dict.fromkeys(WITHOUT_EFFECT, _Kind(_short(_skip), changes_data=False)),
        }

    def reload(self, restored: Restored | None = None) -> None:
        """Reload everything from the backend, which now has the state of another member.

        Watchers of the store stay and get the events that they missed. ``restored`` is the result
        of reading that backend, if the caller has it.
        """
        recover_leases(self._backend, self._lessor)
        self._store.restore(self._backend, restored)
        if self._store.unfinished_compaction is not None:
            self._on_compaction(self._store.unfinished_compaction)
        self.rules.reload()
        self.alarms.reload()
        self.auth.reload()
        self.membership.reload()
        self._read_position()

    def apply(
        self, index: int, term: int, request: InternalRaftRequest | None, now: float
    ) -> Message | None:
        """Apply an entry in one go; return its reply, or None if it has none.

        Raises ``Refused``: the entry counts as applied, and the refusal is its reply. `request` is
        None for the empty entry with which a leader begins its term. Raises ``UnknownRequest``: the
        entry is not applied, and no later one can be.
        """
        return run_to_end(self.apply_in_slices(index, term, request, now))

    def apply_in_slices(
        self,
        index: int,
        term: int,
        request: InternalRaftRequest | None,
        now: float,
        *,
        has_caller: bool = True,
    ) -> Work[Message | None]:
        """Apply an entry as :meth:`apply` does, but in slices. One entry at a time.

        Until the entry is finished, ``index`` is that of the previous one. Without ``has_caller``,
        nobody waits for the response, so the ranges of a transaction are not read.
        """
        if index <= self.index:
            return None
        if request is None:
            self._save_position(index, term)
            return None
        try:
            reply = yield from self._in_one_batch(self._execute(request, now, has_caller))
        except Refused:
            self._finish(index, term)
            raise
        self._finish(index, term)
        return reply

    def _in_one_batch(self, work: Work[Message]) -> Work[Message]:
        """Run `work`; if it takes more than one slice, hold its writes in one batch."""
        try:
            next(work)
        except StopIteration as done:
            reply: Message = done.value
            return reply
        self._backend.hold()
        self.is_busy = True
        yield
        return (yield from work)

    def _finish(self, index: int, term: int) -> None:
        """Record the entry as applied, in the batch of its changes, and release that batch."""
        self._save_position(index, term)
        if self.is_busy:
            self.is_busy = False
            self._backend.release()

    def _execute(self, request: InternalRaftRequest, now: float, has_caller: bool) -> Work[Message]:
        name, kind, message = self._parse(request)
        if name == "txn" and not has_caller:
            kind = self._txn_without_caller
        self.kind = name
        if request.header.auth_revision > self.auth.revision:
            self.on_auth_revision_exceeded(request.header)
        if kind.changes_data and CORRUPT_ALARM in self.alarms.active:
            raise Refused(CORRUPT)
        cost = (yield from txn_cost(message)) if name == "txn" else kind.cost(message)
        if cost and NOSPACE in self.alarms.active:
            raise Refused(NO_SPACE)
        if self.auth.is_enabled and name not in WITHOUT_EFFECT:
            yield from self.authorizer.check_entry(name, request, message)
        has_room = self.quota.has_room_for(cost)
        reply = yield from kind.apply(message, now)
        if not has_room:
            raise Refused(NO_SPACE)
        return reply

    def apply_change(
        self,
        index: int,
        term: int,
        change: raftpb.ConfChange,
        conf_state: raftpb.ConfState | None = None,
    ) -> None:
        """Apply a membership change that results in the configuration `conf_state`."""
        if self._advance_to(index, term):
            self.membership.change(change)
            self._save_configuration(conf_state)

    def skip(self, index: int, term: int, conf_state: raftpb.ConfState | None = None) -> None:
        """Record an entry as applied that changes nothing, except perhaps the configuration."""
        if self._advance_to(index, term):
            self._save_configuration(conf_state)

    @property
    def revision(self) -> int:
        """The store's revision at ``index``."""
        return self._store.revision

    @property
    def conf_state(self) -> raftpb.ConfState | None:
        """The configuration at ``index``; None if no change was applied yet."""
        stored = self._backend.get(Bucket.META, CONF_STATE_KEY)
        return None if stored is None else raftpb.ConfState.FromString(stored)

    def _save_configuration(self, conf_state: raftpb.ConfState | None) -> None:
        if conf_state is not None:
            self._backend.put(Bucket.META, CONF_STATE_KEY, conf_state.SerializeToString())

    def _read_position(self) -> None:
        self.index = _read_number(self._backend, CONSISTENT_INDEX_KEY)
        self.term = _read_number(self._backend, TERM_KEY)

    def _advance_to(self, index: int, term: int) -> bool:
        """Record the entry as applied and return True; return False if it was applied before."""
        if index <= self.index:
            return False
        self._save_position(index, term)
        return True

    def _save_position(self, index: int, term: int) -> None:
        self.index = index
        self._backend.put(Bucket.META, CONSISTENT_INDEX_KEY, index.to_bytes(8, "big"))
        if term != self.term:
            self.term = term
            self._backend.put(Bucket.META, TERM_KEY, term.to_bytes(8, "big"))

    def _parse(self, request: InternalRaftRequest) -> tuple[str, _Kind, Any]:
        for name, kind in self._kinds.items():
            if request.HasField(name):
                return name, kind, getattr(request, name)
        raise unknown(request)

    def _dated(self, apply: _Apply) -> _Apply:
        """Wrap a change whose reply does not say yet at which revision it was applied."""

        def work(request: Any, now: float) -> Work[Message]:
            reply = yield from apply(request, now)
            cast("Any", reply).header.revision = self._store.revision
            return reply

        return work

    def _compact(self, request: CompactionRequest, now: float) -> CompactionResponse:
        self._on_compaction(self._store.compact(request.revision, is_legacy=self.rules.is_legacy))
        reply = CompactionResponse()
        reply.header.revision = self._store.revision
        return reply

    def _set_version(self, request: ClusterVersionSetRequest, now: float) -> EmptyResponse:
        self.membership.set_version(request.ver)
        return EmptyResponse()

    def _set_attributes(self, request: ClusterMemberAttrSetRequest, now: float) -> EmptyResponse:
        self.membership.set_attributes(request)
        self.rules.apply(rules_marker(request.member_attributes))
        return EmptyResponse()

    def _set_downgrade(self, request: DowngradeInfoSetRequest, now: float) -> DowngradeResponse:
        self.membership.set_downgrade(request)
        return DowngradeResponse()

    def _authenticate(
        self, request: InternalAuthenticateRequest, now: float
    ) -> AuthenticateResponse:
        return self.auth.authenticate(request, self.index, now)


def _without_time(apply: Callable[[Any], Message]) -> Callable[[Any, float], Message]:
    """Return a change that takes the time too, and has no use for it."""
    return lambda request, _now: apply(request)


def _short(apply: Callable[[Any, float], Message]) -> _Apply:
    """Wrap a short operation as work of one slice."""

    def work(request: Any, now: float) -> Work[Message]:
        return apply(request, now)
        yield  # makes it a generator

    return work


def _skip(request: Message, now: float) -> EmptyResponse:
    return EmptyResponse()


def _lease_cost(_: LeaseGrantRequest) -> int:
    return LEASE_COST_BYTES


def _read_number(backend: Backend, key: bytes) -> int:
    return int.from_bytes(backend.get(Bucket.META, key) or b"", "big")
