"""A leader's term, which keeps the leadership from being released while its function runs.

``lead``, ``once`` and leader tasks run the application's function in a term::

    elected --> function runs --> function has ended --> resigned
                     |
                     +-- the client closes --> stop(), wait() --> timeout: the lease expires

A function that closes the client itself, or whose thread does so in a signal handler, cannot be
waited for. Its term resigns afterward, on a connection of its own.
"""

from __future__ import annotations

import math
from collections.abc import Awaitable, Callable, Iterator
from contextlib import contextmanager, suppress
from functools import partial
from types import TracebackType
from typing import Self, TypeVar

from ...ordered_set import OrderedSet
from ..errors import ClientClosed, EtcdError
from ..operations.lease import revoke_until_known
from ..runtime.async_background import Background, Work
from ..runtime.async_waiting import Event, cleanup, run_until, running, shielded, sleep
from ..streams.renewal import LossReason
from .drivers.core import AsyncCore
from .lease import AsyncLease
from .lock import AsyncLeadership

T = TypeVar("T")


class AsyncTerm:
    """The time from an election to the resignation. Leaving its ``async with`` block resigns."""

    leadership: AsyncLeadership
    """Set by :meth:`begin`."""

    def __init__(self, core: AsyncCore) -> None:
        self._core = core
        self._runners: list[object] = []
        """The threads or tasks that the term depends on, which therefore must not wait for it."""
        self._has_begun = self._is_working = False
        self._ended = Event()
        self._background: Background | None = None
        self._client_closed: Event | None = None
        """Exists once the client's ``close`` is called, and is set when that call ends."""
        self._own_close_seconds: float | None = None
        """The timeout of that call, if the term's own thread or task has made it."""

    @shielded
    async def begin(self, campaign: Callable[[], Awaitable[AsyncLeadership]]) -> None:
        """Campaign until this client is elected."""
        self.leadership, self._has_begun = await campaign(), True
        self._core.terms.add(self)
        if closing := self._core.closing:  # close() has already listed the terms
            self.stop(closing)

    def start(self, work: Work) -> None:
        """Run the rest of the term on its own thread or task, which nothing interrupts."""
        self._background = Background(work, OrderedSet())

    async def run(self, work: Callable[[], Awaitable[T]]) -> T | None:
        """Run the function. Return None if the loss of leadership prevents or cancels it."""
        try:
            self._is_working = True  # first, so that close() sees this or has set ``lost``
            if self.leadership.lost:
                return None
            return await run_until(self._wait_for_stop, partial(self._run_here, work))
        finally:
            self._is_working = False

    async def _run_here(self, work: Callable[[], Awaitable[T]]) -> T:
        self._runners.append(running())
        return await work()

    async def _wait_for_stop(self) -> None:
        await self.leadership.lost.wait()
        if self._own_close_seconds is not None:  # a cancellation would leave the client half closed
            await self._wait_for_close()

    async def _wait_for_close(self) -> None:
        if self._client_closed is not None:
            await self._client_closed.wait()
            await sleep(0)  # its caller goes first

    # Stopping

    def stop(self, closing: ClientClosed | None = None) -> None:
        """Tell the function to stop. The lease is renewed until it has."""
        self.leadership.lost.end(LossReason.CLOSED if closing else LossReason.RESIGNED, closing)

    async def wait(self, seconds: float = math.inf) -> None:
        """Wait until the term has ended, unless it depends on the caller."""
        if not self._is_caller and await self._ended.wait(seconds) and self._background:
            await self._background.stop()

    @property
    def _is_caller(self) -> bool:
        """Whether the current thread or task runs this term."""
        return running() in self._runners

    @property
    def lease_in_use(self) -> AsyncLease | None:
        """The lease that must not be revoked yet, or None if the function is not running."""
        return self.leadership._lease if self._is_working else None

    @contextmanager
    def closing_client(self, seconds: float) -> Iterator[None]:
        """Surround a call of the client's ``close``, whose timeout is ``seconds``."""
        self._client_closed = closed = Event()
        if self._is_caller:
            self._own_close_seconds = seconds
        try:
            yield
        finally:
            closed.set()

    # Resigning

    async def __aenter__(self) -> Self:
        self._runners.append(running())
        return self

    async def __aexit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        traceback: TracebackType | None,
    ) -> None:
        await self.end()
        # The ClientClosed that follows may end the process, which would cut the closing short.
        # Another term may be waiting for this caller, though.
        if not self._core.terms and (error is None or isinstance(error, ClientClosed)):
            await self._wait_for_close()

    @shielded
    @cleanup
    async def end(self) -> None:
        """Resign, and wake whatever waits for the term."""
        try:
            if self._has_begun:
                await self.leadership.__aexit__(None, None, None)
                if self._own_close_seconds and self.leadership._lease._needs_revoking:
                    await self._resign_after_close(self._own_close_seconds)
        finally:
            self._core.terms.discard(self)
            self._ended.set()

    async def _resign_after_close(self, seconds: float) -> None:
        closed, lease_id = self._core, self.leadership._lease.id
        with suppress(EtcdError):  # the lease expires instead
            core = closed.duplicate(closed.runtime.endpoint_set.current_config()).like(closed)
            try:
                await core.run(revoke_until_known(core.caller, lease_id, seconds))
            finally:
                await core.runtime.end()
