# Generated from client/aio/recipes/mirror_maker.py by client/regenerate.py: edit that file instead.
"""A live copy of a prefix in another cluster."""

from __future__ import annotations

import math
import time
from contextlib import suppress
from datetime import UTC, datetime
from types import TracebackType
from typing import Final, NamedTuple, Self

from ...arguments import patience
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
from ...recipes.mirroring.contents import shown
from ...recipes.mirroring.copying import (
    FIRST_PAGE_KEYS,
    Route,
    compare,
    next_page_keys,
    share,
    step,
)
from ...recipes.mirroring.lag import LagMeter, MirrorLag, Question
from ...recipes.mirroring.progress import OWN_KEYS, UNCOUNTED, MirrorProgress
from ...recipes.mirroring.takeover import is_same_history
from ...runtime import events
from ...runtime.clock import monotonic
from ...runtime.waiting import shielded, sleep, undone_by
from ...streams.watch import WatchBatch, watch_after
from ..drivers.streams import SyncCore
from ..kv import KV
from ..watch import Watch
from .mirror_copy import MAX_OPS, MirrorCopy, look_at, read_page
from .watch_loop import WatchLoop

FIRST_BACKOFF_SECONDS: Final = 0.1
ASK_SECONDS: Final = 1.0
"""How often the lag is measured."""
NOTE_SECONDS: Final = 10.0
"""How often the progress is written when nothing changes."""
NEWS_SECONDS: Final = 3 * ASK_SECONDS
"""How long to wait for a later revision when the one to read is compacted."""


class _Target(NamedTuple):
    """What the source had when a caller began to wait for it."""

    revision: int
    changed_at: int
    """When the latest key was changed."""
    keys: int


