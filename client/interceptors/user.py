"""The boundary around the application's interceptors.

The interceptors work on a copy of the call, and only its request and metadata are passed on. The
boundary also sees what really happened below them. If a write may have been applied, they cannot
get it retried as if it had not been, nor end the call with an error that denies it.
"""

from collections.abc import Generator, Sequence
from copy import copy
from operator import attrgetter
from typing import Any, NoReturn

from ...http2.delivery import Delivery
from ...protos.errors import Code
from ...protos.rpcs import AUTH_AUTHENTICATE, KV_RANGE
from ..channel.plaintext import PlaintextGuard
from ..error_handler.classification import classify
from ..error_handler.decision import Idempotency
from ..error_handler.request_kinds import consistency_of, idempotency_of, is_write
from ..errors import ClientClosed
from ..runtime import events
from ..runtime.flow import AttemptFailed, Flow
from .api import Interceptor, Proceed, chain
from .attempts import CallState, admits_write
from .call import Call
from .tracker import classify_attempt, raise_for_write

_filters_of = attrgetter(
    "min_mod_revision", "max_mod_revision", "min_create_revision", "max_create_revision"
)


class UserInterceptors(Interceptor):
    """Runs the application's per-call or per-attempt interceptors as one link of the chain."""

    def __init__(
        self, interceptors: Sequence[Interceptor], guard: PlaintextGuard, *, per_attempt: bool
    ) -> None:
        self._interceptors = interceptors
        self._guard = guard
        self.per_attempt = per_attempt
        self.hides_keys = False
        """Whether they have ever filtered a range, so that the server's counts do not apply."""

    def intercept(self, call: Call, proceed: Proceed) -> Flow[Any]:
        kind = _AttemptBoundary if self.per_attempt else _CallBoundary
        boundary = kind(call, proceed, self._guard)
        exposed = copy(call)
        # Changes in place must not add up across attempts, nor reach the application's own message
        exposed.request = copy(call.request)
        exposed.state = exposed.ambiguous_failures = None
        link = _Optional if call.is_internal else _Checked
        checked = [link(each, boundary) for each in self._interceptors]
        response = yield from chain(checked, boundary.proceed)(exposed)
        if call.rpc is KV_RANGE and (
            boundary.has_added_filter or len(response.kvs) < boundary.keys_served
        ):
            self.hides_keys = True
        return copy(response)  # the links above change it in place, and an interceptor may keep it


class _Checked(Interceptor):
    """Checks the outcome of one interceptor, so that it cannot mislead the next one either."""

    def __init__(self, interceptor: Interceptor, boundary: _Boundary) -> None:
        self._interceptor = interceptor
        self._boundary = boundary

    def intercept(self, call: Call, proceed: Proceed) -> Flow[Any]:
        expected, name = call.rpc.reply, type(self._interceptor).__name__
        try:
            flow = self._interceptor.intercept(call, proceed)
            response = (yield from flow) if isinstance(flow, Generator) else flow
            if not isinstance(response, expected):  # such as after a forgotten ``return``
                got = type(response).__name__
                raise TypeError(f"interceptor {name} must return a {expected.__name__}; got {got}")
        except Exception as error:
            self._boundary.reraise(error)
        return response


class _Optional(_Checked):
    """Skips an interceptor that raises in an internal call.

    It may be shedding load, or miss a context variable. Neither must cost a lock or a watch.
    """

    def intercept(self, call: Call, proceed: Proceed) -> Flow[Any]:
        outcome: Any = None

        def recorded(inner: Call) -> Flow[Any]:
            nonlocal outcome
            try:
                outcome = yield from proceed(inner)
            except Exception as error:
                outcome = error
                raise
            return outcome

        try:
            return (yield from super().intercept(call, recorded))
        except Exception as error:
            if isinstance(outcome, Exception) or _is_binding(call, error):
                raise
            events.unexpected_error(error)
        return (yield from proceed(call)) if outcome is None else outcome


def _is_binding(call: Call, error: Exception) -> bool:
    """Return whether an error injects a transport fault, or may be meant to withhold a password."""
    if call.rpc is AUTH_AUTHENTICATE:
        return not isinstance(error, LookupError)
    return isinstance(error, AttemptFailed) or isinstance(error.__cause__, AttemptFailed)


