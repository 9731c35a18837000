"""Conditional writes of one key."""

from dataclasses import dataclass
from typing import TYPE_CHECKING, Literal, TypeAlias

from ...protos.etcdserverpb import (
    Compare,
    PutRequest,
    RangeRequest,
    RequestOp,
    TxnRequest,
    TxnResponse,
)
from ...protos.rpcs import KV_TXN
from ..arguments import Duration, Ttl
from ..error_handler.classification import AttemptError
from ..error_handler.decision import Idempotency
from ..error_handler.retry_modes import Retry
from ..errors import InvalidArgument, OutcomeUnknown
from ..interceptors.caller import Caller
from ..keys import KeyLike, LeaseLike, to_bytes, to_lease_id
from ..results import KeyValue, SwapResult
from ..runtime.flow import Flow, noting_endpoints
from . import lease as leases

if TYPE_CHECKING:

    @dataclass(frozen=True, slots=True)
    class _Created(SwapResult):
        def __bool__(self) -> Literal[True]: ...

    @dataclass(frozen=True, slots=True)
    class _Exists(SwapResult):
        current: KeyValue

        def __bool__(self) -> Literal[False]: ...

    PutIfAbsentResult: TypeAlias = _Created | _Exists
    """A :class:`SwapResult` whose ``current`` is known to be a key if the result is false."""
else:
    PutIfAbsentResult = SwapResult


def compare_and_swap(
    caller: Caller,
    key: KeyLike,
    expected: KeyValue | KeyLike | None,
    value: KeyLike,
    *,
    lease: LeaseLike | None = None,
    ttl: Ttl | None = None,
    retry: Retry | None = None,
    timeout: Duration | None = None,
) -> Flow[SwapResult]:
    """Write a key if it is in the expected state."""
    name = to_bytes(key)
    put = PutRequest(key=name, value=to_bytes(value, "value"), lease=to_lease_id(lease))
    request = TxnRequest(
        compare=[_condition(name, expected)],
        success=[RequestOp(request_put=put)],
        failure=[RequestOp(request_range=RangeRequest(key=name))],
    )
    if ttl is None:
        return _swap(caller, request, caller.retry_of(retry), timeout)
    if lease is not None:
        raise InvalidArgument("ttl cannot be combined with lease")
    return _swap_with_ttl(caller, request, leases.to_ttl(ttl), caller.retry_of(retry), timeout)


def _condition(key: bytes, expected: object) -> Compare:
    if expected is None:  # kine, the store of k3s, accepts no other test for a missing key
        return Compare(key=key, target=Compare.MOD, mod_revision=0)
    if isinstance(expected, KeyValue):
        if expected.key != key:
            raise InvalidArgument(f"expected must be a KeyValue of {key!r}; got {expected.key!r}")
        return Compare(key=key, target=Compare.MOD, mod_revision=expected.mod_revision)
    if not isinstance(expected, str | bytes | bytearray | memoryview):
        raise InvalidArgument(f"expected must be a KeyValue, str, bytes or None; got {expected!r}")
    return Compare(key=key, target=Compare.VALUE, value=to_bytes(expected, "expected"))


def _swap(
    caller: Caller, request: TxnRequest, mode: Retry, timeout: Duration | None
) -> Flow[SwapResult]:
    lost: list[AttemptError] = []
    endpoints: list[str] = []
    started = caller.now()
    flow = caller.invoke(
        KV_TXN,
        request,
        timeout,
        kind=Idempotency.NON_IDEMPOTENT,
        retry=mode,
        ambiguous_failures=lost if mode == "at_least_once" else None,
    )
    response: TxnResponse = yield from noting_endpoints(flow, KV_TXN, endpoints)
    header = response.header
    if response.succeeded:
        return SwapResult(header.revision, header, True, None)
    if lost:  # the value proves nothing, because another client may write the same one
        raise OutcomeUnknown(
            f"a retry failed its condition, but an earlier attempt may be applied: {lost[-1].text}",
            code=lost[-1].code,
            rpc=KV_TXN.path,
            endpoint=endpoints[-1] if endpoints else None,  # an interceptor may have responded
            attempts=max(len(endpoints), len(lost) + 1),
            elapsed_seconds=caller.now() - started,
            advice='retry="exactly_once" determines the outcome',
        )
    found = response.responses[0].response_range.kvs
    current = KeyValue.of(found[0], header.revision) if found else None
    return SwapResult(header.revision, header, False, current)


def _swap_with_ttl(
    caller: Caller, request: TxnRequest, ttl: int, mode: Retry, timeout: Duration | None
) -> Flow[SwapResult]:
    """Write the key on a new lease, and revoke the lease if the key was definitely not written."""

    def write(lease_id: int, seconds: float) -> Flow[SwapResult]:
        request.success[0].request_put.lease = lease_id
        return _swap(caller, request, mode, seconds)

    return leases.write_on_new_lease(caller, ttl, timeout, write, is_written=bool)
