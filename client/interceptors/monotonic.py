"""Monotonic reads: the search for newer data after a serializable read returned an old revision.

The read is repeated on each other member that may have caught up. If none has, it is repeated as a
linearizable read, which works behind a load balancer and also reveals a restored cluster.
"""

from contextlib import suppress
from copy import copy
from dataclasses import replace
from typing import Any, Final

from ...balancers.api import Consistency, PickInfo, RequestKind
from ...protos.errors import FUTURE_REVISION, Code
from ...protos.rpcs import KV_RANGE, KV_TXN
from ..channel.subchannel import State
from ..error_handler.request_kinds import consistency_of, is_unsafe_to_cancel, pick_info_of
from ..error_handler.retry_policy import MIN_ATTEMPT_SECONDS
from ..errors import NotSent, StaleRead
from ..liveness.limits import LATENCY_MULTIPLE, OVERDUE_SECONDS
from ..metadata import override
from ..runtime import events
from ..runtime.flow import REQUIRE_LEADER, AttemptFailed, Flow
from .api import Interceptor, Proceed
from .call import Call
from .pick import NoOtherEndpoint
from .tracker import AttemptTracker

SEARCH_SHARE: Final = 0.5
"""The share of a call's remaining time that one attempt of the search may take."""
_QUORUM: Final = Consistency.QUORUM
_SERIALIZABLE: Final = RequestKind.SERIALIZABLE_READ


class MonotonicReadInterceptor(Interceptor):
    """Keeps a serializable read from returning a revision below one that the client has seen."""

    per_attempt = True

    def __init__(self, tracker: AttemptTracker) -> None:
        self._tracker = tracker
        self._channel = tracker.channel

    def intercept(self, call: Call, proceed: Proceed) -> Flow[Any]:
        if call.consistency is _QUORUM or call.target is not None:
            return proceed(call)
        seen = self._channel.history.revision if call.rpc is KV_RANGE or call.rpc is KV_TXN else 0
        if call.rpc is KV_RANGE and (asked := call.request.revision):
            seen = asked if 0 < asked <= seen else 0  # newer revisions do not affect the result
        return self._read(call, proceed, seen) if seen else proceed(call)

    def _read(self, call: Call, proceed: Proceed, seen: int) -> Flow[Any]:
        given = call.pick_info
        plain = given or pick_info_of(call.rpc, call.request, call.consistency)
        call.pick_info = request = PickInfo(_SERIALIZABLE, plain.is_small, seen, plain.is_extra)
        try:
            response = yield from proceed(call)
        except AttemptFailed as failed:
            if failed.text != FUTURE_REVISION.text:
                raise
            response = yield from NewerData(self._tracker, call, proceed, request).search(None)
            if response is None:
                raise
        finally:
            call.pick_info = given
        revision = response.header.revision
        if (
            0 < revision < seen
            and revision < self._channel.history.revision
            and call.sent_at is not None
        ):
            return (
                yield from NewerData(self._tracker, call, proceed, request).instead_of(response)
            )
        return response


class NewerData:
    """The search of one call, whose last attempt was served by a member that is behind."""

    def __init__(
        self, tracker: AttemptTracker, call: Call, proceed: Proceed, request: PickInfo
    ) -> None:
        self._tracker = tracker
        self._channel = tracker.channel
        self._call = call
        self._proceed = proceed
        self._request = request
        took = call.clock() - (call.sent_at or call.started)
        self._attempt_seconds = max(LATENCY_MULTIPLE * took, OVERDUE_SECONDS)

    def instead_of(self, stale: Any) -> Flow[Any]:
        """Return a current response, or else the newest one. Raises StaleRead in strict mode."""
        call, seen = self._call, self._request.min_revision
        newest = yield from self.search(stale)
        revision = newest.header.revision
        if revision >= min(seen, self._channel.history.revision):
            return newest
        if self._channel.safeguards.monotonic_reads != "strict":
            events.stale_read(call.subchannel.url, revision, seen)
            return newest
        raise StaleRead(
            f"no reachable member has revision {seen}, which this client has already seen;"
            f" the newest is at {revision}",
            code=Code.UNAVAILABLE,
            rpc=call.rpc.path,
            endpoint=call.endpoint,
            attempts=call.attempt,
            elapsed_seconds=call.elapsed,
            reasons=self._channel.reasons(),
        )

    def search(self, newest: Any) -> Flow[Any]:
        """Return the newest response that can be found, which may be the given one or None."""
        if is_unsafe_to_cancel(self._call.rpc, self._call.request):
            # Attempts here time out early. That is harmless while etcd waits for a read index.
            return (yield from self._read_linearizably()) or (yield from self._ask_others(newest))
        newest = yield from self._ask_others(newest)
        if newest is not None and newest.header.revision >= self._request.min_revision:
            return newest
        return (yield from self._read_linearizably()) or newest

    def _ask_others(self, newest: Any) -> Flow[Any]:
        call, seen = self._call, self._request.min_revision
        request, used = replace(self._request, is_extra=True), [call.subchannel]
        with suppress(NoOtherEndpoint):
            while self._has_time:
                attempt = self._tracker.optional_attempt(call, request, used)
                response = yield from self._send(attempt)
                used.append(attempt.subchannel)
                if response is None:
                    continue
                if newest is None or response.header.revision > newest.header.revision:
                    newest = response
                    call.subchannel, call.endpoint = attempt.subchannel, attempt.endpoint
                if response.header.revision >= seen:
                    break
        return newest

    def _read_linearizably(self) -> Flow[Any]:
        response = yield from self._try_linearizably(may_wait=False)
        # A proxy's GOAWAY closes the connection, but leaves the endpoint available
        if response is None and self._call.subchannel.state is not State.READY:
            return (yield from self._try_linearizably(may_wait=True))
        return response

    def _try_linearizably(self, *, may_wait: bool) -> Flow[Any]:
        call = self._call
        request = PickInfo(RequestKind.LINEARIZABLE_READ, self._request.is_small)
        attempt = self._tracker.optional_attempt(call, request, [])
        if may_wait:
            attempt.excluded = None
        attempt.request = _linearizable(call)
        attempt.headers = override(call.headers, REQUIRE_LEADER)
        # A transaction that only compares is always served locally
        if consistency_of(call.rpc, attempt.request) is not _QUORUM or not self._has_time:
            return None
        try:
            response = yield from self._send(attempt)
        except NoOtherEndpoint, NotSent:
            return None
        if response is not None:
            call.subchannel, call.endpoint = attempt.subchannel, attempt.endpoint
        return response

    @property
    def _has_time(self) -> bool:
        return self._call.time_left * SEARCH_SHARE > MIN_ATTEMPT_SECONDS

    def _send(self, attempt: Call) -> Flow[Any]:
        """Return the response of an attempt, or None if it failed."""
        seconds = min(self._attempt_seconds, attempt.time_left * SEARCH_SHARE)
        attempt.deadline, attempt.overdue_after = attempt.clock() + seconds, None
        try:
            return (yield from self._proceed(attempt))
        except AttemptFailed:
            return None
        finally:
            self._call.attempt = attempt.attempt


def _linearizable(call: Call) -> Any:
    """Return a copy of a serializable range or transaction that needs a quorum."""
    request = copy(call.request)
    if call.rpc is KV_RANGE:
        request.serializable = False
    else:
        for op in (*request.success, *request.failure):
            op.request_range.serializable = False
    return request
