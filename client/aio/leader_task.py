"""A function that runs in the background whenever the client leads an election.

One worker campaigns, and closing interrupts it wherever it waits. The function runs on a second one
(term.py), because it must be told to stop instead, and then be waited for.
"""

import warnings
from collections.abc import Awaitable, Callable
from functools import partial
from types import TracebackType
from typing import Final, Protocol, Self

from ...base import environment
from ..error_handler.backoff import BackoffSequence
from ..errors import ClientClosed, EtcdError, InvalidArgument
from ..process.clock import monotonic
from ..runtime import events
from ..runtime.async_background import Background
from ..runtime.async_waiting import Event, cleanup, postponable, result_of, sleep, undone_by
from .claim import lease_of
from .lock import AsyncLeadership
from .recipe_core import AsyncRecipeCore
from .term import AsyncTerm

FIRST_BACKOFF_SECONDS: Final = 0.5
MAX_BACKOFF_SECONDS: Final = 30.0
"""A function that fails everywhere passes through all instances, at three writes each. A term that
lasts this long resets the backoff."""


class Campaign(Protocol):
    """A campaign that waits out outages, and reports its progress."""

    async def __call__(
        self, *, on_queued: Callable[[], None], on_retry: Callable[[EtcdError], None]
    ) -> AsyncLeadership: ...


