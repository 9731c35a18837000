"""The decision to retry, fail over or raise, as a table.

classification.py finds the :class:`.Cause` of a failed attempt. Each balancing policy has an
:class:`ErrorTable` with a row for each cause, and a column each for idempotent and non-idempotent
calls.

Rule 1: a write whose outcome is unknown is never resent, unless the application opts in with a
retry mode (retry_modes.py).
"""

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
    """Whether applying a request twice has the same effect as applying it once."""

    IDEMPOTENT = auto()
    NON_IDEMPOTENT = auto()


IDEMPOTENT_RPCS: Final[frozenset[Rpc[Any, Any]]] = frozenset(
    {
        rpcs.KV_RANGE,
        rpcs.LEASE_LEASE_GRANT,  # a second grant leaves a lease that expires
        rpcs.LEASE_LEASE_REVOKE,  # the second response may be "requested lease not found"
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
"""As in clientv3 since 3.2.10, except for Authenticate; no other unary RPC is idempotent."""

IDEMPOTENT_WRITES: Final[frozenset[Rpc[Any, Any]]] = frozenset(
    {
        rpcs.LEASE_LEASE_GRANT,
        rpcs.LEASE_LEASE_REVOKE,
        rpcs.MAINTENANCE_ALARM,
        rpcs.MAINTENANCE_MOVE_LEADER,
    }
)
"""The idempotent RPCs that change the cluster."""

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
    """Return the idempotency of an RPC. An operation may override it for a request."""
    return Idempotency.IDEMPOTENT if rpc in IDEMPOTENT_RPCS else Idempotency.NON_IDEMPOTENT


class RetryDecision(Enum):
    """The error handler's decision about a failed attempt."""

    RAISE = auto()
    """Raise the error."""
    RETRY = auto()
    """Retry on the endpoint that the balancer picks."""
    RETRY_ELSEWHERE = auto()
    """Retry if there is another endpoint, or else raise the error."""
    FAIL_OVER = auto()
    """Report to the balancer that the endpoint failed, and retry."""
    FAIL_OVER_AND_RAISE = auto()
    """Report to the balancer that the endpoint failed, and raise the error."""
    REFRESH_TOKEN = auto()
    """Get a new token and retry. Nothing is applied without a valid token."""


Row: TypeAlias = tuple[RetryDecision, RetryDecision]
"""The decisions for an idempotent and for a non-idempotent call."""


@dataclass(frozen=True)
class ErrorTable:
    """The decisions of a balancing policy for each cause of failure."""

    rows: Mapping[Cause, Row]
    """A row for each cause. Unknown messages and codes have a cause, too."""
    exceptions: Mapping[str | Code, Row] = field(default_factory=dict)
    """Rows that take precedence: by etcd's message, or else by status code."""
    repeatable: frozenset[Rpc[Any, Any]] = IDEMPOTENT_RPCS
    """The RPCs that count as idempotent."""
    repeats_reading_txns: bool = True
    """Whether a read-only transaction counts as idempotent."""
    refreshed: frozenset[Rpc[Any, Any]] | None = None
    """The RPCs that are retried with a new token, or None for all."""
    streams_fail_over: bool = True
    """Whether a broken stream can trigger a failover."""
    first_attempt_share: float = field(default=1.0, compare=False)
    """The default of :attr:`.BalancingPolicy.first_attempt_share` for policies with this table."""
    requires_leader: bool = field(default=False, compare=False)
    """Whether writes and logins carry etcd's ``hasleader`` metadata. A member without a leader then
    rejects them before it proposes them, so the table should retry ``NO_LEADER``."""

    def kind_of(self, rpc: Rpc[Any, Any], of_request: Idempotency | None = None) -> Idempotency:
        """Return the column that applies to a call.

        Args:
            rpc: The RPC.
            of_request: The idempotency that follows from the request, if any.

        Returns:
            Whether this table treats the call as idempotent.
        """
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
        """Decide what to do about a failed attempt.

        Args:
            trouble: The classified failure.
            rpc: The RPC.
            kind: The call's idempotency, from :meth:`kind_of`.
            has_password: Whether the client uses tokens, as opposed to a certificate or no user.

        Returns:
            The decision.
        """
        row = self.exceptions.get(trouble.text) or self.exceptions.get(trouble.code)
        decision = _of_kind(row or self.rows[trouble.cause], kind)
        if (
            decision is RetryDecision.REFRESH_TOKEN
            and not has_password
            and trouble.text in OUTDATED
        ):
            return RetryDecision.RETRY
        if decision is RetryDecision.REFRESH_TOKEN and self.refreshed and rpc not in self.refreshed:
            return RetryDecision.RAISE
        return decision

    def verdict(self, cause: Cause, kind: Idempotency) -> RetryDecision:
        """Look up a cause in ``rows``, ignoring ``exceptions``.

        Args:
            cause: The cause of the failure.
            kind: The call's idempotency.

        Returns:
            The decision.
        """
        return _of_kind(self.rows[cause], kind)


def _of_kind(row: Row, kind: Idempotency) -> RetryDecision:
    idempotent, other = row
    return idempotent if kind is Idempotency.IDEMPOTENT else other


_RAISE, _RETRY, _REFRESH = RetryDecision.RAISE, RetryDecision.RETRY, RetryDecision.REFRESH_TOKEN

ROUND_ROBIN_TABLE: Final = ErrorTable(
    {
        #                (idempotent, non-idempotent)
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
"""The rules of clientv3's retry interceptor (3.4 and later), except where it breaks rule 1.

clientv3 retries any RPC that the server cancels or times out (SERVER_CANCELLED), even a write. It
also retries a lease grant with a chosen ID. In addition, this table recognizes the auth store's own
messages for a rejected token."""
