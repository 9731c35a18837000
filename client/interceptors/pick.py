"""The last two links of the chain: picking an endpoint, and sending the request."""

import math
from typing import Any, Final

from ...balancers.api import DoneInfo, Failure, PickInfo, RequestKind
from ...protos.errors import PROPOSAL_DROPPED, Code
from ...protos.rpcs import AUTH_AUTHENTICATE, CLUSTER_MEMBER_PROMOTE, KV_PUT, KV_RANGE, KV_TXN
from ..channel.targets import reach
from ..error_handler.request_kinds import pick_info_of
from ..error_handler.size_limits import check_size_limit
from ..errors import ConfigError, InvalidArgument
from ..metadata import override
from ..runtime.flow import REQUIRE_LEADER, AttemptCancelled, AttemptFailed, Flow, Send
from .api import Interceptor, Proceed
from .call import Call
from .emulation import confirm_write, reject_if_misread
from .tracker import AttemptTracker, raise_for_write
from .waiting import wait_for_endpoint

_WRITE: Final = RequestKind.WRITE


class NoOtherEndpoint(Exception):
    """The balancer has no endpoint outside ``call.excluded``, so the attempt was not sent."""


def send(call: Call) -> Flow[Any]:
    """Send one attempt. The runtime passes the :class:`.Send` step to the transport."""
    subchannel, rpc = call.subchannel, call.rpc
    if rpc is KV_TXN and subchannel.is_emulation:
        reject_if_misread(call.request)
    metadata, timeout = call.headers or None, call.attempt_timeout
    step = Send(subchannel, rpc, call.request, timeout, metadata, call.overdue_after)
    try:
        response = yield step
    except AttemptFailed as failed:
        yield from check_size_limit(step, failed, call.time_left)
        raise
    if rpc is KV_RANGE or rpc is KV_PUT or rpc is KV_TXN:
        # Only etcd reports a cluster ID, and kine always reports a revision
        header = response.header
        is_emulation = not header.cluster_id and header.revision != 0
        if is_emulation != subchannel.is_emulation:
            subchannel.record_server(is_emulation=is_emulation)
        if is_emulation and rpc is not KV_RANGE:
            return (yield from confirm_write(call, response))
    return response


class PickInterceptor(Interceptor):
    """Asks the balancer for an endpoint, and reports the outcome of the attempt back to it."""

    per_attempt = True

    def __init__(self, tracker: AttemptTracker) -> None:
        self._tracker = tracker
        self._channel = tracker.channel
        self._requires_leader = tracker.table.requires_leader

    def intercept(self, call: Call, proceed: Proceed) -> Flow[Any]:
        if call.target is not None:
            return (yield from _send_to_target(self._tracker, call, call.target, proceed))
        channel, clock, state, rpc = self._channel, call.clock, call.state, call.rpc
        request = call.pick_info or pick_info_of(rpc, call.request, call.consistency)
        kind, seen = request.kind, channel.history.revision
        now = clock()
        subchannel = channel.pick(request, now, state.tried if state else ())
        if call.excluded is not None and (subchannel is None or subchannel in call.excluded):
            if subchannel is not None:
                channel.done(subchannel, DoneInfo(request, Failure.CANCELLED, 0.0), now)
            raise NoOtherEndpoint
        if subchannel is None:
            subchannel = yield from wait_for_endpoint(self._tracker, call, request)
            now = clock()
        call.subchannel, call.endpoint, call.sent_at = subchannel, subchannel.endpoint.url, now
        call.attempt += 1
        call.attempt_timeout = None if call.deadline == math.inf else call.deadline - now
        headers, header = call.headers, None
        # etcd checks hasleader before the handler (v3rpc/interceptor.go). A promotion can get the
        # same error after it was forwarded (waitLeader in v3_server.go).
        if self._requires_leader and (
            (kind is _WRITE and rpc is not CLUSTER_MEMBER_PROMOTE) or rpc is AUTH_AUTHENTICATE
        ):
            call.headers = override(REQUIRE_LEADER, headers) if headers else REQUIRE_LEADER
        try:
            if state is not None:
                state.log_move(subchannel)
            response = yield from proceed(call)
            if channel.reads_headers and call.sent_at is not None:
                header = getattr(response, "header", None)
                if header is not None and (
                    header.revision != seen or header.cluster_id != channel.guard.cluster_id
                ):
                    self._tracker.record_header(call, header, seen)
        except BaseException as error:
            self._report_failure(call, request, error)
            raise
        finally:
            call.headers = headers
        ended, sent_at = clock(), call.sent_at
        if sent_at is None:  # an interceptor responded, which says nothing about the member
            channel.done(subchannel, DoneInfo(request, Failure.CANCELLED, 0.0), ended)
            return response
        try:
            channel.done(subchannel, DoneInfo(request, None, ended - sent_at, header), ended)
        except Exception as error:  # from a custom balancer
            if kind is _WRITE:
                raise_for_write(error, call)
            raise
        return response

    def _report_failure(self, call: Call, request: PickInfo, error: BaseException) -> None:
        now, failure, lost_to_hedge = call.clock(), Failure.CANCELLED, False
        if isinstance(error, AttemptFailed):
            failure = self._tracker.record(call, error, now).failure
            if self._requires_leader and error.text == PROPOSAL_DROPPED.text:
                # A leader that is handing over rejects writes safely, whereas it would silently
                # drop those that a follower forwards. So it stays in use, even for the retry.
                failure = Failure.REFUSED
                self._tracker.state_of(call).tried.pop()
        elif isinstance(error, AttemptCancelled):
            if error.code is Code.DEADLINE_EXCEEDED:
                failure = Failure.TIMED_OUT
            else:
                lost_to_hedge = error.was_overtaken
        seconds = 0.0 if call.sent_at is None else now - call.sent_at
        outcome = DoneInfo(request, failure, seconds, lost_to_hedge=lost_to_hedge)
        self._channel.done(call.subchannel, outcome, now)


def _send_to_target(
    tracker: AttemptTracker, call: Call, target: str, proceed: Proceed
) -> Flow[Any]:
    """Send an attempt to the endpoint that the application chose, without the balancer."""
    channel = tracker.channel
    try:
        subchannel = yield from reach(channel, target, call.deadline, is_fresh=call.is_fresh)
    except ConfigError as error:
        raise InvalidArgument(f"endpoint: {error.problem}") from error
    except KeyError:
        raise InvalidArgument(f"endpoint: {target} is not among the client's endpoints") from None
    registration = channel.pool.register(subchannel, lambda: None)  # keeps it open
    call.subchannel, call.endpoint = subchannel, subchannel.endpoint.url
    call.attempt += 1
    call.attempt_timeout = None if call.deadline == math.inf else call.time_left
    try:
        response = yield from proceed(call)
    except AttemptFailed as failed:
        tracker.record(call, failed, call.clock())
        raise
    finally:
        registration.leave()
    if (header := getattr(response, "header", None)) is not None:
        channel.history.observe_revision(header)
    return response
