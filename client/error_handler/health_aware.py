"""The error table and the retry pace of ``health_aware``."""

from __future__ import annotations

from typing import Final

from ...protos import errors as table
from .backoff import Backoff
from .classification import TOKEN_REJECTIONS, Cause
from .decision import ErrorTable, RetryDecision

FIRST_ATTEMPT_SHARE: Final = 0.4
"""How much of its call's time a first attempt gets at most; attempt_limits.py has the others."""

_RAISE, _RETRY, _ELSEWHERE = RetryDecision.RAISE, RetryDecision.RETRY, RetryDecision.RETRY_ELSEWHERE
_FAIL_OVER, _REFRESH = RetryDecision.FAIL_OVER, RetryDecision.REFRESH_TOKEN

HEALTH_AWARE_TABLE: Final = ErrorTable(
    {
        #                (repeatable, the others)
        Cause.NOT_SENT: (_FAIL_OVER, _FAIL_OVER),
        Cause.BROKEN: (_FAIL_OVER, RetryDecision.FAIL_OVER_AND_RAISE),
        Cause.DEADLINE_EXCEEDED: (_RAISE, _RAISE),
        Cause.SERVER_CANCELLED: (_RETRY, _RAISE),
        Cause.SERVER_ABORTED: (_RETRY, _RAISE),
        # Refused before they were proposed: writes too may go elsewhere
        Cause.NO_LEADER: (_FAIL_OVER, _FAIL_OVER),
        Cause.LEARNER: (_ELSEWHERE, _ELSEWHERE),
        Cause.TOO_BUSY: (_RETRY, _RETRY),
        Cause.REFUSED: (_RAISE, _RAISE),
        Cause.UNKNOWN_ERROR: (_ELSEWHERE, _RAISE),
    },
    exceptions={
        # The leader drops proposals while it hands over; it is still healthy
        table.PROPOSAL_DROPPED.text: (_RETRY, _RETRY),
        **dict.fromkeys(TOKEN_REJECTIONS, (_REFRESH, _REFRESH)),
    },
)
"""What was certainly not carried out is retried elsewhere, writes included. What may have been is
retried only if it may be repeated (rule 1 of error_handler.py)."""


class FailoverPace:
    """Each endpoint once without a pause; then growing pauses with jitter."""

    def __init__(self, backoff: Backoff) -> None:
        self._backoff = backoff

    def seconds_before_retry(self, failures: int, endpoints: int) -> float:
        round_ = failures - endpoints + 1
        return self._backoff.seconds(round_) if round_ > 0 else 0.0
