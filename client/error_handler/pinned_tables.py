"""The error tables of the two pinned policies.

Rows are by :class:`.Cause`. Exceptions are needed where clientv3 used codes and texts that divide
failures differently. For what did not exist at the time: a text unknown to etcd counts by its code;
codes other than Unavailable, Internal, DeadlineExceeded and Canceled are returned to the caller;
refusals of later servers (a learner's) count as what etcd 3.4 and 3.5 send, Unavailable.
"""

from __future__ import annotations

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

_SENT_AS_UNKNOWN: Final[Mapping[str | Code, Row]] = {
    refusal.text: (_RAISE, _RAISE)
    for refusal in (table.PROPOSAL_DROPPED, table.RAFT_STOPPED, table.LEADER_TRANSFER_TIMEOUT)
}
"""Raft's own errors, sent with code Unknown, which clientv3 does not retry."""

PINNED_MULTI_TABLE: Final = ErrorTable(
    {
        #                (repeatable, the others)
        Cause.NOT_SENT: (_RETRY, _RETRY),
        Cause.BROKEN: (_RETRY, _RAISE),  # Internal in grpc-go 1.0, where Unavailable is unsent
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
    repeatable=frozenset({rpcs.KV_RANGE, rpcs.AUTH_AUTHENTICATE}),
    refreshed=_KV_AND_LEASE,
    streams_fail_over=False,
)
"""clientv3 3.1: an error never moves the pin. Reads, and transactions that only read, are retried
on Unavailable and Internal, on the same member; everything else only if it was not sent."""

PINNED_SINGLE_TABLE: Final = ErrorTable(
    {
        #                (repeatable, the others)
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
"""clientv3 3.2.10 to 3.3.13: Unavailable, DeadlineExceeded and Internal switch the endpoint, for
any call. Only Unavailable is retried, and writes only if they were not sent. Streams reconnect in
loops of their own, which never switch."""
