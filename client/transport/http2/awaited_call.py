"""A unary call that its task awaits directly."""

import asyncio
import math
from collections.abc import Callable, Generator
from contextlib import suppress
from contextvars import Context
from functools import partial
from typing import Any

from ....protos.errors import Code
from ...runtime.flow import AttemptCancelled, AttemptFailed
from ...runtime.in_flight import InFlight
from .async_socket import Wire
from .calls import UnaryCall, parsed


class AwaitedCall(UnaryCall):
    """A future-like object (see ``asyncio.isfuture``) that one task awaits.

    With a real Future, the event loop would need one iteration to resume the task and another to
    write its next request. Instead, :class:`.Wire` resumes all tasks whose responses arrived in one
    read, and writes their next requests in the same iteration.
    """

    _asyncio_future_blocking = False
    _cancel_args: tuple[Any, ...] | None = None
    """The arguments of the CancelledError, by which anyio recognizes its own."""
    _callback: Callable[..., Any] | None = None
    _context: Context
    _is_detached = False
    _in_flight: InFlight | None = None

    def __init__(
        self,
        wire: Wire,
        block: bytes,
        max_bytes: int,
        request: bytes,
        parse: Callable[[Any], Any],
    ) -> None:
        UnaryCall.__init__(self, wire.http2, block, max_bytes, request)
        self._wire = wire
        self._parse = parse

    def __await__(self) -> Generator[Any, None, Any]:
        if not (self.ended or self._is_detached):
            self._asyncio_future_blocking = True
            yield self
        if not self.ended:
            self._in_flight = InFlight(self._give_way, self.advanced_at)
            return self._in_flight
        if self.failed is not None:
            # Or immediate retries would pick this connection again, and never yield to the loop
            self._wire.report_goaway()
            raise self.failed
        return parsed(self._parse, self.message)

    def detach(self) -> None:
        """Resume the awaiting task with an :class:`.InFlight`, unless the call ends first."""
        self.detach_at, self._is_detached = math.inf, True
        if self._callback is not None:
            self._wire.resume_soon(self)

    def _give_way(self) -> None:
        with suppress(RuntimeError):  # the event loop is closed, which has ended the call too
            self.abort(AttemptFailed(Code.CANCELLED, AttemptCancelled.text))
            self._wire.flush_soon()

    def on_end(self) -> None:
        if self._in_flight is None:
            self._wire.resume_soon(self)
        else:
            in_flight, self._in_flight = self._in_flight, None
            in_flight.end(partial(self.response, self._parse))

    def resume(self) -> None:
        """Resume the awaiting task. Must not be called from within another task."""
        callback, self._callback = self._callback, None
        if callback is not None:
            self._context.run(callback, self)

    # The part of the Future interface that asyncio.Task uses

    def get_loop(self) -> asyncio.AbstractEventLoop:
        return self._wire.loop

    def add_done_callback(self, callback: Callable[..., Any], *, context: Context) -> None:
        self._callback, self._context = callback, context
        if self.ended:
            self._wire.resume_soon(self)

    def cancel(self, msg: Any = None) -> bool:
        if self.ended:
            return False
        self._wire.cancel(self)
        self.ended, self._cancel_args = True, () if msg is None else (msg,)
        self._wire.resume_soon(self)
        return True

    def result(self) -> None:
        if self._cancel_args is not None:
            raise asyncio.CancelledError(*self._cancel_args)
