"""The protocol that applies a write exactly once, however often it is sent.

The write becomes a transaction that is guarded by one of the client's marker keys, its *slot*::

    if   mod_revision(slot) == known
    then <the write>, put(slot, operation ID + branch taken)
    else get(slot)

The first request to arrive changes the slot's mod_revision, so a retry has no effect, however late
it arrives. The retry returns the slot instead. If the slot holds this operation's ID, the write was
applied at the slot's mod_revision, and lost_response.py reconstructs the response.

Rule 1: safety does not depend on time. A guard names a revision, and revisions never repeat. Once
the slot has changed or expired, that guard never holds again.
Rule 2: an operation gets a new guard only if the old one can no longer hold, or if every request
with the old one got a response.

A full store returns the same error whether it rejected a write or applied it just before. The
client then deletes the slot, which fences off the write and returns what the slot held. DeleteRange
is the only change that a full store accepts in every release: before 3.5.7, it rejects every
transaction.
"""

from typing import Final, NamedTuple

from ...protos.etcdserverpb import (
    Compare,
    DeleteRangeRequest,
    DeleteRangeResponse,
    LeaseGrantRequest,
    PutRequest,
    PutResponse,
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
    PermissionDenied,
    Refused,
)
from ..keys import FROM_KEY, prefix_end
from ..runtime.flow import Flow
from .idempotency_keys import KeyLease, Slot
from .lost_response import overlaps, reconstruct, written_by
from .sub_requests import SubRequests

_THEN: Final = b"1"
_OTHERWISE: Final = b"0"
_FENCED: Final = b"-"
"""The byte after the operation ID in a slot: the branch taken, or that the write is fenced."""
_DELETION: Final = "request_delete_range"


def put(sender: SubRequests, request: PutRequest) -> Flow[PutResponse]:
    """Write one key exactly once."""
    write = TxnRequest(success=[RequestOp(request_put=request)])
    reply = yield from commit(sender, write)
    response = reply.responses[0].response_put
    response.header.CopyFrom(reply.header)
    return response


def delete(sender: SubRequests, request: DeleteRangeRequest) -> Flow[DeleteRangeResponse]:
    """Delete a range exactly once, except for the slots in it."""
    ranges = _around(sender.prefix, request.key, request.range_end)
    if not ranges:
        raise _misuse(sender.prefix)
    parts = [
        DeleteRangeRequest(key=key, range_end=end, prev_kv=request.prev_kv) for key, end in ranges
    ]
    write = TxnRequest(success=[RequestOp(request_delete_range=part) for part in parts])
    reply = yield from _apply(sender, write)
    first, *others = (response.response_delete_range for response in reply.responses)
    for other in others:
        first.deleted += other.deleted
        first.prev_kvs.extend(other.prev_kvs)
    first.header.CopyFrom(reply.header)
    return first


def commit(sender: SubRequests, request: TxnRequest) -> Flow[TxnResponse]:
    """Commit a transaction exactly once."""
    _check_avoids(sender.prefix, request)
    return _apply(sender, request)


def are_markers_denied(sender: SubRequests) -> Flow[bool]:
    """Return whether a write was denied because of its marker, as opposed to its own keys."""
    return sender.slot is None or (yield from _is_denied(sender, sender.slot))


def _is_denied(sender: SubRequests, slot: Slot) -> Flow[bool]:
    """Return whether the user may not write a slot's key, without writing it."""
    never = Compare(target=Compare.VERSION, result=Compare.LESS, key=slot.key, version=0)
    request = TxnRequest(compare=[never], success=[_put(slot, b"")])
    try:
        yield from sender.send(KV_TXN, request, kind=Idempotency.IDEMPOTENT, retry=True)
    except CallError as error:
        return isinstance(error, PermissionDenied)
    return False


class _Mark(NamedTuple):
    """The record of an operation in a slot."""

    branch: bytes
    header: ResponseHeader
    """Has the revision at which the operation was applied or fenced."""
    slot_revision: int
    """The slot's current mod_revision, or 0 if the slot was deleted."""


def _apply(sender: SubRequests, write: TxnRequest) -> Flow[TxnResponse]:
    """Send a write until it has been applied once, and return its response.

    A full store accepts deletions, but not the marker that goes with them. Such a write is sent
    once without a marker, and raises OutcomeUnknown if its response is lost.
    """
    try:
        return (yield from _apply_guarded(sender, write))
    except NoSpaceRefused:
        if _puts(write):
            raise
    if write.compare or [op.WhichOneof("request") for op in write.success] != [_DELETION]:
        return (yield from sender.send(KV_TXN, write))
    deleted = yield from sender.send(KV_DELETE_RANGE, write.success[0].request_delete_range)
    response = ResponseOp(response_delete_range=deleted)
    return TxnResponse(header=deleted.header, succeeded=True, responses=[response])