class _Boundary:
    """The exit from the application's interceptors, for one call or attempt."""

    def __init__(self, call: Call, proceed: Proceed, guard: PlaintextGuard) -> None:
        self._call = call
        self._guard = guard
        self._proceed = proceed
        self._may_have_written = False
        self.keys_served = 0
        self.has_added_filter = False

    def _note_range(self, request: Any, response: Any) -> None:
        if self._call.rpc is KV_RANGE:
            self.keys_served = len(response.kvs)
            self.has_added_filter = _filters_of(request) != _filters_of(self._call.request)

    def reraise(self, error: Exception) -> NoReturn:
        """Raise an interceptor's error, corrected if a write may have been applied."""
        if self._may_have_written:
            raise_for_write(error, self._call)
        raise error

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
        self._guard.admit_metadata(exposed.headers)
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
        except BaseException as error:
            was_interrupted = inner.attempt > 0 and _is_interruption(error)
            if writes and (was_interrupted or admits_write(error)):
                self._may_have_written = True
            raise
        finally:
            exposed.endpoint = call.endpoint = inner.endpoint
            exposed.attempt = call.attempt = inner.attempt
        self._may_have_written |= writes
        self._note_range(inner.request, response)
        return response

    def reraise(self, error: Exception) -> NoReturn:
        # Above the retry interceptor, a failed attempt is final
        if isinstance(error, AttemptFailed):
            call = self._call
            state = CallState(call.rpc, Idempotency.NON_IDEMPOTENT, call.started, call.deadline)
            state.last = classify(
                error,
                time_left=True,
                rpc=call.rpc,
                request=call.request,
                is_write=is_write(call.rpc, call.request),
            )
            state.attempts, state.last_endpoint = call.attempt, call.endpoint
            final = state.error(call.clock(), {})
            final.__cause__ = error
            error = final
        super().reraise(error)


class _AttemptBoundary(_Boundary):
    def __init__(self, call: Call, proceed: Proceed, guard: PlaintextGuard) -> None:
        super().__init__(call, proceed, guard)
        call.sent_at = None
        self._ambiguous: AttemptFailed | None = None
        """A copy of the transport's failure, because an interceptor may change the original."""

    def proceed(self, exposed: Call) -> Flow[Any]:
        call, inner = self._call, self._accept(exposed)
        if call.retry == "exactly_once" and call.idempotency is Idempotency.NON_IDEMPOTENT:
            # The exactly-once interceptor let this call pass as a read, so it has no guard
            call.retry = "safe"
        call.sent_at = call.clock()
        if inner.attempt_timeout is not None:
            inner.attempt_timeout = min(inner.attempt_timeout, call.deadline - call.sent_at)
        writes = is_write(call.rpc, inner.request)
        try:
            response = yield from self._proceed(inner)
        except AttemptFailed as failed:
            if writes and classify_attempt(inner, failed).may_have_been_applied:
                self._may_have_written, self._ambiguous = True, copy(failed)
            raise
        except BaseException as error:
            if writes and _is_interruption(error):
                self._may_have_written = True
            raise
        self._may_have_written |= writes
        self._note_range(inner.request, response)
        return response

    def reraise(self, error: Exception) -> NoReturn:
        if not (self._may_have_written and isinstance(error, AttemptFailed)):
            super().reraise(error)
        # The error handler acts on messages and codes, so it gets none that an interceptor chose
        if self._ambiguous is None:
            text = f"an interceptor discarded the response: {error.text}"
            self._ambiguous = AttemptFailed(Code.UNAVAILABLE, text, Delivery.UNKNOWN)
        real = self._ambiguous
        if (error.code, error.text, error.delivery) == (real.code, real.text, real.delivery):
            raise error
        raise copy(real) from error


def _is_interruption(error: BaseException) -> bool:
    """Return whether an error can end a call at any point, such as Ctrl-C or closing the client."""
    return isinstance(error, ClientClosed) or not isinstance(error, Exception)
