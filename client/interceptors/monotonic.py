"""Monotonic reads: the search for newer data after a serializable read returned an old revision.

The read is repeated on each other member that may have caught up. If none has, it is repeated as a
linearizable read, which works behind a load balancer and also reveals a restored cluster.
"""

from __future__ import annotations

from copy import copy
from dataclasses import replace
from typing import Any, Final

from ...balancers.api import PickInfo, RequestKind
from ...protos.errors import Code
from ...protos.rpcs import KV_RANGE
from ..channel.channel import Channel
from ..channel.subchannel import Subchannel
from ..error_handler.attempt_timeouts import EARLY_SECONDS, LATENCY_FACTOR
from ..error_handler.request_kinds import consistency_of
from ..error_handler.retry_policy import MIN_ATTEMPT_SECONDS
from ..errors import StaleRead
from ..metadata import override
from ..runtime import events
from ..runtime.flow import REQUIRE_LEADER, Flow
from .api import Proceed
from .call import Call
from .extra_attempts import pick_untried, try_once

SEARCH_SHARE: Final = 0.5
"""The share of a call's remaining time that one attempt of the search may take."""


class NewerData:
    """The search of one call, whose last attempt was served by a member that is behind."""

    def __init__(self, channel: Channel, call: Call, proceed: Proceed, request: PickInfo) -> None:
        self._channel = channel
        self._call = call
        self._proceed = proceed
        self._request = request
        took = call.clock() - (call.sent_at or call.started)
        self._attempt_seconds = max(EARLY_SECONDS, LATENCY_FACTOR * took)

    def instead_of(self, stale: Any) -> Flow[Any]:
        """Return a current response, or else the newest one. Raises StaleRead in strict mode."""
        call, seen = self._call, self._request.min_revision
        newest = yield from self.search(stale)
        revision = newest.header.revision
        if revision >= min(seen, self._channel.guard.revision):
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
        call, channel, seen = self._call, self._channel, self._request.min_revision
        request, tried = replace(self._request, is_extra=True), [call.subchannel.url]
        while self._has_time and (other := pick_untried(channel, request, call.clock(), tried)):
            tried.append(other.url)
            response = yield from self._attempt(other, request, copy(call))
            if response is None:
                continue
            if newest is None or response.header.revision > newest.header.revision:
                newest, call.subchannel, call.endpoint = response, other, other.url
            if response.header.revision >= seen:
                return newest
        return (yield from self._read_linearizably()) or newest

    def _read_linearizably(self) -> Flow[Any]:
        call, channel = self._call, self._channel
        request = PickInfo(RequestKind.LINEARIZABLE_READ, self._request.is_small)
        attempt = copy(call)
        attempt.request = _linearizable(call)
        attempt.headers = override(call.headers, REQUIRE_LEADER)
        # A transaction that only compares is always served locally
        is_possible = consistency_of(call.rpc, attempt.request) is request.consistency
        subchannel = channel.pick(request, call.clock()) if is_possible and self._has_time else None
        if subchannel is None:
            return None
        response = yield from self._attempt(subchannel, request, attempt)
        if response is not None:
            call.subchannel, call.endpoint = subchannel, subchannel.url
            if response.header.revision < self._request.min_revision:
                channel.rewind(response.header.revision, self._request.min_revision)
        return response

    @property
    def _has_time(self) -> bool:
        return self._call.time_left * SEARCH_SHARE > MIN_ATTEMPT_SECONDS

    def _attempt(self, subchannel: Subchannel, request: PickInfo, attempt: Call) -> Flow[Any]:
        attempt.attempt = self._call.attempt = self._call.attempt + 1
        attempt.subchannel, attempt.endpoint = subchannel, subchannel.url
        attempt.attempt_timeout = min(self._attempt_seconds, attempt.time_left * SEARCH_SHARE)
        return try_once(self._channel, subchannel, request, self._proceed(attempt), attempt.clock)


def _linearizable(call: Call) -> Any:
    """Return a copy of a serializable range or transaction that needs a quorum."""
    request = copy(call.request)
    if call.rpc is KV_RANGE:
        request.serializable = False
    else:
        for op in (*request.success, *request.failure):
            op.request_range.serializable = False
    return request
