"""Attempts that a call can do without: hedges, and searches for newer data."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import Any

from ...balancers.api import DoneInfo, Failure, PickInfo
from ..channel.channel import Channel
from ..channel.subchannel import Subchannel
from ..error_handler.classification import classify
from ..runtime.flow import AttemptFailed, Flow


def pick_untried(
    channel: Channel, request: PickInfo, now: float, tried: Sequence[str]
) -> Subchannel | None:
    """Pick an endpoint that the call has not used, without waiting for one."""
    subchannel = channel.pick(request, now, tried)
    if subchannel is None or subchannel.url not in tried:
        return subchannel
    channel.done(subchannel, DoneInfo(request, Failure.CANCELLED, 0.0), now)
    return None


def try_once(
    channel: Channel,
    subchannel: Subchannel,
    request: PickInfo,
    attempt: Flow[Any],
    clock: Callable[[], float],
) -> Flow[Any]:
    """Run an attempt and report it to the balancer. Return its response, or None if it failed."""
    started = clock()
    failure: Failure | None = Failure.CANCELLED
    response = header = None
    try:
        response = yield from attempt
        if channel.accepts(subchannel, response.header.cluster_id):
            failure, header = None, response.header
            channel.saw(header)
    except AttemptFailed as failed:
        failure = classify(failed, time_left=True).failure
    finally:
        now = clock()
        channel.done(subchannel, DoneInfo(request, failure, now - started, header), now)
    return response if failure is None else None
