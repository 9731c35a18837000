"""The last two links of the chain: picking an endpoint, and sending the request."""

from __future__ import annotations

import math
from typing import Any, Final

from ...balancers.api import Consistency, DoneInfo, Failure, PickInfo, ProposalDropped, RequestKind
from ...http2.delivery import Delivery
from ...protos.errors import PROPOSAL_DROPPED, Code
from ...protos.rpcs import AUTH_AUTHENTICATE, CLUSTER_MEMBER_PROMOTE, KV_RANGE, KV_TXN
from ..auth.token import reject_if_known
from ..channel.subchannel import Subchannel
from ..error_handler.attempt_timeouts import SLOW_SECONDS, AttemptTimeouts
from ..error_handler.hedge_policy import HedgePolicy
from ..error_handler.request_kinds import consistency_of, pick_info_of
from ..error_handler.retry_policy import MIN_ATTEMPT_SECONDS
from ..error_handler.size_limits import check_size_limit
from ..metadata import override
from ..runtime.flow import REQUIRE_LEADER, AttemptCancelled, AttemptFailed, AwaitChange, Flow, Send
from ..telemetry.observer import Observer
from .api import Interceptor, Proceed
from .call import Call
from .delays import report_held_write
from .target import send_to_target
from .tracker import AttemptTracker, raise_for_write

_new = tuple.__new__
"""A named tuple's own constructor takes twice as long, and every attempt creates two."""
_WRITE: Final = RequestKind.WRITE


class NoOtherEndpoint(Exception):
    """The balancer has no endpoint outside ``call.excluded``, so the attempt was not sent."""


def send(call: Call) -> Flow[Any]:
    """Send one attempt. The runtime passes the :class:`.Send` step to the transport."""
    metadata = call.headers or None
    step = Send(
        call.subchannel, call.rpc, call.request, call.attempt_timeout, metadata, call.overdue_after
    )
    try:
        return (yield step)
    except AttemptFailed as failed:
        yield from check_size_limit(step, failed, call.time_left)
        raise


