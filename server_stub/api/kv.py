"""The KV service."""

from collections.abc import AsyncIterator, Callable
from typing import Final, cast

from ...protos import rpcs
from ...protos.errors import COMPACTED, FUTURE_REVISION, Refused
from ...protos.etcdserverpb import (
    CompactionRequest,
    CompactionResponse,
    DeleteRangeRequest,
    DeleteRangeResponse,
    InternalRaftRequest,
    PutRequest,
    PutResponse,
    RangeRequest,
    RangeResponse,
    RangeStreamResponse,
    TxnRequest,
    TxnResponse,
)
from ..apply.applier import Applier
from ..apply.quota import put_cost, txn_cost
from ..apply.ranges import RangeAnswer, read_range_in_slices, response_of, without_value
from ..apply.sorting import ROWS_PER_SLICE
from ..config import Settings
from ..member.compactor import Compactor
from ..mvcc.slices import Work, run_to_end
from ..mvcc.store import Store
from ..services import txn_compat
from ..services.authentication import Authenticator
from ..services.etcd_compat import check_txn_proposal
from ..services.member_kinds import MemberKinds
from ..services.proposals import Proposals
from ..services.reads import Reads
from .call import Call, Method, Pieces
from .header import Headers
from .single_key import is_single_key, read_single_key
from .slice_runner import SliceRunner
from .validation import (
    check_delete,
    check_put,
    check_range,
    check_stream,
    check_txn_in_slices,
    is_read_only,
    is_serializable,
)

FIRST_CHUNK_KEYS: Final = 10
READ_ATTEMPTS: Final = 3
"""The number of attempts at a sliced read that compactions keep interrupting."""


