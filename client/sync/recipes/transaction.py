# Generated from client/aio/recipes/transaction.py by client/regenerate.py: edit that file.
"""Software transactional memory (STM), atomic updates and counters."""

from collections.abc import Callable
from contextlib import suppress
from typing import Final, cast

from ....base import environment
from ...arguments import INT64_MIN, Duration, Ttl, whole_number
from ...error_handler.retry_modes import Retry
from ...error_handler.retry_policy import MIN_ATTEMPT_SECONDS
from ...errors import (
    Compacted,
    EtcdError,
    InvalidArgument,
    LeaseNotFound,
    Refused,
    TimedOut,
    WaitTimedOut,
)
from ...keys import KeyLike, LeaseLike, to_bytes
from ...operations.lease import grant_until_known, revoke, to_ttl
from ...operations.stm import Isolation, StmAttempt, check_isolation, pause_seconds, timed_out
from ...process.clock import request_clock
from ...runtime.waiting import call, can_wait, check_callback, sleep
from ..kv import KV
from ..recipe_core import RecipeCore, core_of, kv_of
from .turns import Addition, Turn

SLOW_FUNCTION_SECONDS: Final = 0.01
"""A function that takes longer than this, apart from its reads, keeps no other caller waiting."""


class Transaction:
    """The transaction that :meth:`Client.transact` passes to its function."""

    def __init__(
        self, kv: KV, attempt: StmAttempt, deadline: float, now: Callable[[], float]
    ) -> None:
        self._kv = kv
        self._now = now
        self._attempt = attempt
        self._deadline = deadline
        self._is_compacted = False
        """Whether the transaction's read revision has been compacted."""
        self._has_timed_out = False
        self._read_seconds = 0.0

    def get(self, key: KeyLike) -> bytes | None:
        """Read a key, including this transaction's own uncommitted writes.

        Args:
            key: The key to read.

        Returns:
            The value, or None if the key does not exist.
        """
        name, attempt = to_bytes(key), self._attempt
        if not attempt.is_known(name):
            began = self._now()
            left = max(self._deadline - began, MIN_ATTEMPT_SECONDS)
            try:
                found = self._kv.range(name, revision=attempt.read_revision, timeout=left)
            except Compacted:
                self._is_compacted = True
                raise
            except TimedOut:
                self._has_timed_out = True
                raise
            self._read_seconds += self._now() - began
            attempt.record(name, found)
        return attempt.value(name)

    def put(
        self,
        key: KeyLike,
        value: KeyLike,
        *,
        lease: LeaseLike | None = None,
        ignore_lease: bool = False,
    ) -> None:
        """Write a key when the transaction commits.

        Args:
            key: The key to write.
            value: The new value.
            lease: A lease or lease ID to attach the key to. None attaches no lease.
            ignore_lease: Keep the key's current lease.
        """
        self._attempt.put(key, value, lease, ignore_lease)

    def delete(self, key: KeyLike) -> None:
        """Delete a key when the transaction commits.

        Args:
            key: The key to delete.
        """
        self._attempt.delete(key)


def transact[T](
    kv: KV,
    function: Callable[[Transaction], T],
    isolation: Isolation,
    retry: Retry,
    timeout: Duration | None,
) -> T:
    """Implement :meth:`Client.transact`."""
    check_callback("function", function)
    check_isolation(isolation)
    return _transact(kv, function, isolation, retry, timeout)


