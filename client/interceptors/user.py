"""The boundary around the application's interceptors.

The interceptors work on a copy of the call, and only its request and metadata are passed on. The
boundary also sees what really happened below them. If a write may have been applied, they cannot
get it retried as if it had not been, nor end the call with an error that denies it.
"""

from __future__ import annotations

from collections.abc import Generator, Sequence
from copy import copy
from typing import Any

from ...http2.delivery import Delivery
from ...protos.errors import Code
from ..error_handler.classification import classify, error_class
from ..error_handler.decision import Idempotency
from ..error_handler.request_kinds import consistency_of, idempotency_of, is_write
from ..errors import NotSent, Refused
from ..runtime.flow import AttemptFailed, Flow
from .api import Interceptor, Proceed, chain
from .attempts import admits_write
from .call import Call
from .tracker import raise_for_write


class UserInterceptors(Interceptor):
    """Runs the application's per-call or per-attempt interceptors as one link of the chain."""

    def __init__(self, interceptors: Sequence[Interceptor], *, per_attempt: bool) -> None:
        self._interceptors = [_TypeChecked(each) for each in interceptors]
        self.per_attempt = per_attempt

    def intercept(self, call: Call, proceed: Proceed) -> Flow[Any]:
        boundary = (_AttemptBoundary if self.per_attempt else _CallBoundary)(call, proceed)
        exposed = copy(call)
        # Changes in place must not add up across attempts, nor reach the application's own message
        exposed.request = copy(call.request)
        exposed.state = exposed.ambiguous_failures = None
        try:
            return (yield from chain(self._interceptors, boundary.proceed)(exposed))
        except Exception as error:
            if boundary.may_have_written:
                boundary.raise_after_write(error)
            raise


class _TypeChecked(Interceptor):
    """Names the interceptor that returns the wrong type, such as by forgetting ``return``."""

    def __init__(self, interceptor: Interceptor) -> None:
        self._interceptor = interceptor

    def intercept(self, call: Call, proceed: Proceed) -> Flow[Any]:
        expected, name = call.rpc.reply, type(self._interceptor).__name__
        flow = self._interceptor.intercept(call, proceed)
        response = (yield from flow) if isinstance(flow, Generator) else flow
        if not isinstance(response, expected):
            got = type(response).__name__
            raise TypeError(f"interceptor {name} must return a {expected.__name__}; got {got}")
        return response


class _Boundary:
    """The exit from the application's interceptors, for one call or attempt."""

    def __init__(self, call: Call, proceed: Proceed) -> None:
        self._call = call
        self._proceed = proceed
        self.may_have_written = False

    def _accept(self, exposed: Call) -> Call:
        """Return the call to pass on, with the interceptors' request and metadata."""
        call = self._call
        rpc, request = call.rpc, exposed.request
        if exposed.rpc is not rpc:
            raise TypeError(f"an interceptor must not change the RPC of a call to {rpc.path}")
        if not isinstance(request, rpc.request):
            got = type(request).__name__
            raise TypeError(
                f"the request of {rpc.path} must be a {rpc.request.__name__}; got {got}"
            )
        if call.time_left <= 0:
            raise call.out_of_time("nothing was sent: the timeout expired in an interceptor")
        is_unsafe = idempotency_of(rpc, request) is Idempotency.NON_IDEMPOTENT
        if is_unsafe and idempotency_of(rpc, call.request) is not Idempotency.NON_IDEMPOTENT:
            call.idempotency = Idempotency.NON_IDEMPOTENT  # a read was turned into a write
        inner = copy(call)
        inner.request, inner.headers = request, exposed.headers
        return inner


class _CallBoundary(_Boundary):
    def proceed(self, exposed: Call) -> Flow[Any]:
        call, inner = self._call, self._accept(exposed)
        consistency = consistency_of(call.rpc, inner.request)
        if consistency is not consistency_of(call.rpc, call.request):
            inner.consistency = consistency
        writes = is_write(call.rpc, inner.request)
        try:
            response = yield from self._proceed(inner)
        except Exception as error:
            self.may_have_written |= writes and admits_write(error, call.rpc)
            raise
        finally:
            exposed.endpoint = call.endpoint = inner.endpoint
            exposed.attempt = call.attempt = inner.attempt
        self.may_have_written |= writes
        return response

    def raise_after_write(self, error: Exception) -> None:
        raise_for_write(error, self._call)


class _AttemptBoundary(_Boundary):
    def __init__(self, call: Call, proceed: Proceed) -> None:
        super().__init__(call, proceed)
        call.sent_at = None
        self._ambiguous: AttemptFailed | None = None

    def proceed(self, exposed: Call) -> Flow[Any]:
        call, inner = self._call, self._accept(exposed)
        call.sent_at = call.clock()
        if inner.attempt_timeout is not None:
            inner.attempt_timeout = min(inner.attempt_timeout, call.deadline - call.sent_at)
        writes = is_write(call.rpc, inner.request)
        try:
            response = yield from self._proceed(inner)
        except AttemptFailed as failed:
            if writes and not self._looks_unapplied(failed):
                self.may_have_written, self._ambiguous = True, failed
            raise
        self.may_have_written |= writes
        return response

    def raise_after_write(self, error: Exception) -> None:
        if not isinstance(error, AttemptFailed):
            raise_for_write(error, self._call)
        if self._looks_unapplied(error):
            real = self._ambiguous or AttemptFailed(
                Code.UNKNOWN, "an interceptor discarded the response", Delivery.UNKNOWN
            )
            raise AttemptFailed(real.code, real.text, real.delivery) from error

    def _looks_unapplied(self, failed: AttemptFailed) -> bool:
        failure = classify(failed, time_left=True, rpc=self._call.rpc)
        is_rejection = issubclass(error_class(failure), NotSent | Refused)
        return is_rejection or not failure.may_have_been_applied
