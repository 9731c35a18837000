"""How long one attempt of a call may take before another endpoint is tried.

Only calls that may be repeated are sent again without an answer; the others have all their time for
one attempt. The limits do not depend on the timeout, so that a longer one makes no call slower.
"""

from __future__ import annotations

from typing import Any, Final

from google.protobuf.message import Message

from ...balancers.budget import Budget
from ...protos import rpcs
from ...protos.rpc import Rpc
from .decision import IDEMPOTENT_WRITES

EARLY_SECONDS: Final = 1.0
"""The limit of the first two attempts. A follower forwards writes to its leader; if that has just
died, it answers none of them for seven seconds, but the next leader is there after one or two."""
LOGIN_SECONDS: Final = 5.0
"""The limit of a login's first attempt. To check a password is slow on purpose: when many clients
log in at once, more attempts would make all of them late."""
COMMONLY: Final = 4.0
"""No attempt is given up before it has taken this many times as long as the last answer."""


class AttemptTimeouts(Budget):
    """The limits of one client.

    When members are merely slow, another attempt adds to the load that made them slow. So

    - each attempt after the second without an answer may take twice as long as the one before;
    - reads are given up early only while others are answered: calls without an answer use up the
      budget. A member that has lost its leader answers reads as soon as there is another one;
    - logins, and reads that may be large, are given up only once.
    """

    __slots__ = ("_first_share", "latest")

    def __init__(self, first_share: float) -> None:
        """``first_share``: the most that a first attempt may take of the time; 1: no limits."""
        super().__init__()
        self._first_share = first_share
        self.latest = 0.0
        """How long the last answer took, in seconds."""

    def answered(self, rpc: Rpc[Any, Any], request: Message, seconds: float) -> None:
        """Record how long an answer took; what was large says nothing about other calls."""
        if not _may_be_large(rpc, request):
            self.latest = seconds
        if self.spent:
            self.earn()

    def seconds(
        self,
        rpc: Rpc[Any, Any],
        request: Message,
        left: float,
        unanswered: int = 0,
        *,
        asked: bool = False,
    ) -> float:
        """Return how long the next attempt of a call that may be repeated may take.

        ``left``: the seconds that the call has left. ``unanswered``: how many of its attempts had
        no answer. ``asked``: it may be repeated because its caller said so.
        """
        is_login = rpc is rpcs.AUTH_AUTHENTICATE
        is_write = asked or rpc in IDEMPOTENT_WRITES
        if self._first_share == 1.0 or (self.exhausted and not is_write and not is_login):
            return left
        first = left * self._first_share
        if is_login:
            limit = left if unanswered else min(LOGIN_SECONDS, first)
        elif _may_be_large(rpc, request):
            limit = left if unanswered else first
        elif unanswered:
            limit = EARLY_SECONDS * 2.0 ** min(unanswered - 1, 30)
        else:
            limit = min(EARLY_SECONDS, first)
        return min(left, max(limit, COMMONLY * self.latest))


def _may_be_large(rpc: Rpc[Any, Any], request: Any) -> bool:
    """Whether it only reads, and may have to do with any number of keys."""
    if rpc is rpcs.KV_RANGE:
        return bool(request.range_end) and not request.count_only
    if rpc is rpcs.KV_TXN:
        return all(op.HasField("request_range") for op in (*request.success, *request.failure))
    return rpc is rpcs.MAINTENANCE_HASH or rpc is rpcs.MAINTENANCE_HASH_KV
