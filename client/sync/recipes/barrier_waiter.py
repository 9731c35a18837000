# Generated from client/aio/recipes/barrier_waiter.py by client/regenerate.py: edit that file.
"""The waits of barriers. recipes/barrier_rounds.py has the rules of a double barrier."""

import math
from collections.abc import Callable, Sequence
from contextlib import suppress
from functools import partial
from typing import Final

from ....base import environment
from ...error_handler.backoff import BackoffSequence
from ...error_handler.retry_modes import waits_out
from ...errors import (
    ClaimLost,
    ClientClosed,
    Compacted,
    HistoryLost,
    PermissionDenied,
    WaitTimedOut,
)
from ...keys import text_of
from ...process.clock import monotonic
from ...recipes.barrier_rounds import BACKUPS, Arrivals, BarrierKeys, Round, round_after
from ...recipes.lock_queue import MAX_WATCHES, Span, spans
from ...results import RangeResult
from ...runtime import events
from ...runtime.waiting import sleep
from ...watch.watch import EventType, WatchEvent, WatchFilter
from ..recipe_core import RecipeCore, kv_of
from ..recipe_core.watches import WatchGroup
from ..watch import Watch

FIRST_BACKOFF_SECONDS: Final = 0.05
MAX_BACKOFF_SECONDS: Final = 10.0
BRIEF_SECONDS: Final = 1.0
"""The timeout of a request that a wait can do without, so that an outage delays it little."""
RECOUNT_FRACTION: Final = 0.5
"""The interval between recounts, as a share of the TTL. A lease outlives a hang by more."""


class Waiter:
    """A series of steps that read and then watch. Once it waits, it outlasts any failure."""

    def __init__(self, core: RecipeCore, name: bytes) -> None:
        self._core = core
        self._kv = kv_of(core)
        self._name = name
        self._random = environment.new_random()
        self._backoff = BackoffSequence(self._random, FIRST_BACKOFF_SECONDS, MAX_BACKOFF_SECONDS)
        self._watches = WatchGroup(core)
        self._deadline = math.inf
        self._is_waiting = False

    def close(self) -> None:
        """Stop watching."""
        self._watches.close()

    def _attempt(self, step: Callable[[], object], timed_out: Callable[[], WaitTimedOut]) -> None:
        """Run a step. After a failure, back off and let the caller run it again."""
        if self._is_waiting and monotonic() >= self._deadline and not self._watches.established:
            raise timed_out()  # a last read would only run into the outage
        try:
            step()
        except ClaimLost, ClientClosed, WaitTimedOut:
            raise
        except Compacted, HistoryLost:
            self._watches.clear()
        except Exception as error:  # an interceptor may raise anything
            if not (waits_out(error, f"barrier {text_of(self._name)}") or self._is_waiting):
                raise
            events.unexpected_error(error)
            if (left := self._deadline - monotonic()) <= 0:
                raise timed_out() from error
            self._is_waiting = True
            self._watches.clear()
            sleep(min(self._backoff.next_seconds(), left))
        else:
            self._backoff.reset()

    def _seconds(self, at_least: float = 0.001) -> float | None:
        """Return the timeout of a request. None, before the wait has begun, is the client's."""
        if not self._is_waiting:
            return None
        return min(max(self._deadline - monotonic(), at_least), self._core.resolve_timeout())

    def _watch(self, span: Span, after: int, without: WatchFilter = WatchFilter.NOPUT) -> Watch:
        self._is_waiting = True
        return self._watches.add(*span, after=after, filters=[without], timeout=self._seconds())

    def _next_events(self) -> Sequence[WatchEvent]:
        """Wait for events. There are none at the deadline, or if a restore may have happened."""
        batch = self._watches.next_batch(self._deadline - monotonic())
        return () if batch is None else batch.events


class OpeningWaiter(Waiter):
    """One wait for a barrier to open."""

    _is_open = False

    def wait(self, seconds: float, timed_out: Callable[[], WaitTimedOut]) -> None:
        """Wait until the barrier has opened, even if it has closed again since."""
        found: RangeResult | None = self._kv.range(self._name, keys_only=True)
        if found is None or not found.kvs:
            return
        closed_at, self._deadline = found[0].create_revision, monotonic() + seconds
        while not self._is_open:
            if monotonic() >= self._deadline:
                raise timed_out()
            self._attempt(partial(self._await_deletion, closed_at, found), timed_out)
            found = None

    def _await_deletion(self, closed_at: int, found: RangeResult | None) -> None:
        if found is None:
            found = self._kv.range(self._name, keys_only=True, timeout=self._seconds())
        if not found.kvs or found[0].create_revision != closed_at:
            self._is_open = True
            return
        self._watch((self._name, None), found.revision)
        self._is_open = bool(self._next_events())
        self._watches.clear()


