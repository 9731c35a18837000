"""Request builders for the KV service. :class:`.AsyncKV` documents the arguments."""

from collections.abc import Mapping
from operator import attrgetter
from typing import Final, Literal, TypeAlias

from ...balancers.api import Consistency
from ...protos.etcdserverpb import (
    CompactionRequest,
    DeleteRangeRequest,
    PutRequest,
    RangeRequest,
    RangeResponse,
)
from ...protos.rpcs import KV_COMPACT, KV_DELETE_RANGE, KV_PUT, KV_RANGE
from ..arguments import Duration, Ttl, set_flags, set_numbers
from ..error_handler.retry_modes import Retry
from ..errors import InvalidArgument
from ..interceptors.caller import Caller
from ..keys import KeyLike, LeaseLike, to_bytes, to_lease_id, to_range
from ..results import CompactResult, DeleteResult, KeyValue, PutResult, RangeResult
from ..runtime.flow import Flow
from . import lease as leases

SortBy: TypeAlias = Literal["key", "version", "create_revision", "mod_revision", "value"]
Order: TypeAlias = Literal["ascend", "descend"]


_SORT_TARGETS: Final = {
    "key": RangeRequest.KEY,
    "version": RangeRequest.VERSION,
    "create_revision": RangeRequest.CREATE,
    "mod_revision": RangeRequest.MOD,
    "value": RangeRequest.VALUE,
}
_SORT_ORDERS: Final = {"ascend": RangeRequest.ASCEND, "descend": RangeRequest.DESCEND}


def get(
    caller: Caller,
    key: KeyLike,
    revision: int = 0,
    serializable: bool = False,
    timeout: Duration | None = None,
) -> Flow[KeyValue | None]:
    """Read one key."""
    request = RangeRequest(key=to_bytes(key))
    if revision != 0:
        set_numbers(request, revision=revision)
    if serializable:
        request.serializable = True
        return caller.invoke(KV_RANGE, request, timeout, _first, need=Consistency.ANY_MEMBER)
    return caller.invoke(KV_RANGE, request, timeout, _first)


def _first(response: RangeResponse) -> KeyValue | None:
    kvs = response.kvs
    return KeyValue.of(kvs[0], response.header.revision) if kvs else None


def range_(
    caller: Caller,
    key: KeyLike,
    range_end: KeyLike | None = None,
    *,
    prefix: bool = False,
    from_key: bool = False,
    limit: int = 0,
    revision: int = 0,
    sort_by: SortBy | None = None,
    order: Order | None = None,
    serializable: bool = False,
    keys_only: bool = False,
    min_mod_revision: int = 0,
    max_mod_revision: int = 0,
    min_create_revision: int = 0,
    max_create_revision: int = 0,
    timeout: Duration | None = None,
) -> Flow[RangeResult]:
    """Read a range of keys."""
    request = range_request(
        key,
        range_end,
        prefix=prefix,
        from_key=from_key,
        limit=limit,
        revision=revision,
        sort_by=sort_by,
        order=order,
        serializable=serializable,
        keys_only=keys_only,
        min_mod_revision=min_mod_revision,
        max_mod_revision=max_mod_revision,
        min_create_revision=min_create_revision,
        max_create_revision=max_create_revision,
    )
    return caller.invoke(KV_RANGE, request, timeout, RangeResult.of, need=_need(serializable))


def get_prefix(
    caller: Caller,
    prefix: KeyLike,
    *,
    limit: int = 0,
    revision: int = 0,
    sort_by: SortBy | None = None,
    order: Order | None = None,
    serializable: bool = False,
    keys_only: bool = False,
    timeout: Duration | None = None,
) -> Flow[RangeResult]:
    """Read the keys with a prefix."""
    return range_(
        caller,
        to_bytes(prefix, "prefix"),
        prefix=True,
        limit=limit,
        revision=revision,
        sort_by=sort_by,
        order=order,
        serializable=serializable,
        keys_only=keys_only,
        timeout=timeout,
    )


def count(
    caller: Caller,
    key: KeyLike,
    range_end: KeyLike | None = None,
    *,
    prefix: bool = False,
    from_key: bool = False,
    revision: int = 0,
    serializable: bool = False,
    timeout: Duration | None = None,
) -> Flow[int]:
    """Count the keys of a range."""
    start, end = to_range(key, range_end, prefix, from_key)
    request = RangeRequest(key=start, range_end=end, count_only=True)
    set_numbers(request, revision=revision)
    set_flags(request, serializable=serializable)
    return caller.invoke(KV_RANGE, request, timeout, attrgetter("count"), need=_need(serializable))


