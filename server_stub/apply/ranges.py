"""Range requests with etcd's limits, filters and sorting, run in slices for large ranges."""

from collections.abc import Iterable
from dataclasses import dataclass
from functools import lru_cache
from operator import attrgetter
from typing import Any, Final, Protocol

from ...protos.etcdserverpb import RangeRequest, RangeResponse
from ...protos.mvccpb import KeyValue
from ..mvcc.slices import Work, drain_values, run_to_end
from ..mvcc.store import RangeResult, Store
from .sorting import ROWS_PER_SLICE, Row, sort_in_slices

_KVS: Final = 2
_RESPONSES: Final = 3
_RESPONSE_RANGE: Final = 1
"""Field numbers in ``RangeResponse``, ``TxnResponse`` and ``ResponseOp``."""
_LENGTH_DELIMITED: Final = 2
_MAX_INT64: Final = 2**63 - 1
"""Treated as no limit, because adding one would overflow the wire format and ``islice``."""
_SORT_FIELDS: Final[dict[int, Any]] = {
    RangeRequest.KEY: attrgetter("key"),
    RangeRequest.VERSION: attrgetter("version"),
    RangeRequest.CREATE: attrgetter("create_revision"),
    RangeRequest.MOD: attrgetter("mod_revision"),
    RangeRequest.VALUE: attrgetter("value"),
}


class RangeView(Protocol):
    """A readable state: the store at a revision, or a transaction with its own changes."""

    def range_in_slices(
        self,
        key: bytes,
        end: bytes,
        *,
        revision: int = 0,
        limit: int = 0,
        count_only: bool = False,
        descending: bool = False,
    ) -> Work[RangeResult]: ...


@dataclass(slots=True)
class RangeAnswer:
    """A range response in pieces, because building one large message blocks the loop too long."""

    head: RangeResponse
    """Every field except the key-values. The header has only the store's revision."""
    pieces: list[bytes]
    """Serialized ``RangeResponse`` messages that have only key-values."""

    def message(self) -> RangeResponse:
        """Return the response as one message."""
        response = RangeResponse.FromString(b"".join(self.pieces))
        response.MergeFrom(self.head)
        return response

    def in_txn(self) -> list[bytes]:
        """Return the pieces of a serialized ``TxnResponse`` that contains only this response."""
        whole = [self.head.SerializeToString(), *self.pieces]
        size = sum(map(len, whole))
        op_prefix = _prefix(_RESPONSE_RANGE, size)
        return [_prefix(_RESPONSES, len(op_prefix) + size) + op_prefix, *whole]


def read_range(store: Store, request: RangeRequest) -> RangeResponse:
    """Execute a range request without pausing. The header has only the store's revision.

    Raises ``Refused`` (COMPACTED, FUTURE_REVISION).
    """
    return run_to_end(read_range_in_slices(store.read(), request)).message()


def read_range_in_slices(view: RangeView, request: RangeRequest) -> Work[RangeAnswer]:
    """Execute a range request like :func:`read_range`, in slices.

    A request in key order without filters reads only the keys that it returns.
    """
    key, end, limit = request.key, request.range_end, max(request.limit, 0)
    head = RangeResponse()
    if request.count_only or not (request.sort_target or has_filters(request)):
        stored = yield from view.range_in_slices(
            key,
            end,
            revision=request.revision,
            limit=limit,
            count_only=request.count_only,
            descending=request.sort_order == RangeRequest.DESCEND,
        )
        values = stored.values
        if request.keys_only:
            values = yield from _filter_and_sort(request, values)
        head.more = not request.count_only and 0 < limit < stored.count
    else:
        stored = yield from view.range_in_slices(
            key, end, revision=request.revision, limit=_fetch_limit(request, limit)
        )
        values = yield from _filter_and_sort(request, stored.values)
        if 0 < limit < len(values):
            del values[limit:]
            head.more = True
    head.count = stored.count
    head.header.revision = stored.revision
    return RangeAnswer(head, (yield from _pieces(values)))