def _transact[T](
    kv: KV,
    function: Callable[[Transaction], T],
    isolation: Isolation,
    retry: Retry,
    timeout: Duration | None,
    addition: Addition | None = None,
    prepare: Callable[[StmAttempt], object] | None = None,
) -> T:
    """Run a function and commit its writes, retrying until its reads do not conflict.

    ``prepare`` completes the writes of an attempt that is about to be committed.
    """
    core, now = core_of(kv), request_clock()
    deadline = now() + core.resolve_timeout(timeout)
    attempt, turn = StmAttempt(isolation), Turn(kv, core, deadline, now, addition)
    # `call` declares that this thread holds no lock, so a finalizer's reads would deadlock in it
    is_reentrant = not can_wait()
    try:
        while True:
            began = now()
            transaction = Transaction(kv, attempt, deadline, now)
            try:
                turn.begin_run()
                result: T = function(transaction) if is_reentrant else call(function, transaction)
            except Compacted:
                if not transaction._is_compacted:  # raised by another call inside the function
                    raise
                attempt = _back_off(turn, isolation, now() - began)
                continue
            except TimedOut as error:
                if transaction._has_timed_out and turn.attempts > 1:
                    raise timed_out(turn.attempts) from error  # conflicts used up the time
                raise
            seconds = now() - began
            turn.end_run(seconds)
            if not attempt.needs_commit:
                return result
            is_slow = seconds - transaction._read_seconds > SLOW_FUNCTION_SECONDS
            following = turn.take(attempt)
            if turn.result is not None:
                return cast("T", turn.result)
            if following is not None:
                turn.retry_after(0.0)
                attempt = following
                if is_slow:
                    turn.leave()
                continue
            if prepare is not None:
                prepare(attempt)
            sent = now()
            response = turn.commit(attempt, retry)
            if response.succeeded:
                return result
            if is_slow:
                turn.leave()
            seconds += now() - sent
            attempt = _back_off(turn, isolation, seconds, attempt.again(response))
    finally:
        turn.end()


def _back_off(
    turn: Turn, isolation: Isolation, run_seconds: float, prefilled: StmAttempt | None = None
) -> StmAttempt:
    """Wait before the next attempt, and return it."""
    delay = pause_seconds(environment.current().random, run_seconds)
    turn.retry_after(delay)
    if delay:
        sleep(delay)  # the values that the failed commit read may then be stale
    return StmAttempt(isolation) if delay or prefilled is None else prefilled


def update[New: KeyLike | None](
    kv: KV,
    key: KeyLike,
    function: Callable[[bytes | None], New],
    lease: LeaseLike | None,
    retry: Retry,
    timeout: Duration | None,
    ttl: Ttl | None = None,
    addition: Addition | None = None,
) -> New:
    """Implement :meth:`Client.update`."""
    check_callback("function", function)
    if ttl is not None:
        if lease is not None:
            raise InvalidArgument("pass either ttl or lease, not both")
        expiring = _UpdateWithTtl(kv, to_bytes(key), to_ttl(ttl), timeout, addition)
        return expiring.run(function, retry)

    def change(transaction: Transaction) -> New:
        old = transaction.get(key)
        new: New = call(function, old)
        if new is not None:
            keeps_lease = lease is None and old is not None
            transaction.put(key, new, lease=lease, ignore_lease=keeps_lease)
        elif old is not None:
            transaction.delete(key)
        return new

    return _transact(kv, change, "serializable_snapshot", retry, timeout, addition)


