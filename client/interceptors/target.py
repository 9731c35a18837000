"""Attempts of a call with ``endpoint=``, which bypass the balancer."""

from __future__ import annotations

import math
from typing import Any

from ..channel.channel import Channel
from ..channel.subchannel import Subchannel
from ..channel.targets import reach
from ..errors import ConfigError, InvalidArgument
from ..runtime.flow import AttemptFailed, Flow
from .api import Proceed
from .call import Call
from .tracker import AttemptTracker


def send_to_target(tracker: AttemptTracker, call: Call, target: str, proceed: Proceed) -> Flow[Any]:
    """Send an attempt to the endpoint that the application chose, without the balancer."""
    channel = tracker.channel
    subchannel = yield from _connect(channel, target, call.deadline)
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


def _connect(channel: Channel, endpoint: str, deadline: float) -> Flow[Subchannel]:
    try:
        return (yield from reach(channel, endpoint, deadline))
    except ConfigError as error:
        raise InvalidArgument(f"endpoint: {error.problem}") from error
    except KeyError:
        problem = f"endpoint: {endpoint} is not among the client's endpoints"
        raise InvalidArgument(problem) from None
