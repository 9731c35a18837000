"""Work that one of several machines does, once in a period."""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from functools import partial
from random import Random
from typing import Final, TypeVar

from ...error_handler.backoff import BackoffSequence
from ...error_handler.retry_modes import is_temporary
from ...errors import EtcdError
from ...recipes.periods import Task
from ...runtime.async_waiting import call, run_until, sleep
from ..drivers.streams import AsyncCore
from ..election import AsyncElection
from ..kv import AsyncKV
from ..lease import AsyncLeases
from ..lock import AsyncLeadership

T = TypeVar("T")

FIRST_BACKOFF_SECONDS: Final = 0.1
MAX_BACKOFF_SECONDS: Final = 1.0
"""Shorter than those of machines that stand for election: after an outage, it has to be known that
the work is done before another begins it."""


async def once(
    core: AsyncCore,
    task: Task,
    work: Callable[[AsyncLeadership], Awaitable[object]],
    own_name: bytes,
    ttl: int,
) -> bool:
    """Wait for a turn, and do the work if it is not done; return whether it was done here."""
    kv, election = AsyncKV(core), AsyncElection(core, task.election)
    while True:
        turn = await election._stand(own_name, ttl)
        try:
            if await _answer(partial(kv.count, task.done)):
                return False
            if await _finish(work, turn):
                await _answer(partial(_record, core, task, own_name))
                return True
        finally:
            await turn.__aexit__(None, None, None)


async def _finish(
    work: Callable[[AsyncLeadership], Awaitable[object]], turn: AsyncLeadership
) -> bool:
    """Do the work; return False if the turn was lost before the end."""

    async def finish() -> bool:
        await call(work, turn)
        return True

    try:
        return not turn.lost and bool(await run_until(turn.lost.wait, finish))
    except Exception:
        if not turn.lost:
            raise
        return False


async def _record(core: AsyncCore, task: Task, own_name: bytes) -> None:
    """Let the others know that it is done, also if the turn was lost meanwhile."""
    lease = await AsyncLeases(core).grant(task.kept_seconds)
    await AsyncKV(core).put(task.done, own_name, lease=lease, retry="at_least_once")


async def _answer(ask: Callable[[], Awaitable[T]]) -> T:
    """Return etcd's answer, for as long as an outage takes."""
    pauses = BackoffSequence(Random(), FIRST_BACKOFF_SECONDS, MAX_BACKOFF_SECONDS)
    while True:
        try:
            return await ask()
        except EtcdError as error:
            if not is_temporary(error):
                raise
        await sleep(pauses.next_seconds())
