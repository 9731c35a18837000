"""Functions that read and write keys as one transaction."""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from random import Random, SystemRandom
from typing import TypeVar

from ...arguments import INT64_MIN, whole_number
from ...error_handler.retry_modes import Retry
from ...errors import Compacted, InvalidArgument, WaitTimedOut
from ...keys import KeyLike, LeaseLike, to_bytes
from ...operations.stm import Isolation, StmAttempt, check_isolation, pause_seconds
from ...runtime.async_waiting import call, sleep
from ..kv import AsyncKV

T = TypeVar("T")
New = TypeVar("New", bound=KeyLike | None)

_random: Random = SystemRandom()  # processes that were forked must not pause alike


class AsyncTransaction:
    """What a function reads and writes in :meth:`AsyncClient.transact`."""

    def __init__(self, kv: AsyncKV, attempt: StmAttempt, deadline: float) -> None:
        self._kv = kv
        self._attempt = attempt
        self._deadline = deadline
        self._is_late = False
        """Whether the revision that it reads was compacted meanwhile."""

    async def get(self, key: KeyLike) -> bytes | None:
        """Return a key's value, as this function has left it; None: it does not exist."""
        name, attempt = to_bytes(key), self._attempt
        if not attempt.is_known(name):
            left = self._kv._call.left(self._deadline)
            try:
                found = await self._kv.range(name, revision=attempt.read_revision, timeout=left)
            except Compacted:
                self._is_late = True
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
        """Write a key when the function has ended; ``ignore_lease``: it keeps its lease."""
        self._attempt.put(key, value, lease, ignore_lease)

    def delete(self, key: KeyLike) -> None:
        """Delete a key when the function has ended."""
        self._attempt.delete(key)


async def transact(
    kv: AsyncKV,
    function: Callable[[AsyncTransaction], Awaitable[T]],
    isolation: Isolation,
    retry: Retry,
    timeout: float | None,
) -> T:
    """Run a function until what it has read is unchanged when its writes are committed."""
    check_isolation(isolation)
    deadline = kv._call.deadline(timeout)
    attempt, attempts = StmAttempt(isolation), 1
    while True:
        began = kv._call.now()
        transaction = AsyncTransaction(kv, attempt, deadline)
        try:
            result: T = await call(function, transaction)
            if (txn := attempt.commit()) is None:
                return result
            if kv._call.now() >= deadline:  # a commit without any time left may or may not succeed
                raise _too_late(attempts)
            answer = await kv.commit(txn, retry=retry, timeout=kv._call.left(deadline))
            if answer.succeeded:
                return result
            attempt = attempt.again(answer)
        except Compacted:
            if not transaction._is_late:  # it was raised by what else the function does
                raise
            attempt = StmAttempt(isolation)
        now = kv._call.now()
        pause = pause_seconds(_random, now - began)
        if now + pause >= deadline:
            raise _too_late(attempts)
        if pause:
            await sleep(pause)
            attempt = StmAttempt(isolation)  # by now, what the failed commit has read may be old
        attempts += 1


def _too_late(attempts: int) -> WaitTimedOut:
    text = (
        f"nothing was written: {attempts} runs ended too late, or after what was read had changed"
    )
    return WaitTimedOut(text)


async def update(
    kv: AsyncKV,
    key: KeyLike,
    function: Callable[[bytes | None], New],
    lease: LeaseLike | None,
    retry: Retry,
    timeout: float | None,
) -> New:
    """Replace a key's value by what a function makes of it."""

    async def change(transaction: AsyncTransaction) -> New:
        old = await transaction.get(key)
        new = function(old)
        if new is not None:
            keeps_lease = lease is None and old is not None
            transaction.put(key, new, lease=lease, ignore_lease=keeps_lease)
        elif old is not None:
            transaction.delete(key)
        return new

    return await transact(kv, change, "serializable_snapshot", retry, timeout)


class AsyncSharedCounter:
    """A number that many clients change, made with :meth:`AsyncClient.counter`."""

    def __init__(self, kv: AsyncKV, key: KeyLike) -> None:
        self._kv = kv
        self.key = to_bytes(key, "name")

    async def value(self) -> int:
        """Read the number; 0 if it was never changed."""
        found = await self._kv.get(self.key)
        return self._number(found.value) if found else 0

    async def add(self, amount: int = 1, *, timeout: float | None = None) -> int:
        """Add to the number, exactly once, and return the result."""
        added = whole_number("amount", amount, INT64_MIN)

        def change(old: bytes | None) -> bytes:
            return b"%d" % ((self._number(old) if old else 0) + added)

        return int(await update(self._kv, self.key, change, None, "exactly_once", timeout))

    def _number(self, value: bytes) -> int:
        try:
            return int(value)
        except ValueError:
            raise InvalidArgument(f"{self.key!r} holds no number: {value!r:.100}") from None