def _pieces(values: list[bytes]) -> Work[list[bytes]]:
    pieces: list[bytes] = []
    for page in drain_values(values, ROWS_PER_SLICE):
        pieces.append(serialized_response(page))
        if values:
            yield
    return pieces or [b""]


def response_of(values: Iterable[bytes]) -> RangeResponse:
    """Return a response with these serialized key-values."""
    return RangeResponse.FromString(serialized_response(values))


def serialized_response(values: Iterable[bytes]) -> bytes:
    """Return a serialized ``RangeResponse`` with these serialized key-values.

    A stored value needs only a tag and a length to become an element of ``kvs``. Parsing the whole
    response at once takes an eighth of the time of parsing and adding each value.
    """
    parts: list[bytes] = []
    for value in values:
        parts.append(_prefix(_KVS, len(value)))
        parts.append(value)
    return b"".join(parts)


@lru_cache(maxsize=4096)
def _prefix(field: int, size: int) -> bytes:
    """Return the tag and length of a message field whose value has `size` bytes."""
    prefix = bytearray([field << 3 | _LENGTH_DELIMITED])
    while size > 0x7F:
        prefix.append(size & 0x7F | 0x80)
        size >>= 7
    prefix.append(size)
    return bytes(prefix)


def without_value(pair: KeyValue, request: RangeRequest) -> KeyValue:
    """Strip a key-value for a ``keys_only`` response.

    The lease is also removed, unless the request sorts by value. This matches etcd 3.7, which
    serves such responses from its index.
    """
    pair.ClearField("value")
    if request.sort_target != RangeRequest.VALUE:
        pair.ClearField("lease")
    return pair


def has_filters(request: RangeRequest) -> bool:
    """Return whether the request filters keys by their revisions."""
    return bool(
        request.min_mod_revision
        or request.max_mod_revision
        or request.min_create_revision
        or request.max_create_revision
    )


def _fetch_limit(request: RangeRequest, limit: int) -> int:
    """Return how many keys to read: one more than the limit, or 0 (all) to filter or sort.

    Given a sort target without an order, etcd fetches the first keys of the range and sorts only
    those, in ascending order. This function reproduces that behavior.
    """
    if limit in (0, _MAX_INT64) or request.sort_order != RangeRequest.NONE or has_filters(request):
        return 0
    return limit + 1


def _filter_and_sort(request: RangeRequest, values: list[bytes]) -> Work[list[bytes]]:
    """Return the serialized key-values that pass the filters, sorted if requested."""
    is_sorted = bool(request.sort_target or request.sort_order)
    field = _SORT_FIELDS.get(request.sort_target, _SORT_FIELDS[RangeRequest.KEY])
    found: list[bytes] = []
    rows: list[Row] = []
    for page in drain_values(values, ROWS_PER_SLICE):
        for pair, value in zip(response_of(page).kvs, page, strict=True):
            if _passes(request, pair):
                by = field(pair) if is_sorted else None
                if request.keys_only:
                    value = without_value(pair, request).SerializeToString()
                if is_sorted:
                    rows.append((by, value))
                else:
                    found.append(value)
        if values:
            yield
    if is_sorted:
        return (
            yield from sort_in_slices(rows, descending=request.sort_order == RangeRequest.DESCEND)
        )
    return found


def _passes(request: RangeRequest, pair: KeyValue) -> bool:
    """Return whether a key-value is within the revision bounds. A bound of 0 is unset."""
    return not (
        (request.max_mod_revision and pair.mod_revision > request.max_mod_revision)
        or (request.min_mod_revision and pair.mod_revision < request.min_mod_revision)
        or (request.max_create_revision and pair.create_revision > request.max_create_revision)
        or (request.min_create_revision and pair.create_revision < request.min_create_revision)
    )
