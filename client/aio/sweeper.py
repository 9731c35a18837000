"""Removal of claims that reappear on a shared lease after the client released them.

Nothing owns such a key, and the lease is still renewed, so it would block a lock or a job forever.
There are two causes:

* A request to create the key got no response, and is applied after the key was deleted. etcd keeps
  no trace of a deleted key that the request could test, so the sweeper rereads the key for a while.
* The cluster is restored from a snapshot that has the key. A restore with ``--bump-revision`` looks
  like a restart, so the sweeper checks the lease's keys after every reconnection.

All reads are linearizable, because a lagging member also has keys that were deleted.
"""

import heapq
from collections.abc import Awaitable, Callable, Hashable, Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass, field
from functools import partial
from typing import Final
from weakref import WeakKeyDictionary

from ..error_handler.retry_modes import retries_in_background
from ..errors import ClientClosed, LeaseNotFound
from ..operations.kv import range_
from ..operations.lease import time_to_live
from ..process.clock import monotonic
from ..recipes.claim_log import ClaimLog
from ..results import KeyValue
from ..runtime import events
from ..runtime.async_waiting import Condition, postponable
from ..runtime.contexts import variables_of
from .lease import AsyncLease, keeper_of
from .recipe_core import AsyncRecipeCore
from .reserved_key import ReservedKey

LATE_WRITE_DELAYS_SECONDS: Final = (0.05, 0.1, 0.2, 0.4, 0.8, 1.6, 3.2, *[5.0] * 23)
"""The delays between reads of a key that a delayed request may create: two minutes in all."""
RETRY_SECONDS: Final = 1.0
MAX_HOLDS: Final = 10_000
"""The number of held barriers to remember. The client is not told when others release them."""


@dataclass(order=True, slots=True)
class _Check:
    """A check that runs once for each of its delays."""

    due: float
    subject: Hashable = field(compare=False)
    """A newer check with the same subject replaces this one."""
    lease: AsyncLease = field(compare=False)
    run: Callable[[], Awaitable[bool]] = field(compare=False)
    """Returns False if the check was inconclusive and must be repeated."""
    delays: Iterator[float] = field(compare=False)


