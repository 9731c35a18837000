"""Elections, as candidates and observers see them."""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from functools import partial
from random import Random
from types import TracebackType
from typing import Final, Self, TypeVar, cast

from ..arguments import patience
from ..error_handler.backoff import BackoffSequence
from ..error_handler.retry_modes import is_temporary
from ..errors import ClaimLost, Compacted, EtcdError, InvalidArgument, WaitTimedOut
from ..keys import KeyLike, to_bytes
from ..operations.kv import range_
from ..recipes.election_state import ElectionState
from ..recipes.lock_queue import LockQueue, prefix_of
from ..results import KeyValue
from ..runtime.async_waiting import run_until, sleep, undone_by
from ..runtime.clock import monotonic
from ..streams.watch import watch_after
from .drivers.streams import AsyncCore
from .lease import AsyncLease
from .lock import AsyncLeadership, read_holder
from .watch import AsyncWatch

T = TypeVar("T")

FIRST_BACKOFF_SECONDS: Final = 0.1
MAX_BACKOFF_SECONDS: Final = 5.0


class AsyncElection:
    """An election, by its name: who leads, and how to become leader."""

    def __init__(self, core: AsyncCore, name: KeyLike) -> None:
        self._core = core
        self._prefix = prefix_of(name)
        self.name = to_bytes(name)

    def campaign(
        self,
        value: KeyLike = b"",
        *,
        ttl: int | None = None,
        lease: AsyncLease | None = None,
        timeout: float | None = None,
    ) -> AsyncLeadership:
        """Return a candidacy, with a value that observers see; ``async with`` begins it.

        Give either ``ttl``, the seconds that the candidacy outlives this process, on a lease of its
        own; or ``lease``, one that is already kept alive. ``timeout``: seconds to wait for
        leadership, 0: only if there is no leader; None: no limit. Other calls have the client's
        timeout.
        """
        return AsyncLeadership(self._core, LockQueue.of(self.name), value, ttl, lease, timeout)

    async def lead(
        self,
        work: Callable[[AsyncLeadership], Awaitable[T]],
        value: KeyLike = b"",
        *,
        ttl: int = 10,
    ) -> T:
        """Do some work on one client at a time, and return its result.

        Waits until this client leads, and calls ``work(leadership)``. If leadership is lost before
        it has ended, it is cancelled, and this client stands again; so it does after an outage, for
        as long as that takes. With threads nothing can be cancelled: the work has to look at
        ``leadership.lost`` itself. An error of the work is raised, unless leadership was lost.
        """
        while True:
            leadership = await self._stand(value, ttl)
            try:
                result = await run_until(leadership.lost.wait, partial(work, leadership))
                if not leadership.lost:
                    return cast("T", result)
            except Exception:
                if not leadership.lost:
                    raise
            finally:
                await leadership.__aexit__(None, None, None)

    async def _stand(self, value: KeyLike, ttl: int) -> AsyncLeadership:
        """Wait until this client leads, for as long as an outage takes."""
        pauses = BackoffSequence(Random(), FIRST_BACKOFF_SECONDS, MAX_BACKOFF_SECONDS)
        while True:
            leadership = self.campaign(value, ttl=ttl)
            try:
                return await leadership.open()
            except EtcdError as error:
                if not isinstance(error, ClaimLost) and not is_temporary(error):
                    raise
            await sleep(pauses.next_seconds())

    async def leader(self, *, timeout: float | None = None) -> KeyValue | None:
        """Read the present leader's key, value, lease and revisions; None: there is none."""
        return await read_holder(self._core, self._prefix, timeout)

    def observe(self) -> AsyncLeaderWatch:
        """Follow who leads; see :class:`AsyncLeaderWatch`."""
        return AsyncLeaderWatch(self._core, self._prefix)

    def __repr__(self) -> str:
        return f"<{type(self).__name__} {self.name.decode(errors='replace')}>"


