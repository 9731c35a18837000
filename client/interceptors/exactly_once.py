"""Writes that are carried out exactly once, however often they are sent.

A write becomes a transaction, guarded by a marker key of this client, its *slot*::

    if   mod_revision(slot) == known
    then <the write>, put(slot, id of the operation + which branch)
    else get(slot)

The first request to arrive changes the slot's mod_revision, so that any repeat, however late, has
no effect. A repeat is answered with the slot's value: if it holds this operation's id, the write
was carried out, at the slot's mod_revision, and first_outcome.py reconstructs its answer.

Rule 1: time decides nothing. A guard names a revision, and revisions never come back: once the slot
has changed, or is gone with its lease, that guard never holds again.
Rule 2: an operation gets a new guard only if the old one can no longer hold, or no request with the
old one can still arrive: all were answered or refused.

A full store answers a write with the same text whether it was refused or carried out just before.
Then the slot is deleted, which keeps the write from being carried out and shows what the slot held.
A deletion, because DeleteRange is the only change that a full store accepts in every release
(before 3.5.7 it refuses every transaction).
"""

from __future__ import annotations

from typing import Final, NamedTuple

from ...protos.etcdserverpb import (
    Compare,
    DeleteRangeRequest,
    LeaseGrantRequest,
    PutRequest,
    RangeRequest,
    RequestOp,
    ResponseHeader,
    ResponseOp,
    TxnRequest,
    TxnResponse,
)
from ...protos.mvccpb import KeyValue
from ...protos.rpcs import KV_DELETE_RANGE, KV_TXN, LEASE_LEASE_GRANT
from ..error_handler.classification import AttemptError
from ..error_handler.decision import Idempotency
from ..errors import (
    CallError,
    InvalidArgument,
    LeaseExists,
    LeaseNotFound,
    NoSpace,
    NoSpaceRefused,
    NotSent,
    OutcomeUnknown,
    Refused,
)
from ..keys import FROM_KEY, prefix_end
from ..results import DeleteResult, PutResult, TxnResult
from ..runtime.flow import Flow
from .caller import MIN_ATTEMPT_SECONDS, Caller
from .idempotency_keys import KeyLease, Slot
from .lost_response import first_outcome, overlaps, written_by

_THEN: Final = b"1"
_OTHERWISE: Final = b"0"
_KEPT_OUT: Final = b"-"
"""What follows the operation's id in a slot: the branch it took, or that it must not happen."""
_DELETION: Final = "request_delete_range"


def put(call: Caller, request: PutRequest, timeout: float | None) -> Flow[PutResult]:
    """Write one key exactly once."""
    _check_spares(call.slots.prefix, write := TxnRequest(success=[RequestOp(request_put=request)]))
    reply = yield from _carry_out(call, write, timeout)
    answer = reply.responses[0].response_put
    answer.header.CopyFrom(reply.header)
    return PutResult.of(answer)


def delete(call: Caller, request: DeleteRangeRequest, timeout: float | None) -> Flow[DeleteResult]:
    """Delete a range exactly once, except for the slots in it."""
    ranges = _around(call.slots.prefix, request.key, request.range_end)
    if not ranges:
        raise _misuse(call.slots.prefix)
    parts = [
        DeleteRangeRequest(key=key, range_end=end, prev_kv=request.prev_kv) for key, end in ranges
    ]
    write = TxnRequest(success=[RequestOp(request_delete_range=part) for part in parts])
    reply = yield from _carry_out(call, write, timeout)
    first, *others = (response.response_delete_range for response in reply.responses)
    for other in others:
        first.deleted += other.deleted
        first.prev_kvs.extend(other.prev_kvs)
    first.header.CopyFrom(reply.header)
    return DeleteResult.of(first)


def commit(call: Caller, request: TxnRequest, timeout: float | None) -> Flow[TxnResult]:
    """Commit a transaction exactly once."""
    _check_spares(call.slots.prefix, request)
    return TxnResult.of((yield from _carry_out(call, request, timeout)))


class _Mark(NamedTuple):
    """What a slot says about an operation."""

    branch: bytes
    header: ResponseHeader
    """Its revision is the one at which the operation was carried out, or prevented."""
    slot_revision: int
    """The slot's mod_revision now; 0: it is deleted."""


def _carry_out(call: Caller, write: TxnRequest, timeout: float | None) -> Flow[TxnResponse]:
    """Send a write until it was carried out once, and return its answer.

    A full store accepts deletions, but not the marker that goes with them. So these are sent once,
    and raise if their answer is lost.
    """
    deadline = call.deadline(timeout)
    try:
        return (yield from _carry_out_marked(call, write, deadline))
    except NoSpaceRefused:
        if _puts(write):
            raise
    left = call.left(deadline)
    if write.compare or [op.WhichOneof("request") for op in write.success] != [_DELETION]:
        return (yield from call(KV_TXN, write, left))
    deleted = yield from call(KV_DELETE_RANGE, write.success[0].request_delete_range, left)
    response = ResponseOp(response_delete_range=deleted)
    return TxnResponse(header=deleted.header, succeeded=True, responses=[response])


