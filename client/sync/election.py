# Generated from client/aio/election.py by client/regenerate.py: edit that file.
"""Leader election: campaigning and observing."""

from collections.abc import Callable
from functools import partial
from types import TracebackType
from typing import Final, Self, cast

from ...base import environment
from ..arguments import Duration, Ttl, wait_seconds
from ..error_handler.backoff import BackoffSequence
from ..error_handler.retry_modes import waits_out
from ..errors import (
    ClaimLost,
    Compacted,
    EtcdError,
    FutureRevision,
    HistoryLost,
    InvalidArgument,
    LeaseNotFound,
    WaitTimedOut,
)
from ..keys import KeyLike, to_bytes
from ..operations.kv import range_
from ..operations.lease import to_ttl
from ..process.clock import monotonic
from ..recipes.election_state import ElectionState
from ..recipes.lock_queue import LockQueue, prefix_of
from ..results import KeyValue
from ..runtime.waiting import call, check_callback, sleep, undone_by
from .leader_task import LeaderTask
from .lease import Lease
from .lock import Leadership, read_holder
from .recipe_core import RecipeCore
from .recipe_core.watches import watch_after
from .release import back_off
from .term import Term
from .watch import RecipeWatch

FIRST_BACKOFF_SECONDS: Final = 0.1
MAX_BACKOFF_SECONDS: Final = 5.0


class Election:
    """A named leader election. Create it with :meth:`Client.election`."""

    def __init__(self, core: RecipeCore, name: KeyLike) -> None:
        self._core = core
        self._prefix = prefix_of(name)
        self.name = to_bytes(name)
        """The name of the election."""

    def campaign(
        self,
        value: KeyLike = b"",
        *,
        ttl: Ttl | None = None,
        lease: Lease | None = None,
        timeout: Duration | None = None,
    ) -> Leadership:
        """Create a candidacy. The campaign starts when you enter it with ``with``.

        Args:
            value: The value that observers see while this candidate leads. Empty by default.
            ttl: The TTL in seconds of a dedicated lease. If this process dies, the candidacy
                expires within this time. The default is 60.
            lease: An existing lease that is being kept alive, instead of ``ttl``.
            timeout: The maximum time in seconds to wait for leadership. 0 succeeds only if there is
                no leader, and None waits indefinitely. Each request uses the client's timeout.

        Returns:
            The unopened candidacy.

        Raises:
            InvalidArgument: An argument is invalid, or both ``ttl`` and ``lease`` are given.
        """
        queue = LockQueue.of(self.name)
        return Leadership(self._core, queue, value, ttl, lease, timeout)

    def run(
        self,
        work: Callable[[Leadership], object],
        value: KeyLike = b"",
        *,
        ttl: Ttl = 10,
    ) -> LeaderTask:
        """Create a task that runs a function in the background whenever this client leads.

        When leadership is lost or the task closes, the asyncio client cancels ``work``. Threads
        cannot be canceled, so with the blocking client ``work`` must check ``leadership.lost``. If
        ``work`` raises or returns, the task resigns, logs it, backs off and campaigns again.

        Example::

            with etcd.election("scheduler").run(work) as task:
                serve()

        Args:
            work: The function to run, called as ``work(leadership)``.
            value: The value that observers see while this client leads. Empty by default.
            ttl: The TTL in seconds of the candidacy's lease.

        Returns:
            The unopened task. Use it in ``with``.

        Raises:
            InvalidArgument: An argument is invalid.
        """
        check_callback("work", work)
        core, value, ttl = self._core, to_bytes(value, "value"), to_ttl(ttl)
        campaign = partial(campaign_with_retries, core, self.name, value, ttl)
        return LeaderTask(core, full_name(core, self.name), campaign, work)

    def lead[T](
        self,
        work: Callable[[Leadership], T],
        value: KeyLike = b"",
        *,
        ttl: Ttl = 10,
    ) -> T:
        """Wait for leadership, run a function as the leader, and then resign.

        If leadership is lost before ``work`` finishes, its result or exception is discarded, and
        this client campaigns again and reruns it. Campaigning is retried indefinitely during an
        outage or an alarm. The asyncio client cancels ``work`` when leadership is lost. Threads
        cannot be canceled, so with the blocking client ``work`` must check ``leadership.lost``.

        An exception from ``work`` ends this call, even if an outage caused it. For a service that
        must keep campaigning, use :meth:`run`.

        Args:
            work: The function to run, called as ``work(leadership)``. Its exceptions propagate
                unless leadership was lost.
            value: The value that observers see while this client leads. Empty by default.
            ttl: The TTL in seconds of the candidacy's lease.

        Returns:
            The return value of ``work``.

        Raises:
            InvalidArgument: An argument is invalid.
            CallError: Campaigning failed with a permanent error, such as ``PermissionDenied``.
        """
        check_callback("work", work)
        while True:
            with Term(self._core) as term:
                term.begin(partial(campaign_with_retries, self._core, self.name, value, ttl))
                leadership = term.leadership
                try:
                    result = term.run(partial(_work_as, leadership, work))
                    if not leadership.lost:
                        return cast("T", result)
                except Exception:
                    if not leadership.lost:
                        raise

    def leader(self, *, timeout: Duration | None = None) -> KeyValue | None:
        """Read the current leader.

        Args:
            timeout: The call timeout in seconds. None uses the client's timeout.

        Returns:
            The leader's key with its value, lease and revisions, or None if there is no leader.

        Raises:
            CallError: The read failed.
        """
        return read_holder(self._core, self._prefix, timeout)

    def observe(self) -> LeaderWatch:
        """Create a watch on the election's leader.

        Returns:
            An unopened :class:`LeaderWatch`. Use it in ``with``.
        """
        return LeaderWatch(self._core, self._prefix)

    def __repr__(self) -> str:
        return f"<{type(self).__name__} {self.name.decode(errors='replace')}>"


