# Generated from client/aio/recipes/transaction.py by client/regenerate.py: edit that file instead.
"""Software transactional memory (STM), atomic updates and counters."""

from __future__ import annotations

from collections.abc import Callable
from random import Random, SystemRandom
from typing import TypeVar

from ...arguments import INT64_MIN, whole_number
from ...error_handler.retry_modes import Retry
from ...errors import Compacted, InvalidArgument, WaitTimedOut
from ...keys import KeyLike, LeaseLike, to_bytes
from ...operations.stm import Isolation, StmAttempt, check_isolation, pause_seconds
from ...runtime.waiting import call, sleep
from ..kv import KV

T = TypeVar("T")
New = TypeVar("New", bound=KeyLike | None)

_random: Random = SystemRandom()  # forked processes must not share a backoff sequence


class Transaction:
    """The transaction that :meth:`Client.transact` passes to its function."""

    def __init__(self, kv: KV, attempt: StmAttempt, deadline: float) -> None:
        self._kv = kv
        self._attempt = attempt
        self._deadline = deadline
        self._is_compacted = False
        """Whether the transaction's read revision has been compacted."""

    def get(self, key: KeyLike) -> bytes | None:
        """Read a key, including this transaction's own uncommitted writes.

        Args:
            key: The key to read.

        Returns:
            The value, or None if the key does not exist.
        """
        name, attempt = to_bytes(key), self._attempt
        if not attempt.is_known(name):
            left = self._kv._caller.left(self._deadline)
            try:
                found = self._kv.range(name, revision=attempt.read_revision, timeout=left)
            except Compacted:
                self._is_compacted = True
                raise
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


def transact(
    kv: KV,
    function: Callable[[Transaction], T],
    isolation: Isolation,
    retry: Retry,
    timeout: float | None,
) -> T:
    """Run a function and commit its writes, retrying until its reads do not conflict."""
    check_isolation(isolation)
    deadline = kv._caller.deadline(timeout)
    attempt, attempts = StmAttempt(isolation), 1
    while True:
        began = kv._caller.now()
        transaction = Transaction(kv, attempt, deadline)
        try:
            result: T = call(function, transaction)
            if (txn := attempt.commit()) is None:
                return result
            if kv._caller.now() >= deadline:  # a commit sent now would have an unknown outcome
                raise _timed_out(attempts)
            response = kv.commit(txn, retry=retry, timeout=kv._caller.left(deadline))
            if response.succeeded:
                return result
            attempt = attempt.again(response)
        except Compacted:
            if not transaction._is_compacted:  # raised by another call inside the function
                raise
            attempt = StmAttempt(isolation)
        now = kv._caller.now()
        delay = pause_seconds(_random, now - began)
        if now + delay >= deadline:
            raise _timed_out(attempts)
        if delay:
            sleep(delay)
            attempt = StmAttempt(isolation)  # values read by the failed commit may now be stale
        attempts += 1


def _timed_out(attempts: int) -> WaitTimedOut:
    return WaitTimedOut(f"transaction timed out after {attempts} attempt(s); nothing was written")


def update(
    kv: KV,
    key: KeyLike,
    function: Callable[[bytes | None], New],
    lease: LeaseLike | None,
    retry: Retry,
    timeout: float | None,
) -> New:
    """Atomically replace a key's value with ``function(value)``."""

    def change(transaction: Transaction) -> New:
        old = transaction.get(key)
        new = function(old)
        if new is not None:
            keeps_lease = lease is None and old is not None
            transaction.put(key, new, lease=lease, ignore_lease=keeps_lease)
        elif old is not None:
            transaction.delete(key)
        return new

    return transact(kv, change, "serializable_snapshot", retry, timeout)


class SharedCounter:
    """A distributed atomic counter. Create it with :meth:`Client.counter`."""

    def __init__(self, kv: KV, key: KeyLike) -> None:
        self._kv = kv
        self.key = to_bytes(key, "name")

    def value(self) -> int:
        """Read the counter.

        Returns:
            The current value, or 0 if the counter has never been changed.

        Raises:
            InvalidArgument: The key holds something other than an integer.
        """
        found = self._kv.get(self.key)
        return self._number(found.value) if found else 0

    def add(self, amount: int = 1, *, timeout: float | None = None) -> int:
        """Add to the counter exactly once.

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

        return int(update(self._kv, self.key, change, None, "exactly_once", timeout))

    def _number(self, value: bytes) -> int:
        try:
            return int(value)
        except ValueError:
            text = f"counter {self.key!r} must hold an integer; got {value!r:.100}"
            raise InvalidArgument(text) from None