def _puts(txn: TxnRequest) -> bool:
    return any(
        op.HasField("request_put") or (op.HasField("request_txn") and _puts(op.request_txn))
        for op in (*txn.success, *txn.failure)
    )


def _apply_guarded(sender: SubRequests, write: TxnRequest) -> Flow[TxnResponse]:
    operation = sender.keys.operation_id()
    was_fenced = False
    while True:
        slot = sender.slot = yield from _slot(sender)
        ambiguous_failures: list[AttemptError] = []
        guarded = _guarded(slot, _marked(slot, operation, write))
        try:
            reply: TxnResponse = yield from sender.send(
                KV_TXN, guarded, retry=True, ambiguous_failures=ambiguous_failures
            )
        except Refused, NotSent:
            sender.keys.give_back(slot)
            raise
        except NoSpace as full:
            with sender.after_write():
                mark = yield from _delete_slot(sender, slot, operation, full)
        except OutcomeUnknown as error:
            with sender.after_write():
                mark = yield from _fence(sender, slot, operation, error)
            if mark.branch == _FENCED and was_fenced:
                raise
        else:
            if reply.succeeded:
                _release(sender, slot, reply.header.revision)
                return _unwrap(reply, write)
            found = _find(reply, operation)
            if found is None and ambiguous_failures:
                raise _lost(sender, ambiguous_failures[-1], len(ambiguous_failures))
            if found is None:  # another client deleted the slot before anything was applied
                continue
            mark = found
        _release(sender, slot, mark.slot_revision)
        if mark.branch != _FENCED:
            took_then = mark.branch == _THEN
            with sender.after_write():
                return (yield from reconstruct(sender, write, mark.header, took_then=took_then))
        was_fenced = True  # nothing changed, so resend the write to get its real outcome


def _fence(sender: SubRequests, slot: Slot, operation: bytes, error: OutcomeUnknown) -> Flow[_Mark]:
    """Find out whether an operation was applied. If not, prevent it from ever being applied."""
    if sender.is_out_of_time:
        raise error
    request = _guarded(slot, [_put(slot, operation + _FENCED)])
    try:
        reply: TxnResponse = yield from sender.send(KV_TXN, request, retry=True)
    except NoSpace as full:
        return (yield from _delete_slot(sender, slot, operation, full))
    except CallError:
        raise error from error.__cause__
    if reply.succeeded:
        return _Mark(_FENCED, reply.header, reply.header.revision)
    found = _find(reply, operation)
    if found is None:
        raise error
    return found


def _delete_slot(sender: SubRequests, slot: Slot, operation: bytes, full: NoSpace) -> Flow[_Mark]:
    """Find out from a full store whether an operation was applied, by deleting its slot.

    Raises NoSpaceRefused if the operation was not applied and never will be.
    """
    if sender.is_out_of_time:
        raise full
    request = DeleteRangeRequest(key=slot.key, prev_kv=True)
    try:
        reply = yield from sender.send(KV_DELETE_RANGE, request, retry=True)
    except CallError:
        raise full from full.__cause__
    for kv in reply.prev_kvs:
        if kv.mod_revision == slot.mod_revision:
            raise _recast(full, NoSpaceRefused, full.text) from full.__cause__
        if found := _read(kv, reply.header, operation):
            return found._replace(slot_revision=0)
    raise full


def _slot(sender: SubRequests) -> Flow[Slot]:
    """Take a slot, creating its key if necessary. The write itself is not sent yet."""
    while True:
        slot = sender.keys.take(sender.keys.clock(), sender.time_left, sender.prefix)
        if slot.mod_revision:
            return slot
        try:
            if not slot.lease.is_granted:
                yield from _grant(sender, slot.lease)
            yield from _create(sender, slot)
        except LeaseNotFound:
            sender.keys.end(slot.lease)
        except PermissionDenied:
            if slot.lease.prefixes <= {sender.prefix} or (yield from _is_denied(sender, slot)):
                raise
            sender.keys.end(slot.lease)  # etcd also checks the permission on the lease's other keys
        except NoSpace as error:
            raise _recast(error, NoSpaceRefused, error.text) from error
        except OutcomeUnknown as error:
            text = f"the write was not sent, because its marker request failed: {error.text}"
            raise _recast(error, NotSent, text) from error
        else:
            slot.lease.prefixes.add(sender.prefix)
            return slot


