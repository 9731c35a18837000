"""The time after which an attempt is overdue, so that a retry may race it.

An overdue attempt keeps running, so a wrong guess costs an extra request but never the call.
"""

from typing import Any, Final

from ...protos import rpcs
from ...protos.rpc import Rpc
from ..error_handler.request_kinds import reads_only
from .limits import OVERDUE_SECONDS, PATIENCE_SECONDS, PROMPT_SECONDS, STALL_SECONDS

EXPENSIVE_SHARE: Final = 0.25
"""The share of its timeout that an expensive request gets, if that exceeds ``PATIENCE_SECONDS``."""


def overdue_after(timeout: float, share: float, *, is_expensive: bool) -> float:
    """Return the seconds without progress, which are at most ``share`` of the timeout."""
    seconds = max(PATIENCE_SECONDS, EXPENSIVE_SHARE * timeout) if is_expensive else OVERDUE_SECONDS
    return min(seconds, share * timeout)


def login_overdue_after(timeout: float, share: float) -> float:
    """Return the seconds after which the check of a stalled login's member is overdue too.

    If the policy races calls, the call that waits must still have time for a second login.
    """
    seconds = STALL_SECONDS + OVERDUE_SECONDS
    return (
        min(seconds, max(timeout, OVERDUE_SECONDS) - PROMPT_SECONDS)
        if share < 1.0
        else PATIENCE_SECONDS
    )


def is_expensive(rpc: Rpc[Any, Any], request: Any) -> bool:
    """Return whether a request is a login, or a read that may cover any number of keys."""
    if rpc is rpcs.KV_RANGE:
        return bool(request.range_end) and not request.count_only
    if rpc is rpcs.KV_TXN:
        return reads_only(request)
    return rpc in (rpcs.AUTH_AUTHENTICATE, rpcs.MAINTENANCE_HASH, rpcs.MAINTENANCE_HASH_KV)
