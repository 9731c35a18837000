"""The reasons for which a call waits, the wait for an endpoint, and the report of a slow call.

A call that took ``slow_call_threshold`` logs ``slow_call``, which splits its time by these causes:

``held``
    The write is held back, although there is a connection. ``health_aware`` does so while the
    leader is in doubt and a check is in flight (liveness/monitor.py). A follower could forward the
    write to a dead leader, leaving its outcome unknown. ``endpoint_timeout`` does not apply, and
    ``Client.held_writes`` counts it.
``connect``
    The balancer has no endpoint, because each connection is down, is being replaced, or has not
    passed the cluster ID check. ``Client.endpoints`` has the reasons.
``login``
    A login or a new connection's token check is in flight, or a member has rejected the token.
``backoff``
    An attempt has failed. The next one waits for its delay, or for ``max_concurrent_retries``.
``interceptor``
    One of the application's interceptors sleeps or blocks.
``server``
    The request was sent, and has no response yet. Only in this case, or after it, may a write that
    times out have been applied.
"""

from typing import get_args

from ...balancers.api import PickInfo
from ..channel.subchannel import Subchannel
from ..error_handler.retry_policy import MIN_ATTEMPT_SECONDS
from ..errors import ConfigError
from ..runtime import events
from ..runtime.flow import AwaitChange, Flow
from ..telemetry.observer import Observer, code_of
from .call import Call, WaitCause
from .tracker import AttemptTracker


def wait_for_endpoint(tracker: AttemptTracker, call: Call, request: PickInfo) -> Flow[Subchannel]:
    """Wait until the balancer picks an endpoint, or raise the call's error when time is up."""
    channel, state = tracker.channel, tracker.state_of(call)
    connect_by = min(call.deadline, call.clock() + call.options.endpoint_timeout)
    has_time, is_held = True, False
    try:
        while True:
            seen, now = channel.dispatcher.version, call.clock()
            if has_time:
                is_held = channel.holds(request, now)  # before the pick, after which a hold may end
                with call.waiting("connect"):  # a pick may load certificates and dial
                    if subchannel := channel.pick(request, now, state.tried):
                        return subchannel
            if is_held:
                channel.hold_started(state)
            if conflict := channel.guard.conflict:
                raise tracker.wrong_cluster(state, conflict, now)
            if not channel.size and (error := channel.missing_error):
                raise ConfigError(error.field, error.problem)  # each call needs its own traceback
            left = (call.deadline if is_held else connect_by) - now
            if left < MIN_ATTEMPT_SECONDS:
                if is_held:
                    _report_held_write(tracker, call)
                raise tracker.error(state, now, is_held=is_held)
            with call.waiting("held" if is_held else "connect"):
                yield AwaitChange(seen, channel.dispatcher.seconds_to_wait(left))
            # A late attempt would only time out, with an error that hides the cause of the wait
            has_time = call.time_left >= MIN_ATTEMPT_SECONDS
    finally:
        channel.hold_ended(state)


def _report_held_write(tracker: AttemptTracker, call: Call) -> None:
    tracker.observer.held_write_timed_out()
    reasons = map(": ".join, tracker.channel.reasons().items())
    cause = "; ".join(["no member confirmed a leader", *reasons])
    events.held_write_timed_out(call.rpc.path, call.elapsed, cause)


def report_slow_call(observer: Observer, call: Call, error: BaseException | None) -> None:
    """Report where the time of a slow call went. The server gets what no other wait explains."""
    seconds = call.elapsed
    waits = {cause: call.waits.get(cause, 0.0) for cause in get_args(WaitCause)}
    waits["server"] = max(seconds - sum(waits.values()), 0.0)
    cause = max(waits, key=waits.__getitem__)
    observer.slow_call(cause)
    events.slow_call(
        call.rpc.path,
        cause,
        seconds=round(seconds, 3),
        **{f"{name}_seconds": round(each, 3) for name, each in waits.items()},
        code=code_of(error).name,
        endpoint=call.endpoint,
        attempts=call.attempt,
    )
