# Generated from client/aio/recipes/once.py by client/regenerate.py: edit that file instead.
"""Work that one of several machines does, once in a period."""

from __future__ import annotations

from collections.abc import Callable
from functools import partial
from random import Random
from typing import Final, TypeVar

from ...error_handler.backoff import BackoffSequence
from ...error_handler.retry_modes import is_temporary
from ...errors import EtcdError
from ...recipes.periods import Task
from ...runtime.waiting import call, run_until, sleep
from ..drivers.streams import SyncCore
from ..election import Election
from ..kv import KV
from ..lease import Leases
from ..lock import Leadership

T = TypeVar("T")

FIRST_BACKOFF_SECONDS: Final = 0.1
MAX_BACKOFF_SECONDS: Final = 1.0
"""Shorter than those of machines that stand for election: after an outage, it has to be known that
the work is done before another begins it."""


def once(
    core: SyncCore,
    task: Task,
    work: Callable[[Leadership], object],
    own_name: bytes,
    ttl: int,
) -> bool:
    """Wait for a turn, and do the work if it is not done; return whether it was done here."""
    kv, election = KV(core), Election(core, task.election)
    while True:
        turn = election._stand(own_name, ttl)
        try:
            if _answer(partial(kv.count, task.done)):
                return False
            if _finish(work, turn):
                _answer(partial(_record, core, task, own_name))
                return True
        finally:
            turn.__exit__(None, None, None)


def _finish(work: Callable[[Leadership], object], turn: Leadership) -> bool:
    """Do the work; return False if the turn was lost before the end."""

    def finish() -> bool:
        call(work, turn)
        return True

    try:
        return not turn.lost and bool(run_until(turn.lost.wait, finish))
    except Exception:
        if not turn.lost:
            raise
        return False


def _record(core: SyncCore, task: Task, own_name: bytes) -> None:
    """Let the others know that it is done, also if the turn was lost meanwhile."""
    lease = Leases(core).grant(task.kept_seconds)
    KV(core).put(task.done, own_name, lease=lease, retry="at_least_once")


def _answer(ask: Callable[[], T]) -> T:
    """Return etcd's answer, for as long as an outage takes."""
    pauses = BackoffSequence(Random(), FIRST_BACKOFF_SECONDS, MAX_BACKOFF_SECONDS)
    while True:
        try:
            return ask()
        except EtcdError as error:
            if not is_temporary(error):
                raise
        sleep(pauses.next_seconds())
