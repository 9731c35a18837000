"""Continuous replication of a prefix to another cluster."""

import math
from collections.abc import Awaitable, Callable
from contextlib import suppress
from datetime import UTC, datetime
from types import TracebackType
from typing import Any, Final, NamedTuple, Self

from ....base import environment
from ...arguments import Duration, flag, wait_seconds, whole_number
from ...arguments import revision as to_revision
from ...error_handler.retry_modes import is_outage
from ...errors import (
    ClientClosed,
    Compacted,
    EtcdError,
    FutureRevision,
    HistoryLost,
    InvalidArgument,
    MirrorConflict,
    TimedOut,
    WaitTimedOut,
)
from ...keys import KeyLike, to_bytes
from ...operations.key_windows import KeyWindows
from ...process.clock import monotonic
from ...recipes.mirroring.contents import shown
from ...recipes.mirroring.copying import (
    FIRST_PAGE_KEYS,
    Page,
    PageDiff,
    Route,
    Write,
    compare,
    known_ttls,
    next_page_keys,
    only_leases,
    share,
    step,
    with_ttls,
)
from ...recipes.mirroring.lag import LagMeter, MirrorLag, Question
from ...recipes.mirroring.progress import OWN_KEYS, UNCOUNTED, MirrorProgress, overlap
from ...recipes.mirroring.takeover import is_same_history
from ...runtime import events
from ...runtime.async_waiting import shielded, sleep, undone_by
from ...watch.watch import Resumption, WatchBatch
from ..kv import AsyncKV
from ..recipe_core import AsyncRecipeCore, core_of, kv_of
from ..recipe_core.watches import watch_after
from ..watch import AsyncWatch
from .mirror_chain import AsyncChainCheck
from .mirror_copy import MAX_OPS, AsyncMirrorCopy, look_at, read_page
from .mirror_ttls import AsyncTtlReader
from .watch_loop import AsyncWatchLoop

FIRST_BACKOFF_SECONDS: Final = 0.1
MEASURE_INTERVAL_SECONDS: Final = 1.0
"""Interval between lag measurements."""
CHECKPOINT_INTERVAL_SECONDS: Final = 10.0
"""Interval between progress writes while the source is idle."""
ADVANCE_TIMEOUT_SECONDS: Final = 3 * MEASURE_INTERVAL_SECONDS
"""Time to wait for a newer revision when the revision to read is compacted."""
TTL_WAIT_SECONDS: Final = 1.0
"""Time that received changes wait for the TTLs of their leases."""


class _Target(NamedTuple):
    """The state of the source when ``sync()`` was called."""

    revision: int
    changed_at: int | None
    """The highest mod_revision under the prefix, or None if it was not read."""
    keys: int