class PickInterceptor(Interceptor):
    """Asks the balancer for an endpoint, and reports the outcome of the attempt back to it."""

    per_attempt = True

    def __init__(
        self,
        tracker: AttemptTracker,
        timeouts: AttemptTimeouts,
        hedges: HedgePolicy,
        observer: Observer,
    ) -> None:
        self._tracker = tracker
        self._channel = channel = tracker.channel
        self._timeouts = timeouts
        self._hedges = hedges
        self._observer = observer
        self._requires_leader = tracker.table.requires_leader
        self._is_monotonic = channel.safeguards.monotonic_reads != "off"

    def intercept(self, call: Call, proceed: Proceed) -> Flow[Any]:
        if call.target is not None:
            return (yield from send_to_target(self._tracker, call, call.target, proceed))
        channel, clock, state, rpc = self._channel, call.clock, call.state, call.rpc
        request = call.pick_info or pick_info_of(rpc, call.request, call.consistency)
        kind, is_small, seen = request.kind, request.is_small, channel.history.revision
        now = clock()
        subchannel = channel.pick(request, now, state.tried if state else ())
        if call.excluded is not None and (subchannel is None or subchannel in call.excluded):
            if subchannel is not None:
                channel.done(subchannel, DoneInfo(request, Failure.CANCELLED, 0.0), now)
            raise NoOtherEndpoint
        if subchannel is None:
            subchannel = yield from self.wait_for_endpoint(call, request)
            now = clock()
        call.subchannel, call.endpoint, call.sent_at = subchannel, subchannel.endpoint.url, now
        call.attempt += 1
        header = None
        try:
            if state is not None:
                state.log_move(subchannel)
            if call.token is not None:
                if subchannel in channel.checks.tokens.awaited:
                    with call.waiting("login"):
                        yield from channel.checks.tokens.wait(subchannel, now + call.time_left / 2)
                    now = call.sent_at = clock()
                reject_if_known(subchannel, call.token)
            timeout = None if call.deadline == math.inf else call.deadline - now
            headers = call.headers
            # A read is served the moment that a leader is elected, so it waits if it can be raced
            if self._requires_leader and (
                # etcd checks hasleader before the handler (v3rpc/interceptor.go). A promotion can
                # get the same error after it was forwarded (waitLeader in v3_server.go).
                (kind is _WRITE and rpc is not CLUSTER_MEMBER_PROMOTE)
                or rpc is AUTH_AUTHENTICATE
                or (self._timeouts.is_strained and kind is RequestKind.LINEARIZABLE_READ)
            ):
                headers = override(REQUIRE_LEADER, headers) if headers else REQUIRE_LEADER
            if proceed is send:  # most clients have no further link, and skipping it saves CPU time
                step = subchannel, rpc, call.request, timeout, headers or None, call.overdue_after
                try:
                    response = yield _new(Send, step)
                except AttemptFailed as failed:
                    yield from check_size_limit(Send(*step), failed, call.time_left)
                    raise
            else:
                call.attempt_timeout, call.headers = timeout, headers
                response = yield from proceed(call)
            if channel.reads_headers and call.sent_at is not None:
                header = getattr(response, "header", None)
                if header is not None and header.cluster_id != channel.history.cluster_id:
                    self._check_cluster(subchannel, header.cluster_id)
        except BaseException as error:
            self._report_failure(call, request, error)
            raise
        ended, sent_at = clock(), call.sent_at
        if sent_at is None:  # an interceptor responded, which says nothing about the member
            channel.done(subchannel, DoneInfo(request, Failure.CANCELLED, 0.0), ended)
            return response
        seconds = ended - sent_at
        if is_small:
            self._hedges.succeeded(kind, seconds, ended)
        if is_small if seconds > SLOW_SECONDS else self._timeouts.is_strained:
            self._timeouts.responded(seconds, ended)
        revision = seen if header is None else header.revision
        if header is not None and revision > seen:
            channel.history.observe_revision(header)
        try:
            channel.done(subchannel, _new(DoneInfo, (request, None, seconds, header, False)), ended)
        except Exception as error:  # from a custom balancer
            if kind is _WRITE:
                raise_for_write(error, call)
            raise
        if revision < seen and kind is not _WRITE:
            self._check_for_restore(call, revision, seen)
        return response

    def wait_for_endpoint(self, call: Call, request: PickInfo) -> Flow[Subchannel]:
        """Wait until the balancer picks an endpoint, or raise the call's error when time is up."""
        channel, state = self._channel, self._tracker.state_of(call)
        latest = min(call.deadline, call.clock() + call.options.endpoint_timeout)
        is_counted = is_late = False
        try:
            while True:
                seen = channel.dispatcher.version
                now = call.clock()
                # Checked before the pick, or an endpoint that connects in between looks like a hold
                is_held = channel.holds(request)
                with call.waiting("connect"):  # a pick may load certificates and dial
                    subchannel = None if is_late else channel.pick(request, now, state.tried)
                if subchannel is not None:
                    return subchannel
                if is_held and not is_counted:
                    is_counted = True
                    channel.hold_started(state)
                if conflict := channel.guard.conflict:
                    raise self._tracker.wrong_cluster(state, conflict, now)
                until = latest
                if latest - now < MIN_ATTEMPT_SECONDS:
                    state.is_held = channel.holds(request)  # exempt from endpoint_timeout
                    until = call.deadline if state.is_held else latest
                    if until - now < MIN_ATTEMPT_SECONDS:
                        if state.is_held:
                            report_held_write(self._observer, call, channel.reasons())
                        raise self._tracker.error(state, now)
                    state.is_held = False
                with call.waiting("held" if is_held else "connect"):
                    yield AwaitChange(seen, channel.dispatcher.seconds_to_wait(until - now))
                # An attempt would only time out, with an error that hides the cause of the wait
                is_late = call.deadline - call.clock() < MIN_ATTEMPT_SECONDS
        finally:
            channel.hold_ended(state)

    def _report_failure(self, call: Call, request: PickInfo, error: BaseException) -> None:
        now, failure, lost_to_hedge = call.clock(), Failure.CANCELLED, False
        if isinstance(error, AttemptFailed):
            failure = self._tracker.record(call, error, now).failure
        elif isinstance(error, AttemptCancelled):
            if error.code is Code.DEADLINE_EXCEEDED:
                failure = Failure.TIMED_OUT
            else:
                lost_to_hedge = error.was_overtaken
        seconds = 0.0 if call.sent_at is None else now - call.sent_at
        if failure is Failure.UNAVAILABLE:
            self._timeouts.checked(seconds, now)
        outcome = DoneInfo(request, failure, seconds, lost_to_hedge=lost_to_hedge)
        self._channel.done(call.subchannel, outcome, now)
        if isinstance(error, AttemptFailed) and error.text == PROPOSAL_DROPPED.text:
            self._channel.handle(ProposalDropped(call.subchannel.url))

    def _check_cluster(self, subchannel: Subchannel, cluster_id: int) -> None:
        if not self._channel.pool.accepts(subchannel, cluster_id):
            text = f"the response came from another cluster, {cluster_id:x}"
            raise AttemptFailed(Code.UNAVAILABLE, text, Delivery.UNKNOWN)

    def _check_for_restore(self, call: Call, revision: int, seen: int) -> None:
        """Report a linearizable read below ``seen``, the client's revision when it was picked."""
        if not (0 < revision < seen and self._is_monotonic and call.rpc in (KV_RANGE, KV_TXN)):
            return
        is_linearizable = consistency_of(call.rpc, call.request) is Consistency.QUORUM
        if is_linearizable and self._channel.has_endpoint(call.subchannel.url):
            self._channel.history.rewind(revision, seen)
