"""What to do about a call that failed, decided from data and without waiting.

diagnosis.py finds the :class:`.Cause`; each balancing policy has an :class:`ErrorTable`,
which gives the verdict for it: one column for RPCs that may be repeated, one for the others.

Rule 1: a write whose outcome is unknown is never sent again, unless its caller asks for that
(retries.py).
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field
from enum import Enum, auto
from typing import Any, Final, TypeAlias

from ...protos import errors as table
from ...protos import rpcs
from ...protos.errors import Code
from ...protos.rpc import Rpc
from .classification import OUTDATED, TOKEN_REJECTIONS, AttemptError, Cause


class Idempotency(Enum):
    """Whether an RPC may be repeated: whether carrying it out twice is the same as once."""

    IDEMPOTENT = auto()
    NON_IDEMPOTENT = auto()

    # Former names
    REPEATABLE = IDEMPOTENT
    NON_REPEATABLE = NON_IDEMPOTENT


IDEMPOTENT_RPCS: Final[frozenset[Rpc[Any, Any]]] = frozenset(
    {
        rpcs.KV_RANGE,
        rpcs.LEASE_LEASE_GRANT,  # a second grant leaves a lease that expires
        rpcs.LEASE_LEASE_REVOKE,  # the second answer may be "requested lease not found"
        rpcs.LEASE_LEASE_TIME_TO_LIVE,
        rpcs.LEASE_LEASE_LEASES,
        rpcs.CLUSTER_MEMBER_LIST,
        rpcs.MAINTENANCE_ALARM,
        rpcs.MAINTENANCE_STATUS,
        rpcs.MAINTENANCE_HASH,
        rpcs.MAINTENANCE_HASH_KV,
        rpcs.MAINTENANCE_MOVE_LEADER,
        rpcs.AUTH_USER_LIST,
        rpcs.AUTH_USER_GET,
        rpcs.AUTH_ROLE_LIST,
        rpcs.AUTH_ROLE_GET,
        rpcs.AUTH_AUTHENTICATE,  # an unused token expires
    }
)
"""As in clientv3 since 3.2.10, except for Authenticate; no other unary RPC is repeatable."""

IDEMPOTENT_WRITES: Final[frozenset[Rpc[Any, Any]]] = frozenset(
    {
        rpcs.LEASE_LEASE_GRANT,
        rpcs.LEASE_LEASE_REVOKE,
        rpcs.MAINTENANCE_ALARM,
        rpcs.MAINTENANCE_MOVE_LEADER,
    }
)
"""The repeatable RPCs that change something."""

READ_ONLY: Final[frozenset[Rpc[Any, Any]]] = (IDEMPOTENT_RPCS - IDEMPOTENT_WRITES) | {
    rpcs.AUTH_AUTH_STATUS,
    rpcs.KV_RANGE_STREAM,
    rpcs.LEASE_LEASE_KEEP_ALIVE,
    rpcs.MAINTENANCE_DEFRAGMENT,
    rpcs.MAINTENANCE_SNAPSHOT,
    rpcs.WATCH_WATCH,
}
"""The RPCs that write nothing, or nothing that matters after a failure."""


def kind_of(rpc: Rpc[Any, Any]) -> Idempotency:
    """Classify an RPC; an operation may know better from its request."""
    return Idempotency.IDEMPOTENT if rpc in IDEMPOTENT_RPCS else Idempotency.NON_IDEMPOTENT


class RetryDecision(Enum):
    """What to do about a failed attempt."""

    RAISE = auto()
    """Raise the error."""
    RETRY = auto()
    """Try again, on the endpoint that the balancer picks."""
    RETRY_ELSEWHERE = auto()
    """Try again if there is another endpoint, else raise the error."""
    FAIL_OVER = auto()
    """Report to the balancer that the endpoint failed, and try again."""
    FAIL_OVER_AND_RAISE = auto()
    """Report to the balancer that the endpoint failed, and raise the error."""
    REFRESH_TOKEN = auto()
    """Get a new token and try again: without a valid one nothing was carried out."""

    # Former names
    RETURN = RAISE
    FAIL_OVER_AND_RETURN = FAIL_OVER_AND_RAISE


Row: TypeAlias = tuple[RetryDecision, RetryDecision]
"""Verdicts for RPCs that may be repeated, and for the others."""


@dataclass(frozen=True)
class ErrorTable:
    """What a policy does about each cause."""

    rows: Mapping[Cause, Row]
    """One for each cause; an unknown text or code has a cause, too (see :func:`classify`)."""
    exceptions: Mapping[str | Code, Row] = field(default_factory=dict)
    """Rows that take precedence: by etcd's text, or else by the code."""
    repeatable: frozenset[Rpc[Any, Any]] = IDEMPOTENT_RPCS
    repeats_reading_txns: bool = True
    """Whether a transaction that only reads may be repeated."""
    refreshed: frozenset[Rpc[Any, Any]] | None = None
    """Which RPCs are retried with a new token; None: all."""
    streams_fail_over: bool = True
    """Whether the balancer is told when a broken stream asks for a failover."""

    def kind_of(self, rpc: Rpc[Any, Any], of_request: Idempotency | None = None) -> Idempotency:
        """Classify a call; ``of_request`` is what its operation knows from the request."""
        if of_request is Idempotency.NON_IDEMPOTENT:
            return of_request
        if of_request is Idempotency.IDEMPOTENT and self.repeats_reading_txns:
            return of_request
        return Idempotency.IDEMPOTENT if rpc in self.repeatable else Idempotency.NON_IDEMPOTENT

    def judge(
        self,
        trouble: AttemptError,
        rpc: Rpc[Any, Any],
        kind: Idempotency,
        *,
        has_password: bool = True,
    ) -> RetryDecision:
        """Return what to do about a failed attempt.

        ``has_password``: whether the client uses tokens; otherwise it has a certificate or no user.
        """
        row = self.exceptions.get(trouble.text) or self.exceptions.get(trouble.code)
        verdict = _of_kind(row or self.rows[trouble.cause], kind)
        if verdict is RetryDecision.REFRESH_TOKEN and not has_password and trouble.text in OUTDATED:
            return RetryDecision.RETRY
        if verdict is RetryDecision.REFRESH_TOKEN and self.refreshed and rpc not in self.refreshed:
            return RetryDecision.RAISE
        return verdict

    def verdict(self, cause: Cause, kind: Idempotency) -> RetryDecision:
        """Return what to do about a cause, without the exceptions."""
        return _of_kind(self.rows[cause], kind)


