"""The exactly-once interceptor."""

from __future__ import annotations

from typing import Any

from ...protos.rpcs import KV_DELETE_RANGE, KV_PUT, KV_TXN
from ..error_handler.decision import Idempotency
from ..runtime.flow import Flow
from . import guarded_write
from .api import Interceptor, Proceed
from .call import Call
from .idempotency_keys import IdempotencyKeys
from .sub_requests import SubRequests


class ExactlyOnceInterceptor(Interceptor):
    """Replaces a write that has ``retry="exactly_once"`` by requests that are safe to retry."""

    def __init__(self, keys: IdempotencyKeys) -> None:
        self._keys = keys

    def intercept(self, call: Call, proceed: Proceed) -> Flow[Any]:
        if call.idempotency is Idempotency.IDEMPOTENT:
            return proceed(call)
        requests = SubRequests(call, proceed, self._keys)
        if call.rpc is KV_PUT:
            return guarded_write.put(requests, call.request)
        if call.rpc is KV_DELETE_RANGE:
            return guarded_write.delete(requests, call.request)
        assert call.rpc is KV_TXN
        return guarded_write.commit(requests, call.request)
