"""The exactly-once interceptor."""

import re
from collections.abc import Sequence
from itertools import islice
from typing import Any, Final

from ...protos.rpcs import KV_DELETE_RANGE, KV_PUT, KV_TXN
from ..error_handler.advice import explain_denial, marker_advice
from ..error_handler.decision import Idempotency
from ..errors import PermissionDenied
from ..runtime.flow import Flow
from ..tokens import tokens_in
from . import guarded_write
from .api import Interceptor, Proceed
from .call import Call
from .idempotency_keys import IdempotencyKeys
from .sub_requests import SubRequests

MAX_PARENTS: Final = 3
"""The leading path segments of a namespace that are tried as a place for markers."""


class ExactlyOnceInterceptor(Interceptor):
    """Replaces a write that has ``retry="exactly_once"`` by requests that are safe to retry.

    A namespace's markers go outside of it, where all namespaces share them and no listing has them.
    They move inward only as far as the user's permissions require, one path segment at a time.

    Args:
        keys: The client's markers.
        namespaces: The full prefixes of the enclosing namespaces, outermost first.
    """

    def __init__(self, keys: IdempotencyKeys, namespaces: Sequence[bytes] = ()) -> None:
        self._keys = keys
        slashes = re.finditer(b"/", namespaces[-1] if namespaces else b"")
        parents = [each.string[: each.end()] for each in islice(slashes, MAX_PARENTS)]
        places = sorted({b"", *parents, *namespaces}, key=len)
        *self._outer, self._innermost = (each + keys.prefix for each in places)

    def intercept(self, call: Call, proceed: Proceed) -> Flow[Any]:
        if call.idempotency is Idempotency.IDEMPOTENT:
            return (yield from proceed(call))
        keys = self._keys.of_user(tokens_in(call.headers))
        for prefix in self._outer:
            if prefix not in keys.denied:
                requests = SubRequests(call, proceed, keys, prefix)
                try:
                    return (yield from _write(call, requests))
                except PermissionDenied as error:
                    explain_denial(error, call.request)  # without the marker, which may be allowed
                    if not (yield from guarded_write.are_markers_denied(requests)):
                        raise
                    keys.deny(prefix)
        requests = SubRequests(call, proceed, keys, self._innermost)
        try:
            return (yield from _write(call, requests))
        except PermissionDenied as error:
            explain_denial(error, call.request)
            if (yield from guarded_write.are_markers_denied(requests)):
                error.advice = marker_advice(self._innermost)
            raise


def _write(call: Call, requests: SubRequests) -> Flow[Any]:
    if call.rpc is KV_PUT:
        return guarded_write.put(requests, call.request)
    if call.rpc is KV_DELETE_RANGE:
        return guarded_write.delete(requests, call.request)
    assert call.rpc is KV_TXN
    return guarded_write.commit(requests, call.request)
