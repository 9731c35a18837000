"""The applier, which applies each log entry exactly once and in order.

An entry's index is saved in the same backend batch as its changes. After a crash, the log is
replayed from the backend's index or earlier, and entries that the backend already has are skipped.

An entry that changes many keys is applied in slices. Other tasks run in between and see the state
before the entry. :meth:`..mvcc.backend.Backend.hold` keeps the entry's changes in one batch.

The checks around each request are etcd's:

- A CORRUPT alarm rejects every change to the data.
- A NOSPACE alarm rejects every request that needs space.
- A request that exceeds the quota is applied, but its caller gets NO_SPACE. This keeps the members
  identical, although their backends differ in size.
"""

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
from .leases import LeaseWrites, recover_leases
from .membership import Membership
from .quota import LEASE_COST_BYTES, Quota, put_cost, txn_cost
from .requests import WITHOUT_EFFECT, rules_marker, unknown_request_error
from .rules import Rules
from .writes import Writes

_Apply: TypeAlias = Callable[[Any, float], Work[Message]]


class _Kind(NamedTuple):
    """The handler for one kind of request."""

    apply: _Apply
    cost_bytes: int = 0
    """The request's quota cost in bytes. A transaction's cost is computed in slices instead."""
    changes_data: bool = True
    """Whether a CORRUPT alarm rejects the request."""


