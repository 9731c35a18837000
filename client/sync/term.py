# Generated from client/aio/term.py by client/regenerate.py: edit that file.
"""A leader's term, which keeps the leadership from being released while its function runs.

``lead``, ``once`` and leader tasks run the application's function in a term::

    elected --> function runs --> function has ended --> resigned
                     |
                     +-- the client closes --> stop(), wait() --> timeout: renewal ends

A function outlives ``close`` if it is slow, or if its own thread or task makes that call. The lease
is then left to expire, but the term still resigns when the function ends, on a new connection.
"""

import math
from collections.abc import Callable
from contextlib import suppress
from functools import partial
from types import TracebackType
from typing import Self

from ...base.ordered_set import OrderedSet
from ..errors import ClientClosed, EtcdError
from ..runtime.background import Background, Work
from ..runtime.waiting import Event, cleanup, run_until, running, shielded
from ..streams.release import RELEASE_SECONDS
from ..streams.renewal import LossReason
from .claim import lease_of
from .lease import LeaseKeeper, keeper_of
from .lock import Leadership
from .recipe_core import RecipeCore
from .recipe_core.leases import revoke_after_close
from .release import CloseCall


class Term:
    """The time from an election to the resignation. Leaving its ``with`` block resigns."""

    leadership: Leadership
    """Set by :meth:`begin`."""

    def __init__(self, core: RecipeCore) -> None:
        self._core = core
        self._runners: list[object] = []
        """The threads or tasks that the term depends on, which therefore must not wait for it."""
        self._has_begun = self.is_working = False
        self._ended = Event()
        self._background: Background | None = None
        self._has_kept_lease = False

    @shielded
    def begin(self, campaign: Callable[[], Leadership]) -> None:
        """Campaign until this client is elected."""
        self.leadership, self._has_begun = campaign(), True
        self._core.shared.terms.add(self)
        if closing := self._core.shared.closing:  # close() has already listed the terms
            self.stop(closing)

    def start(self, work: Work) -> None:
        """Run the rest of the term on its own thread or task, which nothing interrupts."""
        self._background = Background(work, OrderedSet())

    def run[T](self, work: Callable[[], T]) -> T | None:
        """Run the function. Return None if the loss of leadership prevents or cancels it."""
        try:
            self.is_working = True  # first, so that close() sees this or has set ``lost``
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
    def _close_call(self) -> CloseCall | None:
        call: CloseCall | None = self._core.shared.close_call
        return call

    # Stopping

    def stop(self, closing: ClientClosed | None = None) -> None:
        """Tell the function to stop. The lease is renewed until it has."""
        self.leadership.lost.end(LossReason.CLOSED if closing else LossReason.RESIGNED, closing)

    def wait(self, seconds: float = math.inf) -> None:
        """Wait until the term has ended, unless it depends on the caller."""
        if not self.is_caller and self._ended.wait(seconds) and self._background:
            self._background.stop()

    @property
    def is_caller(self) -> bool:
        """Whether the current thread or task runs this term."""
        return running() in self._runners

    def keep_lease(self) -> LeaseKeeper | None:
        """Return the lease that a closing client must not revoke, if the function is running."""
        if not self.is_working:
            return None
        self._has_kept_lease = True
        return keeper_of(lease_of(self.leadership))

    # Resigning

    def __enter__(self) -> Self:
        self._runners.append(running())
        return self

    def __exit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        traceback: TracebackType | None,
    ) -> None:
        self.end()
        # The ClientClosed that follows may end the process, which would cut the closing short.
        # Another leader's function may be waiting for this caller, though.
        is_awaited = any(term.is_working for term in list(self._core.shared.terms))
        if (call := self._close_call) and kind in (None, ClientClosed) and not is_awaited:
            call.wait()

    @shielded
    @cleanup
    def end(self) -> None:
        """Resign, and wake whatever waits for the term."""
        try:
            if self._has_begun:
                self.leadership.__exit__(None, None, None)
                if self._has_kept_lease and (call := self._close_call) and call.seconds:
                    self._resign_after_close(min(call.seconds, RELEASE_SECONDS))
        finally:
            self._core.shared.terms.discard(self)
            self._ended.set()

    def _resign_after_close(self, seconds: float) -> None:
        lease = lease_of(self.leadership)
        if keeper_of(lease).needs_revoking:
            with suppress(EtcdError):  # the lease expires instead
                revoke_after_close(self._core, lease.id, seconds)


__generated__ = True  # for runtime/reentrancy.py
