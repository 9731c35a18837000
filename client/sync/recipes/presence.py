# Generated from client/aio/recipes/presence.py by client/regenerate.py: edit that file.
"""Ephemeral keys that are recreated whenever they are lost."""

import math
from collections.abc import Callable, Mapping
from functools import partial
from typing import Final, TypeAlias

from ....base import environment
from ...endpoints import active_isolation
from ...error_handler.retry_modes import is_outage
from ...errors import ClientClosed, LeaseNotFound, PermissionDenied
from ...keys import to_bytes
from ...lease.release import RELEASE_SECONDS
from ...operations.txn import Txn, get, put
from ...process.clock import monotonic
from ...results import KeyValue, RangeResult
from ...runtime import events
from ...runtime.waiting import shielded, sleep
from ..key_deletion import KeyDeletion
from ..lease import Lease, keeper_of
from ..recipe_core import RecipeCore, kv_of
from .watch_loop import WatchLoop, follow_resets

FIRST_BACKOFF_SECONDS: Final = 0.1
DENIED_BACKOFF_SECONDS: Final = 60.0
"""Retry delay after PermissionDenied. Permissions rarely change."""
JITTER_SECONDS: Final = 1.0
"""Maximum random delay before lost keys are recreated. After a restore, thousands of clients notice
the loss at once."""

Entries: TypeAlias = Mapping[str, str]