def _puts(txn: TxnRequest) -> bool:
    return any(
        op.HasField("request_put") or (op.HasField("request_txn") and _puts(op.request_txn))
        for op in (*txn.success, *txn.failure)
    )


def _carry_out_marked(call: Caller, write: TxnRequest, deadline: float) -> Flow[TxnResponse]:
    operation = call.slots.operation_id()
    was_kept_out = False
    while True:
        slot = yield from _slot(call, deadline)
        ambiguous_failures: list[AttemptError] = []
        guarded = _guarded(slot, _marked(slot, operation, write))
        left = call.left(deadline)
        try:
            reply: TxnResponse = yield from call(
                KV_TXN, guarded, left, repeat=True, ambiguous_failures=ambiguous_failures
            )
        except (Refused, NotSent):
            call.slots.give_back(slot)
            raise
        except NoSpace as full:
            mark = yield from _take_out(call, slot, operation, deadline, full)
        except OutcomeUnknown as error:
            mark = yield from _keep_out(call, slot, operation, deadline, error)
            if mark.branch == _KEPT_OUT and was_kept_out:
                raise
        else:
            if reply.succeeded:
                _move(call, slot, reply.header.revision)
                return _answer(reply, write)
            found = _find(reply, operation)
            if found is None and ambiguous_failures:
                raise _lost(ambiguous_failures[-1], len(ambiguous_failures))
            if found is None:  # another client deleted the slot before anything was carried out
                continue
            mark = found
        _move(call, slot, mark.slot_revision)
        if mark.branch != _KEPT_OUT:
            return (
                yield from first_outcome(
                    call, write, mark.header, deadline, took_then=mark.branch == _THEN
                )
            )
        was_kept_out = True  # nothing has changed: send it again, for its result or its refusal


def _keep_out(
    call: Caller, slot: Slot, operation: bytes, deadline: float, error: OutcomeUnknown
) -> Flow[_Mark]:
    """Find out whether an operation was carried out; if not, prevent it for good."""
    if call.left(deadline) <= MIN_ATTEMPT_SECONDS:
        raise error
    request = _guarded(slot, [_put(slot, operation + _KEPT_OUT)])
    try:
        reply: TxnResponse = yield from call(KV_TXN, request, call.left(deadline), repeat=True)
    except NoSpace as full:
        return (yield from _take_out(call, slot, operation, deadline, full))
    except CallError:
        raise error from error.__cause__
    if reply.succeeded:
        return _Mark(_KEPT_OUT, reply.header, reply.header.revision)
    found = _find(reply, operation)
    if found is None:
        raise error
    return found


def _take_out(
    call: Caller, slot: Slot, operation: bytes, deadline: float, full: NoSpace
) -> Flow[_Mark]:
    """Find out from a full store whether an operation was carried out, and delete its slot.

    Raises NoSpaceRefused if it was not, and never will be.
    """
    if call.left(deadline) <= MIN_ATTEMPT_SECONDS:
        raise full
    request = DeleteRangeRequest(key=slot.key, prev_kv=True)
    try:
        reply = yield from call(KV_DELETE_RANGE, request, call.left(deadline), repeat=True)
    except CallError:
        raise full from full.__cause__
    for kv in reply.prev_kvs:
        if kv.mod_revision == slot.mod_revision:
            raise _retold(full, NoSpaceRefused, full.text) from full.__cause__
        if found := _read(kv, reply.header, operation):
            return found._replace(slot_revision=0)
    raise full


def _slot(call: Caller, deadline: float) -> Flow[Slot]:
    """Take a slot, and create it if necessary; nothing of the write itself is sent before that."""
    while True:
        slot = call.slots.take(call.slots.clock(), call.left(deadline))
        if slot.mod_revision:
            return slot
        try:
            if not slot.session.is_granted:
                yield from _grant(call, slot.session, deadline)
            yield from _make(call, slot, deadline)
        except LeaseNotFound:
            call.slots.end(slot.session)
        except NoSpace as error:
            raise _retold(error, NoSpaceRefused, error.text) from error
        except OutcomeUnknown as error:
            text = f"the write was not sent, for its marker could not be made: {error.text}"
            raise _retold(error, NotSent, text) from error
        else:
            return slot


def _grant(call: Caller, session: KeyLease, deadline: float) -> Flow[None]:
    request = LeaseGrantRequest(TTL=session.ttl_seconds, ID=session.lease_id)
    kind = Idempotency.IDEMPOTENT
    try:
        yield from call(LEASE_LEASE_GRANT, request, call.left(deadline), kind=kind, repeat=True)
    except LeaseExists:  # an earlier attempt or another call of this client made it
        pass
    except OutcomeUnknown:  # the same, if there is time left: the next step will tell
        if call.left(deadline) <= MIN_ATTEMPT_SECONDS:
            raise
    session.is_granted = True


