"""Per-attempt timeouts, after which a request is retried on another endpoint.

Only requests that are safe to retry get a per-attempt timeout. Other requests spend their entire
timeout on one attempt. The limits are mostly independent of the overall timeout, so raising that
timeout does not delay failover.
"""

from __future__ import annotations

from math import inf
from typing import Any, Final

from google.protobuf.message import Message

from ...balancers.budget import Budget
from ...protos import rpcs
from ...protos.etcdserverpb import RangeRequest
from ...protos.rpc import Rpc
from .decision import IDEMPOTENT_WRITES

EARLY_SECONDS: Final = 1.0
"""The timeout of the first two attempts. A follower forwards writes to its leader. If that leader
has just died, the follower does not respond for seven seconds, although a new leader is elected
after one or two."""
LOGIN_SECONDS: Final = 5.0
"""The timeout of a login's first attempt. Password hashing is deliberately slow, so when many
clients log in at once, extra attempts would delay all of them."""
LATENCY_FACTOR: Final = 4.0
"""Every attempt gets at least this multiple of the latest response time."""
RETRY_TOKENS: Final = 2.0
"""The number of timeouts in a row that use up the retry budget. A hung member causes only one. A
larger budget prolongs an overload (docs/benchmarks/fleet.md)."""
_SMALL_READ: Final = RangeRequest()


class AttemptTimeouts(Budget):
    """The per-attempt timeouts of one client.

    When members are merely slow, a retry adds to the load that slowed them down. Therefore:

    - From the third attempt onward, the timeout doubles with each attempt that times out.
    - Reads time out early only while other requests get responses, because each timeout drains
      the retry budget. A member that lost its leader serves reads again once a new one is elected.
    - Logins and potentially large reads time out early only once.
    """

    __slots__ = ("_first_share", "_spent_at", "latest")

    def __init__(self, first_share: float) -> None:
        """Limit first attempts to ``first_share`` of the timeout. 1 disables all limits."""
        super().__init__(RETRY_TOKENS)
        self._spent_at = -inf
        self._first_share = first_share
        self.latest = 0.0
        """The latest response time in seconds."""

    def answered(self, rpc: Rpc[Any, Any], request: Message, seconds: float) -> None:
        """Record a response time. Large reads are ignored because they are not representative."""
        if not _may_be_large(rpc, request):
            self.latest = seconds
        if self.spent:
            self.earn()

    def timed_out(self, sent_at: float, now: float) -> None:
        """Record a timeout. Attempts that were in flight together count as one."""
        if sent_at >= self._spent_at:
            self._spent_at = now
            self.spend()

    def first_small_read(self, left: float) -> float:
        """Return what :meth:`seconds` would for the first attempt of a small read, but faster."""
        if self.spent or self._first_share * left < EARLY_SECONDS:
            return self.seconds(rpcs.KV_RANGE, _SMALL_READ, left)
        if self._first_share == 1.0:
            return left
        patience = LATENCY_FACTOR * self.latest
        return EARLY_SECONDS if patience < EARLY_SECONDS else min(left, patience)

    def seconds(
        self,
        rpc: Rpc[Any, Any],
        request: Message,
        left: float,
        unanswered: int = 0,
        *,
        asked: bool = False,
    ) -> float:
        """Return the timeout for the next attempt of a request that is safe to retry.

        Args:
            rpc: The request's RPC.
            request: The request message.
            left: Seconds until the request's deadline.
            unanswered: Number of earlier attempts that timed out.
            asked: Whether the request is retried only because the application opted in.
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
        return min(left, max(limit, LATENCY_FACTOR * self.latest))


def _may_be_large(rpc: Rpc[Any, Any], request: Any) -> bool:
    """Return whether the request is a read that may cover any number of keys."""
    if rpc is rpcs.KV_RANGE:
        return bool(request.range_end) and not request.count_only
    if rpc is rpcs.KV_TXN:
        return all(op.HasField("request_range") for op in (*request.success, *request.failure))
    return rpc is rpcs.MAINTENANCE_HASH or rpc is rpcs.MAINTENANCE_HASH_KV
