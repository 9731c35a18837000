"""Password hashing. bcrypt is slow by design, so it runs in threads, off the event loop."""

import asyncio
import os
from collections.abc import Callable
from concurrent.futures import Executor
from functools import cached_property
from typing import Final

lazy import bcrypt

from ...base import environment
from ...protos.errors import TOO_MANY_REQUESTS, Code, Refusal, Refused
from ..auth.names import encode_name
from ..auth.rules import MAX_PASSWORD_BYTES
from ..metering import METER

MAX_WAITING: Final = 1000
"""The limit on pending hash operations. Further ones are rejected immediately."""
TOO_LONG: Final = Refusal(
    Code.INVALID_ARGUMENT, f"etcdserver: the password is longer than {MAX_PASSWORD_BYTES} bytes"
)


class Passwords:
    """A bcrypt thread pool that leaves one core for the rest of the member."""

    def __init__(self, cost: int) -> None:
        """``cost`` is ``--bcrypt-cost``. Each increment doubles the hashing time."""
        self._cost = cost
        self._waiting = 0
        self._meter = METER.get()

    @cached_property
    def _threads(self) -> Executor:
        cores = os.cpu_count() or 1
        return environment.current().new_executor(max(cores - 1, 1), "passwords")

    @cached_property
    def _dummy_hash(self) -> bytes:
        """A hash for unknown users, so that timing does not reveal which users exist."""
        return bcrypt.hashpw(os.urandom(16).hex().encode(), bcrypt.gensalt(self._cost))

    async def hashed(self, password: str) -> bytes:
        """Return a new hash, or raise ``Refused`` with TOO_LONG or TOO_MANY_REQUESTS."""
        encoded = encode_name(password)
        if len(encoded) > MAX_PASSWORD_BYTES:
            raise Refused(TOO_LONG)
        salt = bcrypt.gensalt(self._cost)
        return await self._run(lambda: bcrypt.hashpw(encoded, salt))

    async def matches(self, password: str, known: bytes | None) -> bool:
        """Return whether a password matches a hash. No hash takes just as long and never matches.

        Raises:
            Refused: Too many hash operations are pending.
        """
        encoded = encode_name(password)[:MAX_PASSWORD_BYTES]  # bcrypt ignores the rest

        def compare() -> bool:
            try:
                same = bcrypt.checkpw(encoded, known or self._dummy_hash)
            except ValueError:  # not a bcrypt hash, for example after a change to no password
                return False
            return same and known is not None

        return await self._run(compare)

    async def _run[Result](self, work: Callable[[], Result]) -> Result:
        if self._waiting >= MAX_WAITING:
            raise Refused(TOO_MANY_REQUESTS)
        self._waiting += 1
        try:
            if self._meter is not None and (turn := self._meter.on_password()):
                await turn
            return await asyncio.get_running_loop().run_in_executor(self._threads, work)
        finally:
            self._waiting -= 1

    def close(self) -> None:
        """Cancel the operations that have not started."""
        if "_threads" in vars(self):
            self._threads.shutdown(wait=False, cancel_futures=True)
