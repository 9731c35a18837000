"""The waits of one participant of a double barrier. recipes/barrier_rounds.py has the rules."""

from __future__ import annotations

import math
from collections.abc import Awaitable, Callable, Iterable
from contextlib import suppress
from functools import partial
from typing import Final

from ....base import environment
from ...error_handler.backoff import BackoffSequence
from ...error_handler.retry_modes import waits_out
from ...errors import ClaimLost, Compacted, EtcdError, HistoryLost, WaitTimedOut
from ...keys import text_of
from ...operations.txn import Op, put
from ...recipes.barrier_rounds import (
    MAX_WATCHED,
    Arrivals,
    BarrierKeys,
    Round,
    arrivals_of,
    round_after,
)
from ...recipes.lock_queue import MAX_WATCHES, Span, spans
from ...runtime.async_waiting import sleep
from ...runtime.clock import monotonic
from ...streams.watch import EventType, WatchBatch, WatchFilter
from ..recipe_core import AsyncRecipeCore, kv_of
from ..recipe_core.watches import AsyncWatchGroup
from ..watch import AsyncWatch

FIRST_BACKOFF_SECONDS: Final = 0.05
MAX_BACKOFF_SECONDS: Final = 1.0
LAST_CALL_SECONDS: Final = 1.0
"""The timeout of a request at the end of a wait, so that an outage cannot prolong it by much."""