def _grant(sender: SubRequests, lease: KeyLease) -> Flow[None]:
    request = LeaseGrantRequest(TTL=lease.ttl_seconds, ID=lease.lease_id)
    kind = Idempotency.IDEMPOTENT
    try:
        yield from sender.send(LEASE_LEASE_GRANT, request, kind=kind, retry=True)
    except LeaseExists:  # an earlier attempt or another call of this client granted it
        pass
    except OutcomeUnknown:  # creating the slot will show whether the lease exists
        if sender.is_out_of_time:
            raise
    lease.is_granted = True


def _create(sender: SubRequests, slot: Slot) -> Flow[None]:
    request = TxnRequest(
        compare=[Compare(target=Compare.CREATE, result=Compare.EQUAL, key=slot.key)],
        success=[RequestOp(request_put=PutRequest(key=slot.key, lease=slot.lease.lease_id))],
        failure=[_get(slot)],
    )
    kind = Idempotency.IDEMPOTENT
    reply: TxnResponse = yield from sender.send(KV_TXN, request, kind=kind, retry=True)
    kvs = () if reply.succeeded else reply.responses[0].response_range.kvs
    slot.mod_revision = kvs[0].mod_revision if kvs else reply.header.revision


def _guarded(slot: Slot, ops: list[RequestOp]) -> TxnRequest:
    """Return a transaction that runs ``ops`` if the slot is unchanged, or else reads the slot."""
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


def _unwrap(reply: TxnResponse, write: TxnRequest) -> TxnResponse:
    """Extract the write's own response from that of the guarded transaction."""
    inner = reply.responses[0].response_txn if write.compare else reply
    responses = inner.responses[:-1]
    return TxnResponse(header=reply.header, succeeded=inner.succeeded, responses=responses)


def _find(reply: TxnResponse, operation: bytes) -> _Mark | None:
    """Return what the slot says about an operation whose guard did not hold."""
    for kv in reply.responses[0].response_range.kvs:
        return _read(kv, reply.header, operation)
    return None


def _read(kv: KeyValue, source: ResponseHeader, operation: bytes) -> _Mark | None:
    if kv.value[:-1] != operation:
        return None
    header = ResponseHeader()
    header.CopyFrom(source)
    header.revision = kv.mod_revision
    return _Mark(kv.value[-1:], header, kv.mod_revision)


def _release(sender: SubRequests, slot: Slot, revision: int) -> None:
    slot.mod_revision = revision
    sender.keys.give_back(slot)


def _recast(error: CallError, error_type: type[CallError], text: str) -> CallError:
    """Return an error about the write, based on the error of a helper request."""
    return error_type(
        text,
        code=error.code,
        rpc=error.rpc,
        endpoint=error.endpoint,
        attempts=error.attempts,
        elapsed_seconds=error.elapsed_seconds,
        advice=error.advice if error_type is NotSent else "",
    )


def _lost(sender: SubRequests, failure: AttemptError, attempts: int) -> OutcomeUnknown:
    text = f"the write's marker is gone, so its outcome cannot be determined; {failure.text}"
    return OutcomeUnknown(
        text,
        code=failure.code,
        rpc=KV_TXN.path,
        endpoint=sender.endpoint,
        attempts=attempts,
        elapsed_seconds=sender.elapsed_seconds,
    )


def _around(prefix: bytes, key: bytes, end: bytes) -> list[tuple[bytes, bytes]]:
    """Return what remains of a range without the keys of a prefix: zero to two ranges."""
    after = prefix_end(prefix)
    if not overlaps((key, end), (prefix, after)):
        return [(key, end)]
    parts = []
    if key < prefix:
        parts.append((key, prefix))
    if after != FROM_KEY and (end == FROM_KEY or end > after):
        parts.append((after, end))
    return parts


def _check_avoids(prefix: bytes, txn: TxnRequest) -> None:
    """Raise InvalidArgument if a transaction changes keys with the prefix."""
    for op in (*txn.success, *txn.failure):
        if op.HasField("request_txn"):
            _check_avoids(prefix, op.request_txn)
        elif (written := written_by(op)) and overlaps(written, (prefix, prefix_end(prefix))):
            raise _misuse(prefix)


def _misuse(prefix: bytes) -> InvalidArgument:
    return InvalidArgument(
        f"retry='exactly_once' cannot write keys that start with {prefix!r},"
        " because the client keeps its markers there"
    )
