# Generated from client/aio/recipes/turns.py by client/regenerate.py: edit that file.
"""The turns that the callers of one client take to commit atomic updates of the same key.

Every call reads and runs its function without waiting. It asks for a turn only once it has a write,
because of all commits that are based on one state of a key, at most one can succeed.

Rule 1: turns only save work. The conditions of each commit keep it safe, so a call may go ahead
without a turn, and a turn may be taken from its holder at any time.
Rule 2: a call waits for at most one key, and holds no turn meanwhile, so waits form no cycle.
Rule 3: values and commits are shared only by calls that etcd and the application cannot tell apart.
Rule 4: a merged commit belongs to none of its calls, so it continues until the last has left.
"""

from bisect import insort
from collections.abc import Callable, Hashable
from contextlib import suppress
from contextvars import Context, copy_context
from copy import copy
from functools import partial
from math import frexp, inf
from typing import Final, NamedTuple

from ....protos.errors import Code
from ....protos.rpcs import KV_TXN
from ...error_handler.retry_modes import Retry
from ...error_handler.retry_policy import MIN_ATTEMPT_SECONDS
from ...errors import ClientClosed, EtcdError, LeaseNotFound, TimedOut
from ...operations.stm import CommitTimes, StmAttempt, timed_out
from ...results import TxnResult
from ...runtime.contexts import variables_of
from ...runtime.flow import DEADLINE_TEXT
from ...runtime.waiting import Condition, Event, can_wait, run_until, running, shielded, sleep
from ..kv import KV
from ..recipe_core import RecipeCore

STALL_SECONDS: Final = 0.25
"""The time by which a holder's function or commit may be late before it loses the turn."""
MAX_OVERTAKE_SECONDS: Final = 5.0
"""The longest time for which calls with shorter timeouts can overtake a waiter."""
MAX_STREAK: Final = 8
"""The number of commits in a row after which a line leaves a gap for other writers."""
MAX_LOSSES: Final = 2
"""The number of conflicts in a row after which a holder continues without turns."""
MAX_OUTSIDERS: Final = 2
"""The number of calls of one line that may do so at a time."""


class Addition(NamedTuple):
    """A call of ``add``, which can share a commit with others."""

    key: bytes
    ttl_seconds: int | None
    apply: Callable[[bytes | None], bytes]


class _Line:
    """The calls that want to write one key. It exists only while there are any."""

    def __init__(self, name: Hashable) -> None:
        self.name = name
        self.holder: Turn | None = None
        self.waiting: list[Turn] = []
        """By rank. The calls of a merged commit stay here, in case it conflicts."""
        self.latest: StmAttempt | None = None
        """The keys as the last commit left or found them."""
        self.latest_identity: Hashable = None
        self.streak = 0
        """The commits that have succeeded since the last conflict or gap."""
        self.losses = 0
        """The commits that have conflicted since the last one succeeded."""
        self.outsiders: list[Turn] = []
        """The calls that compete without turns. Some may have ended."""

    def first(self) -> Turn | None:
        """Return the call that checks whether the holder has stalled."""
        return next((each for each in self.waiting if not each._merged), None)

    def successor(self, safe_deadline: float) -> Turn | None:
        """Return the first call that has ample time for a commit, or else the one that has most.

        In a line that is too long, the first call is always about to time out. A commit that is cut
        off loses its marker, which makes the next one slower, until none finishes.
        """
        best = None
        for each in self.waiting:
            if not each._merged:
                if each.deadline >= safe_deadline:
                    return each
                if best is None or each.deadline > best.deadline:
                    best = each
        return best

    def wake_first(self) -> None:
        if first := self.first():
            first._wake()


class _MergedCommit:
    """One commit for the additions of a holder and of its passengers."""

    def __init__(self, line: _Line, passengers: dict[Turn, bytes]) -> None:
        self.line = line
        self.passengers = passengers
        """The counter's value after each one's addition."""
        self.ended = Event()
        self.outcome: TxnResult | Exception | None = None
        self.abandoned = Event()
        self._calls = 1 + len(passengers)

    def drop_call(self) -> None:
        """Note that a call waits no longer. The caller holds the lock of the lines."""
        self._calls -= 1
        if not self._calls:
            with suppress(RuntimeError):  # the event loop is closed
                self.abandoned.set()