class MirrorMaker:
    """A live copy of a prefix in another cluster; made with :meth:`Client.make_mirror`.

    Entering ``with`` checks both clusters; then it copies in the background, until it is
    closed. While one of the clusters fails, it tries again, and ``lag`` grows.
    """

    def __init__(
        self,
        core: SyncCore,
        destination: KV,
        route: Route,
        *,
        overwrite: bool,
        merge: bool,
        start_revision: int = 0,
        max_txn_ops: int = MAX_OPS,
    ) -> None:
        self._core = core
        self._source = KV(core)
        self._route = route
        self._overwrite = overwrite
        self._merge = merge
        self._start_revision = start_revision
        self._copy = MirrorCopy(destination, route, max_txn_ops)
        self._meter = LagMeter()
        self._watch_loop = WatchLoop(core, self._follow, FIRST_BACKOFF_SECONDS, self._report)
        self._news = self._watch_loop.news
        self._begun = self._is_open = False
        self._trouble: EtcdError | None = None
        self._watch: Watch | None = None
        self._creations = 0
        """How often the watch had been created when the source's history was last checked."""
        self._noted_at = 0.0
        self._position = 0
        """Up to here all changes were applied, to those keys that have been compared."""
        self._term = 0
        """The source's latest raft term."""
        self._page_keys = FIRST_PAGE_KEYS
        """How many keys to compare at once; fewer if that takes too long for a call."""

    # What it does

    @property
    def lag(self) -> MirrorLag:
        """How far the destination is behind: ``lag.revisions``, ``lag.seconds``."""
        return self._meter.lag(time.time())

    @property
    def copied(self) -> int:
        """How many keys were written or deleted in the destination since it was opened."""
        return self._copy.written

    @property
    def revision(self) -> int:
        """The source's revision that the destination shows; 0: the first copy is not complete."""
        return self._meter.reached

    @property
    def trouble(self) -> str:
        """Why it does not go on at the moment; empty if there is no reason."""
        return str(self._watch_loop.error or self._trouble or "")

    @shielded
    def sync(self, *, timeout: float | None = None) -> None:
        """Wait until the destination has everything that was written before this call.

        ``timeout``: seconds for that; None: no limit. Raises WaitTimedOut, and MirrorConflict if
        the mirror has ended.
        """
        seconds = patience("timeout", timeout)
        deadline = monotonic() + seconds
        self._check_open()
        target = self._target(min(seconds, self._core.call.timeout_seconds))
        rest_seconds = min(ASK_SECONDS, seconds / 2)
        reached, since = self._meter.reached, monotonic()
        while not self._has(target, is_at_rest=monotonic() - since >= rest_seconds):
            if (watch := self._watch) is not None:
                watch.request_progress()
            self._next_news(deadline, rest_seconds)
            if self._meter.reached != reached:
                reached, since = self._meter.reached, monotonic()

    @shielded
    def wait(self, timeout: float | None = None) -> None:
        """Wait while it copies; return when the time is up, or when it was closed.

        ``timeout``: seconds; None: no limit. Raises MirrorConflict if the mirror has ended.
        """
        deadline = monotonic() + patience("timeout", timeout)
        loop = self._watch_loop
        if not loop.is_over:
            self._check_open()
        loop.until(lambda: loop.is_over, deadline)
        if loop.error is not None and not isinstance(loop.error, ClientClosed):
            raise loop.error.with_traceback(None)

    # Its life

    @undone_by(lambda mirror, _: mirror.close())
    def open(self) -> Self:
        """Check both clusters and begin to copy; entering ``with`` does this.

        Raises MirrorConflict if the destination has something else, and what calls raise.
        """
        if self._begun or self._watch_loop.is_over:
            raise InvalidArgument(f"a {type(self).__name__} can be opened once; make another one")
        self._begun = True
        self._core.begin()
        self._copy.take_over(
            self._source, overwrite=self._overwrite, start_revision=self._start_revision
        )
        self._watch_loop.start(self._watch_loop.run)
        self._watch_loop.start(self._measure)
        self._is_open = True
        return self

    @shielded
    def close(self) -> None:
        """Stop copying. The destination keeps what it has, and another mirror can go on there."""
        self._watch_loop.close()

    def __enter__(self) -> Self:
        return self.open()

    def __exit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        traceback: TracebackType | None,
    ) -> None:
        self.close()

    def __repr__(self) -> str:
        return f"<{type(self).__name__} {self._what} at {self.revision}, {self._state}>"

    @property
    def _what(self) -> str:
        names = (self._route.prefix, self._route.dest_prefix)
        return " to ".join(shown(name) for name in names)

    @property
    def _state(self) -> str:
        return "closed" if self._watch_loop.is_over else f"{self.lag.revisions} revisions behind"

    def _check_open(self) -> None:
        """Raise the error that has ended it, or InvalidArgument."""
        if self._watch_loop.error is not None:
            raise self._watch_loop.error.with_traceback(None)
        if self._watch_loop.is_over or not self._is_open:
            raise InvalidArgument(f"it is not open: {self!r}")
        self._core.check_process()

    def _next_news(self, deadline: float, most_seconds: float = ASK_SECONDS) -> None:
        with self._news:
            self._check_open()
            left = deadline - monotonic()
            if left <= 0:
                raise WaitTimedOut(f"not in time: {self!r} {self.trouble}")
            self._news.wait(min(left, most_seconds))

    # In the background

    def _follow(self) -> None:
        """Copy from where it was, for as long as the watch of the source goes on."""
        try:
            self._copy.load()
            self._go_on()
        except (ClientClosed, MirrorConflict) as error:
            self._report(error)
            self._watch_loop.end(error)

    def _go_on(self) -> None:
        try:
            self._apply_watch()
        except (HistoryLost, FutureRevision) as error:
            raise MirrorConflict(
                f"the source was restored, or has lost its data: {error}."
                " With overwrite=True the destination is made equal to it"
            ) from error
        except Compacted as error:  # what was missed is found by comparing all keys
            if self._copy.progress.keys == UNCOUNTED:
                raise MirrorConflict(
                    f"the source has compacted what it has changed since: {error}."
                    " With overwrite=True and without start_revision the destination is made"
                    " equal to it"
                ) from error
            self._report(error)
            self._check_history()
            sleep(self._watch_loop.pauses.next_seconds())
            now = datetime.now(UTC)
            found = self._source.range(self._route.prefix or b"\0", keys_only=True)
            self._copy.write((), **MirrorProgress.restart(found.revision, now))

    def _compare_keys(self, watch: Watch) -> None:
        """Make the destination equal to the source, page by page.

        Meanwhile the changes of the pages before are applied, and each page is read as of the
        revision that those have by then. So however long it takes, no old revision is needed, which
        may be compacted.
        """
        while (next_key := self._copy.progress.next_key) is not None:
            with suppress(WaitTimedOut):
                self._apply_next(watch, watch.next_batch(0))
            try:
                self._compare_page(next_key)
            except Compacted as error:
                if not self._moves_on(watch):
                    raise error from None
            self._watch_loop.pauses.reset()
        with self._news:
            self._meter.complete(self._position, self._copy.progress.synced_at)
            self._news.notify_all()

    def _moves_on(self, watch: Watch) -> bool:
        """Apply changes until the position is a later one; return whether it is.

        While nothing changes, etcd before 3.4.25 and 3.5.8 does not tell how far the watch is.
        """
        before, deadline = self._position, monotonic() + NEWS_SECONDS
        while self._position == before and (left := deadline - monotonic()) > 0:
            with suppress(WaitTimedOut):
                self._apply_next(watch, watch.next_batch(left))
        return self._position > before

    def _compare_page(self, next_key: bytes) -> None:
        copy, prefix, most = self._copy, self._route.prefix, self._page_keys
        first = next_key or prefix or b"\0"
        began = monotonic()
        try:
            found = read_page(self._source, first, prefix, most, revision=self._position)
            there = copy.page(next_key, most)
            difference = compare(self._route.source_page(found), there)
            then = copy.progress.compared(
                self._position, difference.keys, difference.next_key, difference.latest
            )
            copy.write_page(difference.writes, **then)
        except TimedOut:  # the line may be slow
            self._page_keys = max(1, most // 4)
            raise
        was_quick = monotonic() - began < self._core.call.timeout_seconds / 4
        self._page_keys = next_page_keys(most, found.kvs, was_quick=was_quick)
        self._reached(self._position)

    def _apply_watch(self) -> None:
        """Apply all changes of the source, and compare the keys if that is not done."""
        self._position = revision = self._copy.progress.revision
        options = watch_after(
            self._core.call, revision, self._route.prefix, prefix=True, tells_resumption=True
        )
        with Watch(self._core, options) as watch:
            self._watch, self._creations = watch, 0
            try:
                self._check_history()  # first: what it applies becomes the history
                self._compare_keys(watch)
                while (batch := watch.next_batch()) is not None and not self._watch_loop.is_over:
                    self._apply_next(watch, batch)
                    self._watch_loop.pauses.reset()
            finally:
                self._watch = None

    def _apply_next(self, watch: Watch, batch: WatchBatch | None) -> None:
        """Apply what the watch has delivered: a revision, maybe with others, or progress."""
        if batch is not None and not batch.is_progress:
            batches, batch = self._more(watch, batch)
            self._apply(batches)
        if batch is not None:
            self._apply_progress(watch, batch.revision)

    def _more(self, watch: Watch, batch: WatchBatch) -> tuple[list[WatchBatch], WatchBatch | None]:
        """Return the revisions to write at once, and progress if it was the next to arrive."""
        batches, filled = [batch], share(batch)
        merges = self._merge or self._is_comparing  # the copy is a mixture until then
        while merges and filled < 1:
            try:
                following = watch.next_batch(0)
            except WaitTimedOut:
                break
            if following is None or following.is_progress:
                return batches, following
            batches.append(following)
            filled += share(following)
        return batches, None

    def _apply(self, batches: list[WatchBatch]) -> None:
        """Write what one revision has changed, or several."""
        copy = self._copy
        then = step(batches, self._route, copy.progress.witness, copy.progress.next_key)
        if then.writes:
            copy.write_revision(
                then.writes,
                then.revision,
                keys=copy.progress.grown(then.growth),
                synced_at=self._synced_at(),
                witness=then.witness,
                term=self._latest_term,
            )
            self._noted_at = monotonic()
        self._reached(then.revision)

    def _apply_progress(self, watch: Watch, revision: int) -> None:
        """Note how far the watch is."""
        if watch._watcher.attempts != self._creations:  # it has resumed, maybe on a restored store
            self._creations = watch._watcher.attempts
            self._check_history()
            with self._news:
                self._meter.forget_questions()
            self._reached(revision)
            return
        if self._is_comparing:
            self._reached(revision)
            return
        with self._news:
            self._trouble = None
            self._position = max(self._position, revision)
            self._meter.answered(revision)
            self._news.notify_all()
        if monotonic() >= self._noted_at + NOTE_SECONDS:
            self._noted_at = monotonic()
            self._copy.write(
                (), revision=self._position, synced_at=self._synced_at(), term=self._latest_term
            )

    def _check_history(self) -> None:
        """Raise MirrorConflict if the source has another history than what was copied.

        Or if something else has changed the copy. Called whenever the mirror was interrupted.
        """
        known = self._copy.progress
        if not is_same_history(known, look_at(self._source, known, self._route.prefix)):
            raise MirrorConflict(
                f"the source has another history than before, up to revision {known.revision}:"
                " it was restored. With overwrite=True the destination is made equal to it"
            )
        if not self._overwrite:
            self._copy.check_untouched()

    def _measure(self) -> None:
        """Ask again and again how far the source is, and how far the watch."""
        while not self._watch_loop.is_over:
            try:
                now = time.time()
                found = self._source.range(self._route.prefix or b"\0", keys_only=True)
                self._term = max(self._term, found.header.raft_term)
                with self._news:
                    self._meter.ask(Question(now, found.revision))
                if (watch := self._watch) is not None:
                    watch.request_progress()
            except ClientClosed:
                return
            except EtcdError:  # the other worker reports it
                pass
            sleep(ASK_SECONDS)

    # What is known

    @property
    def _is_comparing(self) -> bool:
        return self._copy.progress.next_key is not None

    @property
    def _latest_term(self) -> int:
        return max(self._copy.progress.term, self._term)

    def _reached(self, revision: int) -> None:
        with self._news:
            self._trouble = None
            self._position = max(self._position, revision)
            if not self._is_comparing:
                self._meter.applied(revision)
            self._news.notify_all()

    def _synced_at(self) -> datetime | None:
        seconds = self._meter.synced_at
        return None if seconds == -math.inf else datetime.fromtimestamp(seconds, UTC)

    def _target(self, seconds: float) -> _Target:
        """Read what the source has now: its revision, the latest change and the number of keys."""
        found = self._source.range(
            self._route.prefix,
            prefix=True,
            limit=1,
            sort_by="mod_revision",
            order="descend",
            keys_only=True,
            timeout=seconds or None,
        )
        keys, prefix = found.count, self._route.prefix
        if OWN_KEYS.startswith(prefix):
            keys -= self._source.count(OWN_KEYS, prefix=True, revision=found.revision)
        if prefix and not self._route.is_copied(prefix):
            keys -= self._source.count(prefix, revision=found.revision)
        return _Target(found.revision, found[0].mod_revision if found else 0, keys)

    def _has(self, target: _Target, *, is_at_rest: bool) -> bool:
        """Whether the destination has everything of that.

        No event may tell so, if the last writes were deletions or elsewhere. But if it has all
        puts, and as many keys, then it has all deletions, too. That counts only once the mirror is
        at rest: a key that was put and deleted again may still be on its way.
        """
        with self._news:
            progress = self._copy.progress
            if progress.next_key is not None:
                return False
            reached = self._meter.reached
            return reached >= target.revision or (
                is_at_rest and reached >= target.changed_at and progress.keys == target.keys
            )

    def _report(self, trouble: EtcdError) -> None:
        events.recipe_failing(f"mirror of {self._what}", str(trouble))
        with self._news:
            self._trouble = trouble
            self._news.notify_all()