class AsyncLeaderTask:
    """A function that runs in the background whenever this client is the leader.

    Create it with :meth:`AsyncElection.run` and use it in ``async with``. The task keeps
    campaigning until it or its client is closed, whatever fails.
    """

    _is_unused = False

    def __init__(
        self,
        core: AsyncRecipeCore,
        name: str,
        campaign: Campaign,
        work: Callable[[AsyncLeadership], Awaitable[object]],
    ) -> None:
        self._core = core
        self._client = core.shared.client()
        """Keeps the client from being collected, which would end the task silently."""
        self._observer = core.observer
        self._name = name
        """The election's name, with any namespace prefix."""
        self._campaign = campaign
        self._work = work
        self._worker: Background | None = None
        self._term: AsyncTerm | None = None
        self._is_closed = False
        self._has_started = Event()
        """Set once the task is a candidate, or its first campaign has failed."""
        self._rejection: Exception | None = None
        self._campaign_error = self._work_error = ""
        self._is_unused = True

    @property
    def is_leader(self) -> bool:
        """Whether this task leads now, as far as the client knows."""
        term = self._term
        return term is not None and not self._core.is_forked and not term.leadership.lost

    @property
    def last_error(self) -> str:
        """Why the task cannot campaign, or else what the last run raised, or an empty string."""
        if self._worker is not None and not self._has_started.is_set():
            return "etcd has not responded yet"
        return self._campaign_error or self._work_error

    @undone_by(lambda task, _: task.close())
    async def open(self) -> Self:
        """Become a candidate, without waiting to be elected. Entering ``async with`` calls this.

        If etcd has an alarm, or is unavailable for the client's ``timeout``, this returns anyway
        and the task campaigns as soon as possible.

        Returns:
            This task.

        Raises:
            InvalidArgument: The task has already been opened.
            Refused: etcd permanently rejected the candidacy, for example with PermissionDenied.
        """
        if not self._is_unused:
            raise InvalidArgument("a leader task can only be opened once; create a new one")
        self._is_unused = False
        self._worker = self._core.start(self._keep_campaigning)
        try:
            await self._has_started.wait(self._core.resolve_timeout())
            if self._rejection is not None:
                raise self._rejection
        except BaseException:
            await self.close()
            raise
        return self

    @postponable
    @cleanup
    async def close(self) -> None:
        """Stop the function, wait until it has ended, and then resign. This method is idempotent.

        Stopping sets ``leadership.lost``, and the asyncio client also cancels the function. If the
        wait is interrupted, or the function itself calls this, the task resigns in the background
        once the function has ended.
        """
        self._is_unused, self._is_closed = False, True
        if self._worker is None or self._core.is_forked:
            return
        self._worker.interrupt()
        if (term := self._term) is not None:
            term.stop()
        await self._worker.stop()
        if (term := self._term) is not None and not term.is_caller:
            await term.wait(ttl := lease_of(term.leadership).ttl)
            if term.is_working:
                self._warn(f"the function has not stopped after {ttl} s, and blocks the handover")
            await term.wait()

    async def __aenter__(self) -> Self:
        return await self.open()

    async def __aexit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        traceback: TracebackType | None,
    ) -> None:
        await self.close()

    def __del__(self) -> None:
        if self._is_unused:
            text = f"{self!r} was never opened, so it had no effect; use it in a `with` block"
            warnings.warn(text, RuntimeWarning, stacklevel=2)

    def __repr__(self) -> str:
        state = "leading" if self.is_leader else "not leading"
        return f"<{type(self).__name__} {self._name} {state}>"

    # Campaigning

    async def _keep_campaigning(self) -> None:
        random = environment.new_random()
        backoff = BackoffSequence(random, FIRST_BACKOFF_SECONDS, MAX_BACKOFF_SECONDS)
        self._observer.leader_task_opened(self, self._name)
        try:
            while not self._is_closed:
                try:
                    if await self._take_turn() >= MAX_BACKOFF_SECONDS:
                        backoff.reset()
                except ClientClosed:
                    return
                except Exception as error:  # an interceptor may raise anything
                    self._on_rejected(error)
                await sleep(backoff.next_seconds())
        finally:
            self._observer.leader_task_closed(self)
            self._has_started.set()

    async def _take_turn(self) -> float:
        """Campaign, and wait for the end of the term. Return its length in seconds."""
        term = AsyncTerm(self._core)
        await term.begin(
            partial(self._campaign, on_queued=self._on_queued, on_retry=self._on_retry)
        )
        self._term, self._work_error, began = term, "", monotonic()
        if self._is_closed:  # close() may have missed this term
            term.stop()
        try:
            term.start(partial(self._lead, term))
        except RuntimeError:  # no thread can start
            await term.end()
            raise
        self._on_queued()
        await term.wait()
        return monotonic() - began

    def _on_queued(self) -> None:
        self._campaign_error = ""
        self._has_started.set()

    def _on_retry(self, error: Exception) -> None:
        self._campaign_error = events.describe(error)
        self._observer.leader_task_failed(self._name, "campaign")
        events.recipe_error(f"election {self._name}", error)
        self._has_started.set()

    def _on_rejected(self, error: Exception) -> None:
        if not self._has_started.is_set():
            self._rejection = error
        events.unexpected_error(error)
        self._on_retry(error)

    # Leading

    async def _lead(self, term: AsyncTerm) -> None:
        self._observer.leader_task_leads(self, is_leader=True)
        try:
            await term.run(partial(self._call_work, term.leadership))
        finally:
            self._observer.leader_task_leads(self, is_leader=False)
            try:
                await term.end()
            except Exception as error:  # from an interceptor; the revocation is retried
                events.unexpected_error(error)

    async def _call_work(self, leadership: AsyncLeadership) -> None:
        """Run the function, and report its end unless the loss of leadership explains it."""
        try:
            result = await result_of(self._work, leadership)
        except BaseException as error:
            if not leadership.lost:
                self._on_work_failed(error)
            raise
        if not isinstance(result, BaseException):
            if not leadership.lost:
                self._warn("the function returned before leadership.lost was set, so it resigns")
        elif not (leadership.lost and isinstance(result, EtcdError)):
            self._on_work_failed(result)

    def _warn(self, reason: str) -> None:
        events.leader_work_doubtful(self._name, reason)

    def _on_work_failed(self, error: BaseException) -> None:
        self._work_error = events.describe(error)
        self._observer.leader_task_failed(self._name, "work")
        events.leader_work_failed(self._name, error)