class Presence:
    """A reconciler that keeps a set of keys in the store, on a lease held by this process.

    It compares the desired and actual state whenever either changes. A lost lease, a deleted key, a
    restored store and a new value all take the same path.
    """

    def __init__(
        self, core: RecipeCore, description: str, ttl: int, entries: Callable[[int], Entries]
    ) -> None:
        """Create a presence that has not started yet.

        ``description`` names it in logs. ``entries`` maps a lease ID to the desired keys and
        values, where empty means that no key should exist. Call :meth:`refresh` when they change.
        """
        self._core = core
        self._kv = kv_of(core)
        self._description = description
        self._ttl = ttl
        self._entries = entries
        self._random = environment.new_random()
        self._watch_loop = WatchLoop(core, self._follow, FIRST_BACKOFF_SECONDS, self._report)
        self._condition = self._watch_loop.condition
        self._lease: Lease | None = None
        self._written: Entries = {}
        self._is_lost = False
        self._verified_epoch = 0
        self.last_error: Exception | None = None
        """The error of the last attempt to write the keys, or None if it succeeded."""
        self.is_settled = False
        """Whether the store is believed to hold the desired keys."""

    def open(self) -> None:
        """Write the keys and start maintaining them.

        Returns once the keys are written or the client's timeout elapses, because etcd may be down
        when an application starts. Permanent errors are raised.
        """
        self.start()
        deadline = monotonic() + self._core.resolve_timeout()
        self._watch_loop.until(lambda: self.is_settled or self._permanent_error, deadline)
        if error := self._permanent_error:
            self.close()
            raise error

    @property
    def has_keys(self) -> bool:
        """Whether the store is believed to hold the desired keys, and there are any."""
        return self.is_settled and bool(self._written)

    @property
    def _permanent_error(self) -> Exception | None:
        """The last error if it is permanent, otherwise None."""
        is_transient = self.last_error is None or is_outage(self.last_error)
        return (
            None if is_transient or isinstance(self.last_error, LeaseNotFound) else self.last_error
        )

    def start(self, after_seconds: float = 0.0) -> None:
        """Start writing and maintaining the keys in the background."""
        self._watch_loop.start(partial(self._keep, after_seconds))
        follow_resets(self)

    @shielded
    def refresh(self) -> None:
        """Schedule a reconciliation. Raise ClientForked after a fork."""
        self._core.check_process()
        self.is_settled = False
        self._watch_loop.wake()

    def close(self) -> None:
        """Delete the keys and stop maintaining them."""
        self._watch_loop.close()

    def last_entries(self, lease_id: int) -> Entries:
        """Return the entries to write just before the keys are deleted."""
        return {}

    def _resync(self, seconds: float) -> None:
        if self._lease is not None:  # otherwise, the first write may not be due yet
            self._core.history.suspect()
            self._watch_loop.wake()
            self._watch_loop.catch_up(seconds)

    # Background work

    def _keep(self, after_seconds: float) -> None:
        try:
            sleep(after_seconds)
            self._watch_loop.run()
        finally:
            self.is_settled = False
            self._watch_loop.end()  # in case the client closed before the loop began
            self._leave()

    def _follow(self) -> None:
        """Reconcile the keys, then wait until they may need to be written again."""
        try:
            self._reconcile()
        except PermissionDenied as error:
            self._report(error)
            sleep(DENIED_BACKOFF_SECONDS)
            return
        self._watch_loop.backoff.reset()
        self._report(None)
        self._watch_loop.wait_for_wake(self._seconds_to_refresh())
        if self._is_lost:
            self._is_lost = False
            if active_isolation() is None:  # the next test would have to wait
                sleep(self._random.uniform(0, JITTER_SECONDS))

    def _reconcile(self) -> None:
        """Make the store match the desired entries."""
        if self._lease is not None and self._lease.lost:
            self._end_lease()
        if not self._entries(0):
            self._leave()
            return
        if self._lease is None:
            lease = self._kv.lease(self._ttl)
            lease.open()
            lease.lost.add_callback(lambda _: self._on_lost())
            keeper_of(lease).follow_history(lambda _: self._watch_loop.wake())
            self._lease = lease
        if (epoch := self._core.history.epoch) != self._verified_epoch:
            self._verify()
            self._verified_epoch = epoch
        wanted = self._entries(self._lease.id)
        if wanted != self._written:
            try:
                self._write(self._lease, wanted)
            except LeaseNotFound:  # the keep-alive stream has not noticed yet
                self._end_lease()
                raise

    def _verify(self) -> None:
        """Read the keys, because a restore can undo a write without ending the lease or a watch."""
        for key, value in self._written.items():
            found = self._kv.get(key)
            if found is None or found.value != to_bytes(value, "value"):
                self._written = {}

    def _write(self, lease: Lease, entries: Entries) -> None:
        puts = [put(key, value, lease=lease) for key, value in entries.items()]
        txn = Txn().then(*puts, *map(get, entries))
        response = self._kv.commit(txn, retry="at_least_once")
        self._watch_loop.stop_watches()
        self._written = dict(entries)
        for found in response.responses:
            if isinstance(found, RangeResult):
                self._watch(found[0], response.revision)

    def _watch(self, own: KeyValue, revision: int) -> None:
        def on_deleted(cause: BaseException | None) -> None:
            if not isinstance(cause, ClientClosed):
                self._written = {}
                self._on_lost()

        watch = KeyDeletion(self._core, own, on_deleted)
        watch.start(revision)
        self._watch_loop.watches.append(watch)

    def _on_lost(self) -> None:
        self._is_lost = True
        self.refresh()

    def _seconds_to_refresh(self) -> float:
        """Return the seconds until the entries may change without a call to :meth:`refresh`."""
        return math.inf

    def _leave(self) -> None:
        """Write the final entries, if any, and delete the keys."""
        lease = self._lease
        try:
            if lease is not None and not lease.lost and (last := self.last_entries(lease.id)):
                txn = Txn().then(*(put(key, value, lease=lease) for key, value in last.items()))
                self._kv.commit(txn, retry="at_least_once", timeout=RELEASE_SECONDS)
        except Exception as error:  # the keys are deleted regardless
            events.unexpected_error(error)
        finally:
            self._end_lease()

    def _end_lease(self) -> None:
        lease, self._lease = self._lease, None
        self._watch_loop.stop_watches()
        self._written = {}
        try:
            if lease is not None:
                lease.__exit__(None, None, None)
        except Exception as error:  # from an interceptor; the revocation is retried
            events.unexpected_error(error)

    def _report(self, error: Exception | None) -> None:
        if error is not None:
            events.recipe_error(self._description, error)
        with self._condition:
            self.last_error = error
            self.is_settled = error is None
            self._condition.notify_all()


__generated__ = True  # for process/reentrancy.py
