"""Tasks that run once per period across several machines."""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from functools import partial
from typing import Final, TypeVar

from .... import environment
from ...error_handler.backoff import BackoffSequence
from ...error_handler.retry_modes import is_temporary
from ...errors import EtcdError
from ...recipes.periods import Task
from ...runtime.async_waiting import call, run_until, sleep
from ..drivers.core import AsyncCore
from ..election import AsyncElection
from ..kv import AsyncKV
from ..lease import AsyncLeases
from ..lock import AsyncLeadership

T = TypeVar("T")

FIRST_BACKOFF_SECONDS: Final = 0.1
MAX_BACKOFF_SECONDS: Final = 1.0
"""Shorter than the backoff of election candidates. After an outage, completion must be recorded
before another machine starts the work again."""


async def once(
    core: AsyncCore,
    task: Task,
    work: Callable[[AsyncLeadership], Awaitable[object]],
    own_name: bytes,
    ttl: int,
) -> bool:
    """Become leader and run the work unless it is done. Return whether this call completed it."""
    kv, election = AsyncKV(core), AsyncElection(core, task.election)
    while True:
        leadership = await election._campaign_with_retries(own_name, ttl)
        try:
            if await _retry_transient(partial(kv.count, task.done)):
                return False
            if await _finish(work, leadership):
                await _retry_transient(partial(_record, core, task, own_name))
                return True
        finally:
            await leadership.__aexit__(None, None, None)


async def _finish(
    work: Callable[[AsyncLeadership], Awaitable[object]], leadership: AsyncLeadership
) -> bool:
    """Run the work. Return False if leadership was lost before it finished."""

    async def finish() -> bool:
        await call(work, leadership)
        return True

    try:
        return not leadership.lost and bool(await run_until(leadership.lost.wait, finish))
    except Exception:
        if not leadership.lost:
            raise
        return False


async def _record(core: AsyncCore, task: Task, own_name: bytes) -> None:
    """Record that the work is done, even if leadership has been lost in the meantime."""
    lease = await AsyncLeases(core).grant(task.kept_seconds)
    await AsyncKV(core).put(task.done, own_name, lease=lease, retry="at_least_once")


async def _retry_transient(request: Callable[[], Awaitable[T]]) -> T:
    """Send a request, and retry transient errors indefinitely."""
    backoff = BackoffSequence(environment.new_random(), FIRST_BACKOFF_SECONDS, MAX_BACKOFF_SECONDS)
    while True:
        try:
            return await request()
        except EtcdError as error:
            if not is_temporary(error):
                raise
        await sleep(backoff.next_seconds())