def _make(call: Caller, slot: Slot, deadline: float) -> Flow[None]:
    request = TxnRequest(
        compare=[Compare(target=Compare.CREATE, result=Compare.EQUAL, key=slot.key)],
        success=[RequestOp(request_put=PutRequest(key=slot.key, lease=slot.session.lease_id))],
        failure=[_get(slot)],
    )
    kind = Idempotency.IDEMPOTENT
    reply: TxnResponse = yield from call(
        KV_TXN, request, call.left(deadline), kind=kind, repeat=True
    )
    kvs = () if reply.succeeded else reply.responses[0].response_range.kvs
    slot.mod_revision = kvs[0].mod_revision if kvs else reply.header.revision


def _guarded(slot: Slot, ops: list[RequestOp]) -> TxnRequest:
    """Make a transaction that is carried out if the slot is unchanged, and else returns it."""
    guard = Compare(
        target=Compare.MOD, result=Compare.EQUAL, key=slot.key, mod_revision=slot.mod_revision
    )
    return TxnRequest(compare=[guard], success=ops, failure=[_get(slot)])


def _marked(slot: Slot, operation: bytes, write: TxnRequest) -> list[RequestOp]:
    """Return the write's operations, and one that marks the slot."""
    then = [*write.success, _put(slot, operation + _THEN)]
    if not write.compare:
        return then
    otherwise = [*write.failure, _put(slot, operation + _OTHERWISE)]
    inner = TxnRequest(compare=write.compare, success=then, failure=otherwise)
    return [RequestOp(request_txn=inner)]


def _put(slot: Slot, value: bytes) -> RequestOp:
    return RequestOp(request_put=PutRequest(key=slot.key, value=value, ignore_lease=True))


def _get(slot: Slot) -> RequestOp:
    return RequestOp(request_range=RangeRequest(key=slot.key))


def _answer(reply: TxnResponse, write: TxnRequest) -> TxnResponse:
    """Extract the answer of the write itself from the guarded transaction's."""
    inner = reply.responses[0].response_txn if write.compare else reply
    responses = inner.responses[:-1]
    return TxnResponse(header=reply.header, succeeded=inner.succeeded, responses=responses)


def _find(reply: TxnResponse, operation: bytes) -> _Mark | None:
    """Return what the slot says about an operation whose guard did not hold."""
    for kv in reply.responses[0].response_range.kvs:
        return _read(kv, reply.header, operation)
    return None


def _read(kv: KeyValue, told_by: ResponseHeader, operation: bytes) -> _Mark | None:
    if kv.value[:-1] != operation:
        return None
    header = ResponseHeader()
    header.CopyFrom(told_by)
    header.revision = kv.mod_revision
    return _Mark(kv.value[-1:], header, kv.mod_revision)


def _move(call: Caller, slot: Slot, revision: int) -> None:
    slot.mod_revision = revision
    call.slots.give_back(slot)


def _retold(error: CallError, made: type[CallError], text: str) -> CallError:
    """Make an error about the write from the error of another request."""
    return made(
        text,
        code=error.code,
        rpc=error.rpc,
        endpoint=error.endpoint,
        attempts=error.attempts,
        elapsed_seconds=error.elapsed_seconds,
        advice=error.advice if made is NotSent else "",
    )


def _lost(trouble: AttemptError, attempts: int) -> OutcomeUnknown:
    text = f"the marker of this write is gone, and with it whether it happened; {trouble.text}"
    return OutcomeUnknown(text, code=trouble.code, rpc=KV_TXN.path, attempts=attempts)


def _around(prefix: bytes, key: bytes, end: bytes) -> list[tuple[bytes, bytes]]:
    """Return what remains of a range without the keys of a prefix: none to two ranges."""
    after = prefix_end(prefix)
    if not overlaps((key, end), (prefix, after)):
        return [(key, end)]
    parts = []
    if key < prefix:
        parts.append((key, prefix))
    if after != FROM_KEY and (end == FROM_KEY or end > after):
        parts.append((after, end))
    return parts


def _check_spares(prefix: bytes, txn: TxnRequest) -> None:
    """Raise InvalidArgument if a transaction changes keys with the prefix."""
    for op in (*txn.success, *txn.failure):
        if op.HasField("request_txn"):
            _check_spares(prefix, op.request_txn)
        elif (written := written_by(op)) and overlaps(written, (prefix, prefix_end(prefix))):
            raise _misuse(prefix)


def _misuse(prefix: bytes) -> InvalidArgument:
    return InvalidArgument(
        f"what changes keys that start with {prefix!r} cannot be made to happen exactly once,"
        " for there it is noted what has happened"
    )