class _Lines:
    """The lines of a client with all its namespaces and views."""

    def __init__(self) -> None:
        self.lock = Condition()
        self.by_name: dict[Hashable, _Line] = {}
        self.commit_times = CommitTimes()


class Turn:
    """The place of one call among the others of its client. The call must finish with ``end``."""

    def __init__(
        self,
        kv: KV,
        core: RecipeCore,
        deadline: float,
        now: Callable[[], float],
        addition: Addition | None,
    ) -> None:
        self._kv = kv
        self._core = core
        self._now = now
        self._lines = core.shared.singleton(_Lines, _Lines)
        self._can_wait = can_wait()
        self._owner = running() if self._can_wait else None
        self.deadline = deadline
        self._timeout = timeout = deadline - self._now()
        self._rank = self._now() + min(timeout / 2, MAX_OVERTAKE_SECONDS)
        self._addition = addition
        identity = core.call_identity()
        self._has_interceptors = identity is None
        self._identity: Hashable = identity or object()
        # The timeout paces the retries of a commit, so it must be similar. No boundary is at 2^n s.
        pace = timeout if timeout == inf else frexp(timeout * 1.1)[1]
        self._group = addition and (self._identity, addition.ttl_seconds, pace)
        self._held: list[_Line] = []
        self._woken: Event | None = None
        self._has_ended = False
        self._run_seconds = 0.0
        self._step = (self._now(), 0.0)
        """When the call's current step began, and how long it should take."""
        self._merged: _MergedCommit | None = None
        """The commit of another call that includes this one's addition."""
        self.attempts = 1
        self.result: bytes | None = None
        """The counter's value, once another call's commit has applied this one's addition."""

    # Deadlines

    def retry_after(self, delay: float) -> None:
        """Count another attempt. Raise WaitTimedOut if the delay leaves no time for its commit."""
        if not self._has_time(delay, is_retry=True):
            raise timed_out(self.attempts)
        self.attempts += 1
        self._expect(delay)

    def _check_time(self) -> None:
        if not self._has_time(is_retry=self.attempts > 1):
            raise timed_out(self.attempts)

    def _has_time(self, delay: float = 0.0, *, is_retry: bool) -> bool:
        needed = self._lines.commit_times.needed(self._timeout, is_retry=is_retry)
        return self._now() + delay + needed < self.deadline

    def begin_run(self) -> None:
        """Note that the function is about to run, which may take any time."""
        self._expect(self._run_seconds)

    def end_run(self, seconds: float) -> None:
        """Note how long the function and its reads took."""
        self._run_seconds = seconds
        self._expect(self._lines.commit_times.ample())

    def _expect(self, seconds: float) -> None:
        self._step = (self._now(), seconds)

    # Turns

    def take(self, attempt: StmAttempt) -> StmAttempt | None:
        """Wait until an attempt may be committed, or until :attr:`result` is set.

        Returns:
            The attempt to run instead, if a commit has outdated this one meanwhile.

        Raises:
            WaitTimedOut: Too little time is left for a commit.
        """
        self._check_time()
        # An interceptor may map one name to several keys, which only their creation tells apart
        names: list[Hashable] = [
            (self._core.full_key(key), created if self._has_interceptors else 0)
            for key, created in attempt.replaced_keys().items()
            if created or not self._has_interceptors
        ]
        if not (names and self._can_wait) or self._core.is_forked:
            return None
        return self._take(names, attempt)

    @shielded
    def _take(self, names: list[Hashable], attempt: StmAttempt) -> StmAttempt | None:
        with self._lines.lock:
            line = self._hold_or_join(names)
        if line is None:
            return None
        try:
            return self._wait(line, attempt)
        finally:
            with self._lines.lock:
                if self._merged:
                    self._merged.drop_call()
                self._merged = None
                if self in line.waiting:
                    line.waiting.remove(self)
                if line.holder is self:
                    self._hold_free(names)
                elif line.holder is None:
                    self._pass_on(line)
                else:
                    line.wake_first()

    def _hold_or_join(self, names: list[Hashable]) -> _Line | None:
        """Hold the free keys, or else join the line of a busy key and return it."""
        busy = [line for name in names if (line := self._lines.by_name.get(name)) and line.holder]
        # A call that is nested in the holder's function, or in a signal handler, blocks the holder
        if not busy or any(line.holder and line.holder._owner is self._owner for line in busy):
            self._hold_free(names)
            return None
        self._release()
        insort(busy[0].waiting, self, key=lambda turn: turn._rank)
        return busy[0]

    def _hold_free(self, names: list[Hashable]) -> None:
        lines = self._lines.by_name
        for name in names:
            line = lines.get(name) or lines.setdefault(name, _Line(name))
            if line.holder is None:
                self._hold(line)

    def _hold(self, line: _Line) -> None:
        line.holder = self
        self._held.append(line)

    def _wait(self, line: _Line, attempt: StmAttempt) -> StmAttempt | None:
        while True:
            with self._lines.lock:
                seconds = self.deadline - self._now()
                if merged := self._merged:
                    if merged.outcome is not None or seconds <= 0:
                        _response_of(merged)
                        self.result = merged.passengers[self]
                        return None
                elif self._held:  # it may have lost the turn again already
                    return self._proceed(line, attempt)
                elif seconds <= 0:
                    line.waiting.remove(self)  # under this lock, or a merged commit could take it
                    raise timed_out(self.attempts)
                elif line.first() is self:
                    if (patience := self._patience(line.holder)) <= 0:
                        self._pass_on(line)
                        continue
                    seconds = min(seconds, patience, STALL_SECONDS)
                self._woken = woken = Event()
            woken.wait(seconds)

    def _patience(self, holder: Turn | None) -> float:
        """Return the seconds until a holder counts as stuck, as on a member that others avoid."""
        if holder is None:
            return 0.0
        began, expected = holder._step
        return began + min(expected + STALL_SECONDS, self._timeout / 2) - self._now()

    def _proceed(self, line: _Line, attempt: StmAttempt) -> StmAttempt | None:
        """Begin a turn. Return the next attempt if this one is outdated."""
        latest = line.latest
        if latest is None or latest.revision <= attempt.revision:
            self._check_time()
            self._expect(self._lines.commit_times.ample())
            return None
        return attempt.rebased(latest if line.latest_identity == self._identity else None)

    def _pass_on(self, line: _Line) -> None:
        """Give the turn to the next call that can use it."""
        line.holder = None
        if following := line.successor(self._now() + self._lines.commit_times.ample()):
            line.waiting.remove(following)
            following._hold(line)
            following.begin_run()  # its thread may be suspended by a signal handler
            following._wake()
            line.wake_first()
        elif not line.waiting and self._lines.by_name.get(line.name) is line:
            del self._lines.by_name[line.name]

    def _wake(self) -> None:
        if self._woken is not None:
            with suppress(RuntimeError):  # its event loop is closed
                self._woken.set()

    def _release(self) -> None:
        while self._held:
            if (line := self._held.pop()).holder is self:
                self._pass_on(line)

    def end(self) -> None:
        """Note that the call has ended, and pass on its turns."""
        self._has_ended = True
        self.leave()

    def leave(self) -> None:
        """Pass on the turns that this call holds."""
        if self._held and not self._core.is_forked:  # a thread of the parent may hold the lock
            self._leave()

    @shielded
    def _leave(self) -> None:
        with self._lines.lock:
            self._release()

    # Commits

    def commit(self, attempt: StmAttempt, retry: Retry) -> TxnResult:
        """Commit an attempt. An addition takes the waiting ones along."""
        if any(line.streak >= MAX_STREAK for line in self._held):
            self._leave_gap()
        self._check_time()
        began, response = self._now(), None
        if self._addition and self._has_waiters():
            response = self._commit_merged(attempt, self._addition.key)
        if response is None:
            response = self._commit(attempt, retry, self.deadline)
        self._lines.commit_times.add(self._now() - began)
        if self._has_waiters():
            self._publish(attempt, response)
        return response

    def _leave_gap(self) -> None:
        """Let other writers commit. They learn of each commit only after the next has been sent."""
        times = self._lines.commit_times
        gap, ample = times.gap(), times.ample()
        if self._now() + gap + ample < self.deadline:
            for line in self._held:
                line.streak = 0
            self._expect(gap + ample)
            sleep(gap)

    def _commit(self, attempt: StmAttempt, retry: Retry, deadline: float) -> TxnResult:
        txn = attempt.commit()
        assert txn is not None
        seconds = max(deadline - self._now(), MIN_ATTEMPT_SECONDS)
        return self._kv.commit(txn, retry=retry, timeout=seconds)

    def _has_waiters(self) -> bool:
        return any(line.waiting for line in self._held) and not self._core.is_forked

    @shielded
    def _publish(self, attempt: StmAttempt, response: TxnResult) -> None:
        latest = attempt.applied(response) if response else attempt.again(response)
        with self._lines.lock:
            for line in self._held:
                line.latest, line.latest_identity = latest, self._identity
                line.streak = line.streak + 1 if response else 0
                line.losses = 0 if response else line.losses + 1
            if losing := [line for line in self._held if line.losses >= MAX_LOSSES]:
                self._step_outside(losing[0])

    def _step_outside(self, line: _Line) -> None:
        """Compete alongside a line that keeps losing, unless enough calls already do.

        With one commit at a time, a line can stay one step behind a rival that never pauses: each
        conflict returns a value that the rival's next commit is already replacing.
        """
        line.outsiders = [each for each in line.outsiders if not each._has_ended]
        if len(line.outsiders) < MAX_OUTSIDERS:
            line.outsiders.append(self)
            self._can_wait = False
            self._release()

    @shielded
    def _commit_merged(self, attempt: StmAttempt, key: bytes) -> TxnResult | None:
        with self._lines.lock:
            line = self._held[-1]
            merged = _MergedCommit(line, self._passengers(line, attempt.value(key)))
            for each in merged.passengers:
                each._merged = merged
        if not merged.passengers:
            return None
        own = attempt.value(key)
        attempt.amend(key, next(reversed(merged.passengers.values())))
        try:
            self._core.in_background(partial(self._send, merged, attempt, copy_context()))
        except RuntimeError, ClientClosed:  # no thread can start, so each call commits alone
            self._settle(merged, None)
            attempt.amend(key, own)
            return None
        try:
            merged.ended.wait(max(self.deadline - self._now(), 0.0))
        finally:
            with self._lines.lock:
                merged.drop_call()
        return _response_of(merged)

    def _passengers(self, line: _Line, value: bytes | None) -> dict[Turn, bytes]:
        passengers = {}
        for each in line.waiting:
            if each._addition and each._group == self._group and not each._merged:
                with suppress(ValueError):  # it raises the error itself, once it has the turn
                    if each._has_time(is_retry=True):
                        value = passengers[each] = each._addition.apply(value)
        return passengers

    def _send(self, merged: _MergedCommit, attempt: StmAttempt, context: Context) -> None:
        """Send a merged commit, for as long as any of its calls may wait for it."""
        deadline = max(each.deadline for each in (self, *merged.passengers))
        commit = partial(self._commit, attempt, "exactly_once", deadline)
        outcome: TxnResult | Exception | None
        outcome = ClientClosed("the client's event loop is shutting down")
        try:
            with variables_of(context):  # for traces and logs
                outcome = run_until(merged.abandoned.wait, commit)
        except Exception as error:
            outcome = error.with_traceback(None)  # the cycle would keep the client alive
        finally:
            self._settle(merged, outcome)

    def _settle(self, merged: _MergedCommit, outcome: TxnResult | Exception | None) -> None:
        """Give the passengers their result or error, or return them to the line."""
        is_final = bool(outcome) and not isinstance(outcome, LeaseNotFound)  # the holder's lease
        with self._lines.lock:
            merged.outcome = outcome
            for each in merged.passengers:
                if not is_final:
                    each._merged = None
                each._wake()
            if merged.line.holder is None:
                self._pass_on(merged.line)
        with suppress(RuntimeError):  # the event loop is closed
            merged.ended.set()


def _response_of(merged: _MergedCommit) -> TxnResult:
    """Return the response to a merged commit, or raise its error for one of its calls."""
    outcome = merged.outcome
    if outcome is None:
        advice = "the addition may have been applied"
        raise TimedOut(DEADLINE_TEXT, code=Code.DEADLINE_EXCEEDED, rpc=KV_TXN.path, advice=advice)
    if isinstance(outcome, Exception):
        raise copy(outcome) if isinstance(outcome, EtcdError) else outcome
    return outcome


__generated__ = True  # for process/reentrancy.py