class LeaderWatch:
    """An iterator over an election's leaders. Create it with :meth:`Election.observe`.

    Use it in ``with``, and iterate over it in one thread; any thread may close it. It yields the
    current leader first and then every change: a new leader, a new value, or None when there is no
    leader.

    No change is duplicated or missed when the stream reconnects. If the required history has been
    compacted, or the cluster is restored from a snapshot, the iterator skips to the current leader.
    """

    def __init__(self, core: RecipeCore, prefix: bytes) -> None:
        self._core = core
        self._prefix = prefix
        self._backoff = BackoffSequence(environment.new_random())
        self._state = ElectionState()
        self._watch: RecipeWatch | None = None
        """The watch that keeps the state current, or None if the state must be read first."""
        self._begun = self._closed = False
        self._has_update = False
        """Whether the latest leader has yet to be returned to the caller."""
        self._is_unverified = False
        """Whether the watch has resumed since the state was last compared with the store."""

    @property
    def leader(self) -> KeyValue | None:
        """The leader as of :attr:`revision`, or None if there is none or the watch is unopened."""
        return self._state.leader

    @property
    def revision(self) -> int:
        """The revision up to which the leader is known, or 0 if the watch is unopened."""
        return self._state.revision

    @undone_by(lambda leaders, _: leaders._end())
    def open(self) -> Self:
        """Read the current leader and start watching. Entering ``with`` calls this.

        Returns:
            This object.

        Raises:
            InvalidArgument: The watch was already opened.
            CallError: The leader could not be read, or the watch could not be created.
        """
        if self._begun:
            raise InvalidArgument("a leader watch can only be opened once; create a new one")
        self._begun = True
        self._start()
        return self

    def close(self) -> None:
        """Close the watch and end any iteration over it. This method is idempotent."""
        self._end()

    def next_leader(self, timeout: Duration | None = None) -> KeyValue | None:
        """Wait for the next change of the leader or its value.

        The first call returns the current leader immediately.

        Args:
            timeout: The maximum time to wait, in seconds. None waits indefinitely.

        Returns:
            The leader's key and value, or None if there is now no leader.

        Raises:
            WaitTimedOut: Nothing changed within ``timeout``. The watch stays open.
            InvalidArgument: The watch is unopened or closed.
        """
        update = self._next(timeout)
        if update is None:
            raise InvalidArgument("the leader watch is closed")
        return update[0]

    def __iter__(self) -> Self:
        return self

    def __next__(self) -> KeyValue | None:
        update = self._next(None)
        if update is None:
            raise StopIteration
        return update[0]

    def __enter__(self) -> Self:
        return self.open()

    def __exit__(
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
            self._watch.end()

    @undone_by(lambda leaders, update: leaders._push_back(update))
    def _next(self, timeout: Duration | None) -> tuple[KeyValue | None] | None:
        """Wait for the next leader and return it in a tuple, or return None once closed.

        A caller that read ``leader`` separately could be interrupted before it got the value.
        """
        if not self._begun:
            fix = "open it first: with client.election(...).observe() as leaders"
            raise InvalidArgument(f"the leader watch is not open; {fix}")
        deadline = monotonic() + wait_seconds("timeout", timeout)
        while not self._closed:
            if self._has_update:
                self._has_update = False
                return (self.leader,)
            self._follow(deadline)
        return None

    def _push_back(self, update: tuple[KeyValue | None] | None) -> None:
        """Mark the latest leader as undelivered, because the caller was interrupted."""
        self._has_update = update is not None

    def _follow(self, deadline: float) -> None:
        """Apply the watch's next revision, or restart if the watch has ended."""
        watch = self._watch
        if watch is None or watch.revision > self._state.revision:
            # In the second case, Ctrl-C arrived between reading a revision and applying it.
            self._attempt(self._start, deadline)
            return
        if self._is_unverified:
            self._attempt(self._verify, deadline)
            return
        try:
            batch = watch.next_batch(max(deadline - monotonic(), 0.0))
        except Compacted, HistoryLost:
            self._drop_watch()
        except WaitTimedOut:
            raise WaitTimedOut(
                "timed out waiting for a leader change (the watch is still open)"
            ) from None
        else:
            if batch is not None:
                self._has_update = self._state.apply(batch)
                self._is_unverified |= batch.is_progress

    def _verify(self) -> None:
        """Compare the candidates with the store at the same revision. A mismatch means a restore.

        A restored store that has caught up with its former revision resumes the watch normally.
        """
        try:
            found = self._core.run_operation(
                range_, self._prefix, prefix=True, revision=self.revision
            )
            is_valid = self._state.matches(found)
        except Compacted, FutureRevision:
            is_valid = False
        if not is_valid:
            self._drop_watch()
        self._is_unverified = False

    def _drop_watch(self) -> None:
        watch, self._watch = self._watch, None
        if watch is not None:
            watch.end()

    def _attempt(self, step: Callable[[], object], deadline: float) -> None:
        """Run a step that reads. After a transient failure, back off and let the caller retry."""
        try:
            step()
        except EtcdError as error:
            name = self._prefix[:-1].decode(errors="replace")
            if not waits_out(error, f"observer of election {name}"):
                raise
            left = deadline - monotonic()
            if left <= 0:
                raise WaitTimedOut("timed out reading the current leader") from error
            sleep(min(self._backoff.next_seconds(), left))
        else:
            self._backoff.reset()

    def _start(self) -> None:
        """Read all candidates and watch for changes after that revision."""
        found = self._core.run_operation(range_, self._prefix, prefix=True)
        watch = watch_after(self._core, found.revision, self._prefix, prefix=True)
        watch.open()
        earlier, self._watch = self._watch, watch
        self._has_update = self._state.replace(found, found.revision)
        if earlier is not None:
            earlier.end()
        if self._closed:
            watch.end()


def campaign_with_retries(
    core: RecipeCore,
    name: bytes,
    value: KeyLike,
    ttl: Ttl,
    *,
    on_queued: Callable[[], None] | None = None,
    on_retry: Callable[[EtcdError], None] = lambda _: None,
) -> Leadership:
    """Enter a leadership's block, retrying indefinitely during an outage or an alarm."""
    backoff = BackoffSequence(environment.new_random(), FIRST_BACKOFF_SECONDS, MAX_BACKOFF_SECONDS)
    while True:
        core.shared.check_not_closing()
        leadership = Leadership(core, LockQueue.of(name), value, ttl, None, None, on_queued)
        try:
            return leadership.__enter__()
        except EtcdError as error:
            is_lost = isinstance(error, ClaimLost | LeaseNotFound)
            if not (is_lost or waits_out(error, f"election {full_name(core, name)}")):
                raise
            on_retry(error)
        back_off(backoff.next_seconds(), lambda: core.shared.closing)


def full_name(core: RecipeCore, name: bytes) -> str:
    """Return an election's name with any namespace prefix, for logs and metrics."""
    return core.full_key(name).decode(errors="replace")


def _work_as(leadership: Leadership, work: Callable[[Leadership], object]) -> object:
    return call(work, leadership)


__generated__ = True  # for process/reentrancy.py