class _UpdateWithTtl:
    """One update that attaches a new lease to its key, unless the key already has a lease.

    The lease is granted only when a commit needs it, and later attempts reuse it. It is revoked
    if the update is known not to have attached it. Otherwise it is left to expire, because revoking
    it could delete the key along with the updates of other clients.
    """

    def __init__(
        self,
        kv: KV,
        key: bytes,
        ttl_seconds: int,
        timeout: Duration | None,
        addition: Addition | None,
    ) -> None:
        self._kv = kv
        self._addition = addition
        self._key = key
        self._ttl_seconds = ttl_seconds
        self._now = request_clock()
        self._deadline = self._now() + core_of(kv).resolve_timeout(timeout)
        self._lease_id = 0
        """The lease that this update has granted, or 0."""
        self._is_attaching = False
        """Whether the current attempt commits a put with that lease."""
        self._was_attached = False
        """Whether the last read found the key on that lease, as after a repeated commit."""

    def run[New: KeyLike | None](
        self, function: Callable[[bytes | None], New], retry: Retry
    ) -> New:
        try:
            new = self._commit(function, retry)
        except Exception as error:
            is_unwritten = isinstance(error, Refused | WaitTimedOut) and retry != "at_least_once"
            if is_unwritten or not self._is_attaching:
                self._revoke()
            raise
        if not self._is_attaching:
            self._revoke()
        return new

    def _commit[New: KeyLike | None](
        self, function: Callable[[bytes | None], New], retry: Retry
    ) -> New:
        kv, attempts = self._kv, 1

        def change(transaction: Transaction) -> New:
            old = transaction.get(self._key)
            present = transaction._attempt.lease_of(self._key)
            self._is_attaching = False
            self._was_attached = self._lease_id != 0 and present == self._lease_id
            new: New = call(function, old)
            if new is None:
                if old is not None:
                    transaction.delete(self._key)
            else:
                transaction.put(self._key, new, ignore_lease=True)
            return new

        while True:
            left = self._seconds_left()
            try:
                return _transact(
                    kv, change, "serializable_snapshot", retry, left, self._addition, self._attach
                )
            except LeaseNotFound:
                if not self._is_attaching:  # raised by the application's function
                    raise
            self._lease_id, self._is_attaching = 0, False  # it expired before the commit
            if self._now() >= self._deadline:
                raise timed_out(attempts)
            attempts += 1

    def _seconds_left(self) -> float:
        return max(self._deadline - self._now(), MIN_ATTEMPT_SECONDS)

    def _attach(self, attempt: StmAttempt) -> None:
        new = attempt.value(self._key)
        if new is not None and not attempt.lease_of(self._key):
            attempt.put(self._key, new, self._lease(), ignore_lease=False)
            self._is_attaching = True

    def _lease(self) -> int:
        if not self._lease_id:
            core, left = core_of(self._kv), self._seconds_left()
            self._lease_id = (core.run_operation(grant_until_known, self._ttl_seconds, left)).id
        return self._lease_id

    def _revoke(self) -> None:
        if self._lease_id and not self._was_attached:
            core = core_of(self._kv)
            with suppress(EtcdError):  # the lease has no keys and will expire
                core.run_operation(revoke, self._lease_id, timeout=core.backlog.timeout_seconds)


class SharedCounter:
    """A distributed atomic counter. Create it with :meth:`Client.counter`."""

    def __init__(self, kv: KV, key: KeyLike, ttl: Ttl | None = None) -> None:
        self._kv = kv
        self._ttl_seconds = None if ttl is None else to_ttl(ttl)
        self.key = to_bytes(key, "name")

    def value(self) -> int:
        """Read the counter.

        Returns:
            The current value, or 0 if the counter has never been changed or has expired.

        Raises:
            InvalidArgument: The key holds something other than an integer.
        """
        found = self._kv.get(self.key)
        return self._number(found.value) if found else 0

    def add(self, amount: int = 1, *, timeout: Duration | None = None) -> int:
        """Add to the counter exactly once.

        Concurrent calls of one client can share a commit, and each still gets its own result.

        Args:
            amount: The integer to add, which may be negative.
            timeout: Seconds for all attempts together. None uses the client's ``timeout``.

        Returns:
            The new value.

        Raises:
            WaitTimedOut: Conflicting updates prevented a commit within ``timeout``.
            InvalidArgument: ``amount`` or the stored value is not an integer.
        """
        added = whole_number("amount", amount, INT64_MIN)

        def change(old: bytes | None) -> bytes:
            return b"%d" % ((self._number(old) if old else 0) + added)

        key, ttl = to_bytes(self.key), self._ttl_seconds
        addition = Addition(key, ttl, change)
        new = update(self._kv, key, change, None, "exactly_once", timeout, ttl, addition)
        return int(new)

    def _number(self, value: bytes) -> int:
        with suppress(ValueError):  # it quotes the value, which may be another application's secret
            return int(value)
        raise InvalidArgument(
            f"counter {self.key!r} must hold an integer; got another value of {len(value)} bytes"
        )


def new_counter(core: RecipeCore, name: KeyLike, ttl: Ttl | None) -> SharedCounter:
    """Implement :meth:`Client.counter`."""
    return SharedCounter(kv_of(core), name, ttl)


__generated__ = True  # for process/reentrancy.py