class RoundWaiter(Waiter):
    """One participant's view of a double barrier, from its arrival to the end of its round."""

    def __init__(self, core: RecipeCore, keys: BarrierKeys, ttl_seconds: int) -> None:
        super().__init__(core, keys.prefix)
        self._keys = keys
        self._recount_seconds = RECOUNT_FRACTION * ttl_seconds
        self.own_key = b""
        self._round = Round()
        """The latest known list, and later the round that this participant has entered."""
        self._arrival: Arrivals | None = None
        """The state right after this participant's arrival, until it has been acted on."""
        self._arrived = 0
        """The number of arrivals at the latest look."""
        self._list_watch: Watch | None = None
        self._own_watch: Watch | None = None
        self._was_far_back = False
        self._tends_baton = False
        """Whether this participant has written the baton. Only these few replace a lost one."""

    # Entering

    @property
    def is_listed(self) -> bool:
        """Whether this participant is in the current round."""
        return self.own_key in self._round.members

    def arrive(self, lease_id: int, deadline: float) -> None:
        """Write this participant's key."""
        self.own_key, self._deadline = self._keys.key_of(lease_id), deadline
        self._watch_list()
        try:
            self._write_key(lease_id, accepts_baton=self._keys.has_baton)
        except PermissionDenied:
            if not self._keys.has_baton:
                raise
            self._write_key(lease_id, accepts_baton=False)

    def _write_key(self, lease_id: int, *, accepts_baton: bool) -> None:
        arrival = self._keys.arrive(lease_id, accepts_baton=accepts_baton)
        response = self._kv.commit(arrival, retry="at_least_once")
        self._arrival = self._keys.parse_arrival(response)

    def await_listing(self) -> None:
        """Start the next round if that is possible, or else wait until it may be.

        Raises:
            WaitTimedOut: The deadline has passed.
            ClaimLost: This participant's key no longer exists.
        """
        self._attempt(self._approach, self._too_few)

    def enter(self) -> None:
        """Stop watching while this participant is inside."""
        self._watches.clear()

    def _watch_list(self) -> None:
        """Watch the list from now on. A read follows, so that the watch needs no history."""
        if self._list_watch not in self._watches:
            timeout = self._seconds(BRIEF_SECONDS)
            self._list_watch = self._watches.add(self._keys.list_key, timeout=timeout)

    def _approach(self) -> None:
        count, seen, self._arrival = self._keys.count, self._arrival, None
        if seen is None or seen.count >= count:
            self._watch_list()
            seen = self._look()
            if self.own_key not in seen.keys:
                raise ClaimLost(self.own_key, "its lease is gone")
        self._round, self._arrived = seen.round, seen.count
        if self.is_listed:
            return
        ahead = seen.keys[: seen.keys.index(self.own_key)] if seen.keys else []
        is_far_back = len(ahead) >= 2 * count
        if seen.count >= count and not seen.remaining and not is_far_back:
            self._begin_round(seen.keys[:count])
            return
        if monotonic() >= self._deadline:
            raise self._too_few()
        if self._own_watch not in self._watches:
            self._own_watch = self._watch((self.own_key, None), seen.revision)
        if is_far_back:
            self._wait_in_line(seen, ahead)
        elif seen.count >= count:
            self._wait_for_departure(seen)
        elif count - seen.count <= BACKUPS:
            arrivals = self._watch(self._keys.arrivals, seen.revision, WatchFilter.NODELETE)
            self._wait(seen, [arrivals], changes=count - seen.count)
        else:
            self._wait(seen, [], recounts=True)

    def _begin_round(self, members: list[bytes]) -> None:
        """Record the participants of a new round, unless another client has just done so."""
        self._is_waiting = False  # a write that is rejected must not pass for a wait
        listing = self._keys.replace(self._round, members)
        response = self._kv.commit(listing, retry="at_least_once")
        self._round = round_after(response, members)
        if response.succeeded and self._round.has_baton:
            self._hand_baton(members)

    def _wait_in_line(self, seen: Arrivals, ahead: list[bytes]) -> None:
        """Wait until fewer than ``count`` of the nearest predecessors remain.

        No list can name this participant before that. See :meth:`.LockQueue.to_watch`.
        """
        count = self._keys.count
        nearest = ahead[-(2 * count - 1 if self._was_far_back else count) :]
        self._was_far_back = True
        self._watches.remove(self._list_watch)
        opened = [self._watch(span, seen.revision) for span in spans(nearest, MAX_WATCHES)]
        self._wait(seen, opened, changes=len(nearest) - count + 1)

    def _too_few(self) -> WaitTimedOut:
        return WaitTimedOut(
            f"timed out with {self._arrived} of {self._keys.count} participants"
            f" at {text_of(self._keys.arrivals[0])}"
        )

    # Leaving

    def prepare_to_leave(self) -> None:
        """Pass the baton on if this participant carries it."""
        if self._round.has_baton:
            with suppress(Exception):
                baton = self._kv.get(self._keys.baton_of(self._round), timeout=BRIEF_SECONDS)
                if baton is not None and self._keys.key_of(baton.lease) == self.own_key:
                    seen = self._look(self._round, BRIEF_SECONDS)
                    self._hand_baton(seen.remaining)

    def await_end(self, deadline: float) -> None:
        """Wait until the other participants have left."""
        self._deadline, self._is_waiting = deadline, False
        while len(self._round.members) > 1:
            self._attempt(self._depart, self._unfinished)

    def _depart(self) -> None:
        seen = self._look(self._round)
        if set(seen.remaining) - {self.own_key}:
            if monotonic() >= self._deadline:
                raise self._unfinished()
            self._wait_for_departure(seen)
            return
        self._round = Round()
        if seen.baton is not None:  # its carrier's key was deleted, but the lease lives on
            with suppress(Exception):
                self._kv.delete(seen.baton.key, retry="at_least_once", timeout=BRIEF_SECONDS)

    def _unfinished(self) -> WaitTimedOut:
        where = text_of(self._keys.arrivals[0])
        return WaitTimedOut(f"timed out waiting for the other participants at {where} to finish")

    def close(self) -> None:
        """Stop watching, and forget the round."""
        self._round = Round()
        super().close()

    # Reading and waiting

    def _look(self, entered: Round | None = None, seconds: float | None = None) -> Arrivals:
        """Read the barrier. This also runs at the deadline, to report how many have arrived."""
        timeout = seconds or self._seconds(BRIEF_SECONDS)
        # Not a transaction: etcd before 3.5.5 crashes when a read-only transaction is canceled.
        found = self._kv.range(self._keys.prefix, prefix=True, timeout=timeout)
        return self._keys.parse(found, entered)

    def _any_other(self, participants: list[bytes]) -> bytes:
        """Choose at random, so that no order of departures wakes a waiter for each of them."""
        return self._random.choice([key for key in participants if key != self.own_key])

    def _hand_baton(self, participants: list[bytes]) -> None:
        """Attach the baton to the lease of any other participant. A failure only costs events."""
        if participants not in ([], [self.own_key]):
            self._tends_baton = True
            with suppress(Exception):
                handing = self._keys.hand_baton(self._round, self._any_other(participants))
                self._kv.commit(handing, retry="at_least_once", timeout=BRIEF_SECONDS)

    def _wait_for_departure(self, seen: Arrivals) -> None:
        """Wait until the round may have ended."""
        if carrier := self._keys.carrier(seen):
            key = carrier if self._tends_baton else self._keys.baton_of(seen.round)
        else:
            key = self._any_other(seen.remaining)
            if self._tends_baton:
                self._hand_baton([key])
        # etcd would serve a watch that starts in the past only at its next 100 ms tick
        watch = self._watch((key, None), 0)
        if watch.revision == seen.revision or self._kv.count(key, timeout=self._seconds()):
            self._wait(seen, [watch])
        self._watches.remove(watch)

    def _next_events_or_enough(self) -> Sequence[WatchEvent]:
        """Wait for events. There are also none once a recount finds enough arrivals."""
        while (recount_at := monotonic() + self._recount_seconds) < self._deadline:
            if (batch := self._watches.next_batch(self._recount_seconds)) is not None:
                return batch.events
            if monotonic() < recount_at:  # a watch was closed
                return ()
            with suppress(Exception):  # the watches may still work
                count = self._kv.count(*self._keys.arrivals, timeout=self._seconds())
                if count >= self._keys.count:
                    return ()
        return self._next_events()

    def _wait(
        self, seen: Arrivals, opened: list[Watch], changes: int = 1, *, recounts: bool = False
    ) -> None:
        """Wait for changes, a new list, the loss of the own key or the deadline. End ``opened``."""
        self._is_waiting = True
        next_events = self._next_events_or_enough if recounts else self._next_events
        while changes > 0 and (batch := next_events()):
            for event in batch:
                if event.kv.mod_revision <= seen.revision:
                    continue  # a watch that starts now may be on a member that is behind
                if event.key == self._keys.list_key:
                    self._round = Round.of(event.kv if event.type is EventType.PUT else None)
                changes -= changes if event.key in (self.own_key, self._keys.list_key) else 1
        self._watches.remove(*opened)


__generated__ = True  # for process/reentrancy.py