class AsyncRoundWaiter:
    """One participant's view of a double barrier, from its arrival to the end of its round."""

    def __init__(self, core: AsyncRecipeCore, keys: BarrierKeys) -> None:
        self._core = core
        self._kv = kv_of(core)
        self._keys = keys
        self._random = environment.new_random()
        self._backoff = BackoffSequence(self._random, FIRST_BACKOFF_SECONDS, MAX_BACKOFF_SECONDS)
        self._watches = AsyncWatchGroup(core)
        self._list_watch: AsyncWatch | None = None
        self._own_watch: AsyncWatch | None = None
        self.own_key = b""
        self._round = Round()
        """The latest known list."""
        self._entered = Round()
        """The round that this participant is in."""
        self._arrival: Arrivals | None = None
        """The state right after this participant's arrival, until it has been acted on."""
        self._arrived = 0
        """The number of arrivals at the latest look."""
        self._expected = 0
        """The likely number of arrivals, which decides whether a look reads their keys."""
        self._watched = (0, 0)
        """The revision of a list, and how many of its participants this waiter has watched."""
        self._was_far_back = False
        self._deadline = math.inf
        self._has_waited = False
        self._has_polled = False
        """Whether the latest wait ended without an event."""
        self._first_remaining = 0
        """The number of participants that remained when this one had left."""

    # Entering

    @property
    def is_listed(self) -> bool:
        """Whether this participant is in the current round."""
        return self.own_key in self._round.members

    async def arrive(self, lease_id: int, deadline: float) -> None:
        """Write this participant's key."""
        self.own_key, self._deadline = self._keys.key_of(lease_id), deadline
        self._arrival = await self._look(put(self.own_key, lease=lease_id), with_keys=False)

    async def await_listing(self) -> None:
        """Start the next round if that is possible, or else wait until it may be.

        Raises:
            WaitTimedOut: The deadline has passed.
            ClaimLost: This participant's key no longer exists.
        """
        await self._attempt(self._approach, self._too_few)

    def enter(self) -> None:
        """Record that this participant has entered the current round."""
        self._entered = self._round
        self._watches.remove(self._own_watch)

    async def _approach(self) -> None:
        count, arrival, self._arrival = self._keys.count, self._arrival, None
        seen = arrival or await self._look(with_keys=self._expected >= count)
        if seen.count >= count and not seen.keys and not self.is_listed:
            seen = await self._look(with_keys=True)
        if self.is_listed:
            return
        if not seen.has_own:
            raise ClaimLost(self.own_key, "its lease is gone")
        ahead = seen.keys[: seen.keys.index(self.own_key)] if seen.keys else []
        is_far_back, remaining = len(ahead) >= 2 * count, seen.remaining(self._round)
        if seen.count >= count and not remaining and not is_far_back:
            await self._begin_round(seen.keys[:count])
            return
        if monotonic() >= self._deadline:
            raise self._too_few()
        if self._own_watch is None:
            self._own_watch = await self._watch(seen, (self.own_key, None), WatchFilter.NOPUT)
        if is_far_back:
            await self._wait_in_line(seen, ahead)
        elif remaining:
            await self._wait_for_departure(seen, remaining)
        elif seen is arrival and seen.count == count - 1:
            self._expected = count
            await self._wait(seen, [self._keys.arrivals], WatchFilter.NODELETE)
        else:
            await self._wait(seen)

    async def _begin_round(self, members: list[bytes]) -> None:
        """Record the participants of a new round, unless another client has just done so."""
        listing = self._keys.replace(self._round, members)
        response = await self._kv.commit(listing, retry="at_least_once", timeout=self._seconds())
        self._round = round_after(response, members)

    async def _wait_in_line(self, seen: Arrivals, ahead: list[bytes]) -> None:
        """Wait until fewer than ``count`` of the nearest predecessors remain.

        No list can name this participant before that. See :meth:`.LockQueue.to_watch`.
        """
        count = self._keys.count
        nearest = ahead[-(2 * count - 1 if self._was_far_back else count) :]
        self._was_far_back = True
        self._watches.remove(self._list_watch)
        self._list_watch = None
        await self._wait(seen, spans(nearest, MAX_WATCHES), changes=len(nearest) - count + 1)

    def _too_few(self) -> WaitTimedOut:
        return WaitTimedOut(
            f"timed out with {self._arrived} of {self._keys.count} participants"
            f" at {text_of(self._keys.arrivals[0])}"
        )

    # Leaving

    async def await_end(self, left_at: int, deadline: float) -> None:
        """Wait until the other participants have left.

        ``left_at`` is the revision at which this participant left, or 0 if that is unknown.
        """
        self._deadline = deadline
        self._has_waited = self._has_polled = False
        while len(self._entered.members) > 1 and not self._is_replaced:
            await self._attempt(partial(self._depart, left_at), self._unfinished)

    @property
    def _is_replaced(self) -> bool:
        """Whether there is a newer list, which is written only after the round has ended."""
        return self._round.mod_revision > self._entered.mod_revision

    async def _depart(self, left_at: int) -> None:
        seen = await self._look(with_keys=True)
        if self._is_replaced:
            return
        if remaining := [key for key in seen.remaining(self._entered) if key != self.own_key]:
            self._first_remaining = self._first_remaining or len(remaining)
            if monotonic() >= self._deadline:
                raise self._unfinished()
            await self._wait_for_departure(seen, remaining)
            return
        ended, self._entered = self._entered, Round()
        with suppress(EtcdError):  # the others also poll
            if self._keys.announces_end and await self._must_announce(seen, left_at):
                emptying = self._keys.replace(ended, [])
                await self._kv.commit(emptying, retry="at_least_once", timeout=LAST_CALL_SECONDS)

    async def _must_announce(self, seen: Arrivals, left_at: int) -> bool:
        """Return whether this participant empties the list. Many may see the end at once.

        The last few to leave do, because the very last may have crashed or belong to release 1.0.0
        or earlier. Failing that, whoever polls first does.
        """
        if self._has_polled or left_at in (0, seen.revision):
            return True
        if self._first_remaining > MAX_WATCHED:
            return False
        # Those who leave at the same time all find few others, so count them as of this departure.
        then = await self._kv.count(
            *self._keys.arrivals, revision=left_at, timeout=LAST_CALL_SECONDS
        )
        return then - seen.count <= MAX_WATCHED

    def _unfinished(self) -> WaitTimedOut:
        where = text_of(self._keys.arrivals[0])
        return WaitTimedOut(f"timed out waiting for the other participants at {where} to finish")

    def close(self) -> None:
        """Stop watching."""
        self._entered = Round()
        self._watches.close()

    # Reading and waiting

    async def _attempt(
        self, step: Callable[[], Awaitable[object]], timed_out: Callable[[], WaitTimedOut]
    ) -> None:
        """Run a step that starts with a read. After a transient failure, let the caller retry."""
        try:
            await step()
        except (Compacted, HistoryLost):
            self._start_over()
        except WaitTimedOut:
            raise
        except EtcdError as error:
            if not waits_out(error, f"double barrier {text_of(self._keys.prefix)}"):
                raise
            if (left := self._deadline - monotonic()) <= 0:
                raise timed_out() from error
            self._has_waited = True
            await sleep(min(self._backoff.next_seconds(), left))
        else:
            self._backoff.reset()

    def _start_over(self) -> None:
        """Forget the watches and the list, which a restore can change without a new revision."""
        self._watches.remove(self._list_watch, self._own_watch)
        self._list_watch = self._own_watch = None
        self._round = Round()

    def _seconds(self) -> float | None:
        """Return the timeout of a request. None, before the first wait, is the client's."""
        if not self._has_waited:
            return None
        left = max(self._deadline - monotonic(), LAST_CALL_SECONDS)
        return min(left, self._core.caller.timeout_seconds)

    async def _look(self, *writes: Op, with_keys: bool) -> Arrivals:
        """Read the barrier. The watch on the list starts first, so that it needs no history."""
        if self._list_watch is None:
            self._list_watch = await self._watches.add(self._keys.list_key, timeout=self._seconds())
        look = self._keys.look(self.own_key, self._round, *writes, with_keys=with_keys)
        response = await self._kv.commit(look, retry="at_least_once", timeout=self._seconds())
        seen = arrivals_of(response, self._round)
        self._round, self._arrived, self._expected = seen.round, seen.count, seen.count
        return seen

    async def _watch(self, seen: Arrivals, span: Span, without: WatchFilter) -> AsyncWatch:
        return await self._watches.add(
            *span, after=seen.revision, filters=[without], timeout=self._seconds()
        )

    async def _wait_for_departure(self, seen: Arrivals, remaining: list[bytes]) -> None:
        """Wait until the current round may have ended."""
        revision, watched = self._watched
        watched = watched if revision == self._round.mod_revision else 0
        self._watched = self._round.mod_revision, watched + 1
        key = self._keys.next_to_watch(remaining, watched, self._random)
        await self._wait(seen, [] if key is None else [(key, None)])

    async def _wait(
        self,
        seen: Arrivals,
        watched: Iterable[Span] = (),
        without: WatchFilter = WatchFilter.NOPUT,
        changes: int = 1,
    ) -> None:
        """Wait for changes in some spans, a new list, the loss of the own key or the deadline.

        Without a span, return when it is time to poll.
        """
        self._has_waited = True
        opened: list[AsyncWatch] = []
        try:
            for span in watched:
                opened += [await self._watch(seen, span, without)]
            poll_at = math.inf if opened else monotonic() + self._keys.poll_seconds(self._random)
            while changes > 0:
                batch = await self._next_batch(min(poll_at, self._deadline))
                self._has_polled = batch is None
                if batch is None:
                    return
                for event in batch.events:
                    if event.key != self._keys.list_key:
                        changes -= changes if event.key == self.own_key else 1
                    elif event.kv.mod_revision > seen.revision:
                        is_put = event.type is EventType.PUT
                        self._round = Round.of(event.kv if is_put else None)
                        return
        finally:
            self._watches.remove(*opened)

    async def _next_batch(self, until: float) -> WatchBatch | None:
        """Wait for events. Return None if it is time to read the barrier instead."""
        try:
            batch = await self._watches.next_batch(until - monotonic())
        except EtcdError:  # perhaps long ago. If the cause lasts, the next read raises it.
            self._start_over()
            await sleep(FIRST_BACKOFF_SECONDS)
            return None
        if batch is not None and batch.is_progress:  # a resumption may hide a restore
            self._round = Round()
            return None
        return batch
