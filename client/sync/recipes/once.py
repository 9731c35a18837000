# Generated from client/aio/recipes/once.py by client/regenerate.py: edit that file.
"""Tasks that run once per period across several machines."""

from collections import deque
from collections.abc import Callable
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
from ...runtime.events import ALARM_ERRORS
from ...runtime.waiting import call, check_callback, check_not_canceled
from ..claim import is_fenced
from ..election import campaign_with_retries, full_name
from ..lock import Leadership
from ..recipe_core import RecipeCore, kv_of
from ..recipe_core.leases import leases_of
from ..release import back_off
from ..term import Term

FIRST_BACKOFF_SECONDS: Final = 0.1
MAX_BACKOFF_SECONDS: Final = 1.0
"""Shorter than the backoff of election candidates. After an outage, completion must be recorded
before another machine starts the work again."""
RECORD_SECONDS: Final = 3 * MAX_BACKOFF_SECONDS
"""The head start that a new leader gives that record after an alarm. After an outage, the former
leader's lease has the same effect, but during an alarm it expires."""


def once(
    core: RecipeCore,
    name: KeyLike,
    work: Callable[[Leadership], object],
    every: Every | None,
    period: str | None,
    ttl: Ttl,
) -> bool:
    """Implement :meth:`Client.once`: become leader, and run the work unless it is done."""
    check_callback("work", work)
    task = task_for(name, every, period, environment.current().local_now())
    own_name, ttl = holder_value(None), to_ttl(ttl)
    kv, what = kv_of(core), f"election {full_name(core, task.election)}"
    campaign = partial(campaign_with_retries, core, task.election, own_name, ttl)
    while True:
        with Term(core) as term:
            errors: deque[EtcdError] = deque(maxlen=1)
            term.begin(partial(campaign, on_retry=errors.append))
            if errors and isinstance(errors[0], ALARM_ERRORS):
                term.leadership.lost.wait(RECORD_SECONDS)
            if _retry_in_outage(core, what, partial(kv.count, task.done)):
                return False
            if _finish(work, term):
                _check_no_shutdown(core)
                if _retry_in_outage(core, what, partial(_fence_held, core, term.leadership)):
                    _retry_in_outage(core, what, partial(_record, core, task, own_name))
                    return True
            if term.leadership.lost.peek() is LossReason.RESIGNED:  # every run might resign
                term.leadership.lost.check()


def _finish(work: Callable[[Leadership], object], term: Term) -> bool:
    """Run the work. Return False if the loss of leadership may have cut it short."""
    leadership = term.leadership

    def finish() -> bool:
        call(work, leadership)
        check_not_canceled()
        return not leadership.lost.was_seen()

    try:
        return bool(term.run(finish))
    except Exception:
        if leadership.lost.peek() in (None, LossReason.RESIGNED):
            raise
        return False


def _fence_held(core: RecipeCore, leadership: Leadership) -> bool:
    """Return False if the work may have stopped early because a fenced write was rejected."""
    if not is_fenced(leadership):
        return True
    own = kv_of(core).get(leadership.key)
    return own is not None and own.create_revision == leadership.fence


def _check_no_shutdown(core: RecipeCore) -> None:
    """Raise ClientClosed during a shutdown, for which the application may have stopped the work."""
    if core.shared.is_signaled:
        raise ClientClosed("the client is closing on a signal")
    core.shared.check_not_closing()


def _record(core: RecipeCore, task: Task, own_name: bytes) -> None:
    """Record that the work is done, even if leadership has been lost in the meantime."""
    lease = None if task.kept_seconds is None else leases_of(core).grant(task.kept_seconds)
    kv_of(core).put(task.done, own_name, lease=lease, retry="at_least_once")


def _retry_in_outage[T](core: RecipeCore, what: str, request: Callable[[], T]) -> T:
    """Send a request, and retry it indefinitely during an outage or an alarm."""
    backoff = BackoffSequence(environment.new_random(), FIRST_BACKOFF_SECONDS, MAX_BACKOFF_SECONDS)
    while True:
        try:
            return request()
        except EtcdError as error:
            if not waits_out(error, what):
                raise
        back_off(backoff.next_seconds(), lambda: core.closed)


__generated__ = True  # for process/reentrancy.py
