"""The error table of ``health_aware``."""

from typing import Final

from ...protos import errors as table
from .classification import TOKEN_REJECTIONS, Cause
from .decision import ErrorTable, RetryDecision

FIRST_ATTEMPT_SHARE: Final = 0.4
"""The largest share of a call's timeout before a retry races its first attempt."""

_RAISE, _RETRY, _ELSEWHERE = RetryDecision.RAISE, RetryDecision.RETRY, RetryDecision.RETRY_ELSEWHERE
_FAIL_OVER, _REFRESH = RetryDecision.FAIL_OVER, RetryDecision.REFRESH_TOKEN

HEALTH_AWARE_TABLE: Final = ErrorTable(
    {
        #                (idempotent, non-idempotent)
        Cause.NOT_SENT: (_FAIL_OVER, _FAIL_OVER),
        Cause.BROKEN: (_FAIL_OVER, RetryDecision.FAIL_OVER_AND_RAISE),
        Cause.DEADLINE_EXCEEDED: (_RAISE, _RAISE),
        Cause.SERVER_CANCELLED: (_RETRY, _RAISE),
        Cause.SERVER_ABORTED: (_RETRY, _RAISE),
        # Rejected before the proposal, so writes may go elsewhere as well
        Cause.NO_LEADER: (_FAIL_OVER, _FAIL_OVER),
        Cause.LEARNER: (_ELSEWHERE, _ELSEWHERE),
        Cause.TOO_BUSY: (_RETRY, _RETRY),
        Cause.REFUSED: (_RAISE, _RAISE),
        Cause.UNKNOWN_ERROR: (_ELSEWHERE, _RAISE),
    },
    exceptions={
        # The leader drops proposals during a leadership transfer, but is still healthy
        table.PROPOSAL_DROPPED.text: (_RETRY, _RETRY),
        **dict.fromkeys(TOKEN_REJECTIONS, (_REFRESH, _REFRESH)),
    },
    first_attempt_share=FIRST_ATTEMPT_SHARE,
    requires_leader=True,
)
"""A call that was certainly not applied is retried elsewhere, even a write. A call that may have
been applied is retried only if it is idempotent."""