class AsyncSweeper:
    """A client's background checks for leftover claims. All keys include the namespace prefix.

    Its worker runs only while a check is scheduled.
    """

    def __init__(self, core: AsyncRecipeCore) -> None:
        self._core = core
        self._logs: WeakKeyDictionary[AsyncLease, ClaimLog] = WeakKeyDictionary()
        self._holds: dict[bytes, tuple[AsyncLease, int]] = {}
        """The lease and create revision of each barrier that the client holds."""
        self._spared: list[bytes] = []
        self._changed = Condition()
        self._schedule: list[_Check] = []
        self._latest: dict[Hashable, _Check] = {}
        self._is_running = False

    @classmethod
    def of(cls, core: AsyncRecipeCore) -> AsyncSweeper:
        """Return the sweeper that a client shares with its namespaces and views."""
        return core.shared.singleton(cls, lambda: cls(core.unscoped()))

    def log_of(self, lease: AsyncLease) -> ClaimLog:
        """Return the log of claims on a lease. Those that are not in use are deleted if found."""
        log = self._logs.get(lease)
        if log is None:
            log = self._logs.setdefault(lease, ClaimLog())
            sweep = partial(self._sweep, lease)
            keeper_of(lease).follow_history(lambda _: self._add(lease, lease, sweep, (0.0,)))
        return log

    def expect_late_write(self, lease: AsyncLease, key: bytes, value: bytes) -> None:
        """Delete a key if a request that got no response creates it later."""
        check = partial(self._remove_late_write, lease, key, value)
        self._add((key, value), lease, check, LATE_WRITE_DELAYS_SECONDS)

    # Barriers. Any client can release one, so their keys are not reserved. A restored store reuses
    # revisions, so a barrier that is held can look like one in the log.

    @contextmanager
    def sparing(self, key: bytes) -> Iterator[None]:
        """Keep a key from being deleted while a request may create it."""
        self._spared.append(key)
        try:
            yield
        finally:
            self._spared.remove(key)

    def note_hold(self, lease: AsyncLease, key: bytes, revision: int) -> None:
        """Record that the client closed a barrier."""
        self._holds.pop(key, None)  # moves it to the end
        self._holds[key] = lease, revision
        if len(self._holds) > MAX_HOLDS:
            self._holds.pop(next(iter(self._holds)), None)

    def hold_revision(self, key: bytes) -> int:
        """Return the revision at which the client closed a barrier, or 0."""
        return self._holds.get(key, (None, 0))[1]

    def note_release(self, key: bytes, revision: int) -> None:
        """Record that the client opened the barrier that it closed at this revision."""
        lease, held_at = self._holds.get(key, (None, 0))
        if lease is not None and held_at == revision:
            self._holds.pop(key, None)
            self.log_of(lease).add(key, b"", revision)

    # Checks

    async def _sweep(self, lease: AsyncLease) -> bool:
        """Report the lease's claims that no longer exist, and delete its revived claims."""
        core, log = self._core_of(lease), self._logs[lease]
        intact = await self._check_held(lease)  # first, because listing needs more permissions
        attached = await core.run_internal(time_to_live, lease.id, keys=True)
        is_conclusive = True
        for key in log.candidates(key for key in attached.keys if key not in intact):
            found = await self._read(key, lease)
            if found is None or found not in log:
                continue
            if key in self._spared:
                is_conclusive = False
            elif self.hold_revision(key) != found.create_revision:
                is_conclusive &= self._delete(found, lease)
        return is_conclusive

    async def _check_held(self, lease: AsyncLease) -> set[bytes]:
        """Notify each claim on the lease whose key is gone, and return the keys of the others."""
        intact: set[bytes] = set()
        for key, owner in self._core.shared.claims.copy().items():
            if isinstance(owner, ReservedKey) and owner.lease is lease and (own := owner.current):
                found = await self._read(key, lease)
                if found and found.create_revision == own.create_revision:
                    intact.add(key)
                elif owner.current is own:
                    owner.on_missing()
        return intact

    async def _remove_late_write(self, lease: AsyncLease, key: bytes, value: bytes) -> bool:
        if key not in self._core.shared.claims:  # otherwise a new claim takes the key over
            found = await self._read(key, lease)
            if found and found.value == value:
                self._delete(found, lease)
        return True

    async def _read(self, key: bytes, lease: AsyncLease) -> KeyValue | None:
        found = await self._core_of(lease).run_internal(range_, key)
        return found[0] if found.kvs and found[0].lease == lease.id else None

    def _delete(self, found: KeyValue, lease: AsyncLease) -> bool:
        """Start deleting a key. Return False if a claim has reserved its name."""
        return ReservedKey(self._core_of(lease), lease, lambda _: found.key).delete_leftover(found)

    def _core_of(self, lease: AsyncLease) -> AsyncRecipeCore:
        """Return a core without a namespace, and with any token that the lease's view has."""
        return self._core.unscoped(keeper_of(lease).metadata)

    # Scheduling

    @postponable
    def _add(
        self,
        subject: Hashable,
        lease: AsyncLease,
        run: Callable[[], Awaitable[bool]],
        delays: tuple[float, ...],
    ) -> None:
        check = _Check(monotonic() + delays[0], subject, lease, run, iter(delays[1:]))
        with suppress(ClientClosed, RuntimeError):  # the loop is closed, or no thread can start
            self._core.begin()  # before taking a mutex, whose holder does not exist after a fork
            with self._changed:
                self._latest[subject] = check
                heapq.heappush(self._schedule, check)
                self._changed.notify_all()
                if not self._is_running:
                    self._core.start(self._work)
                    self._is_running = True

    async def _work(self) -> None:
        while (check := await self._next_due()) is not None:
            delay = await self._run(check)
            with self._changed:
                if delay is not None:
                    check.due = monotonic() + delay
                    heapq.heappush(self._schedule, check)
                elif self._latest.get(check.subject) is check:
                    del self._latest[check.subject]

    async def _next_due(self) -> _Check | None:
        """Wait for the next check. Return None, which ends the worker, if there is none."""
        with self._changed:
            while self._schedule:
                if (left := self._schedule[0].due - monotonic()) > 0:
                    await self._changed.wait(left)
                    continue
                check = heapq.heappop(self._schedule)
                if self._latest.get(check.subject) is check:
                    return check
            self._is_running = False
            return None

    async def _run(self, check: _Check) -> float | None:
        """Run a check. Return the delay until its next run, or None if it is finished."""
        if check.lease.lost:
            return None
        try:
            with variables_of(keeper_of(check.lease).context):
                return next(check.delays, None) if await check.run() else RETRY_SECONDS
        except ClientClosed, LeaseNotFound:
            return None
        except Exception as error:
            if retries_in_background(error):
                return RETRY_SECONDS
            events.recipe_failing(f"cleanup of claims on lease {check.lease.id:x}", str(error))
        return None
