"""Repeats a write until its outcome is known."""

from __future__ import annotations

from collections.abc import Callable
from random import Random
from typing import Final, TypeAlias

from ..error_handler.backoff import BackoffSequence
from ..error_handler.classification import AttemptError, advice, error_class
from ..error_handler.retry_modes import is_temporary
from ..errors import CallError, LeaseNotFound, NotSent, Refused
from ..interceptors.caller import MIN_ATTEMPT_SECONDS
from ..runtime.flow import Flow, Sleep, T

FIRST_BACKOFF_SECONDS: Final = 0.05
MAX_BACKOFF_SECONDS: Final = 1.0

Attempt: TypeAlias = Callable[[float, list[AttemptError]], Flow[T]]
"""Makes a call of so many seconds; the list collects the failures after which it may have been
carried out."""


def until_known(attempt: Attempt[T], seconds: float) -> Flow[T]:
    """Repeat an idempotent call until its outcome is known, or so many seconds have passed.

    If an attempt may have been carried out, a later one that was refused or not sent does not mean
    that nothing has changed: then OutcomeUnknown is raised. LeaseNotFound is raised as it is,
    because whatever was carried out is gone with the lease.
    """
    ambiguous_failures: list[AttemptError] = []
    attempts, elapsed_seconds = 0, 0.0
    pauses = BackoffSequence(Random(), FIRST_BACKOFF_SECONDS, MAX_BACKOFF_SECONDS)
    while True:
        new_failures: list[AttemptError] = []
        try:
            return (yield from attempt(seconds, new_failures))
        except CallError as error:
            ambiguous_failures += new_failures
            attempts += error.attempts
            elapsed_seconds += error.elapsed_seconds
            pause_seconds = pauses.next_seconds()
            seconds -= error.elapsed_seconds + pause_seconds
            if seconds <= MIN_ATTEMPT_SECONDS or not is_temporary(error):
                if ambiguous_failures and _says_nothing_changed(error):
                    raise _unknown(
                        ambiguous_failures[-1], error, attempts, elapsed_seconds
                    ) from error
                raise
        yield Sleep(pause_seconds)
        elapsed_seconds += pause_seconds


def _says_nothing_changed(error: CallError) -> bool:
    return isinstance(error, NotSent | Refused) and not isinstance(error, LeaseNotFound)


def _unknown(doubt: AttemptError, last: CallError, attempts: int, seconds: float) -> CallError:
    """Return the error of a call that may have been carried out before its last attempt failed."""
    return error_class(doubt)(
        f"{doubt.text}; later: {last.text}",
        code=doubt.code,
        rpc=last.rpc,
        endpoint=last.endpoint,
        attempts=attempts,
        elapsed_seconds=seconds,
        reasons=last.reasons,
        advice=advice(doubt, is_write=True),
    )