class AsyncLeaderWatch:
    """The leaders of an election, one after the other; made with :meth:`AsyncElection.observe`.

    Use it in ``async with``, and iterate over it in one task; any task may close it. It yields the
    present leader first, and then each change: another leader, another value, or None while there
    is no leader. No change is repeated or missed when its stream breaks; only if the history that
    it needs was compacted away does it go on with the leader of that moment.
    """

    def __init__(self, core: AsyncCore, prefix: bytes) -> None:
        self._core = core
        self._prefix = prefix
        self._pauses = BackoffSequence(Random())
        self._state = ElectionState()
        self._watch: AsyncWatch | None = None
        """Keeps the state current; None: it has to be read (again) first."""
        self._begun = self._closed = False
        self._has_news = False
        """Whether the caller has not received the latest leader yet."""

    @property
    def leader(self) -> KeyValue | None:
        """The leader as of :attr:`revision`; None: there is none, or this is not open."""
        return self._state.leader

    @property
    def revision(self) -> int:
        """The revision up to which the leader is known; 0: this is not open."""
        return self._state.revision

    @undone_by(lambda leaders, _: leaders._end())
    async def open(self) -> Self:
        """Read the present leader, and watch from there; entering ``async with`` does this."""
        if self._begun:
            raise InvalidArgument("it can be opened once; make another one")
        self._begun = True
        await self._start()
        return self

    async def close(self) -> None:
        """End it; iterations over it end. May be called twice."""
        self._end()

    async def next_leader(self, timeout: float | None = None) -> KeyValue | None:
        """Wait for the next leader, or the leader's next value; None: there is no leader now.

        Raises WaitTimedOut when nothing changed within ``timeout`` seconds; it goes on after that.
        """
        news = await self._next(timeout)
        if news is None:
            raise InvalidArgument("it is closed")
        return news[0]

    def __aiter__(self) -> Self:
        return self

    async def __anext__(self) -> KeyValue | None:
        news = await self._next(None)
        if news is None:
            raise StopAsyncIteration
        return news[0]

    async def __aenter__(self) -> Self:
        return await self.open()

    async def __aexit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        traceback: TracebackType | None,
    ) -> None:
        self._end()

    def __repr__(self) -> str:
        what = self._prefix[:-1].decode(errors="replace")
        return f"<{type(self).__name__} {what} at {self.revision}>"

    def _end(self) -> None:
        self._closed = True
        if self._watch is not None:
            self._watch._end()

    @undone_by(lambda leaders, news: leaders._take_back(news))
    async def _next(self, timeout: float | None) -> tuple[KeyValue | None] | None:
        """Wait for the next leader, and return it in a tuple; None: it is closed.

        A caller that read ``leader`` itself could be interrupted before it has the value.
        """
        if not self._begun:
            raise InvalidArgument("open it first: with client.election(...).observe() as leaders")
        deadline = monotonic() + patience("timeout", timeout)
        while not self._closed:
            if self._has_news:
                self._has_news = False
                return (self.leader,)
            await self._follow(deadline)
        return None

    def _take_back(self, news: tuple[KeyValue | None] | None) -> None:
        """Have the latest leader returned again, which the caller has not received."""
        self._has_news = news is not None

    async def _follow(self, deadline: float) -> None:
        """Apply the next revision that the watch has; if the watch has ended, start over."""
        watch = self._watch
        if watch is None or watch.revision > self._state.revision:
            # In the latter case Ctrl-C came after a revision was read and before it was applied
            await self._restart(deadline)
            return
        try:
            batch = await watch.next_batch(max(deadline - monotonic(), 0.0))
        except Compacted:
            self._watch = None
            watch._end()
        except WaitTimedOut:
            raise WaitTimedOut("no news of the leader in time; the watch goes on") from None
        else:
            if batch is not None:
                self._has_news = self._state.apply(batch)

    async def _restart(self, deadline: float) -> None:
        """Start over; after a temporary failure, pause for the caller to try again."""
        try:
            await self._start()
        except EtcdError as error:
            if not is_temporary(error):
                raise
            left = deadline - monotonic()
            if left <= 0:
                raise WaitTimedOut("the leader could not be read in time") from error
            await sleep(min(self._pauses.next_seconds(), left))
        else:
            self._pauses.reset()

    async def _start(self) -> None:
        """Read all candidates, and watch from that revision on."""
        call = self._core.call
        found = await self._core.run(range_(call, self._prefix, prefix=True))
        options = watch_after(call, found.revision, self._prefix, prefix=True)
        watch = AsyncWatch(self._core, options)
        await watch.open()
        earlier, self._watch = self._watch, watch
        self._has_news = self._state.replace(found, found.revision)
        if earlier is not None:
            earlier._end()
        if self._closed:
            watch._end()
