"""Hedged reads: a second attempt on another member while the first is still in flight.

The call waits only for its first attempt, so a read with a timely response needs no extra thread,
task or timer. The transport reports an overdue attempt, and the hedge then runs in the background.
If the hedge gets a response first, it aborts the first attempt, and the call returns that response.
"""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import replace
from typing import Any, NamedTuple

from ...balancers.api import DoneInfo, Failure, PickInfo
from ..channel.channel import Channel
from ..error_handler.hedge_policy import HedgePolicy
from ..runtime import events
from ..runtime.flow import Flow, Send
from ..telemetry.observer import Observer
from .call import Call
from .extra_attempts import pick_untried, try_once


class Hedging(NamedTuple):
    """The parts that all hedges of a client share."""

    channel: Channel
    policy: HedgePolicy
    observer: Observer


class HedgedAttempt(NamedTuple):
    """The hedge of one attempt; see :class:`.Hedge`. Its result is ``call.hedge_winner``."""

    hedging: Hedging
    call: Call
    request: PickInfo
    delay: float

    def start(self, abort: Callable[[], object]) -> None:
        """Send the hedge if the budget and the balancer allow it. ``abort`` ends the attempt."""
        policy, is_sent = self.hedging.policy, False
        if not policy.spend():
            return
        try:
            is_sent = self._send(abort)
        except Exception as error:  # the first attempt can still succeed
            if not events.is_expected(error):
                events.background_error("balancer_failed", error)
        if not is_sent:
            policy.refund()

    def _send(self, abort: Callable[[], object]) -> bool:
        (channel, _, observer), call = self.hedging, self.call
        request, now = replace(self.request, is_extra=True), call.clock()
        tried = [*(call.state.tried if call.state else ()), call.subchannel.url]
        subchannel = pick_untried(channel, request, now, tried)
        if subchannel is None:
            return False
        timeout = call.attempt_timeout and min(call.attempt_timeout, max(call.deadline - now, 0.0))
        step = Send(subchannel, call.rpc, call.request, timeout, call.headers or None)

        attempt = call.attempt

        def finish(response: Any) -> None:
            if response is not None:
                call.hedge_winner = attempt, subchannel, response
                abort()

        try:
            channel.spawn(try_once(channel, subchannel, request, _once(step), call.clock), finish)
        except (RuntimeError, MemoryError):  # no thread could be started
            channel.done(subchannel, DoneInfo(request, Failure.CANCELLED, 0.0), now)
            return False
        observer.hedged(call.subchannel.url)
        return True


def _once(step: Send) -> Flow[Any]:
    return (yield step)
