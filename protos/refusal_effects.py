"""Classification of etcd's errors by whether the request may still have been applied.

Most errors occur before anything changes. Some come from a member that proposed or forwarded the
request and stopped waiting for it, and NO_SPACE can follow the write. Each error is in one of the
two mappings, with the place in etcd's source that determines its effect (under server/ in 3.6;
releases back to 3.4 agree).
"""

from collections.abc import Mapping
from typing import Any, Final

from . import errors as table
from .errors import Refusal
from .rpc import Rpc
from .rpcs import CLUSTER_MEMBER_PROMOTE

_WELL_FORMED = "etcdserver/api/v3rpc/key.go checks the request before it is proposed"
_INTERCEPTED = "etcdserver/api/v3rpc/interceptor.go rejects the call before its handler runs"
_BEFORE_PROPOSING = "etcdserver/v3_server.go rejects it before it calls raft's Propose"
_BEFORE_WRITING = "etcdserver/txn checks all operations of a request before it writes the first"
_LESSOR = "lease/lessor.go looks for the lease before it changes anything"
_MEMBERSHIP = "etcdserver/server.go or membership/cluster.go rejects it before applying it"
_AUTH = "etcdserver/apply/apply_auth.go or auth/store.go checks before anything is applied"
_DOWNGRADE = "etcdserver/v3_server.go and version/downgrade.go validate before proposing"
_READS = "only reads, watches and lease renewals get this error, and they change nothing"
_WAITED = "etcdserver/v3_server.go stops waiting for its proposal, which may still be applied"

NOTHING_CHANGED: Final[Mapping[Refusal, str]] = {
    **dict.fromkeys(
        (
            table.KEY_NOT_PROVIDED,
            table.VALUE_PROVIDED,
            table.LEASE_PROVIDED,
            table.TOO_MANY_OPS,
            table.DUPLICATE_KEY,
            table.INVALID_SORT_OPTION,
        ),
        _WELL_FORMED,
    ),
    **dict.fromkeys(
        (
            table.INVALID_CLIENT_API_VERSION,
            table.NOT_CAPABLE,
            table.NOT_SUPPORTED_FOR_LEARNER,
            table.UNKNOWN_METHOD,
        ),
        _INTERCEPTED,
    ),
    **dict.fromkeys((table.REQUEST_TOO_LARGE, table.TOO_MANY_REQUESTS), _BEFORE_PROPOSING),
    **dict.fromkeys((table.KEY_NOT_FOUND, table.COMPACTED, table.FUTURE_REVISION), _BEFORE_WRITING),
    **dict.fromkeys(
        (table.LEASE_NOT_FOUND, table.LEASE_EXISTS, table.LEASE_TTL_TOO_LARGE), _LESSOR
    ),
    **dict.fromkeys(
        (
            table.BAD_MEMBER_URLS,
            table.MEMBER_NOT_FOUND,
            table.MEMBER_EXISTS,
            table.PEER_URLS_EXIST,
            table.NOT_ENOUGH_STARTED,
            table.LEARNER_NOT_READY,
            table.TOO_MANY_LEARNERS,
            table.CLUSTER_ID_MISMATCH,
            table.UNHEALTHY,
            table.NOT_LEADER,
            table.BAD_LEADER_TRANSFEREE,
        ),
        _MEMBERSHIP,
    ),
    table.NO_LEADER: (
        "etcdserver/api/v3rpc/interceptor.go rejects a call with the hasleader metadata before its"
        " handler runs. For unary calls in 3.4 to 3.7, the only other source is waitLeader in"
        " v3_server.go, which LeaseTimeToLive (a read) and MemberPromote (see below) use"
    ),
    table.NOT_A_LEARNER: (
        "membership/cluster.go rejects it before applying it, as the member is already a voter."
        " The same request may have promoted it, because a follower keeps forwarding the request"
        " until the leader responds"
    ),
    **dict.fromkeys(
        (
            table.USER_EMPTY,
            table.ROLE_EMPTY,
            table.AUTH_FAILED,
            table.NO_PASSWORD_USER,
            table.PERMISSION_NOT_GIVEN,
            table.INVALID_AUTH_MANAGEMENT,
            table.AUTH_OLD_REVISION,
            table.ROOT_USER_MISSING,
            table.ROOT_ROLE_MISSING,
            table.USER_EXISTS,
            table.USER_NOT_FOUND,
            table.ROLE_EXISTS,
            table.ROLE_NOT_FOUND,
            table.ROLE_NOT_GRANTED,
            table.PERMISSION_NOT_GRANTED,
            table.AUTH_NOT_ENABLED,
            table.PERMISSION_DENIED,
            table.INVALID_AUTH_TOKEN,
            table.STORE_INVALID_AUTH_TOKEN,
            table.STORE_AUTH_OLD_REVISION,
            table.STORE_USER_EMPTY,
            table.STORE_PERMISSION_DENIED,
        ),
        _AUTH,
    ),
    **dict.fromkeys(
        (
            table.WRONG_DOWNGRADE_FORMAT,
            table.INVALID_DOWNGRADE_TARGET,
            table.CLUSTER_VERSION_MISSING,
            table.DOWNGRADE_IN_PROGRESS,
            table.NO_DOWNGRADE,
        ),
        _DOWNGRADE,
    ),
    **dict.fromkeys(
        (
            table.WATCH_CANCELED,
            table.WATCHER_RANGE_EMPTY,
            table.WATCHER_DUPLICATE_ID,
            table.NOT_PRIMARY_LESSOR,
        ),
        _READS,
    ),
    table.CORRUPT: "etcdserver/apply/apply.go installs applierV3Corrupt, which rejects all writes",
    table.PROPOSAL_DROPPED: (
        "raft.go: a member without a leader, or one that transfers its leadership, drops proposals:"
        " it neither appends nor forwards them"
    ),
}
"""The request has changed nothing and will change nothing."""

POSSIBLY_APPLIED: Final[Mapping[Refusal, str]] = {
    table.NO_SPACE: (
        "etcdserver/apply/quota.go, quotaApplierV3: a Put, Txn or LeaseGrant is applied, and gets"
        " this error if the store has become full meanwhile. The same error, with the same code,"
        " text and alarm, rejects requests before they are proposed (api/v3rpc/quota.go) and while"
        " the alarm is on (applierV3Capped)"
    ),
    **dict.fromkeys(
        (
            table.TIMEOUT,
            table.TIMEOUT_LEADER_FAILURE,
            table.TIMEOUT_CONNECTION_LOST,
            table.REQUEST_CANCELED,
            table.STOPPED,
        ),
        _WAITED,
    ),
    table.RAFT_STOPPED: "raft/node.go: the member stops while it passes the proposal to raft",
    table.LEADER_TRANSFER_TIMEOUT: "etcdserver/server.go stops waiting for the new leader",
    **dict.fromkeys((table.LEADER_CHANGED, table.TIMEOUT_APPLIED_INDEX), _READS),
}
"""The request may have been applied, or may still be."""

POSSIBLY_APPLIED_BY: Final[Mapping[tuple[Rpc[Any, Any], Refusal], str]] = {
    (CLUSTER_MEMBER_PROMOTE, table.NO_LEADER): (
        "etcdserver/server.go, PromoteMember: a follower forwards the request to its leader, and"
        " returns this error if the leader is lost before it responds"
    ),
}
"""Exceptions to ``NOTHING_CHANGED``: for this RPC, the error can follow the change."""