def _of_kind(row: Row, kind: Idempotency) -> RetryDecision:
    repeatable, other = row
    return repeatable if kind is Idempotency.IDEMPOTENT else other


_RAISE, _RETRY, _REFRESH = RetryDecision.RAISE, RetryDecision.RETRY, RetryDecision.REFRESH_TOKEN

ROUND_ROBIN_TABLE: Final = ErrorTable(
    {
        #                (repeatable, the others)
        Cause.NOT_SENT: (_RETRY, _RETRY),
        Cause.BROKEN: (_RETRY, _RAISE),
        Cause.DEADLINE_EXCEEDED: (_RAISE, _RAISE),
        Cause.SERVER_CANCELLED: (_RETRY, _RAISE),
        Cause.SERVER_ABORTED: (_RETRY, _RAISE),
        Cause.NO_LEADER: (_RETRY, _RAISE),
        Cause.LEARNER: (RetryDecision.RETRY_ELSEWHERE, RetryDecision.RETRY_ELSEWHERE),
        Cause.TOO_BUSY: (_RAISE, _RAISE),
        Cause.REFUSED: (_RAISE, _RAISE),
        Cause.UNKNOWN_ERROR: (_RAISE, _RAISE),
    },
    exceptions={
        # Raft's own errors, sent with code Unknown, which clientv3 does not retry
        table.PROPOSAL_DROPPED.text: (_RAISE, _RAISE),
        table.RAFT_STOPPED.text: (_RAISE, _RAISE),
        table.LEADER_TRANSFER_TIMEOUT.text: (_RAISE, _RAISE),
        **dict.fromkeys(TOKEN_REJECTIONS, (_REFRESH, _REFRESH)),
    },
    repeats_reading_txns=False,
)
"""The rules of clientv3's retry interceptor (since 3.4), except where clientv3 breaks rule 1.

clientv3 retries any RPC, writes included, that the server cancels or has no time for (CUT_SHORT),
and a grant of a lease with an id chosen by the caller. This table also recognises refused tokens by
the auth store's own texts."""


# Former names, which applications and pickles still use
Kind: TypeAlias = Idempotency
Verdict: TypeAlias = RetryDecision