class AsyncMirrorMaker:
    """Continuous replication of a prefix to another cluster.

    Create it with :meth:`AsyncClient.make_mirror`. Entering ``async with`` checks both clusters and
    replicates in the background until the mirror is closed. While either cluster is unavailable,
    the mirror retries and :attr:`lag` grows.
    """

    def __init__(
        self,
        core: AsyncRecipeCore,
        destination: AsyncKV,
        route: Route,
        *,
        overwrite: bool,
        merge: bool,
        start_revision: int = 0,
        max_txn_ops: int = MAX_OPS,
    ) -> None:
        self._core = core
        self._source = kv_of(core)
        self._route = route
        self._overwrite = overwrite
        self._merge = merge
        self._start_revision = start_revision
        self._copy = AsyncMirrorCopy(destination, route, max_txn_ops)
        self._ttls = AsyncTtlReader(core)
        self._chain = AsyncChainCheck(self._source, route.prefix)
        self._meter = LagMeter()
        self._watch_loop = AsyncWatchLoop(core, self._follow, FIRST_BACKOFF_SECONDS, self._report)
        self._condition = self._watch_loop.condition
        self._open_called = self._is_open = False
        self._last_error: Exception | None = None
        self._watch: AsyncWatch | None = None
        self._checkpointed_at = 0.0
        self._position = 0
        """The revision up to which all changes to already compared keys have been applied."""
        self._term = 0
        """The source's latest Raft term."""
        self._windows = KeyWindows()
        self._page_keys = FIRST_PAGE_KEYS
        """Keys to compare per page. Reduced when a page exceeds the request timeout."""
        self._unrecorded_key: bytes | None = b""
        """The key at which :meth:`_record_leases` continues, or None once it has read them all."""

    # Status

    @property
    def lag(self) -> MirrorLag:
        """The replication lag, as ``lag.revisions`` and ``lag.seconds``."""
        return self._meter.lag(environment.wall_time())

    @property
    def copied(self) -> int:
        """The number of keys written or deleted in the destination since the mirror was opened."""
        return self._copy.written

    @property
    def revision(self) -> int:
        """The source revision that the destination reflects, or 0 during the initial copy."""
        return self._meter.reached

    @property
    def last_error(self) -> str:
        """The error that has stalled or ended replication, or an empty string."""
        error = self._watch_loop.error or self._last_error
        return "" if error is None else events.describe(error)

    @shielded
    async def sync(self, *, timeout: Duration | None = None) -> None:
        """Wait until every write that completed before this call has reached the destination.

        This includes the TTLs of their leases.

        Args:
            timeout: Seconds to wait. None waits indefinitely.

        Raises:
            WaitTimedOut: The destination did not catch up in time.
            MirrorConflict: A conflict has ended the mirror.
            InvalidArgument: The mirror is not open.
        """
        seconds = wait_seconds("timeout", timeout)
        deadline = monotonic() + seconds
        self._check_open()
        read_seconds = min(seconds, self._core.resolve_timeout())
        target = await self._target(read_seconds, finds_last_put=False)
        idle_seconds = min(MEASURE_INTERVAL_SECONDS, seconds / 2)
        reached, since = self._meter.reached, monotonic()
        while True:
            is_idle = monotonic() - since >= idle_seconds
            if self._has_reached(target, is_idle=is_idle):
                break
            left = min(read_seconds, deadline - monotonic())
            if is_idle and left > 0 and self._needs_last_put(target):
                try:
                    later = await self._target(left, finds_last_put=True)
                except EtcdError as error:
                    if not is_outage(error):
                        raise
                else:
                    target = later._replace(revision=target.revision)
                    continue
            if (watch := self._watch) is not None:
                await watch.request_progress()
            await self._wait_for_update(deadline, idle_seconds)
            if self._meter.reached != reached:
                reached, since = self._meter.reached, monotonic()
        # Otherwise a planned cutover could strand keys
        incomplete = set(self._copy.without_ttl.copy().values())
        while not incomplete.isdisjoint(self._copy.without_ttl.copy().values()):
            await self._wait_for_update(deadline)

    @shielded
    async def wait(self, timeout: Duration | None = None) -> None:
        """Wait while the mirror runs. Return when ``timeout`` elapses or the mirror is closed.

        Args:
            timeout: Seconds to wait. None waits indefinitely.

        Raises:
            MirrorConflict: A conflict has ended the mirror.
            InvalidArgument: The mirror has not been opened.
        """
        deadline = monotonic() + wait_seconds("timeout", timeout)
        loop = self._watch_loop
        if not loop.is_over:
            self._check_open()
        await loop.until(lambda: loop.is_over, deadline)
        if loop.error is not None and not isinstance(loop.error, ClientClosed):
            raise loop.error.with_traceback(None)

    # Lifecycle

    @undone_by(lambda mirror, _: mirror.close())
    async def open(self) -> Self:
        """Check both clusters and start replicating. Entering ``async with`` calls this.

        Errors from requests to either cluster propagate.

        Returns:
            This mirror.

        Raises:
            MirrorConflict: The destination holds conflicting data or an overlapping mirror.
            Compacted: The source has compacted ``start_revision``.
            FutureRevision: ``start_revision`` is beyond the source's next revision.
            InvalidArgument: The mirror has already been opened or closed.
        """
        if self._open_called or self._watch_loop.is_over:
            name = type(self).__name__
            raise InvalidArgument(f"{name} can only be opened once; create a new one")
        self._open_called = True
        self._core.begin()
        await self._chain.update()
        await self._copy.take_over(
            self._source,
            overwrite=self._overwrite,
            start_revision=self._start_revision,
            chained=self._chain.is_chained,
        )
        self._watch_loop.start(self._watch_loop.run)
        self._watch_loop.start(self._measure)
        self._is_open = True
        return self

    @shielded
    async def close(self) -> None:
        """Stop replicating. The destination keeps its data, and another mirror can resume there."""
        await self._watch_loop.close()

    async def __aenter__(self) -> Self:
        return await self.open()

    async def __aexit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        traceback: TracebackType | None,
    ) -> None:
        await self.close()

    def __repr__(self) -> str:
        return f"<{type(self).__name__} {self._description} at {self.revision}, {self._state}>"

    @property
    def _description(self) -> str:
        names = (self._route.prefix, self._route.dest_prefix)
        return " to ".join(shown(name) for name in names)

    @property
    def _state(self) -> str:
        return "closed" if self._watch_loop.is_over else f"{self.lag.revisions} revisions behind"

    def _check_open(self) -> None:
        """Raise the error that ended the mirror, or InvalidArgument if it is not open."""
        if self._watch_loop.error is not None:
            raise self._watch_loop.error.with_traceback(None)
        if self._watch_loop.is_over or not self._is_open:
            raise InvalidArgument(f"{self!r} is not open")
        self._core.check_process()

    async def _wait_for_update(
        self, deadline: float, max_seconds: float = MEASURE_INTERVAL_SECONDS
    ) -> None:
        with self._condition:
            self._check_open()
            left = deadline - monotonic()
            if left <= 0:
                raise WaitTimedOut(f"timed out waiting for {self!r} {self.last_error}")
            await self._condition.wait(min(left, max_seconds))

    # Background work

    async def _follow(self) -> None:
        """Replicate from the stored progress until the watch on the source ends."""
        try:
            await self._copy.load()
            await self._replicate()
        except (ClientClosed, MirrorConflict) as error:
            self._report(error)
            self._watch_loop.end(error)

    async def _replicate(self) -> None:
        try:
            await self._apply_watch()
        except (HistoryLost, FutureRevision) as error:
            raise MirrorConflict(
                f"the source was restored or has lost its data: {error}."
                " Use overwrite=True to make the destination match the source"
            ) from error
        except Compacted as error:  # recover the missed changes by comparing all keys
            if self._copy.progress.keys == UNCOUNTED:
                raise MirrorConflict(
                    f"the source has compacted changes that were not replicated yet: {error}."
                    " Use overwrite=True and omit start_revision to make the destination match"
                    " the source"
                ) from error
            self._report(error)
            await self._check_history()
            await sleep(self._watch_loop.backoff.next_seconds())
            now = environment.utc_now()
            found = await self._source.range(self._route.prefix or b"\0", keys_only=True)
            await self._copy.write((), **MirrorProgress.restart(found.revision, now))

    async def _record_leases(self) -> None:
        """Record the leases of the keys that came from a snapshot or a mirror of release 1.1.

        No value changes. The watch delivers every key that differs, with its lease.
        """
        # A restored snapshot continues the source's revisions. Any other destination never had
        # the keys that it lacks.
        may_be_restored = self._copy.checkpoint_revision > self._position
        snapshot_revision = self._position if may_be_restored else 0

        async def write(difference: PageDiff, here: Page, there: Page) -> None:
            if writes := only_leases(difference, here, there, snapshot_revision):
                await self._write_page(writes)
            self._unrecorded_key = difference.next_key

        while self._unrecorded_key is not None:
            await self._process_page(self._unrecorded_key, 0, write)
        await self._copy.write((), leased=len(self._copy.recorded))

    async def _compare_keys(self, watch: AsyncWatch) -> None:
        """Reconcile the destination with the source, page by page.

        Changes to earlier pages are applied between pages, and each page is read at the revision
        that those have reached. So even a slow copy needs no old, possibly compacted revision.
        """
        while (next_key := self._copy.progress.next_key) is not None:
            with suppress(WaitTimedOut):
                await self._apply_next(watch, await watch.next_batch(0))
            try:
                await self._compare_page(next_key)
            except Compacted as error:
                if not await self._advance(watch):
                    raise error from None
            await self._write_findings()
            self._watch_loop.backoff.reset()
        with self._condition:
            self._meter.complete(self._position, self._copy.progress.synced_at)
            self._condition.notify_all()

    async def _advance(self, watch: AsyncWatch) -> bool:
        """Apply changes until the position advances, and return whether it did.

        etcd before 3.4.25 and 3.5.8 does not report the progress of an idle watch.
        """
        before, deadline = self._position, monotonic() + ADVANCE_TIMEOUT_SECONDS
        while self._position == before and (left := deadline - monotonic()) > 0:
            with suppress(WaitTimedOut):
                await self._apply_next(watch, await watch.next_batch(left))
        return self._position > before

    async def _compare_page(self, next_key: bytes) -> None:
        copy = self._copy

        async def write(difference: PageDiff, *_: Page) -> None:
            then = copy.progress.compared(
                self._position, difference.keys, difference.next_key, difference.latest
            )
            await self._write_page(difference.writes, **then)

        await self._process_page(next_key, self._position, write)
        self._reached(self._position)

    async def _process_page(
        self,
        next_key: bytes,
        revision: int,
        write: Callable[[PageDiff, Page, Page], Awaitable[None]],
    ) -> None:
        """Compare a page, pass the result and both clusters' pages to ``write``, and time it."""
        copy, prefix, limit = self._copy, self._route.prefix, self._page_keys
        first = next_key or prefix or b"\0"
        began = monotonic()
        try:
            found = await read_page(
                self._source, first, prefix, limit, windows=self._windows, revision=revision
            )
            there = await copy.page(next_key, limit)
            here = self._route.source_page(found)
            await write(compare(here, there, copy.recorded), here, there)
        except TimedOut:  # the network may be slow
            self._page_keys = max(1, limit // 4)
            raise
        was_quick = monotonic() - began < self._core.resolve_timeout() / 4
        self._page_keys = next_page_keys(limit, found.kvs, was_quick=was_quick)

    async def _write_page(self, writes: list[Write], **progress: Any) -> None:
        lease_ids = {each.lease for each in writes if each.lease}
        cluster_id = self._copy.progress.cluster_id
        ttls = await self._ttls.read(cluster_id, lease_ids, self._core.resolve_timeout())
        await self._copy.write_page(with_ttls(writes, ttls), **progress)

    async def _write_findings(self) -> None:
        """Store what :meth:`_inspect_source` has found. Only the replication worker may write."""
        copy = self._copy
        if ttls := self._ttls.take_late():
            records = [each for each in copy.without_ttl.values() if each.lease in ttls]
            if records:
                await copy.write_page(with_ttls(records, ttls))
                with self._condition:
                    self._condition.notify_all()
        if self._chain.is_chained and not copy.progress.chained:
            await copy.write((), chained=True)
        elif copy.progress.chained and self._chain.has_ended_by(self._position):
            await copy.write((), chained=False)

    async def _apply_watch(self) -> None:
        """Apply the source's changes, first finishing the key comparison if it is incomplete."""
        self._position = revision = self._copy.progress.revision
        async with watch_after(self._core, revision, self._route.prefix, prefix=True) as watch:
            with self._condition:
                self._meter.forget_questions()
            self._watch = watch
            try:
                await self._check_history()  # first, because applying changes moves the witness
                if self._copy.progress.leased is None:
                    await self._record_leases()
                await self._compare_keys(watch)
                await self._apply_changes(watch)
            finally:
                self._watch = None

    async def _apply_changes(self, watch: AsyncWatch) -> None:
        """Apply changes until the watch or the mirror is closed."""
        while True:
            try:
                batch = await watch.next_batch(MEASURE_INTERVAL_SECONDS)
            except WaitTimedOut:  # not every source reports the progress of an idle watch
                pass
            else:
                if batch is None or self._watch_loop.is_over:
                    return
                await self._apply_next(watch, batch)
                self._watch_loop.backoff.reset()
            await self._write_findings()

    async def _apply_next(self, watch: AsyncWatch, batch: WatchBatch | None) -> None:
        """Apply a batch and those that have arrived after it, or a progress notification."""
        if batch is not None and not batch.is_progress:
            batches, batch = await self._take_batches(watch, batch)
            await self._apply(batches)
        if batch is not None:
            await self._apply_progress(batch)

    async def _take_batches(
        self, watch: AsyncWatch, batch: WatchBatch
    ) -> tuple[list[WatchBatch], WatchBatch | None]:
        """Return the batches that have arrived, and the progress notification after them if any."""
        batches, filled = [batch], share(batch)
        while filled < 1:
            try:
                following = await watch.next_batch(0)
            except WaitTimedOut:
                break
            if following is None or following.is_progress:
                return batches, following
            batches.append(following)
            filled += share(following)
        return batches, None

    async def _apply(self, batches: list[WatchBatch]) -> None:
        """Write the changes of some revisions, merged or one by one."""
        merges = self._merge or self._is_comparing  # the replica mixes revisions until then anyway
        groups = [batches] if merges else [[batch] for batch in batches]
        # Reading the TTLs of all revisions at once saves a round trip to the source for each
        progress = self._copy.progress
        steps = (step(group, self._route, end=progress.next_key) for group in groups)
        lease_ids = {write.lease for each in steps for write in each.writes if write.lease}
        ttls = await self._ttls.read(progress.cluster_id, lease_ids, TTL_WAIT_SECONDS)
        if len(ttls) < len(lease_ids):
            # The source may be gone for good, and these changes then exist nowhere else
            ttls = known_ttls(self._copy.recorded.values(), batches) | ttls
        for group in groups:
            await self._write_revisions(group, ttls)
            self._watch_loop.backoff.reset()

    async def _write_revisions(self, batches: list[WatchBatch], ttls: dict[int, int]) -> None:
        """Write the changes of one or more revisions as one."""
        copy = self._copy
        then = step(batches, self._route, copy.progress.witness, copy.progress.next_key)
        if then.writes:
            await copy.write_revision(
                with_ttls(then.writes, ttls),
                then.revision,
                keys=copy.progress.grown(then.growth),
                synced_at=self._synced_at(),
                witness=then.witness,
                term=self._latest_term,
            )
            self._checkpointed_at = monotonic()
        self._reached(then.revision)

    async def _apply_progress(self, batch: WatchBatch) -> None:
        """Record a progress notification."""
        revision = batch.revision
        if isinstance(batch, Resumption):
            await self._check_history()
            with self._condition:
                self._meter.forget_questions()
            self._reached(revision)
            return
        if self._is_comparing:
            self._reached(revision)
            return
        with self._condition:
            self._last_error = None
            self._position = max(self._position, revision)
            self._meter.answered(revision)
            self._condition.notify_all()
        if monotonic() >= self._checkpointed_at + CHECKPOINT_INTERVAL_SECONDS:
            self._checkpointed_at = monotonic()
            await self._copy.write(
                (), revision=self._position, synced_at=self._synced_at(), term=self._latest_term
            )

    async def _check_history(self) -> None:
        """Raise MirrorConflict if the source's history diverged or the replica was modified.

        Called after every interruption.
        """
        known = self._copy.progress
        if not is_same_history(known, await look_at(self._source, known, self._route.prefix)):
            raise MirrorConflict(
                f"the source was restored: its history up to revision {known.revision} has"
                " diverged. Use overwrite=True to make the destination match the source"
            )
        if not self._overwrite:
            await self._copy.check_untouched()

    async def _measure(self) -> None:
        """Measure the lag by polling the source's revision and the watch's progress."""
        while not self._watch_loop.is_over:
            try:
                now = environment.wall_time()
                found = await self._source.range(self._route.prefix or b"\0", keys_only=True)
                self._term = max(self._term, found.header.raft_term)
                with self._condition:
                    self._meter.ask(Question(now, found.revision))
                if (watch := self._watch) is not None:
                    await watch.request_progress()
                await self._inspect_source(found.revision)
            except ClientClosed:
                return
            except Exception:  # the replication worker reports the error
                pass
            await sleep(MEASURE_INTERVAL_SECONDS)

    async def _inspect_source(self, revision: int) -> None:
        """Read what replication must not wait for: missing TTLs, and mirrors into the source."""
        if revision < self._position:  # a source that has lost its data has lost its leases too
            return
        try:
            await self._ttls.retry(self._copy.without_ttl.copy().values())
        except ClientClosed:
            raise
        except Exception as error:
            self._report(error)
        await self._chain.update(revision)

    # State

    @property
    def _is_comparing(self) -> bool:
        return self._copy.progress.next_key is not None

    @property
    def _latest_term(self) -> int:
        return max(self._copy.progress.term, self._term)

    def _reached(self, revision: int) -> None:
        with self._condition:
            self._last_error = None
            self._position = max(self._position, revision)
            if not self._is_comparing:
                self._meter.applied(revision)
            self._condition.notify_all()

    def _synced_at(self) -> datetime | None:
        seconds = self._meter.synced_at
        return None if seconds == -math.inf else datetime.fromtimestamp(seconds, UTC)

    async def _target(self, seconds: float, *, finds_last_put: bool) -> _Target:
        """Read the source's revision and key count. Finding its last put scans the whole prefix."""
        found = await self._source.range(
            self._route.prefix,
            prefix=True,
            limit=1,
            sort_by="mod_revision" if finds_last_put else None,
            order="descend" if finds_last_put else None,
            keys_only=True,
            timeout=seconds or None,
        )
        keys, prefix = found.count, self._route.prefix
        if OWN_KEYS.startswith(prefix):
            keys -= await self._source.count(OWN_KEYS, prefix=True, revision=found.revision)
        if prefix and not self._route.is_copied(prefix):
            keys -= await self._source.count(prefix, revision=found.revision)
        changed_at = found[0].mod_revision if found else 0
        return _Target(found.revision, changed_at if finds_last_put else None, keys)

    def _has_reached(self, target: _Target, *, is_idle: bool) -> bool:
        """Return whether the destination has caught up with ``target``.

        The mirror may not reach that revision if the last writes were deletions or outside the
        prefix. But if it has every put and the same key count, it also has every deletion. This
        holds only when the mirror is idle: a put and a delete of one key may still be in flight.
        """
        with self._condition:
            progress = self._copy.progress
            if progress.next_key is not None:
                return False
            reached = self._meter.reached
            has_puts = target.changed_at is not None and reached >= target.changed_at
            return reached >= target.revision or (
                is_idle and has_puts and progress.keys == target.keys
            )

    def _needs_last_put(self, target: _Target) -> bool:
        """Return whether only a scan can end a wait, because the source reports no progress."""
        with self._condition:
            progress = self._copy.progress
            has_all_keys = progress.next_key is None and progress.keys == target.keys
        return has_all_keys and target.changed_at is None

    def _report(self, error: Exception) -> None:
        events.recipe_error(f"mirror of {self._description}", error)
        with self._condition:
            self._last_error = error
            self._condition.notify_all()


def new_mirror_maker(
    core: AsyncRecipeCore,
    destination: AsyncKV,
    prefix: KeyLike,
    dest_prefix: KeyLike | None,
    *,
    overwrite: bool,
    merge: bool,
    start_revision: int,
    max_txn_ops: int,
) -> AsyncMirrorMaker:
    """Implement :meth:`AsyncClient.make_mirror`."""
    start = to_bytes(prefix, "prefix")
    there = start if dest_prefix is None else to_bytes(dest_prefix, "dest_prefix")
    for name, value in (("prefix", start), ("dest_prefix", there)):
        if value.startswith(OWN_KEYS):
            raise InvalidArgument(f"{name} must not start with {OWN_KEYS!r}")
    other = core_of(destination)
    if other.shared is core.shared and overlap(core.full_key(start), other.full_key(there)):
        raise InvalidArgument(
            f"dest_prefix must not overlap prefix in one cluster; got {there!r} and {start!r}"
        )
    return AsyncMirrorMaker(
        core,
        destination,
        Route(start, there),
        overwrite=flag("overwrite", overwrite),
        merge=flag("merge", merge),
        start_revision=to_revision("start_revision", start_revision),
        max_txn_ops=whole_number("max_txn_ops", max_txn_ops, 2),
    )
