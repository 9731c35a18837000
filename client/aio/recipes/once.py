"""Tasks that run once per period across several machines."""

from collections import deque
from collections.abc import Awaitable, Callable
from functools import partial
from typing import Final

from ....base import environment
from ...arguments import Ttl
from ...error_handler.backoff import BackoffSequence
from ...error_handler.retry_modes import waits_out
from ...errors import ClientClosed, EtcdError
from ...keys import KeyLike
from ...lease.renewal import LossReason
from ...operations.lease import to_ttl
from ...recipes.lock_queue import holder_value
from ...recipes.periods import Every, Task, task_for
from ...runtime.async_waiting import call, check_callback, check_not_canceled
from ...runtime.events import ALARM_ERRORS
from ..claim import is_fenced
from ..election import campaign_with_retries, full_name
from ..lock import AsyncLeadership
from ..recipe_core import AsyncRecipeCore, kv_of
from ..recipe_core.leases import leases_of
from ..release import back_off
from ..term import AsyncTerm

FIRST_BACKOFF_SECONDS: Final = 0.1
MAX_BACKOFF_SECONDS: Final = 1.0
"""Shorter than the backoff of election candidates. After an outage, completion must be recorded
before another machine starts the work again."""
RECORD_SECONDS: Final = 3 * MAX_BACKOFF_SECONDS
"""The head start that a new leader gives that record after an alarm. After an outage, the former
leader's lease has the same effect, but during an alarm it expires."""


async def once(
    core: AsyncRecipeCore,
    name: KeyLike,
    work: Callable[[AsyncLeadership], Awaitable[object]],
    every: Every | None,
    period: str | None,
    ttl: Ttl,
) -> bool:
    """Implement :meth:`AsyncClient.once`: become leader, and run the work unless it is done."""
    check_callback("work", work)
    task = task_for(name, every, period, environment.current().local_now())
    own_name, ttl = holder_value(None), to_ttl(ttl)
    kv, what = kv_of(core), f"election {full_name(core, task.election)}"
    campaign = partial(campaign_with_retries, core, task.election, own_name, ttl)
    while True:
        async with AsyncTerm(core) as term:
            errors: deque[EtcdError] = deque(maxlen=1)
            await term.begin(partial(campaign, on_retry=errors.append))
            if errors and isinstance(errors[0], ALARM_ERRORS):
                await term.leadership.lost.wait(RECORD_SECONDS)
            if await _retry_in_outage(core, what, partial(kv.count, task.done)):
                return False
            if await _finish(work, term):
                _check_no_shutdown(core)
                if await _retry_in_outage(core, what, partial(_fence_held, core, term.leadership)):
                    await _retry_in_outage(core, what, partial(_record, core, task, own_name))
                    return True
            if term.leadership.lost.peek() is LossReason.RESIGNED:  # every run might resign
                term.leadership.lost.check()


async def _finish(work: Callable[[AsyncLeadership], Awaitable[object]], term: AsyncTerm) -> bool:
    """Run the work. Return False if the loss of leadership may have cut it short."""
    leadership = term.leadership

    async def finish() -> bool:
        await call(work, leadership)
        check_not_canceled()
        return not leadership.lost.was_seen()

    try:
        return bool(await term.run(finish))
    except Exception:
        if leadership.lost.peek() in (None, LossReason.RESIGNED):
            raise
        return False


async def _fence_held(core: AsyncRecipeCore, leadership: AsyncLeadership) -> bool:
    """Return False if the work may have stopped early because a fenced write was rejected."""
    if not is_fenced(leadership):
        return True
    own = await kv_of(core).get(leadership.key)
    return own is not None and own.create_revision == leadership.fence


def _check_no_shutdown(core: AsyncRecipeCore) -> None:
    """Raise ClientClosed during a shutdown, for which the application may have stopped the work."""
    if core.shared.is_signaled:
        raise ClientClosed("the client is closing on a signal")
    core.shared.check_not_closing()


async def _record(core: AsyncRecipeCore, task: Task, own_name: bytes) -> None:
    """Record that the work is done, even if leadership has been lost in the meantime."""
    lease = None if task.kept_seconds is None else await leases_of(core).grant(task.kept_seconds)
    await kv_of(core).put(task.done, own_name, lease=lease, retry="at_least_once")


async def _retry_in_outage[T](
    core: AsyncRecipeCore, what: str, request: Callable[[], Awaitable[T]]
) -> T:
    """Send a request, and retry it indefinitely during an outage or an alarm."""
    backoff = BackoffSequence(environment.new_random(), FIRST_BACKOFF_SECONDS, MAX_BACKOFF_SECONDS)
    while True:
        try:
            return await request()
        except EtcdError as error:
            if not waits_out(error, what):
                raise
        await back_off(backoff.next_seconds(), lambda: core.closed)
