"""Termination of require-leader streams after the member has had no leader for too long."""

import asyncio
from collections.abc import AsyncGenerator
from contextlib import aclosing
from typing import Any, Final

from ...base.ordered_set import OrderedSet
from ...protos.errors import NO_LEADER, Refused
from ..raft.messages import NO_MEMBER

CUTOFF_ELECTIONS: Final = 3
"""The number of election timeouts without a leader after which streams are terminated."""


class StreamCutoff:
    """The timer that fails require-leader streams with NO_LEADER.

    It allows a grace period, because reopening streams costs more than waiting for an election.
    """

    def __init__(self, election_timeout_seconds: float) -> None:
        self._after_seconds = CUTOFF_ELECTIONS * election_timeout_seconds
        self._timer: asyncio.TimerHandle | None = None
        self._streams: OrderedSet[_Cutoff] = OrderedSet()
        self._loop = asyncio.get_running_loop()

    def led_by(self, leader: int) -> None:
        """Record the current leader, or 0 if there is none."""
        if leader == NO_MEMBER:
            if self._timer is None:
                self._timer = self._loop.call_later(self._after_seconds, self.end_all)
        else:
            self.stop()

    def stop(self) -> None:
        """Cancel the timer until the leader is lost again."""
        if self._timer is not None:
            self._timer.cancel()
            self._timer = None

    def end_all(self) -> None:
        """Terminate all streams now."""
        self._timer = None
        for cutoff in self._streams:
            cutoff.cut()

    async def while_led(self, replies: AsyncGenerator[Any]) -> AsyncGenerator[Any]:
        """Yield from `replies`, and raise ``Refused(NO_LEADER)`` if the stream is terminated."""
        cutoff = _Cutoff()
        self._streams.add(cutoff)
        try:
            async with aclosing(replies):
                while True:
                    try:
                        reply = await cutoff.guard(anext(replies))
                    except StopAsyncIteration:
                        return
                    yield reply
        finally:
            self._streams.discard(cutoff)


class _Cutoff:
    """A cancel scope for one task's wait, similar to ``asyncio.timeout``.

    The task is canceled only while it is inside :meth:`guard`. Otherwise, its next call to
    :meth:`guard` fails immediately.
    """

    def __init__(self) -> None:
        self._is_cut = False
        self._waiting: asyncio.Task[Any] | None = None

    def cut(self) -> None:
        """Interrupt the current wait, or fail the next one."""
        if not self._is_cut and self._waiting is not None:
            self._waiting.cancel()
        self._is_cut = True

    async def guard(self, wait: Any) -> Any:
        """Return the result of `wait`, or raise ``Refused(NO_LEADER)`` after :meth:`cut`."""
        if self._is_cut:
            wait.close()
            raise Refused(NO_LEADER)
        self._waiting = task = asyncio.current_task()
        assert task is not None
        others = task.cancelling()
        try:
            return await wait
        except asyncio.CancelledError:
            if self._is_cut and task.uncancel() <= others:
                raise Refused(NO_LEADER) from None
            raise
        finally:
            self._waiting = None