class Applier:
    """The state machine of one member.

    Invariant: ``index`` and ``term`` are those of the last applied entry, and the backend stores
    them in the same batch as that entry's changes.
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
        """``on_compaction`` receives the deletion work that each compaction leaves."""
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
        """The field name of the last applied request, such as ``put``."""
        self.on_auth_revision_exceeded: Callable[[RequestHeader], None] = lambda _: None
        """Called for an entry whose proposer had a higher auth revision than this member has."""
        self.is_busy = False
        """Whether an entry is partly applied while other tasks run."""
        self.index = 0
        self.term = 0
        self._read_position()
        leases = LeaseWrites(backend, store, lessor)
        self._txn_without_caller = _Kind(lambda txn, _: self.writes.txn(txn, skip_ranges=True))
        self._kinds: dict[str, _Kind] = {
            "txn": _Kind(lambda request, _: self.writes.txn(request)),
            "delete_range": _Kind(lambda request, _: self.writes.delete_range(request)),
            "lease_grant": _Kind(self._with_revision(_one_slice(leases.grant)), LEASE_COST_BYTES),
            "lease_revoke": _Kind(self._with_revision(leases.revoke)),
            "lease_checkpoint": _Kind(_one_slice(leases.checkpoint), changes_data=False),
            "compaction": _Kind(_one_slice(self._compact)),
            "alarm": _Kind(
                self._with_revision(_one_slice(lambda request, _: self.alarms.apply(request))),
                changes_data=False,
            ),
            "cluster_version_set": _Kind(_one_slice(self._set_version), changes_data=False),
            "cluster_member_attr_set": _Kind(_one_slice(self._set_attributes), changes_data=False),
            "downgrade_info_set": _Kind(
                self._with_revision(_one_slice(self._set_downgrade)), changes_data=False
            ),
            "authenticate": _Kind(
                self._with_revision(_one_slice(self._authenticate)), changes_data=False
            ),
            **{
                name: _Kind(
                    self._with_revision(_one_slice(_without_time(change))), changes_data=False
                )
                for name, change in self.auth.changes.items()
            },
            **dict.fromkeys(WITHOUT_EFFECT, _Kind(_one_slice(_skip), changes_data=False)),
        }

    def reload(self, restored: Restored | None = None) -> None:
        """Reload all state from the backend, after another member's snapshot was installed.

        Watchers are kept, and receive the events that they missed. ``restored`` is the result of
        reading the new backend, if the caller has already done so.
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
        """Apply an entry without pausing, and return its response, if it has one.

        ``request`` is None for the empty entry that starts a leader's term.

        Raises:
            Refused: The request was rejected. The entry still counts as applied.
            UnknownRequest: The entry was not applied, and no later entry can be.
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
        """Apply an entry like :meth:`apply`, but in slices. Only one entry may be in progress.

        ``index`` advances only when the entry is finished. If ``has_caller`` is false, no caller
        is waiting for the response, so the ranges of a transaction are not read.
        """
        if index <= self.index:
            return None
        if request is None:
            self._save_position(index, term)
            return None
        if request.HasField("put"):
            return self.apply_put(index, term, request, has_caller)
        try:
            response = yield from self._in_one_batch(self._execute(request, now, has_caller))
        except Refused:
            self._finish(index, term)
            raise
        self._finish(index, term)
        return response

    def apply_put(
        self, index: int, term: int, request: InternalRaftRequest, has_caller: bool
    ) -> Message | None:
        """Apply a put like :meth:`apply_in_slices`, but return no response without a caller.

        Puts dominate the load and take one slice, so they are spared the cost of generators.
        """
        if index <= self.index:
            return None
        put = request.put
        try:
            has_room = self._admit("put", request, put_cost(put), changes_data=True)
            if self.auth.is_enabled:
                run_to_end(self.authorizer.check_entry("put", request, put))
            response = self.writes.put(put, has_caller)
            if not has_room:
                raise Refused(NO_SPACE)
        except Refused:
            self._save_position(index, term)
            raise
        self._save_position(index, term)
        return response

    def _in_one_batch(self, work: Work[Message]) -> Work[Message]:
        """Run ``work``, and hold its writes in one batch if it takes more than one slice."""
        try:
            next(work)
        except StopIteration as done:
            response: Message = done.value
            return response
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
        cost = (yield from txn_cost(message)) if name == "txn" else kind.cost_bytes
        has_room = self._admit(name, request, cost, changes_data=kind.changes_data)
        if self.auth.is_enabled and name not in WITHOUT_EFFECT:
            yield from self.authorizer.check_entry(name, request, message)
        response = yield from kind.apply(message, now)
        if not has_room:
            raise Refused(NO_SPACE)
        return response

    def _admit(
        self, name: str, request: InternalRaftRequest, cost_bytes: int, *, changes_data: bool
    ) -> bool:
        """Raise ``Refused`` if an alarm forbids a request. Return whether it fits the quota."""
        self.kind = name
        if request.header.auth_revision > self.auth.revision:
            self.on_auth_revision_exceeded(request.header)
        if changes_data and CORRUPT_ALARM in self.alarms.active:
            raise Refused(CORRUPT)
        if cost_bytes and NOSPACE in self.alarms.active:
            raise Refused(NO_SPACE)
        return self.quota.has_room_for(cost_bytes)

    def apply_change(
        self,
        index: int,
        term: int,
        change: raftpb.ConfChange,
        conf_state: raftpb.ConfState | None = None,
    ) -> None:
        """Apply a membership change that results in the Raft configuration ``conf_state``."""
        if self._advance_to(index, term):
            self.membership.change(change)
            self._save_configuration(conf_state)

    def skip(self, index: int, term: int, conf_state: raftpb.ConfState | None = None) -> None:
        """Record an entry as applied, without changing anything but the Raft configuration."""
        if self._advance_to(index, term):
            self._save_configuration(conf_state)

    @property
    def revision(self) -> int:
        """The store's revision at ``index``."""
        return self._store.revision

    @property
    def conf_state(self) -> raftpb.ConfState | None:
        """The Raft configuration at ``index``, or None before the first membership change."""
        stored = self._backend.get(Bucket.META, CONF_STATE_KEY)
        return None if stored is None else raftpb.ConfState.FromString(stored)

    def _save_configuration(self, conf_state: raftpb.ConfState | None) -> None:
        if conf_state is not None:
            self._backend.put(Bucket.META, CONF_STATE_KEY, conf_state.SerializeToString())

    def _read_position(self) -> None:
        self.index = _read_number(self._backend, CONSISTENT_INDEX_KEY)
        self.term = _read_number(self._backend, TERM_KEY)

    def _advance_to(self, index: int, term: int) -> bool:
        """Record the entry as applied. Return False if it already was."""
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
        raise unknown_request_error(request)

    def _with_revision(self, apply: _Apply) -> _Apply:
        """Wrap a handler so that its response header gets the store's revision."""

        def work(request: Any, now: float) -> Work[Message]:
            response = yield from apply(request, now)
            cast("Any", response).header.revision = self._store.revision
            return response

        return work

    def _compact(self, request: CompactionRequest, now: float) -> CompactionResponse:
        self._on_compaction(self._store.compact(request.revision, is_legacy=self.rules.is_legacy))
        response = CompactionResponse()
        response.header.revision = self._store.revision
        return response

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
    """Adapt a handler that does not need the current time."""
    return lambda request, _now: apply(request)


def _one_slice(apply: Callable[[Any, float], Message]) -> _Apply:
    """Adapt a fast handler to work that finishes in one slice."""

    def work(request: Any, now: float) -> Work[Message]:
        return apply(request, now)
        yield  # makes it a generator

    return work


def _skip(request: Message, now: float) -> EmptyResponse:
    return EmptyResponse()


def _read_number(backend: Backend, key: bytes) -> int:
    return int.from_bytes(backend.get(Bucket.META, key) or b"", "big")
