"""The error tables of the two pinned policies.

The tables reproduce old versions of clientv3. Each row is keyed by :class:`.Cause`, with exceptions
where clientv3 classified a failure differently by its status code or message.

Errors that did not exist at the time follow these rules:

- A message that etcd does not define is classified by its status code.
- Codes other than Unavailable, Internal, DeadlineExceeded and Canceled are raised.
- Rejections by newer servers, such as a learner's, count as Unavailable, the code that etcd 3.4 and
  3.5 send for them.
"""

from collections.abc import Mapping
from typing import Any, Final

from ...protos import errors as table
from ...protos import rpcs
from ...protos.errors import Code
from ...protos.rpc import Rpc
from .classification import Cause
from .decision import ErrorTable, RetryDecision, Row

_RAISE: Final = RetryDecision.RAISE
_RETRY: Final = RetryDecision.RETRY
_SWITCH_RETRY: Final = RetryDecision.FAIL_OVER
_SWITCH_RAISE: Final = RetryDecision.FAIL_OVER_AND_RAISE
_REFRESH: Final = RetryDecision.REFRESH_TOKEN

_KV_AND_LEASE: Final[frozenset[Rpc[Any, Any]]] = frozenset(
    {
        rpcs.KV_RANGE,
        rpcs.KV_PUT,
        rpcs.KV_DELETE_RANGE,
        rpcs.KV_TXN,
        rpcs.KV_COMPACT,
        rpcs.LEASE_LEASE_GRANT,
        rpcs.LEASE_LEASE_REVOKE,
        rpcs.LEASE_LEASE_KEEP_ALIVE,
        rpcs.LEASE_LEASE_TIME_TO_LIVE,
        rpcs.LEASE_LEASE_LEASES,
    }
)

_RETRIED_BY_3_1: Final[frozenset[Rpc[Any, Any]]] = frozenset(
    {
        rpcs.KV_RANGE,
        rpcs.LEASE_LEASE_GRANT,
        rpcs.LEASE_LEASE_REVOKE,
        rpcs.LEASE_LEASE_TIME_TO_LIVE,
        rpcs.CLUSTER_MEMBER_LIST,
        rpcs.MAINTENANCE_ALARM,
        rpcs.AUTH_AUTHENTICATE,
    }
)
"""The RPCs that have a retry loop in clientv3 3.1 (kv.go, lease.go, cluster.go, maintenance.go)."""

_SENT_AS_UNKNOWN: Final[Mapping[str | Code, Row]] = {
    error.text: (_RAISE, _RAISE)
    for error in (table.PROPOSAL_DROPPED, table.RAFT_STOPPED, table.LEADER_TRANSFER_TIMEOUT)
}
"""Raft's own errors, sent with code Unknown, which clientv3 does not retry."""

PINNED_MULTI_TABLE: Final = ErrorTable(
    {
        #                (idempotent, non-idempotent)
        Cause.NOT_SENT: (_RETRY, _RETRY),
        Cause.BROKEN: (_RETRY, _RAISE),  # Internal in grpc-go 1.0; Unavailable meant not sent
        Cause.DEADLINE_EXCEEDED: (_RAISE, _RAISE),
        Cause.SERVER_CANCELLED: (_RAISE, _RAISE),
        Cause.SERVER_ABORTED: (_RETRY, _RAISE),
        Cause.NO_LEADER: (_RETRY, _RAISE),
        Cause.LEARNER: (_RETRY, _RAISE),
        Cause.TOO_BUSY: (_RAISE, _RAISE),
        Cause.REFUSED: (_RAISE, _RAISE),
        Cause.UNKNOWN_ERROR: (_RAISE, _RAISE),
    },
    exceptions={
        **_SENT_AS_UNKNOWN,
        Code.INTERNAL: (_RETRY, _RAISE),
        table.UNHEALTHY.text: (_RETRY, _RAISE),
        table.INVALID_AUTH_TOKEN.text: (_REFRESH, _REFRESH),
    },
    repeatable=_RETRIED_BY_3_1,
    refreshed=_KV_AND_LEASE,
    streams_fail_over=False,
)
"""clientv3 3.1: errors never move the pin. Reads, read-only transactions, and lease, member list
and alarm calls are retried on the same member after Unavailable and Internal. Other requests are
retried only if they were not sent."""

PINNED_SINGLE_TABLE: Final = ErrorTable(
    {
        #                (idempotent, non-idempotent)
        Cause.NOT_SENT: (_SWITCH_RETRY, _RETRY),
        Cause.BROKEN: (_SWITCH_RETRY, _SWITCH_RAISE),
        Cause.DEADLINE_EXCEEDED: (_SWITCH_RAISE, _SWITCH_RAISE),  # wrong for a short deadline
        Cause.SERVER_CANCELLED: (_SWITCH_RAISE, _SWITCH_RAISE),
        Cause.SERVER_ABORTED: (_SWITCH_RETRY, _SWITCH_RAISE),
        Cause.NO_LEADER: (_SWITCH_RETRY, _SWITCH_RAISE),
        Cause.LEARNER: (_SWITCH_RETRY, _SWITCH_RAISE),
        Cause.TOO_BUSY: (_RAISE, _RAISE),
        Cause.REFUSED: (_RAISE, _RAISE),
        Cause.UNKNOWN_ERROR: (_RAISE, _RAISE),
    },
    exceptions={
        **_SENT_AS_UNKNOWN,
        Code.CANCELLED: (_RAISE, _RAISE),
        Code.INTERNAL: (_SWITCH_RAISE, _SWITCH_RAISE),
        table.UNHEALTHY.text: (_SWITCH_RETRY, _SWITCH_RAISE),
        table.INVALID_AUTH_TOKEN.text: (_REFRESH, _REFRESH),
    },
    repeats_reading_txns=False,
    refreshed=_KV_AND_LEASE,
    streams_fail_over=False,
)
"""clientv3 3.2.10 to 3.3.13: Unavailable, DeadlineExceeded and Internal switch the endpoint for any
request. Only Unavailable is retried, and writes are retried only if they were not sent. Streams
have their own reconnect loops, which never switch the endpoint."""
