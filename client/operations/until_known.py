"""Retrying an idempotent write until its outcome is known."""

from collections.abc import Callable
from typing import Final

from ...base import environment
from ..error_handler.backoff import BackoffSequence
from ..error_handler.classification import AttemptError, advice, error_class
from ..error_handler.retry_modes import is_temporary
from ..error_handler.retry_policy import MIN_ATTEMPT_SECONDS
from ..errors import CallError, LeaseNotFound, NotSent, Refused
from ..runtime.flow import Flow, Sleep

FIRST_BACKOFF_SECONDS: Final = 0.05
MAX_BACKOFF_SECONDS: Final = 1.0

type TimedCall[T] = Callable[[float, list[AttemptError]], Flow[T]]
"""Makes a call with a timeout in seconds. The list collects attempts that may have been applied."""


def until_known[T](
    attempt: TimedCall[T], seconds: float, unanswered: list[AttemptError] | None = None
) -> Flow[T]:
    """Retry an idempotent call until its outcome is known or ``seconds`` have passed.

    If an attempt may have been applied, a later one that is rejected or not sent does not prove
    that nothing changed, so OutcomeUnknown is raised. LeaseNotFound is raised unchanged, because
    whatever was applied is gone with the lease.

    After a success, ``unanswered`` has the earlier attempts that may still be applied.
    """
    ambiguous_failures: list[AttemptError] = []
    attempts, elapsed_seconds = 0, 0.0
    rejection: Refused | None = None
    backoff = BackoffSequence(environment.new_random(), FIRST_BACKOFF_SECONDS, MAX_BACKOFF_SECONDS)
    while True:
        new_failures: list[AttemptError] = []
        try:
            result = yield from attempt(seconds, new_failures)
        except CallError as error:
            ambiguous_failures += new_failures
            attempts += error.attempts
            elapsed_seconds += error.elapsed_seconds
            delay = backoff.next_seconds()
            seconds -= error.elapsed_seconds + delay
            if seconds <= MIN_ATTEMPT_SECONDS or not is_temporary(error):
                if ambiguous_failures and _says_nothing_changed(error):
                    raise _unknown(
                        ambiguous_failures[-1], error, attempts, elapsed_seconds
                    ) from error
                if rejection and type(error) is NotSent and not error.attempts:
                    raise rejection from None  # the last round was too short to reach a member
                raise
            rejection = error if isinstance(error, Refused) else None
        else:
            if unanswered is not None:
                unanswered += ambiguous_failures + new_failures
            return result
        yield Sleep(delay)
        elapsed_seconds += delay


def _says_nothing_changed(error: CallError) -> bool:
    return isinstance(error, NotSent | Refused) and not isinstance(error, LeaseNotFound)


def _unknown(failure: AttemptError, last: CallError, attempts: int, seconds: float) -> CallError:
    """Return the error of a call that may have been applied before its last attempt failed."""
    return error_class(failure)(
        f"{failure.text}; later: {last.text}",
        code=failure.code,
        rpc=last.rpc,
        endpoint=last.endpoint,
        attempts=attempts,
        elapsed_seconds=seconds,
        reasons=last.reasons,
        advice=advice(failure, is_write=True),
    )