class KV:
    """The handlers for reads, writes, transactions and compactions."""

    def __init__(
        self,
        proposals: Proposals,
        reads: Reads,
        store: Store,
        applier: Applier,
        compactor: Compactor,
        authenticator: Authenticator,
        kinds: MemberKinds,
        headers: Headers,
        settings: Settings,
    ) -> None:
        self._proposals = proposals
        self._reads = reads
        self._store = store
        self._applier = applier
        self._writes = applier.writes
        self._compactor = compactor
        self._authenticator = authenticator
        self._kinds = kinds
        self._authorizer = authenticator.authorizer
        self._headers = headers
        self._settings = settings
        self._slices = SliceRunner()

    def methods(self) -> tuple[Method, ...]:
        """Return the service's RPCs."""
        return (
            Method(rpcs.KV_RANGE, self.Range, self._precheck_range, is_light=True),
            Method(rpcs.KV_RANGE_STREAM, self.RangeStream, self._precheck_stream),
            Method(rpcs.KV_PUT, self.Put, check_put, is_light=True),
            Method(rpcs.KV_DELETE_RANGE, self.DeleteRange, check_delete),
            Method(rpcs.KV_TXN, self.Txn, self._precheck_txn),
            Method(rpcs.KV_COMPACT, self.Compact),
        )

    # As in etcd, a linearizable read waits for the quorum before it rejects a token. Clients take
    # that rejection for proof of a quorum.

    async def _precheck_range(self, request: RangeRequest) -> None:
        check_range(request)
        if not request.serializable:
            await self._reads.barrier()

    async def _precheck_stream(self, request: RangeRequest) -> None:
        check_stream(request)
        await self._precheck_range(request)

    async def _precheck_txn(self, request: TxnRequest) -> None:
        await self._check_txn(request)
        if is_read_only(request) and not is_serializable(request):
            await self._reads.barrier()

    async def Range(self, request: RangeRequest, call: Call) -> Pieces:
        """Read a range of keys, and return the serialized ``RangeResponse``."""
        check_range(request)
        with self._proposals.durations.timed("range"):
            if not request.serializable:
                await self._catch_up(call)
            key = request.key
            self._authorizer.check_read(call.user, key, request.range_end)
            with self._reads.range_durations.timed("range"):
                if is_single_key(request):
                    return read_single_key(self._store, self._headers, key)
                result = await self._read_range(request)
            self._authorizer.check_current(call.user)
        self._headers.fill(result.head.header)
        return Pieces([result.head.SerializeToString(), *result.pieces])

    async def _read_range(self, request: RangeRequest) -> RangeAnswer:
        return await self._read(lambda: read_range_in_slices(self._store.read(), request))

    async def _catch_up(self, call: Call) -> None:
        """Wait until reads see every acknowledged write, and reauthenticate if auth has changed."""
        await self._reads.barrier()
        if self._authenticator.is_on and call.user.revision < self._authenticator.store.revision:
            call.user = await self._authenticator.user_of(call.metadata, call.common_name)

    async def _read[T](self, start: Callable[[], Work[T]]) -> T:
        """Read in slices, and start over if the revision is compacted in the meantime.

        After ``READ_ATTEMPTS``, read without pausing, which blocks other work. Raises ``Refused``.
        """
        for _ in range(READ_ATTEMPTS):
            try:
                return await self._slices.run(start())
            except Refused as refused:
                if refused.refusal is not COMPACTED:
                    raise
        return run_to_end(start())

    async def RangeStream(
        self, request: RangeRequest, call: Call
    ) -> AsyncIterator[RangeStreamResponse]:
        """Stream a range of keys in chunks that merge into the response of ``Range``.

        All chunks are from the same revision, and the stream fails if that revision is compacted.
        As in etcd, a sort target without a sort order is accepted. The whole range is then read
        before the first chunk is sent.
        """
        check_stream(request)
        if not request.serializable:
            await self._catch_up(call)
        self._authorizer.check_read(call.user, request.key, request.range_end)
        if request.count_only or not request.range_end or request.sort_target:
            result = await self._read_range(request)
            self._headers.fill(result.head.header)
            *first, last = map(RangeResponse.FromString, result.pieces)
            for piece in first:
                self._authorizer.check_current(call.user)
                yield RangeStreamResponse(range_response=piece)
            last.MergeFrom(result.head)
            yield RangeStreamResponse(range_response=last)
            return
        async for piece in self._chunks(request):
            self._authorizer.check_current(call.user)
            yield RangeStreamResponse(range_response=piece)

    async def _chunks(self, request: RangeRequest) -> AsyncIterator[RangeResponse]:
        """Yield the chunks of a range. Only the last has ``header``, ``count`` and ``more``."""
        store, end = self._store, request.range_end
        counted = await self._read(
            lambda: store.read().range_in_slices(
                request.key, end, revision=request.revision, count_only=True
            )
        )
        revision = request.revision if request.revision > 0 else counted.revision
        remaining = min(request.limit, counted.count) if request.limit > 0 else counted.count
        last = RangeResponse(count=counted.count, more=remaining < counted.count)
        last.header.revision = counted.revision
        self._headers.fill(last.header)
        key, chunk = request.key, FIRST_CHUNK_KEYS
        while remaining > 0:
            values = store.range_page(key, end, revision=revision, limit=min(chunk, remaining))
            piece = response_of(values)
            remaining -= len(values)
            key = piece.kvs[-1].key + b"\0"
            if request.keys_only:
                for pair in piece.kvs:
                    without_value(pair, request)
            if remaining == 0:
                piece.MergeFrom(last)
            yield piece
            chunk = self._next_chunk(chunk, sum(map(len, values)))
        if counted.count == 0:
            yield last

    def _next_chunk(self, keys: int, size_bytes: int) -> int:
        """Return the number of keys for the next chunk, aiming at ``--max-request-bytes``."""
        target_bytes = self._settings.max_request_bytes
        if size_bytes > target_bytes:
            return max(keys // 2, 1)
        return min(keys * 2, ROWS_PER_SLICE) if 2 * size_bytes <= target_bytes else keys

    async def Put(self, request: PutRequest, call: Call) -> PutResponse:
        """Set a key."""
        await self._proposals.check_room(put_cost(request))
        check_put(request)
        entry = InternalRaftRequest()
        entry.put.CopyFrom(request)
        response = cast("PutResponse", await self._proposals.propose(call.user.signed(entry)))
        self._headers.fill(response.header)
        return response

    async def DeleteRange(self, request: DeleteRangeRequest, call: Call) -> DeleteRangeResponse:
        """Delete a range of keys."""
        check_delete(request)
        entry = call.user.signed(InternalRaftRequest(delete_range=request))
        response = cast("DeleteRangeResponse", await self._proposals.propose(entry))
        self._headers.fill(response.header)
        return response

    async def Txn(self, request: TxnRequest, call: Call) -> TxnResponse | Pieces:
        """Run a transaction. A read-only transaction bypasses the log."""
        await self._proposals.check_room(await self._slices.run(txn_cost(request)))
        await self._check_txn(request)
        if is_read_only(request):
            with self._proposals.durations.timed("readonly_txn"):
                if not is_serializable(request):
                    await self._catch_up(call)
                run_to_end(self._authorizer.check_txn(call.user, request))
                response, results = await self._read(lambda: self._writes.read_txn(request))
                self._authorizer.check_current(call.user)
            self._headers.fill(response.header)
            pieces = [piece for result in results for piece in result.in_txn()]
            if all(len(result.pieces) == 1 for result in results):
                response.MergeFromString(b"".join(pieces))
                return response
            return Pieces([response.SerializeToString(), *pieces])
        if self._needs_nested_ranges(request, call):
            nested = await self._propose_txn(txn_compat.nest_ranges(request), call)
            return txn_compat.unnest_ranges(request, nested)
        return await self._propose_txn(request, call)

    def _needs_nested_ranges(self, request: TxnRequest, call: Call) -> bool:
        """Return whether an older etcd could apply a transaction that this member rejects."""
        release = self._applier.membership.release
        if release >= txn_compat.CHECKS_ALL_RANGES or self._kinds.are_all_bundled:
            return False
        may_read_all = not self._authenticator.is_on or self._authorizer.is_root(call.user)
        return txn_compat.can_fail_on_ranges(request, may_read_all=may_read_all)

    async def _propose_txn(self, request: TxnRequest, call: Call) -> TxnResponse:
        entry = call.user.signed(InternalRaftRequest(txn=request))
        if not self._kinds.are_all_bundled:
            await self._slices.run(check_txn_proposal(self._applier, self._kinds, entry))
        response = cast("TxnResponse", await self._proposals.propose(entry))
        self._headers.fill(response.header)
        return response

    async def _check_txn(self, request: TxnRequest) -> None:
        await self._slices.run(check_txn_in_slices(request, self._settings.max_txn_ops))

    async def Compact(self, request: CompactionRequest, call: Call) -> CompactionResponse:
        """Compact old revisions. With ``physical``, wait until they are deleted."""
        entry = call.user.signed(InternalRaftRequest(compaction=request))
        if not self._kinds.are_all_bundled:
            await self._reads.barrier()  # only an applied revision can be examined
            if request.revision > self._store.revision:
                raise Refused(FUTURE_REVISION)
            entry.compaction.revision = self._store.safe_compaction_for_etcd(request.revision)
            was_lowered = entry.compaction.revision < request.revision
            if was_lowered and entry.compaction.revision == self._store.compacted_revision:
                response = CompactionResponse()  # nothing more can be compacted safely
                response.header.revision = self._store.revision
                self._headers.fill(response.header)
                return response
        response = cast("CompactionResponse", await self._proposals.propose(entry))
        if request.physical:
            await self._compactor.finished()
        self._headers.fill(response.header)
        return response