def put(
    caller: Caller,
    key: KeyLike,
    value: KeyLike = b"",
    lease: LeaseLike | None = None,
    ttl: Ttl | None = None,
    prev_kv: bool = False,
    ignore_value: bool = False,
    ignore_lease: bool = False,
    retry: Retry | None = None,
    timeout: Duration | None = None,
) -> Flow[PutResult]:
    """Write one key."""
    request = PutRequest(key=to_bytes(key), value=to_bytes(value, "value"))
    if lease is not None or prev_kv or ignore_value or ignore_lease:
        request.lease = to_lease_id(lease)
        set_flags(request, prev_kv=prev_kv, ignore_value=ignore_value, ignore_lease=ignore_lease)
    if ttl is None:
        return _put(caller, request, caller.retry_of(retry), timeout)
    if lease is not None or ignore_lease:
        raise InvalidArgument("ttl cannot be combined with lease or ignore_lease")
    return _put_for(caller, request, leases.to_ttl(ttl), caller.retry_of(retry), timeout)


def _put(
    caller: Caller, request: PutRequest, mode: Retry, timeout: Duration | None
) -> Flow[PutResult]:
    return caller.invoke(KV_PUT, request, timeout, PutResult.of, retry=mode)


def _put_for(
    caller: Caller, request: PutRequest, ttl: int, mode: Retry, timeout: Duration | None
) -> Flow[PutResult]:
    """Write a key on a new lease that is never renewed."""

    def write(lease_id: int, seconds: float) -> Flow[PutResult]:
        request.lease = lease_id
        return _put(caller, request, mode, seconds)

    return leases.write_on_new_lease(caller, ttl, timeout, write)


def delete(
    caller: Caller,
    key: KeyLike,
    range_end: KeyLike | None = None,
    *,
    prefix: bool = False,
    from_key: bool = False,
    prev_kv: bool = False,
    retry: Retry | None = None,
    timeout: Duration | None = None,
) -> Flow[DeleteResult]:
    """Delete a key or a range."""
    start, end = to_range(key, range_end, prefix, from_key)
    request = DeleteRangeRequest(key=start, range_end=end)
    set_flags(request, prev_kv=prev_kv)
    return caller.invoke(
        KV_DELETE_RANGE, request, timeout, DeleteResult.of, retry=caller.retry_of(retry)
    )


def delete_prefix(
    caller: Caller,
    prefix: KeyLike,
    *,
    prev_kv: bool = False,
    retry: Retry | None = None,
    timeout: Duration | None = None,
) -> Flow[DeleteResult]:
    """Delete the keys with a prefix."""
    start = to_bytes(prefix, "prefix")
    return delete(caller, start, prefix=True, prev_kv=prev_kv, retry=retry, timeout=timeout)


def compact(
    caller: Caller, revision: int, *, physical: bool = False, timeout: Duration | None = None
) -> Flow[CompactResult]:
    """Discard the history before a revision."""
    request = CompactionRequest()
    set_numbers(request, revision=revision)
    set_flags(request, physical=physical)
    return caller.invoke(KV_COMPACT, request, timeout, CompactResult.of)


def range_request(
    key: KeyLike,
    range_end: KeyLike | None,
    *,
    prefix: bool = False,
    from_key: bool = False,
    limit: int = 0,
    revision: int = 0,
    sort_by: SortBy | None = None,
    order: Order | None = None,
    serializable: bool = False,
    keys_only: bool = False,
    count_only: bool = False,
    min_mod_revision: int = 0,
    max_mod_revision: int = 0,
    min_create_revision: int = 0,
    max_create_revision: int = 0,
) -> RangeRequest:
    """Return the request for a range. Raises InvalidArgument."""
    start, end = to_range(key, range_end, prefix, from_key)
    request = RangeRequest(key=start, range_end=end)
    set_numbers(
        request,
        limit=limit,
        revision=revision,
        min_mod_revision=min_mod_revision,
        max_mod_revision=max_mod_revision,
        min_create_revision=min_create_revision,
        max_create_revision=max_create_revision,
    )
    set_flags(request, serializable=serializable, keys_only=keys_only, count_only=count_only)
    if sort_by is not None or order is not None:
        request.sort_target = _choose("sort_by", sort_by or "key", _SORT_TARGETS)
        request.sort_order = _choose("order", order or "ascend", _SORT_ORDERS)
        drop_default_order(request)
    return request


def drop_default_order(request: RangeRequest) -> RangeRequest:
    """Remove a sort by ascending key, which is the default order, and return the request.

    etcd before 3.7 would load the whole range to sort it. Go's client removes it too.
    """
    if request.sort_target == RangeRequest.KEY and request.sort_order == RangeRequest.ASCEND:
        request.sort_order = RangeRequest.NONE
    return request


def _choose[Choice](name: str, value: str, choices: Mapping[str, Choice]) -> Choice:
    if not isinstance(value, str) or value not in choices:
        raise InvalidArgument(
            f"{name} must be one of {', '.join(map(repr, choices))}; got {value!r}"
        )
    return choices[value]


def _need(serializable: bool) -> Consistency:
    return Consistency.ANY_MEMBER if serializable else Consistency.QUORUM
