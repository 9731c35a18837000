# Generated from client/aio/term.py by client/regenerate.py: edit that file.
"""A leader's term, which keeps the leadership from being released while its function runs.

``lead``, ``once`` and leader tasks run the application's function in a term::

    elected --> function runs --> function has ended --> resigned

A term is the block of its leadership, so a closing client waits for it (hold.py).
"""

import math
from collections.abc import Callable
from functools import partial
from types import TracebackType
from typing import Self

from ...base.ordered_set import OrderedSet
from ..errors import ClientClosed
from ..lease.renewal import LossReason
from ..runtime.background import Background, Work
from ..runtime.waiting import cleanup, run_until, running, shielded
from .claim import hold_of
from .lock import Leadership
from .recipe_core import RecipeCore
from .release import CloseCall


class Term:
    """The time from an election to the resignation. Leaving its ``with`` block resigns."""

    leadership: Leadership
    """Set by :meth:`begin`."""

    def __init__(self, core: RecipeCore) -> None:
        self._core = core
        self._has_begun = self.is_working = False
        self._background: Background | None = None

    @shielded
    def begin(self, campaign: Callable[[], Leadership]) -> None:
        """Campaign until this client is elected."""
        self.leadership, self._has_begun = campaign(), True
        hold_of(self.leadership).outlasts_release = True

    def start(self, work: Work) -> None:
        """Run the rest of the term on its own thread or task, which nothing interrupts."""
        self._runners.clear()  # the one that campaigned may now wait for the term
        self._background = Background(work, OrderedSet())

    def run[T](self, work: Callable[[], T]) -> T | None:
        """Run the function. Return None if the loss of leadership prevents or cancels it."""
        try:
            self.is_working = True
            if self.leadership.lost:
                return None
            return run_until(self._wait_for_stop, partial(self._run_here, work))
        finally:
            self.is_working = False

    def _run_here[T](self, work: Callable[[], T]) -> T:
        self._runners.append(running())
        return work()

    def _wait_for_stop(self) -> None:
        self.leadership.lost.wait()
        if (call := self._close_call) and call.caller in self._runners:
            call.wait()  # a cancellation would leave the client half closed

    @property
    def _runners(self) -> list[object]:
        return hold_of(self.leadership).runners

    @property
    def _close_call(self) -> CloseCall | None:
        call: CloseCall | None = self._core.shared.close_call
        return call

    # Stopping

    def stop(self) -> None:
        """Tell the function to stop. The lease is renewed until it has."""
        self.leadership.lost.end(LossReason.RESIGNED)

    def wait(self, seconds: float = math.inf) -> None:
        """Wait until the term has ended, unless it depends on the caller."""
        hold = hold_of(self.leadership)
        hold.wait(seconds)
        if not hold.is_in_use and self._background:
            self._background.stop()

    @property
    def is_caller(self) -> bool:
        """Whether the current thread or task runs this term."""
        return hold_of(self.leadership).is_caller

    # Resigning

    def __enter__(self) -> Self:
        return self

    def __exit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        traceback: TracebackType | None,
    ) -> None:
        self.end()
        # The ClientClosed that follows may end the process, which would cut the closing short.
        # Another holder may be waiting for this caller, though.
        is_awaited = bool(self._core.shared.holds)
        if (call := self._close_call) and kind in (None, ClientClosed) and not is_awaited:
            call.wait()

    @shielded
    @cleanup
    def end(self) -> None:
        """Resign, and wake whatever waits for the term."""
        if not self._has_begun:
            return
        hold = hold_of(self.leadership)
        hold.outlasts_release = False
        try:
            self.leadership.__exit__(None, None, None)
        finally:
            hold.drop()  # if the function has resigned, nothing else does


__generated__ = True  # for process/reentrancy.py
